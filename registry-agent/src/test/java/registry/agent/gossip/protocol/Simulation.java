package registry.agent.gossip.protocol;

import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.Deque;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.NavigableSet;
import java.util.Objects;
import java.util.PriorityQueue;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.UUID;
import org.jspecify.annotations.Nullable;
import org.slf4j.event.Level;
import registry.agent.gossip.member.MemberRecord;
import registry.agent.gossip.member.MemberTable;
import registry.common.identity.FailureTimeouts;
import registry.common.identity.MembershipView.State;

/**
 * A cluster of {@link MembershipProtocol} instances with a simulated clock and a network that can drop, delay and
 * partition traffic. Each node needs {@linkplain ProcessingCost time} to handle an event. All times are in
 * milliseconds.
 */
final class Simulation {
    /** The time after which an attempt to connect to an unreachable host fails. */
    private static final long CONNECT_TIMEOUT_MILLIS = 2_000;

    /** The longest TCP retransmission timeout. The retransmission after it always arrives. */
    private static final long MAX_TCP_TIMEOUT_MILLIS = 6_400;

    /**
     * The interval at which simulated TCP retransmits data during a partition. Delayed data arrives at most this long
     * after the partition heals.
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

    /** The times since the start at which {@link #heal} will be called. */
    final NavigableSet<Long> healTimes = new TreeSet<>();

    /**
     * The number of hosts that a node contacts to join the cluster. They simulate both the configured join addresses
     * and the addresses that an agent saves on disk.
     */
    int joinAddresses = 10;

    Duration retryInterval = Duration.ofSeconds(30);
    private final boolean traces;
    private final PriorityQueue<Event> events =
            new PriorityQueue<>(Comparator.comparingLong(Event::at).thenComparingLong(Event::order));
    private final Map<InetSocketAddress, Machine> byAddress = new HashMap<>();
    private final Map<UUID, Process> processes = new HashMap<>();
    long now = 1_000_000;
    private final long startTime = now;
    private long order;
    int loss;
    boolean udpBlocked;
    long healedAt;
    private boolean hadNetworkFault;

    Simulation(long seed, boolean traces) {
        random = new Random(seed);
        this.traces = traces;
    }

    /** A host, which runs at most one agent process at a time. */
    final class Machine {
        final String name;
        final String nodeName;
        final InetSocketAddress at;
        boolean isServer;
        final Set<Machine> blockedSenders = new HashSet<>();

        /** The totals of all processes that have run on this host. */
        final Map<GossipMetric, Long> metrics = new EnumMap<>(GossipMetric.class);

        /** The offset of this host's wall clock from the simulated time, in milliseconds. */
        final long clockOffset = random.nextInt(1_000);

        String nodeId;

        /** The seeds of this host, or null to use the first {@link #joinAddresses} hosts. */
        @Nullable
        List<Seed> seeds;

        /** The warnings that this host's processes have logged. */
        final List<String> warnings = new ArrayList<>();

        /** The value of {@link JoinPolicy#isEstablished} for the next process. */
        boolean isEstablished;

        /** The timeouts of the next process. */
        FailureTimeouts timeouts = FailureTimeouts.DEFAULT;

        @Nullable
        Process process;

        @Nullable
        Process saved;

        boolean on = true;
        boolean refused;
        boolean starved;

        /** The factor by which this host exceeds the {@link ProcessingCost}. */
        int slowdown = 1;

        /**
         * The processes that could observe the last exit of this host's agent. A process qualifies if it knew the agent
         * as a member and could reach it at that time.
         */
        List<Process> witnesses = List.of();

        boolean left;

        /** The most recently sent datagrams, as an eavesdropper could capture them. */
        final Deque<Datagram> recorded = new ArrayDeque<>();

