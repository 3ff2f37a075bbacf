package registry.agent.gossip.protocol;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.Locale;
import registry.agent.gossip.protocol.Simulation.Machine;
import registry.common.identity.FailureTimeouts;
import registry.common.identity.MembershipView.State;

/**
 * A script that injects faults into a simulated cluster and asserts the member states that the nodes observe. For
 * example:
 *
 * <pre>
 * nodes 5                     # Start the nodes n1 to n5 together.
 * at 10 kill n3               # Times are in seconds.
 * at 10.4 all see n3 failed   # Every running node must see n3 as failed.
 * at 30 all agree             # Every node must know the true state of every node.
 * never n1 n2 see n4 failed   # Neither n1 nor n2 may ever mark n4 as failed.
 * </pre>
 *
 * <p>After {@code at}, a {@code see} assertion can also expect the state {@code alive}, {@code left} or
 * {@code unknown}. The following commands are supported:
 *
 * <ul>
 *   <li>{@code kill}, {@code poweroff}, {@code start}, {@code freeze}, {@code thaw} and {@code leave} NODES apply that
 *       action to each node.
 *   <li>{@code save} NODES takes a memory snapshot and kills the nodes. {@code revert} NODES resumes that snapshot.
 *   <li>{@code starve} NODES lets the nodes run only a tenth of the time, until {@code feed} NODES.
 *   <li>{@code slow} FACTOR NODES multiplies the nodes' {@link ProcessingCost}.
 *   <li>{@code replay} NODES delivers the nodes' most recent datagrams to other nodes again.
 *   <li>{@code deafen} NODES drops the nodes' incoming traffic.
 *   <li>{@code mute} NODES drops the nodes' outgoing traffic.
 *   <li>{@code isolate} NODES drops all traffic between these nodes and the rest of the cluster.
 *   <li>{@code cut} A B drops all traffic between two nodes. {@code cut} A to B drops only the traffic from A to B.
 *   <li>{@code lose} PERCENT drops that percentage of all packets.
 *   <li>{@code blockudp} drops all datagrams.
 *   <li>{@code heal} removes all network faults.
 *   <li>{@code clone} NEW OLD starts another host with the node name and ID of OLD.
 *   <li>NODE {@code is refused} asserts that the node stopped because of a name conflict.
 *   <li>{@code none has failed} asserts that no node has been marked as failed so far.
 * </ul>
 *
 * <p>The lines {@code retry_join} COUNT and {@code retry_interval} SECONDS configure all nodes to join the first COUNT
 * nodes at that interval. {@code tolerate} SECONDS NODES sets the pause that these nodes tolerate. The first three
 * nodes are servers.
 *
 * <p>Every scenario also checks that no node is marked as failed while most other nodes can reach it. The check
 * tolerates a few unavoidable cases, such as packet loss that drops every probe. Without network faults, no node may
 * report that UDP is blocked.
 */
record Scenario(String text) {
    /** The violations that were found, and the trace of all events if tracing was enabled. */
    record Result(List<String> violations, List<String> trace) {}

    Result run(long seed, boolean traces) {
        var simulation = new Simulation(seed, traces);
        long end = 0;
        List<String[]> never = new ArrayList<>();
        for (String raw : text.split("\n")) {
            String[] words = raw.replaceAll("#.*", "").strip().split("\\s+");
            switch (words[0]) {
                case "" -> {}
                case "nodes" -> {
                    for (int i = 1; i <= Integer.parseInt(words[1]); i++) {
                        Machine machine = simulation.add("n" + i, "n" + i);
                        simulation.atTime(10L * i, () -> simulation.start(machine));
                    }
                }
                case "tolerate" -> {
                    var timeouts = new FailureTimeouts(Duration.ofMillis(millis(words[1])));
                    machines(simulation, List.of(words).subList(2, words.length))
                            .forEach(machine -> machine.timeouts = timeouts);
                }
                case "retry_join" -> simulation.joinAddresses = Integer.parseInt(words[1]);
                case "retry_interval" -> simulation.retryInterval = Duration.ofMillis(millis(words[1]));
                case "at" -> {
                    long time = millis(words[1]);
                    end = Math.max(end, time);
                    String[] rest = Arrays.copyOfRange(words, 2, words.length);
                    if (rest[0].equals("clone")) {
                        Machine clone = simulation.add(rest[1], rest[2]);
                        clone.timeouts = simulation.machines.get(rest[2]).timeouts;
                    } else if (rest[0].equals("heal")) {
                        simulation.healTimes.add(time);
                    }
                    simulation.atTime(time, () -> execute(simulation, rest, raw.strip()));
                }
                case "never" -> never.add(words);
                default -> throw new IllegalArgumentException("invalid scenario line: " + raw);
            }
        }
        simulation.runUntil(end + 1);
        never.forEach(words -> checkNever(simulation, words));
        return new Result(simulation.violations, simulation.trace);
    }

