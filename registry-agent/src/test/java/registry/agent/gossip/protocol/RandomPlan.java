package registry.agent.gossip.protocol;

import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Random;
import java.util.TreeSet;
import java.util.stream.IntStream;

/**
 * A generator of random {@link Scenario}s. A scenario from {@code of} injects random faults during the first 38 seconds
 * and gives the cluster time to recover. It then kills one agent and powers off one host, and all members must detect
 * both failures in time. A scenario from {@code ofShortOutages} contains only short outages, which must not cause any
 * node to be marked as failed.
 */
final class RandomPlan {
    private static final double FAULTS_END_SECONDS = 38;
    private static final double RECOVERED_SECONDS = 66;

    /** Pairs of commands that start and end an outage. */
    private static final String[] OUTAGES = {
        "kill/start", "poweroff/start", "freeze/thaw", "isolate/heal", "deafen/heal", "mute/heal"
    };

    private record Line(double at, String text) {}

    private final Random random;
    private final int nodes;
    private final List<Line> lines = new ArrayList<>();
    private final TreeSet<Integer> dead = new TreeSet<>();

    private RandomPlan(Random random, int nodes) {
        this.random = random;
        this.nodes = nodes;
    }

    /**
     * Generates a scenario with random faults.
     *
     * @param large whether to use at least 20 nodes
     */
    static Scenario of(long seed, boolean large) {
        var random = new Random(seed);
        int nodes = large ? 20 + random.nextInt(6) : 3 + random.nextInt(7);
        return new RandomPlan(random, nodes).generate();
    }

    /** Generates a scenario in which each node in turn has one outage of less than five seconds. */
    static Scenario ofShortOutages(long seed, boolean large) {
        var random = new Random(seed);
        int nodes = large ? 9 + random.nextInt(20) : 2 + random.nextInt(7);
        List<Integer> order =
                new ArrayList<>(IntStream.rangeClosed(1, nodes).boxed().toList());
        Collections.shuffle(order, random);
        var plan = new RandomPlan(random, nodes);
        double at = 10;
        for (int node : order) {
            double back = plan.addOutage(node, at, random.nextDouble() * 4.95);
            at = back + 1 + random.nextDouble();
        }
        plan.add(at + 20, "all agree");
        return new Scenario(plan.text() + "never all see all failed\n");
    }

    /**
     * Generates a scenario in which the nodes tolerate one of two pauses, which may be equal. Outages below the shorter
     * pause must fail no node, the member lists must converge after a longer outage, and a dead host must fail as soon
     * as it would with the longer pause.
     */
    static Scenario ofToleratedPauses(long seed, boolean large) {
        var random = new Random(seed);
        var plan = new RandomPlan(random, large ? 9 + random.nextInt(12) : 3 + random.nextInt(6));
        int longest = 10 + random.nextInt(111);
        int shortest = random.nextInt(3) == 0 ? longest : random.nextInt(5, longest);
        String settings = "tolerate %d all\ntolerate %d %s\n".formatted(longest, shortest, plan.pickSeveral());
        double at = 10;
        for (int i = 0; i < 2; i++) {
            at = plan.addOutage(plan.pick(), at, shortest - 0.05 - random.nextDouble() * 3) + 5;
        }
        plan.add(at, "none has failed");
        at = plan.addOutage(plan.pick(), at, random.nextDouble(shortest, longest + 10)) + 28;
        plan.add(at, "all agree");
        String victim = name(plan.pick());
        plan.add(at, "poweroff " + victim);
        plan.add(at + shortest, "all see " + victim + " alive");
        plan.add(at + longest + 3.5, "all see " + victim + " failed");
        return new Scenario(plan.text() + settings);
    }

    /** Adds a random kind of outage, and returns the time at which it ends. */
    private double addOutage(int node, double from, double seconds) {
        String[] outage = OUTAGES[random.nextInt(OUTAGES.length)].split("/");
        add(from, outage[0] + " " + name(node));
        add(from + seconds, outage[1].equals("heal") ? "heal" : outage[1] + " " + name(node));
        return from + seconds;
    }

