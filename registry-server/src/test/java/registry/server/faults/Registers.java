package registry.server.faults;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.api.ApiException.Kind;
import registry.api.KvWrite;
import registry.rpc.Consistency;

/**
 * A workload whose clients write, compare-and-swap and read a few keys through arbitrary servers. Each value is written
 * only once. All operations on a key must be linearizable in log order, acknowledged writes must be applied, and
 * rejected writes must not be applied.
 *
 * <p>Followers also serve reads, after a ReadIndex request. Such a read must not miss any earlier operation, but it can
 * be ahead of a later read on the leader; see {@link registry.server.raft.Consensus#readIndex}.
 */
final class Registers implements AutoCloseable {
    private static final int PADDING_BYTES = 200;
    private static final long MAX_THINK_TIME_NANOS = TimeUnit.MILLISECONDS.toNanos(8);
    private static final long RETRY_DELAY_NANOS = TimeUnit.MILLISECONDS.toNanos(5);

    private static final long ANY = -1;

    private enum Type {
        WRITE,
        LEADER_READ,
        FOLLOWER_READ
    }

    /**
     * One operation in a key's history.
     *
     * @param value the value that was written or read
     * @param expected the {@code ModifyIndex} that a compare-and-swap requires
     * @param called the {@link System#nanoTime} of the invocation
     * @param returned the {@link System#nanoTime} of the response, or 0 if the response was lost
     */
    private record Call(Type type, String value, long expected, long called, long returned) {}

    /**
     * An operation with its position in the log order.
     *
     * @param state the operation's position. A successful write at Raft index {@code i} has position {@code 2 * i}. A
     *     read or a failed compare-and-swap that observed this write has position {@code 2 * i + 1}.
     */
    private record Step(Call call, long returned, long state) {
        /** Returns whether the leader had applied this state when the operation returned. */
        boolean isAppliedOnLeader() {
            return call.type() != Type.FOLLOWER_READ && call.returned() != 0;
        }
    }

    private final FaultCluster cluster;
    private final Map<String, List<Call>> histories = new ConcurrentHashMap<>();
    private final List<String> violations = Collections.synchronizedList(new ArrayList<>());
    private final Map<String, Boolean> acknowledged = new ConcurrentHashMap<>();
    private final java.util.Set<String> rejected = ConcurrentHashMap.newKeySet();
    private final List<Thread> threads = new ArrayList<>();
    private final AtomicLong values = new AtomicLong();
    private final AtomicLong reads = new AtomicLong();
    private volatile FaultCluster.@Nullable Node lastLeader;
    private volatile boolean closed;

    Registers(FaultCluster cluster, int keys, int clientsPerKey, Random random) {
        this.cluster = cluster;
        for (int k = 0; k < keys; k++) {
            String key = "register/" + k;
            histories.put(key, Collections.synchronizedList(new ArrayList<>()));
            for (int i = 0; i < clientsPerKey; i++) {
                Client client = new Client(key, new Random(random.nextLong()));
                threads.add(Thread.ofVirtual().name("client " + key).start(client));
            }
        }
    }

    long acknowledged() {
        return acknowledged.size();
    }

    long reads() {
        return reads.get();
    }

    /** A client that operates on one key. */
    private final class Client implements Runnable {
        private final String key;
        private final Random random;
        private ReadResult seen = ReadResult.ABSENT;

        Client(String key, Random random) {
            this.key = key;
            this.random = random;
        }

        @Override
        public void run() {
            while (!closed) {
                boolean succeeded = switch (random.nextInt(4)) {
                    case 0 -> write(false);
                    case 1 -> write(true);
                    default -> read();
                };
                LockSupport.parkNanos(succeeded ? random.nextLong(MAX_THINK_TIME_NANOS) : RETRY_DELAY_NANOS);
            }
        }

        private boolean read() {
            FaultCluster.Node node = cluster.nodes.get(random.nextInt(cluster.nodes.size()));
            ServerIncarnation server = node.incarnation();
            if (server == null) {
                return false;
            }
            long called = System.nanoTime();
            try {
                ReadResult result;
                boolean wasLeader = server.isReadyLeader();
                if (wasLeader && random.nextBoolean()) {
                    result = ReadResult.of(server, key, Consistency.CONSISTENT);
                } else {
                    ServerIncarnation.await(server.readIndex(), Duration.ofSeconds(5));
                    result = ReadResult.of(server, key, Consistency.STALE);
                }
                long returned = System.nanoTime();
                if (server.isDead()) {
                    return false;
                }
                boolean isLeader = wasLeader || server.isReadyLeader();
                record(isLeader ? Type.LEADER_READ : Type.FOLLOWER_READ, result.value(), ANY, called, returned);
                reads.incrementAndGet();
                seen = result;
                return true;
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                return false;
            } catch (Exception rejectedOrTimedOut) {
                return false;
            }
        }

