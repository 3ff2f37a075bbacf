package registry.agent.gossip.protocol;

import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.Deque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.PriorityQueue;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import org.jspecify.annotations.Nullable;
import registry.agent.gossip.member.MemberRecord;
import registry.agent.gossip.member.MemberTable;
import registry.rpc.membership.MembershipView.State;

/**
 * A cluster of {@link MembershipProtocol} instances with a simulated clock and a network that can
 * drop, delay and partition traffic. All times are in milliseconds.
 */
final class Simulation {
    private static final long ISOLATION_THRESHOLD_MILLIS = 1_000;

    /**
     * The interval between join attempts during {@link #INITIAL_JOIN_PERIOD_MILLIS}. Later attempts
     * use {@link #JOIN_INTERVAL_MILLIS}.
     */
    private static final long INITIAL_JOIN_INTERVAL_MILLIS = 1_000;

    private static final long INITIAL_JOIN_PERIOD_MILLIS = 10_000;
    private static final long JOIN_INTERVAL_MILLIS = 30_000;

    /**
     * The maximum number of addresses that a node contacts to join the cluster. These addresses
     * simulate both the configured join addresses and the member addresses that an agent saves on
     * disk.
     */
    private static final int MAX_SEEDS = 10;

    /**
     * How long contact with a node counts as recent. A node must not mark a sender as failed within
     * this time of receiving its message over a working link.
     */
    private static final long RECENT_CONTACT_MILLIS = 1_900;

    /** The time that a refutation normally needs to reach all nodes. */
    private static final long REFUTATION_DELAY_MILLIS = 1_000;

    /**
     * The longest TCP retransmission timeout. The simulation decides at send time how often a
     * message is lost. Without a limit, the message could still be delayed long after the network
     * has healed.
     */
    private static final long MAX_TCP_TIMEOUT_MILLIS = 6_400;

    /**
     * The number of probes after which the simulation tolerates a false failure during packet loss.
     * A node may mark a running member as failed if it has sent that member at least this many
     * probes in the last two seconds.
     */
    private static final int MIN_UNANSWERED_PROBES = 5;

    /**
     * The interval at which simulated TCP retransmits data during a partition. Delayed data arrives
     * at most this long after the partition heals.
     */
    private static final long RETRANSMISSION_DELAY_MILLIS = 500;

    private record Event(long at, long order, Runnable action) {}

    /** An event in which an observer marked a node as failed. */
    record FailureDetection(long time, Machine observer, String node) {}

    final Map<String, Machine> machines = new LinkedHashMap<>();
    final List<String> violations = new ArrayList<>();
    final List<String> trace = new ArrayList<>();
    final List<FailureDetection> detections = new ArrayList<>();
    final Random random;
    private final boolean traces;
    private final PriorityQueue<Event> events =
            new PriorityQueue<>(
                    Comparator.comparingLong(Event::at).thenComparingLong(Event::order));
    private final Map<InetSocketAddress, Machine> byAddress = new HashMap<>();
    private final Map<UUID, Process> processes = new HashMap<>();
    private long now = 1_000_000;
    private final long startTime = now;
    private long order;
    private int loss;
    private boolean udpBlocked;
    private long healedAt;

    Simulation(long seed, boolean traces) {
        random = new Random(seed);
        this.traces = traces;
    }

    /** A host, which runs at most one agent process at a time. */
    final class Machine {
        final String name;
        final String nodeName;
        final InetSocketAddress at;
        final boolean isServer;
        final Set<Machine> blockedSenders = new HashSet<>();

        /** The offset of this host's wall clock from the simulated time, in milliseconds. */
        final long clockOffset = random.nextInt(1_000);

        @Nullable Process process;
        boolean on = true;
        boolean refused;
        boolean starved;

        /**
         * The processes that could observe the last exit of this host's agent. A process qualifies
         * if it knew the agent as a member and could reach it at that time.
         */
        List<Process> witnesses = List.of();

        boolean left;

        /** The most recently sent datagrams, as an eavesdropper could capture them. */
        final Deque<Datagram> recorded = new ArrayDeque<>();