    private Scenario generate() {
        int faults = 2 + random.nextInt(6);
        for (int i = 0; i < faults; i++) {
            double from = 5 + random.nextDouble() * 28;
            double to = Math.min(FAULTS_END_SECONDS, from + 0.3 + random.nextDouble() * 12);
            fault(from, to);
        }
        add(FAULTS_END_SECONDS, "heal");
        add(FAULTS_END_SECONDS, "feed " + all());
        add(FAULTS_END_SECONDS + 0.1, "thaw " + all());
        add(FAULTS_END_SECONDS + 0.2, "start " + all());
        int victim = pick();
        if (random.nextInt(5) == 0) {
            add(46, "clone copy " + name(victim));
            add(RECOVERED_SECONDS, "copy is refused");
        }
        add(RECOVERED_SECONDS, "all agree");
        add(RECOVERED_SECONDS + 1, "kill " + name(victim));
        add(RECOVERED_SECONDS + 12.5, "all see " + name(victim) + " failed");
        dead.add(victim);
        int silent = pick();
        add(RECOVERED_SECONDS + 13, "poweroff " + name(silent));
        // A neighbor detects the failure after 6.2 seconds. If a node learns of it only through a
        // server, the server and the node each wait another 0.9 seconds for a refutation.
        add(RECOVERED_SECONDS + 21.5, "all see " + name(silent) + " failed");
        return new Scenario(text());
    }

    private String text() {
        lines.sort(Comparator.comparingDouble(Line::at));
        var text = new StringBuilder("nodes " + nodes + "\n");
        lines.forEach(line -> text.append(String.format(Locale.ROOT, "at %.2f %s%n", line.at(), line.text())));
        return text.toString();
    }

    private void add(double at, String text) {
        lines.add(new Line(at, text));
    }

    private String all() {
        var names = new ArrayList<String>();
        for (int i = 1; i <= nodes; i++) {
            if (!dead.contains(i)) {
                names.add(name(i));
            }
        }
        return String.join(" ", names);
    }

    private static String name(int number) {
        return "n" + number;
    }

    private int pick() {
        int number;
        do {
            number = 1 + random.nextInt(nodes);
        } while (dead.contains(number));
        return number;
    }

    /** Selects up to half of the nodes at random, with a bias toward the first node. */
    private String pickSeveral() {
        var chosen = new TreeSet<Integer>();
        int count = 1 + random.nextInt(Math.max(1, nodes / 2));
        if (random.nextInt(3) == 0 && !dead.contains(1)) {
            chosen.add(1);
        }
        while (chosen.size() < count) {
            chosen.add(pick());
        }
        return String.join(" ", chosen.stream().map(RandomPlan::name).toList());
    }

    private void fault(double from, double to) {
        String victims = pickSeveral();
        switch (random.nextInt(14)) {
            case 0, 1 -> {
                add(from, "kill " + victims);
                add(to, "start " + victims);
            }
            case 2 -> {
                add(from, "poweroff " + victims);
                add(to, "start " + victims);
            }
            case 3, 4 -> {
                add(from, "freeze " + victims);
                add(to, "thaw " + victims);
            }
            case 5 -> {
                add(from, "freeze " + victims);
                String killed = pickSeveral();
                add(from, "kill " + killed);
                add(from + (to - from) * random.nextDouble(), "start " + killed);
                add(to, "thaw " + victims);
            }
            case 6 -> {
                add(from, "starve " + victims);
                add(to, "feed " + victims);
            }
            case 7 -> {
                add(from, "deafen " + name(random.nextBoolean() ? 1 : pick()));
                add(to, "heal");
            }
            case 8 -> {
                add(from, "isolate " + victims);
                add(to, "heal");
            }
            case 9 -> {
                int one = pick();
                String way = random.nextBoolean() ? " to " : " ";
                add(from, "cut " + name(one) + way + name(1 + one % nodes));
                add(to, "heal");
            }
            case 10, 11 -> {
                add(from, "lose " + (5 + random.nextInt(26)));
                add(to, "heal");
            }
            case 12 -> {
                add(from, "blockudp");
                add(to, "heal");
            }
            default -> {
                int leaver = pick();
                add(from, "leave " + name(leaver));
                if (random.nextBoolean() || dead.size() + 3 > nodes) {
                    add(to, "start " + name(leaver));
                } else {
                    dead.add(leaver); // The node is never restarted.
                }
            }
        }
    }
}