        Machine(String name, String nodeName, int number) {
            this.name = name;
            this.nodeName = nodeName;
            nodeId = "id-" + nodeName;
            isServer = number < 3;
            at = new InetSocketAddress(
                    InetAddress.ofLiteral("10.0.%d.%d".formatted(number / 250, 1 + number % 250)), 8301);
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
    @SuppressWarnings("AvoidCommonTypeNames") // It simulates a process.
    final class Process {
        final Machine machine;
        final UUID id = new UUID(random.nextLong(), random.nextLong());
        final MemberTable table = new MemberTable(3_600_000, 3_600_000);
        final Inbox inbox;
        final Map<String, State> lastSeenStates = new TreeMap<>();
        final Map<UUID, Long> lastHeardAt = new HashMap<>();
        final Map<UUID, List<Long>> probeTimes = new HashMap<>();
        final Map<UUID, Long> lastMessage = new HashMap<>();
        final List<ProtocolEvent> waiting = new ArrayList<>();
        final Set<Machine> connected = new LinkedHashSet<>();

        /** The IDs of the broadcasts that this process has sent or delivered. */
        final Set<String> broadcasts = new HashSet<>();

        boolean frozen;
        private boolean isListening;
        private long nextRun = Long.MAX_VALUE;
        private long busyUntilMicros;

        /**
         * The number of protocol events that this process has handled. Tests add this number to {@link #sent} to
         * measure the load on an idle member.
         */
        long steps;

        long sent;
        long lastHeardAny = now;
        long joined = now;
        long resumed = now;

        Process(Machine machine) {
            this.machine = machine;
            MemberRecord self = new MemberRecord(
                    machine.nodeId,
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
            var policy = new JoinPolicy(retryInterval, 0, machine.isEstablished);
            inbox = new Inbox(new MembershipProtocol(self, table, policy, machine.timeouts, nodeRandom, now));
            processes.put(id, this);
        }

        boolean isAlive() {
            return machine.process == this;
        }

        void listen() {
            isListening = true;
            inbox.start(now, now + machine.clockOffset).forEach(action -> execute(this, action));
            take(new ProtocolEvent.CheckName(true));
        }

        void take(ProtocolEvent input) {
            if (!isAlive()) {
                return;
            }
            if (!frozen) {
                enqueue(input);
                run();
            } else if (waiting.size() < 5_000 || input instanceof ProtocolEvent.Message) {
                waiting.add(input);
            }
        }

        void broadcast(GossipMessage message) {
            broadcasts.add(Objects.requireNonNull(message.broadcastId()));
            take(new ProtocolEvent.Broadcast(message));
        }

        private void enqueue(ProtocolEvent input) {
            inbox.add(now, input, () -> onHandled(input));
        }

        private void onHandled(ProtocolEvent input) {
            spend(ProcessingCost.of(input));
            UUID from = switch (input) {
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
        }

        private void spend(long micros) {
            busyUntilMicros = Math.max(busyUntilMicros, 1_000 * now) + micros * machine.slowdown;
        }

        /** Handles events until none is due or the CPU is busy, and schedules the next call. */
        private void run() {
            while (isAlive() && isListening && !frozen) {
                long wake = Math.max(inbox.wakeAt(), busyUntilMicros / 1_000);
                if (wake > now) {
                    runAt(wake);
                    return;
                }
                steps++;
                for (ProtocolAction action : inbox.processNext(now, now + machine.clockOffset)) {
                    spend(ProcessingCost.of(action));
                    execute(this, action);
                }
            }
        }

        private void runAt(long wake) {
            if (wake < nextRun) {
                nextRun = wake;
                at(wake, () -> {
                    if (nextRun == wake) {
                        nextRun = Long.MAX_VALUE;
                        run();
                    }
                });
            }
        }

        /** Resumes a frozen process, which then reads the data that its sockets have buffered. */
        void resume() {
            frozen = false;
            resumed = now;
            waiting.forEach(this::enqueue);
            waiting.clear();
            run();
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
        in(50 + random.nextInt(50), () -> {
            if (process.isAlive()) {
                process.listen();
            }
        });
    }

    private ProtocolEvent seedsOf(Process process) {
        if (process.machine.seeds != null) {
            return new ProtocolEvent.Seeds(process.machine.seeds, false, false);
        }
        return new ProtocolEvent.Seeds(
                machines.values().stream()
                        .limit(joinAddresses)
                        .filter(other -> other != process.machine)
                        .map(other -> Seed.joinAddress(other.at))
                        .toList(),
                false,
                false);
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

    /** Ends a host's process, but keeps its memory for {@link #revert}. */
    void saveAndKill(Machine machine) {
        machine.saved = machine.process;
        kill(machine);
    }

    /** Replaces a host's process with the saved one. */
    void revert(Machine machine) {
        kill(machine);
        Process saved = Objects.requireNonNull(machine.saved);
        saved.connected.clear();
        machine.process = saved;
        machine.left = false;
        addTrace(machine + " is reverted");
        saved.resume();
    }

    void leave(Machine machine) {
        Process process = machine.process;
        if (process == null || process.frozen) {
            return;
        }
        machine.left = true;
        // A leaving node notifies only its neighbors. If it cannot reach any neighbor, no other
        // process learns that the node has left.
        Set<UUID> neighbors =
                Neighbors.of(process.id, process.table.all()).all().keySet();
        boolean isHeard = reachable(process).stream().anyMatch(other -> neighbors.contains(other.id));
        machine.witnesses = isHeard ? witnesses(process) : List.of();
        addTrace(machine + " leaves");
        process.take(new ProtocolEvent.Leave());
        in(300, () -> {
            if (process.isAlive()) {
                kill(machine);
            }
        });
    }

    // The following methods simulate the network.

    void loss(int percent) {
        loss = percent;
        hadNetworkFault = true;
    }

    void blockUdp(boolean blocked) {
        udpBlocked = blocked;
        hadNetworkFault = true;
    }

    void cut(Machine from, Machine to) {
        to.blockedSenders.add(from);
        hadNetworkFault = true;
    }

    /**
     * Replays a host's recent datagrams to the other hosts for 20 seconds. The original receiver is skipped, because
     * its cipher would reject the duplicate.
     */
    void replay(Machine victim) {
        List<Datagram> recorded = List.copyOf(victim.recorded);
        for (int i = 0; i < 100; i++) {
            Datagram datagram = recorded.get(i % recorded.size());
            in(200L * i, () -> {
                for (Machine other : machines.values()) {
                    if (other != victim && other.process != null && !other.process.id.equals(datagram.receiver())) {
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

    boolean canSend(Machine from, Machine to) {
        return from.on && to.on && !to.blockedSenders.contains(from);
    }

    private boolean isLost() {
        return loss > 0 && random.nextInt(100) < loss;
    }

    private long latency() {
        return 1L + random.nextInt(3);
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
     * Returns the processes that can reach the given process and have it in their member table. A process that has just
     * started may not know all members yet.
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
                                message(process, to, new ProtocolEvent.Message(process.id, sendMessage.message())));
            case ProtocolAction.Ping ping -> {
                Machine to = byAddress.get(ping.to());
                if (to != null && to.process != null) {
                    recordProbe(process, to.process.id);
                }
                message(process, ping.to(), new ProtocolEvent.Ping(process.id, ping.wantsAck()));
            }
            case ProtocolAction.Disconnect dead -> {}
            case ProtocolAction.Deliver(GossipMessage broadcast) -> {
                if (!process.broadcasts.add(Objects.requireNonNull(broadcast.broadcastId()))) {
                    violation(process.machine + " delivers broadcast " + broadcast.broadcastId() + " again");
                }
            }
            case ProtocolAction.Left _,
                    ProtocolAction.Announced _,
                    ProtocolAction.AwaitsNameHolder _,
                    ProtocolAction.JoinResponse _,
                    ProtocolAction.WrongDatacenter _ -> {}
            case ProtocolAction.HeartbeatsMissing(MemberRecord neighbor) -> {
                if (neighbor != null && !hadNetworkFault) {
                    violation(process.machine + " reports that UDP from " + neighbor.name() + " is blocked");
                }
            }
            case ProtocolAction.FindSeeds _ -> in(1, () -> process.take(seedsOf(process)));
            case ProtocolAction.NameChecked _ ->
                in(random.nextInt(50), () -> process.take(new ProtocolEvent.Started()));
            case ProtocolAction.Changed changed -> checkDetections(process);
            case ProtocolAction.GiveUp giveUp -> {
                addTrace(process.machine + " gives up: " + giveUp.reason());
                process.machine.refused = true;
                kill(process.machine);
            }
            case ProtocolAction.Log line -> {
                addTrace(process.machine + ": " + line.line());
                if (line.level() == Level.WARN) {
                    process.machine.warnings.add(line.line());
                }
            }
            case ProtocolAction.Measure(GossipMetric metric, long value) ->
                process.machine.metrics.merge(metric, value, Long::sum);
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
        in(latency(), () -> {
            if (machine.process != null) {
                machine.process.take(new ProtocolEvent.Packet(datagram, from.machine.at));
            }
        });
    }

    /** Decides in advance how often a message is lost. No loss occurs after the network heals. */
    private long tcpLatency() {
        long untilHealed = Objects.requireNonNullElse(healTimes.higher(time()), Long.MAX_VALUE) - time();
        long latency = latency();
        for (long timeout = 200; timeout <= MAX_TCP_TIMEOUT_MILLIS && isLost(); timeout *= 2) {
            if (latency < untilHealed) {
                latency += timeout;
            }
        }
        return latency;
    }

    /**
     * Sends a message over simulated TCP. Messages arrive in order unless a partition delays them. During a partition,
     * delivery is retried every {@link #RETRANSMISSION_DELAY_MILLIS}, and the message is dropped after 20 attempts.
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
                in(2 * latency(), () -> from.take(new ProtocolEvent.ConnectFailed(to, true)));
            } else {
                in(CONNECT_TIMEOUT_MILLIS, () -> from.take(new ProtocolEvent.ConnectFailed(to, false)));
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

    // The following methods check the invariants of the protocol.

    /**
     * Records each member that the observer has newly marked as failed. If the member is in fact running, also checks
     * whether marking it as failed was justified.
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
                new DetectionChecker(this).check(observer, process);
            }
        }
    }

    /**
     * Compares the observer's view of the subject with the expected state, and returns a description of the mismatch.
     * Returns null if the states match or if the observer is not running.
     */
    @Nullable
    String describeMismatch(Machine observer, Machine subject, @Nullable State expected) {
        Process process = observer.process;
        if (process == null) {
            return null;
        }
        State seen =
                process.table.find(subject.nodeName).map(MemberRecord::state).orElse(null);
        return seen == expected ? null : "%s sees %s %s, not %s".formatted(observer, subject, seen, expected);
    }

    /**
     * Records a violation for each responsive node that does not know the true state of a subject. A subject is skipped
     * if it stopped because of a name conflict, or if no running process could have observed its exit.
     */
    void checkAgreement(Collection<Machine> subjects) {
        for (Machine observer : machines.values()) {
            if (!observer.isResponsive()) {
                continue;
            }
            for (Machine subject : subjects) {
                State expected = subject.isRunning() ? State.ALIVE : subject.left ? State.LEFT : State.FAILED;
                String difference = subject.refused ? null : describeMismatch(observer, subject, expected);
                boolean isKnown =
                        subject.isRunning() || subject.witnesses.stream().anyMatch(Process::isAlive);
                if (difference != null && isKnown) {
                    violation(difference);
                }
            }
        }
    }
}