        Machine(String name, String nodeName, int number) {
            this.name = name;
            this.nodeName = nodeName;
            isServer = number < 3;
            at =
                    new InetSocketAddress(
                            InetAddress.ofLiteral(
                                    "10.0.%d.%d".formatted(number / 250, 1 + number % 250)),
                            8301);
        }

        boolean isRunning() {
            return process != null;
        }

        boolean isResponsive() {
            return process != null && !process.frozen;
        }

        @Override
        public String toString() {
            return name;
        }
    }

    /** An agent process, including the connection state that JGroups would keep. */
    final class Process {
        final Machine machine;
        final UUID id = new UUID(random.nextLong(), random.nextLong());
        final MemberTable table = new MemberTable(3_600_000, 3_600_000);
        final NameConflictResolver nameConflict = new NameConflictResolver();
        final MembershipProtocol protocol;
        final Map<String, State> lastSeenStates = new TreeMap<>();
        final Map<UUID, Long> lastHeardAt = new HashMap<>();
        final Map<UUID, List<Long>> probeTimes = new HashMap<>();
        final Map<UUID, Long> lastMessage = new HashMap<>();
        final List<ProtocolEvent> waiting = new ArrayList<>();
        final Set<Machine> connected = new LinkedHashSet<>();
        boolean frozen;
        long nextTick = Long.MAX_VALUE;

        /**
         * The number of protocol events that this process has handled. Tests add this number to
         * {@link #sent} to measure the load on an idle member.
         */
        long steps;

        long sent;
        long lastHeardAny = now;
        long joined = now;
        long resumed = now;

        Process(Machine machine) {
            this.machine = machine;
            MemberRecord self =
                    new MemberRecord(
                            "id-" + machine.nodeName,
                            machine.nodeName,
                            machine.at.getAddress().getHostAddress(),
                            machine.at.getPort(),
                            machine.isServer,
                            8300,
                            new TreeMap<>(),
                            new TreeMap<>(),
                            id,
                            now,
                            0,
                            State.STARTING,
                            now);
            var nodeRandom = new Random(random.nextLong());
            protocol =
                    new MembershipProtocol(
                            new LocalNode(self, new LocalClock(now), table, nodeRandom),
                            nameConflict);
            processes.put(id, this);
        }

        boolean isAlive() {
            return machine.process == this;
        }

        void take(ProtocolEvent input) {
            if (!isAlive()) {
                return;
            }
            if (frozen) {
                if (waiting.size() < 5_000) {
                    waiting.add(input);
                }
                return;
            }
            step(input);
        }

        private void step(ProtocolEvent input) {
            UUID from =
                    switch (input) {
                        case ProtocolEvent.Packet packet
                                when packet.datagram().receiver().equals(id) ->
                                packet.datagram().source();
                        case ProtocolEvent.Ping message -> message.from();
                        case ProtocolEvent.Message message -> message.from();
                        default -> null;
                    };
            if (from != null) {
                lastHeardAt.put(from, now);
                lastHeardAny = now;
            }
            steps++;
            for (ProtocolAction output : protocol.step(now, input)) {
                execute(this, output);
            }
            schedule();
        }

        private void schedule() {
            long wake = Math.max(now, protocol.wakeAt());
            if (wake < nextTick && isAlive()) {
                nextTick = wake;
                at(
                        wake,
                        () -> {
                            if (nextTick == wake && isAlive() && !frozen) {
                                nextTick = Long.MAX_VALUE;
                                tick();
                            }
                        });
            }
        }

        void tick() {
            if (now >= protocol.wakeAt()) {
                step(new ProtocolEvent.Tick(now + machine.clockOffset));
            } else {
                schedule();
            }
        }

        /**
         * Resumes a frozen process. Like the real event loop, it handles queued messages before the
         * next tick.
         */
        void resume() {
            frozen = false;
            resumed = now;
            List<ProtocolEvent> arrived = List.copyOf(waiting);
            waiting.clear();
            arrived.forEach(this::step);
            nextTick = Long.MAX_VALUE;
            tick();
        }
    }