    private static long millis(String seconds) {
        return (long) (Double.parseDouble(seconds) * 1_000);
    }

    private static void execute(Simulation simulation, String[] words, String line) {
        List<String> list = List.of(words);
        int see = list.indexOf("see");
        if (see > 0) {
            State expected = words[words.length - 1].equals("unknown")
                    ? null
                    : State.valueOf(words[words.length - 1].toUpperCase(Locale.ROOT));
            for (Machine observer : machines(simulation, list.subList(0, see))) {
                for (Machine subject : machines(simulation, list.subList(see + 1, words.length - 1))) {
                    String difference = simulation.describeMismatch(observer, subject, expected);
                    if (difference != null) {
                        simulation.violation(difference + ": " + line);
                    }
                }
            }
            return;
        }
        if (line.endsWith("agree")) {
            simulation.checkAgreement(simulation.machines.values());
            return;
        }
        if (line.endsWith("none has failed")) {
            simulation.detections.forEach(each -> simulation.violation(each + ": " + line));
            return;
        }
        if (line.endsWith("is refused")) {
            if (!machines(simulation, list.subList(0, 1)).getFirst().refused) {
                simulation.violation(words[0] + " was not refused");
            }
            return;
        }
        List<String> arguments = list.subList(1, words.length);
        switch (words[0]) {
            case "lose" -> simulation.loss(Integer.parseInt(words[1]));
            case "slow" ->
                machines(simulation, list.subList(2, words.length))
                        .forEach(machine -> machine.slowdown = Integer.parseInt(words[1]));
            case "blockudp" -> simulation.blockUdp(true);
            case "heal" -> simulation.heal();
            case "cut" -> {
                Machine one = simulation.machines.get(words[1]);
                Machine other = simulation.machines.get(words[words.length - 1]);
                simulation.cut(one, other);
                if (!words[2].equals("to")) {
                    simulation.cut(other, one);
                }
            }
            case "isolate" -> {
                List<Machine> side = machines(simulation, arguments);
                for (Machine one : side) {
                    for (Machine other : simulation.machines.values()) {
                        if (!side.contains(other)) {
                            simulation.cut(one, other);
                            simulation.cut(other, one);
                        }
                    }
                }
            }
            case "clone" -> simulation.start(simulation.machines.get(words[1]));
            default -> machines(simulation, arguments).forEach(machine -> execute(simulation, words[0], machine, line));
        }
    }

    private static void execute(Simulation simulation, String verb, Machine machine, String line) {
        switch (verb) {
            case "kill" -> simulation.kill(machine);
            case "poweroff" -> simulation.powerOff(machine);
            case "start" -> {
                machine.on = true;
                simulation.start(machine);
            }
            case "freeze" -> simulation.freeze(machine);
            case "thaw" -> simulation.thaw(machine);
            case "save" -> simulation.saveAndKill(machine);
            case "revert" -> simulation.revert(machine);
            case "leave" -> simulation.leave(machine);
            case "replay" -> simulation.replay(machine);
            case "starve" -> {
                machine.starved = true;
                starve(simulation, machine);
            }
            case "feed" -> machine.starved = false;
            case "deafen" -> {
                for (Machine other : simulation.machines.values()) {
                    if (other != machine) {
                        simulation.cut(other, machine);
                    }
                }
            }
            case "mute" -> {
                for (Machine other : simulation.machines.values()) {
                    if (other != machine) {
                        simulation.cut(machine, other);
                    }
                }
            }
            default -> throw new IllegalArgumentException("invalid scenario line: " + line);
        }
    }

    private static void starve(Simulation simulation, Machine machine) {
        if (machine.starved) {
            simulation.freeze(machine);
            simulation.in(360, () -> simulation.thaw(machine));
            simulation.in(400, () -> starve(simulation, machine));
        }
    }

    private static void checkNever(Simulation simulation, String[] words) {
        List<String> list = List.of(words);
        int see = list.indexOf("see");
        List<Machine> observers = machines(simulation, list.subList(1, see));
        List<Machine> subjects = machines(simulation, list.subList(see + 1, words.length - 1));
        for (Simulation.FailureDetection verdict : simulation.detections) {
            if (observers.contains(verdict.observer())
                    && subjects.stream().anyMatch(one -> one.nodeName.equals(verdict.node()))) {
                simulation.violations.add("%.3f %s marked %s as failed: %s"
                        .formatted(
                                verdict.time() / 1_000.0, verdict.observer(), verdict.node(), String.join(" ", words)));
            }
        }
    }

    private static List<Machine> machines(Simulation simulation, Collection<String> names) {
        if (names.equals(List.of("all"))) {
            return List.copyOf(simulation.machines.values());
        }
        return names.stream()
                .map(name -> {
                    Machine machine = simulation.machines.get(name);
                    if (machine == null) {
                        throw new IllegalArgumentException("unknown node: " + name);
                    }
                    return machine;
                })
                .toList();
    }
}