        private boolean write(boolean swap) {
            FaultCluster.Node node = lastLeader;
            if (node == null || random.nextInt(50) == 0) {
                node = cluster.nodes.get(random.nextInt(cluster.nodes.size()));
            }
            ServerIncarnation server = node.incarnation();
            if (server == null) {
                lastLeader = null;
                return false;
            }
            String value = "v" + values.incrementAndGet();
            byte[] bytes = (value + " ".repeat(PADDING_BYTES + random.nextInt(PADDING_BYTES))).getBytes(UTF_8);
            KvWrite write = swap
                    ? new KvWrite(KvWrite.Verb.CAS, key, bytes, 0, seen.modified(), null)
                    : new KvWrite(KvWrite.Verb.SET, key, bytes, 0, 0, null);
            long expected = swap ? seen.modified() : ANY;
            long called = System.nanoTime();
            try {
                boolean done = server.write(write);
                long returned = System.nanoTime();
                if (server.isDead()) {
                    record(Type.WRITE, value, expected, called, 0);
                    return false;
                }
                lastLeader = node;
                acknowledged.put(value, done);
                record(Type.WRITE, value, expected, called, returned);
                return true;
            } catch (ApiException e) {
                lastLeader = null;
                if (e.kind() == Kind.NO_LEADER || e.kind() == Kind.OVERLOADED) {
                    rejected.add(value);
                } else {
                    record(Type.WRITE, value, expected, called, 0);
                }
                return false;
            }
        }

        private void record(Type type, String value, long expected, long called, long returned) {
            histories.get(key).add(new Call(type, value, expected, called, returned));
        }
    }

    /** Stops the clients. */
    @Override
    public void close() {
        closed = true;
        for (Thread thread : threads) {
            try {
                if (!thread.join(Duration.ofSeconds(40))) {
                    violations.add("a client did not stop: " + List.of(thread.getStackTrace()));
                }
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
        }
    }

    /** Returns the violations in the history. Call this after {@link #close}, once all servers have caught up. */
    List<String> verify() {
        acknowledged.forEach((value, done) -> {
            AppliedWrites.Applied applied = cluster.applied.of(value);
            if (applied == null || applied.written() != done) {
                violations.add("write %s was acknowledged with result %s, but was applied as %s"
                        .formatted(value, done, applied));
            }
        });
        for (String value : rejected) {
            if (cluster.applied.of(value) != null) {
                violations.add(
                        "write %s was rejected, but was applied as %s".formatted(value, cluster.applied.of(value)));
            }
        }
        histories.forEach(this::checkLinearizable);
        return violations;
    }

    /**
     * Checks that one key's history is linearizable. The log already determines the order of the writes, so only the
     * real-time order needs to be checked. If operation A returned before operation B started, B must not precede A in
     * the log order.
     */
    private void checkLinearizable(String key, List<Call> calls) {
        List<Step> steps =
                calls.stream().flatMap(call -> step(key, call).stream()).toList();
        checkOrder(key, steps.stream().filter(Step::isAppliedOnLeader), steps.stream());
        checkOrder(
                key,
                steps.stream().filter(step -> !step.isAppliedOnLeader()),
                steps.stream().filter(step -> step.call().type() != Type.LEADER_READ));
    }

    private void checkOrder(String key, Stream<Step> earlier, Stream<Step> later) {
        var pending = new ArrayDeque<>(
                earlier.sorted(Comparator.comparingLong(Step::returned)).toList());
        Step newest = null;
        for (Step step :
                later.sorted(Comparator.comparingLong(s -> s.call().called())).toList()) {
            while (!pending.isEmpty()
                    && pending.getFirst().returned() < step.call().called()) {
                Step ended = pending.removeFirst();
                newest = newest == null || ended.state() > newest.state() ? ended : newest;
            }
            if (newest != null && newest.state() > step.state()) {
                violations.add(
                        "%s: %s started after %s returned, but has an earlier state".formatted(key, step, newest));
            }
        }
    }

    /**
     * Returns an operation together with its position in the log order, or empty if it is a write that was never
     * applied. Records a violation if the operation's result contradicts the applied writes.
     */
    private Optional<Step> step(String key, Call call) {
        AppliedWrites.Applied applied = cluster.applied.of(call.value());
        if (call.type() != Type.WRITE) {
            if (applied == null && !call.value().isEmpty()) {
                violations.add(key + ": read returned a value that was never written: " + call);
            }
            long found = applied == null ? 0 : applied.index();
            return Optional.of(new Step(call, call.returned(), 2 * found + 1));
        }
        if (applied == null) {
            return Optional.empty();
        }
        long before = cluster.applied.lastChange(key, applied.index());
        if (call.expected() != ANY && applied.written() != (before == call.expected())) {
            violations.add("%s: wrong result for %s at ModifyIndex %d: %s".formatted(key, call, before, applied));
        }
        return Optional.of(new Step(
                call,
                call.returned() == 0 ? applied.nanos() : call.returned(),
                applied.written() ? 2 * applied.index() : 2 * before + 1));
    }
}