    // The following methods control the simulated time.

    long time() {
        return now - startTime;
    }

    void at(long when, Runnable action) {
        events.add(new Event(when, order++, action));
    }

    void in(long millis, Runnable action) {
        at(now + millis, action);
    }

    void atTime(long time, Runnable action) {
        at(startTime + time, action);
    }

    void runUntil(long time) {
        while (!events.isEmpty() && events.peek().at() <= startTime + time) {
            Event event = events.remove();
            now = event.at();
            event.action().run();
        }
        now = startTime + time;
    }

    private void addTrace(String line) {
        if (traces) {
            trace.add("%8.3f %s".formatted(time() / 1_000.0, line));
        }
    }

    void violation(String line) {
        if (violations.size() < 20) {
            violations.add("%.3f %s".formatted(time() / 1_000.0, line));
        }
        addTrace("VIOLATION " + line);
    }

    // The following methods add hosts and control their agent processes.

    Machine add(String name, String nodeName) {
        var machine = new Machine(name, nodeName, machines.size());
        machines.put(name, machine);
        byAddress.put(machine.at, machine);
        return machine;
    }

    void start(Machine machine) {
        if (machine.process != null || !machine.on) {
            return;
        }
        var process = new Process(machine);
        machine.process = process;
        machine.left = false;
        addTrace(machine + " starts as " + process.id);
        in(
                50 + random.nextInt(50),
                () -> {
                    if (process.isAlive()) {
                        process.step(new ProtocolEvent.Tick(now + machine.clockOffset));
                        retryJoin(process);
                        awaitAcceptance(process);
                    }
                });
    }

    private void contactSeeds(Process process) {
        Set<Seed> seeds = new LinkedHashSet<>();
        for (Machine other : machines.values()) {
            if (other != process.machine && seeds.size() < MAX_SEEDS) {
                seeds.add(Seed.joinAddress(other.at));
            }
        }
        process.take(new ProtocolEvent.Seeds(seeds));
    }

    private void retryJoin(Process process) {
        if (!process.isAlive()) {
            return;
        }
        contactSeeds(process);
        in(
                now - process.joined < INITIAL_JOIN_PERIOD_MILLIS
                        ? INITIAL_JOIN_INTERVAL_MILLIS
                        : JOIN_INTERVAL_MILLIS,
                () -> retryJoin(process));
    }

    void kill(Machine machine) {
        Process process = machine.process;
        if (process == null) {
            return;
        }
        if (!machine.left) {
            machine.witnesses = witnesses(process);
        }
        machine.process = null;
        addTrace(machine + " is killed");
        if (machine.on) {
            for (Machine peer : process.connected) {
                Process other = peer.process;
                if (other != null && other.connected.remove(machine) && canSend(machine, peer)) {
                    in(latency(), () -> other.take(new ProtocolEvent.ConnectionLost(machine.at)));
                }
            }
        }
    }

    void powerOff(Machine machine) {
        machine.on = false;
        kill(machine);
    }

    void freeze(Machine machine) {
        if (machine.process != null) {
            machine.process.frozen = true;
            addTrace(machine + " is frozen");
        }
    }

    void thaw(Machine machine) {
        if (machine.process != null && machine.process.frozen) {
            addTrace(machine + " resumes");
            machine.process.resume();
        }
    }

    void leave(Machine machine) {
        Process process = machine.process;
        if (process == null || process.frozen) {
            return;
        }
        machine.left = true;
        // A leaving node notifies only its neighbors. If it cannot reach any neighbor, no other
        // process learns that the node has left.
        Set<UUID> neighbors = Neighbors.of(process.id, process.table.all()).all().keySet();
        boolean isHeard =
                reachable(process).stream().anyMatch(other -> neighbors.contains(other.id));
        machine.witnesses = isHeard ? witnesses(process) : List.of();
        addTrace(machine + " leaves");
        process.take(new ProtocolEvent.Leave());
        in(
                300,
                () -> {
                    if (process.isAlive()) {
                        kill(machine);
                    }
                });
    }

    // The following methods simulate the network.

    void loss(int percent) {
        loss = percent;
    }

    void blockUdp(boolean blocked) {
        udpBlocked = blocked;
    }

    void cut(Machine from, Machine to) {
        to.blockedSenders.add(from);
    }

    /**
     * Replays a host's recent datagrams to the other hosts for 20 seconds. The original receiver is
     * skipped, because its cipher would reject the duplicate.
     */
    void replay(Machine victim) {
        List<Datagram> recorded = List.copyOf(victim.recorded);
        for (int i = 0; i < 100; i++) {
            Datagram datagram = recorded.get(i % recorded.size());
            in(
                    200L * i,
                    () -> {
                        for (Machine other : machines.values()) {
                            if (other != victim
                                    && other.process != null
                                    && !other.process.id.equals(datagram.receiver())) {
                                other.process.take(new ProtocolEvent.Packet(datagram, victim.at));
                            }
                        }
                    });
        }
    }

    void heal() {
        healedAt = now + RETRANSMISSION_DELAY_MILLIS;
        loss = 0;
        udpBlocked = false;
        machines.values().forEach(machine -> machine.blockedSenders.clear());
    }

    private boolean canSend(Machine from, Machine to) {
        return from.on && to.on && !to.blockedSenders.contains(from);
    }

    private boolean isLost() {
        return loss > 0 && random.nextInt(100) < loss;
    }

    private long latency() {
        return 1 + random.nextInt(3);
    }

    private List<Process> reachable(Process process) {
        List<Process> found = new ArrayList<>();
        for (Machine other : machines.values()) {
            if (other.process != null
                    && other.process != process
                    && !other.process.frozen
                    && canSend(other, process.machine)
                    && canSend(process.machine, other)) {
                found.add(other.process);
            }
        }
        return found;
    }

    /**
     * Returns the processes that can reach the given process and have it in their member table. A
     * process that has just started may not know all members yet.
     */
    private List<Process> witnesses(Process process) {
        return reachable(process).stream()
                .filter(other -> other.table.findByProcess(process.id).isPresent())
                .toList();
    }

    private void execute(Process process, ProtocolAction output) {
        switch (output) {
            case ProtocolAction.Send send -> datagram(process, send.datagram(), send.to());
            case ProtocolAction.SendMessage sendMessage ->
                    sendMessage
                            .to()
                            .forEach(to ->
                                    message(
                                            process,
                                            to,
                                            new ProtocolEvent.Message(
                                                    process.id, sendMessage.message())));
            case ProtocolAction.Ping ping -> {
                Machine to = byAddress.get(ping.to());
                if (to != null && to.process != null) {
                    recordProbe(process, to.process.id);
                }
                message(process, ping.to(), new ProtocolEvent.Ping(process.id, ping.wantsAck()));
            }
            case ProtocolAction.Disconnect dead -> {}
            case ProtocolAction.Deliver delivered -> {}
            case ProtocolAction.Left _,
                    ProtocolAction.Announced _,
                    ProtocolAction.HeartbeatsMissing _,
                    ProtocolAction.JoinResponse _,
                    ProtocolAction.WrongDatacenter _ -> {}
            case ProtocolAction.Changed changed -> checkDetections(process);
            case ProtocolAction.GiveUp giveUp -> {
                addTrace(process.machine + " gives up: " + giveUp.reason());
                process.machine.refused = true;
                kill(process.machine);
            }
            case ProtocolAction.Log line -> addTrace(process.machine + ": " + line.line());
        }
    }

    private void recordProbe(Process from, UUID about) {
        List<Long> times = from.probeTimes.computeIfAbsent(about, id -> new ArrayList<>());
        if (times.size() > 50) {
            times.subList(0, 25).clear();
        }
        times.add(now);
    }

    private void datagram(Process from, Datagram datagram, InetSocketAddress to) {
        if (datagram.kind() == Datagram.Kind.PING || datagram.kind() == Datagram.Kind.PING_REQ) {
            recordProbe(from, datagram.target());
        }
        from.sent++;
        from.machine.recorded.add(datagram);
        if (from.machine.recorded.size() > 200) {
            from.machine.recorded.remove();
        }
        Machine machine = byAddress.get(to);
        if (udpBlocked || machine == null || !canSend(from.machine, machine) || isLost()) {
            return;
        }
        in(
                latency(),
                () -> {
                    if (machine.process != null) {
                        machine.process.take(new ProtocolEvent.Packet(datagram, from.machine.at));
                    }
                });
    }

    private long tcpLatency() {
        long latency = latency();
        for (long timeout = 200; timeout <= MAX_TCP_TIMEOUT_MILLIS && isLost(); timeout *= 2) {
            latency += timeout;
        }
        return latency;
    }

    /**
     * Sends a message over simulated TCP. Messages arrive in order unless a partition delays them.
     * During a partition, delivery is retried every {@link #RETRANSMISSION_DELAY_MILLIS}, and the
     * message is dropped after 20 attempts.
     */
    private void message(Process from, InetSocketAddress to, ProtocolEvent message) {
        from.sent++;
        Machine machine = byAddress.get(to);
        if (machine == null) {
            return;
        }
        Process receiver = machine.process;
        if (receiver == null) {
            if (canSend(from.machine, machine) && canSend(machine, from.machine) && !isLost()) {
                in(2 * latency(), () -> from.take(new ProtocolEvent.Refused(to)));
            }
            return;
        }
        long when = Math.max(now + tcpLatency(), from.lastMessage.getOrDefault(receiver.id, 0L));
        from.lastMessage.put(receiver.id, when);
        at(when, () -> deliver(from, receiver, message, 20));
    }

    private void deliver(Process from, Process to, ProtocolEvent message, int attempts) {
        if (!to.isAlive() || attempts == 0) {
            return;
        }
        if (!canSend(from.machine, to.machine)) {
            in(RETRANSMISSION_DELAY_MILLIS, () -> deliver(from, to, message, attempts - 1));
            return;
        }
        if (from.isAlive()) {
            from.connected.add(to.machine);
            to.connected.add(from.machine);
        }
        to.take(message);
    }

    private void awaitAcceptance(Process process) {
        if (process.isAlive() && !process.nameConflict.canProceed(now, true, process.joined)) {
            in(50, () -> awaitAcceptance(process));
        } else if (process.isAlive()) {
            process.take(new ProtocolEvent.Started());
            contactSeeds(process);
        }
    }

    // The following methods check the invariants of the protocol.

    /**
     * Records each member that the observer has newly marked as failed. If the member is in fact
     * running, also checks whether marking it as failed was justified.
     */
    private void checkDetections(Process observer) {
        for (MemberRecord member : observer.table.all()) {
            State before = observer.lastSeenStates.put(member.name(), member.state());
            // Check only changes to FAILED. Skip a member that the observer has just learned
            // about, because the observer has to accept the state that others report for it.
            if (before == null || before == member.state() || member.state() != State.FAILED) {
                continue;
            }
            Process process = processes.get(member.process());
            detections.add(new FailureDetection(time(), observer.machine, member.name()));
            if (process != null && process.isAlive() && !process.frozen && !process.machine.left) {
                checkDetection(observer, process);
            }
        }
    }

    /**
     * Checks an observer's decision to mark a running process, the subject, as failed. Records a
     * violation if the observer heard from the subject recently over a working link, or if most
     * other nodes can reach the subject. The method body explains the exceptions.
     */
    private void checkDetection(Process observer, Process subject) {
        Long last = observer.lastHeardAt.get(subject.id);
        if (last == null) {
            // The observer has never heard from the subject, so it relied on another member's
            // failure report. The subject will refute that report.
            return;
        }
        // During packet loss, TCP retransmissions delay a refutation. Allow for that delay only if
        // the observer is a client agent that has recently resumed from a pause. Such an agent is
        // still processing outdated reports.
        boolean isCatchingUp =
                loss > 0
                        && !observer.machine.isServer
                        && observer.resumed > observer.joined
                        && now - observer.resumed < MAX_TCP_TIMEOUT_MILLIS;
        long refutationDelay = isCatchingUp ? MAX_TCP_TIMEOUT_MILLIS : REFUTATION_DELAY_MILLIS;
        if (now - Math.max(subject.resumed, healedAt) < refutationDelay) {
            // The node that was marked as failed has just resumed, or the network has just healed.
            // That node's refutation may therefore still be in transit.
            return;
        }
        long silent = now - last;
        String description =
                "%s marked live node %s as failed, %d ms after its last message"
                        .formatted(observer.machine, subject.machine, silent);
        // A recent message alone does not prove that the subject is reachable, because the message
        // may have been queued while the observer was frozen. Therefore also check that the link
        // works in both directions.
        if (silent < RECENT_CONTACT_MILLIS
                && canSend(subject.machine, observer.machine)
                && canSend(observer.machine, subject.machine)) {
            violation(description);
            return;
        }
        if (now - observer.lastHeardAny > ISOLATION_THRESHOLD_MILLIS && isDeaf(observer.machine)) {
            return;
        }
        // Count the other nodes that can reach both the subject and the observer. Skip nodes that
        // have just started, because the observer does not know them yet. Also skip nodes that have
        // just resumed, because they have not responded yet.
        int reachingCount = 0;
        int all = 0;
        for (Machine machine : machines.values()) {
            Process other = machine.process;
            if (other != null
                    && other != subject
                    && !other.frozen
                    && other != observer
                    && now - other.joined > RECENT_CONTACT_MILLIS
                    && now - other.resumed > RECENT_CONTACT_MILLIS) {
                all++;
                boolean reaches =
                        now - other.lastHeardAt.getOrDefault(subject.id, 0L) < RECENT_CONTACT_MILLIS
                                && canSend(subject.machine, machine)
                                && canSend(machine, subject.machine)
                                && canSend(machine, observer.machine)
                                && canSend(observer.machine, machine);
                reachingCount += reaches ? 1 : 0;
            }
        }
        long probeCount =
                observer.probeTimes.getOrDefault(subject.id, List.of()).stream()
                        .filter(when -> now - when < 2_000)
                        .count();
        boolean badLuck = loss > 0 && probeCount >= MIN_UNANSWERED_PROBES;
        // Indirect probes are not possible without UDP.
        boolean cutOff =
                udpBlocked
                        && !(canSend(subject.machine, observer.machine)
                                && canSend(observer.machine, subject.machine));
        if (2 * reachingCount > all && !badLuck && !cutOff) {
            violation(
                    "%s; %d of %d other nodes can reach it"
                            .formatted(description, reachingCount, all));
        }
    }

    private boolean isDeaf(Machine observer) {
        return machines.values().stream()
                .noneMatch(other ->
                        other != observer && other.isResponsive() && canSend(other, observer));
    }

    /**
     * Compares the observer's view of the subject with the expected state, and returns a
     * description of the mismatch. Returns null if the states match or if the observer is not
     * running.
     */
    @Nullable String describeMismatch(Machine observer, Machine subject, @Nullable State expected) {
        Process process = observer.process;
        if (process == null) {
            return null;
        }
        State seen = process.table.find(subject.nodeName).map(MemberRecord::state).orElse(null);
        return seen == expected
                ? null
                : "%s sees %s %s, not %s".formatted(observer, subject, seen, expected);
    }

    /**
     * Records a violation for each responsive node that does not know the true state of a subject.
     * A subject is skipped if it stopped because of a name conflict, or if no running process could
     * have observed its exit.
     */
    void checkAgreement(Collection<Machine> subjects) {
        for (Machine observer : machines.values()) {
            if (!observer.isResponsive()) {
                continue;
            }
            for (Machine subject : subjects) {
                State expected =
                        subject.isRunning()
                                ? State.ALIVE
                                : subject.left ? State.LEFT : State.FAILED;
                String difference =
                        subject.refused ? null : describeMismatch(observer, subject, expected);
                boolean isKnown =
                        subject.isRunning()
                                || subject.witnesses.stream().anyMatch(Process::isAlive);
                if (difference != null && isKnown) {
                    violation(difference);
                }
            }
        }
    }
}
