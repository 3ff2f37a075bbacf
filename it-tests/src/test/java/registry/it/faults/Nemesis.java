package registry.it.faults;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import org.awaitility.Awaitility;
import registry.it.faults.Fault.Effect;
import registry.it.fixture.Cluster;
import registry.it.fixture.Node;

/**
 * Injects faults, one at a time, into a cluster of three servers and some client agents. For each fault, this class:
 *
 * <ol>
 *   <li>injects the fault and stops one or two service instances;
 *   <li>tells {@link DiscoveryWorkload} which agents are disconnected, unless the cluster has lost its quorum;
 *   <li>keeps the fault active for a while;
 *   <li>removes the fault and restarts the instances;
 *   <li>waits until the cluster has recovered and all agents list the correct instances.
 * </ol>
 *
 * <p>It also measures how long it takes until a write succeeds, until service discovery converges, and until the
 * cluster has recovered.
 */
public final class Nemesis {
    private static final Duration WRITE_TIMEOUT = Duration.ofSeconds(60);

    /**
     * The time within which a write must succeed after a loss of quorum. It is long because all agents may have to
     * restart first, which is slow on an overloaded host.
     */
    private static final Duration WRITE_TIMEOUT_AFTER_QUORUM_LOSS = Duration.ofSeconds(180);

    private static final Duration PROBE_INTERVAL = Duration.ofMillis(100);
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(5);
    private static final Duration MIN_FAULT_DURATION = Duration.ofMillis(300);
    private static final long DAY_SECONDS = 86_400;
    private static final long MAX_DELAY_MILLIS = 300;
    private static final int LARGE_VALUES = 12;
    private static final int LARGE_VALUE_BYTES = 400_000;

    /**
     * How long killed nodes stay down before a multi-step fault continues with its next step. This is long enough for
     * gossip to mark the nodes as failed. It also lets the data on servers without a quorum become measurably stale.
     */
    private static final Duration OUTAGE_DURATION = Duration.ofSeconds(11);

    private final Cluster cluster;
    private final ActiveFaults activeFaults;
    private final FalseFailureChecker failureChecker;
    private final DiscoveryWorkload discovery;
    private final DurabilityWorkload durability;
    private final OtherClusters otherClusters;
    private final Random random;
    private final Durations durations;
    private final Map<Fault, List<Long>> convergedAfter = new EnumMap<>(Fault.class);
    private final Map<Fault, List<Long>> writableAfter = new EnumMap<>(Fault.class);
    private final Map<Fault, List<Long>> recoveredAfter = new EnumMap<>(Fault.class);
    private final List<String> violations = new ArrayList<>();
    private final AtomicLong probeCount = new AtomicLong();

    /**
     * The settings that determine how long faults stay active.
     *
     * @param maxRandom the upper bound of the random time that is added to the duration of a fault that does not target
     *     service discovery
     * @param discoveryFault the minimum duration of a fault that is {@linkplain Fault#targetsDiscovery designed to test
     *     service discovery}
     */
    public record Durations(Duration maxRandom, Duration discoveryFault) {}

    /** An injected fault. */
    private interface ActiveFault {
        void remove() throws InterruptedException;
    }

    public Nemesis(
            Cluster cluster,
            ActiveFaults activeFaults,
            FalseFailureChecker failureChecker,
            DiscoveryWorkload discovery,
            DurabilityWorkload durability,
            Random random,
            Durations durations) {
        this.cluster = cluster;
        this.activeFaults = activeFaults;
        this.failureChecker = failureChecker;
        this.discovery = discovery;
        this.durability = durability;
        this.random = random;
        this.durations = durations;
        otherClusters = new OtherClusters(cluster);
    }

    /** Injects one fault, removes it, and waits until the cluster has recovered. */
    public void runFault(Fault faultType) throws InterruptedException {
        List<Node> victims = victims(faultType);
        activeFaults.begin(affectedNodes(faultType, victims));
        System.out.printf("%tT.%<tL %s %s%n", System.currentTimeMillis(), faultType, victims);
        discovery.expectNothing();
        ActiveFault injected = inject(faultType, victims);
        long endNanos;
        try {
            holdFault(faultType, victims);
        } finally {
            System.out.printf("%tT.%<tL end of %s%n", System.currentTimeMillis(), faultType);
            discovery.expectNothing();
            endNanos = System.nanoTime();
            injected.remove();
        }
        discovery.startInstances();
        if (!faultType.keepsQuorum()) {
            timeToWrite(faultType, cluster.nodes());
            recordTime(writableAfter, faultType, millis(System.nanoTime() - endNanos));
        }
        if (faultType.effect() == Effect.MAY_EXIT) {
            awaitRecovery(faultType, victims);
        }
        awaitResponding(cluster.nodes());
        discovery.expect("the end of " + faultType + " " + victims, List.of(), List.of());
        awaitRecovery(faultType, victims);
        discovery.awaitConvergence();
        recordTime(recoveredAfter, faultType, millis(System.nanoTime() - endNanos));
        activeFaults.clear();
    }

    /**
     * Keeps the fault active for a minimum duration, and stops a random service instance during the fault. The minimum
     * duration is fixed for faults that are designed to test service discovery, and random for all others.
     *
     * <p>If the cluster keeps its quorum, this method also measures the time until a write succeeds. For a fault that
     * tests service discovery, the method then waits for discovery to converge. For other faults, the method waits for
     * convergence only half of the time, so some faults end before the cluster has detected them.
     */
    private void holdFault(Fault faultType, List<Node> victims) {
        long startNanos = System.nanoTime();
        Duration duration = faultType.targetsDiscovery()
                ? durations.discoveryFault()
                : MIN_FAULT_DURATION.plusMillis(
                        random.nextLong(durations.maxRandom().toMillis()));
        boolean untilConverged = faultType.targetsDiscovery() || random.nextBoolean();

        discovery.stopInstance(randomNode(cluster.nodes()));
        if (faultType.keepsQuorum()) {
            discovery.expect(
                    faultType + " " + victims,
                    faultType.effect() == Effect.DISCONNECTED ? victims : List.of(),
                    faultType.effect() == Effect.MAY_EXIT ? victims : List.of());
            List<Node> writers = faultType == Fault.WRONG_CLOCKS ? cluster.nodes() : others(victims);
            recordTime(writableAfter, faultType, millis(timeToWrite(faultType, writers)));
            if (untilConverged) {
                recordTime(
                        convergedAfter, faultType, discovery.awaitConvergence().toMillis());
            }
        }
        keepFaultFor(duration.minusNanos(System.nanoTime() - startNanos));

        List<Node> exited = new ArrayList<>(cluster.unexpectedlyExitedNodes());
        if (faultType == Fault.FULL_DISK || faultType == Fault.CRASH_LOOP) {
            exited.removeAll(victims);
        }
        if (!exited.isEmpty()) {
            violations.add(exited + " exited during " + faultType);
        }
    }

    private static void keepFaultFor(Duration duration) {
        long end = System.nanoTime() + duration.toNanos();
        while (end - System.nanoTime() > 0) {
            LockSupport.parkNanos(end - System.nanoTime());
        }
    }

    /** Returns the nodes that may be marked as failed during the fault. */
    private List<Node> affectedNodes(Fault faultType, List<Node> victims) {
        return switch (faultType) {
            case WRONG_CLOCKS -> List.of();
            case POWER_CUT_ONE_STAYS_OFF -> cluster.nodes();
            case OLD_SERVERS_RETURN -> cluster.servers();
            default -> victims;
        };
    }

    private List<Node> victims(Fault faultType) {
        Node leader = cluster.awaitLeader();
        List<Node> followers = new ArrayList<>(cluster.servers());
        followers.remove(leader);
        Node follower = randomNode(followers);
        return switch (faultType) {
            case KILL_LEADER, FREEZE_LEADER, CUT_OFF_LEADER, HUNG_LEADER_DISK -> List.of(leader);
            case KILL_FOLLOWER, HUNG_FOLLOWER_DISK -> List.of(follower);
            case KILL_CLIENT, HUNG_CLIENT_DISK -> List.of(randomNode(cluster.clients()));
            case FREEZE_ANY,
                    DEAF,
                    MUTE,
                    POWER_CUT_OF_ONE,
                    CRASH_LOOP,
                    POWER_CUT_ONE_STAYS_OFF,
                    RETURN_WITHOUT_APPLICATION,
                    REUSED_ADDRESS -> List.of(randomNode(cluster.nodes()));
            case FULL_DISK, DELAY -> List.of(randomNode(cluster.servers()));
            case CUT_OFF_FOLLOWER_AND_CLIENT -> List.of(follower, randomNode(cluster.clients()));
            case ONE_WAY -> shuffled(List.of(leader, follower));
            case RESTART_WITHOUT_QUORUM -> shuffled(cluster.servers());
            case STRAY_SERVER, OLD_SERVERS_RETURN -> shuffled(cluster.servers()).subList(0, 2);
            case LOSS -> List.of();
            case WRONG_CLOCKS ->
                cluster.nodes().stream().filter(node -> random.nextBoolean()).toList();
            case KILL_ALL, POWER_CUT_OF_ALL -> cluster.nodes();
        };
    }

    private ActiveFault inject(Fault faultType, List<Node> victims) {
        ActiveFault restart = () -> victims.forEach(Node::spawn);
        return switch (faultType) {
            case KILL_LEADER, KILL_FOLLOWER, KILL_CLIENT, KILL_ALL -> {
                cluster.kill(victims);
                yield restart;
            }
            case POWER_CUT_OF_ONE, POWER_CUT_OF_ALL -> {
                cluster.cutPower(victims);
                yield restart;
            }
            case FREEZE_LEADER, FREEZE_ANY -> {
                victims.forEach(Node::pause);
                yield () -> victims.forEach(Node::resume);
            }
            case CUT_OFF_LEADER, CUT_OFF_FOLLOWER_AND_CLIENT -> networkFault(() -> cluster.isolate(victims));
            case DEAF -> networkFault(() -> others(victims).forEach(other -> cluster.cut(other, victims.getFirst())));
            case MUTE -> networkFault(() -> others(victims).forEach(other -> cluster.cut(victims.getFirst(), other)));
            case ONE_WAY -> networkFault(() -> cluster.cut(victims.getFirst(), victims.getLast()));
            case LOSS -> networkFault(() -> cluster.loseEverywhere(20));
            case DELAY -> {
                Duration delay = Duration.ofMillis(random.nextLong(20, MAX_DELAY_MILLIS));
                yield networkFault(() -> cluster.delay(victims.getFirst(), delay));
            }
            case FULL_DISK -> {
                victims.forEach(Node::fillDisk);
                writeLargeValues(victims);
                yield () -> victims.forEach(Node::freeDisk);
            }
            case WRONG_CLOCKS -> {
                for (Node node : victims) {
                    node.setClock(Duration.ofSeconds(random.nextLong(-DAY_SECONDS, DAY_SECONDS)));
                }
                yield () -> {};
            }
            case HUNG_CLIENT_DISK, HUNG_FOLLOWER_DISK, HUNG_LEADER_DISK -> {
                victims.getFirst().hangDisk();
                discovery.stopInstance(victims.getFirst());
                yield victims.getFirst()::resumeDisk;
            }
            case CRASH_LOOP -> {
                var loop = new CrashLoop(victims.getFirst());
                yield () -> {
                    loop.stop();
                    restart.remove();
                };
            }
            case POWER_CUT_ONE_STAYS_OFF -> {
                cluster.cutPower(cluster.nodes());
                cluster.isolate(victims);
                others(victims).forEach(Node::spawn);
                awaitResponding(others(victims));
                // An elected leader can detect failures only after it has replayed its log.
                timeToWrite(faultType, others(victims));
                yield () -> {
                    cluster.heal();
                    restart.remove();
                };
            }
            case RETURN_WITHOUT_APPLICATION -> {
                cluster.cutPower(victims);
                discovery.stopInstance(victims.getFirst());
                discovery.expect("the power cut of " + victims, victims, List.of());
                discovery.awaitConvergence();
                discovery.expectNothing();
                discovery.setDead(victims);
                victims.forEach(Node::spawn);
                awaitResponding(victims);
                yield () -> discovery.setDead(List.of());
            }
            case RESTART_WITHOUT_QUORUM -> restartWithoutQuorum(victims.getFirst(), victims.subList(1, victims.size()));
            case REUSED_ADDRESS -> {
                reuseAddress(victims.getFirst());
                yield () -> {
                    otherClusters.stop();
                    restart.remove();
                };
            }
            case STRAY_SERVER -> {
                otherClusters.joinServerWithOwnData();
                keepFaultFor(
                        Duration.ofMillis(random.nextLong(durations.maxRandom().toMillis())));
                cluster.kill(victims);
                yield () -> {
                    restart.remove();
                    cluster.awaitLeader();
                    otherClusters.stop();
                };
            }
            case OLD_SERVERS_RETURN -> recoverAndReturnOldServers(victims);
        };
    }

    private ActiveFault networkFault(Runnable injection) {
        injection.run();
        return cluster::heal;
    }

    private ActiveFault restartWithoutQuorum(Node restarted, List<Node> lost) {
        cluster.kill(lost);
        keepFaultFor(OUTAGE_DURATION);
        restarted.kill();
        restarted.spawn();
        awaitResponding(List.of(restarted));
        return () -> lost.forEach(Node::spawn);
    }

    /**
     * Kills the victim and starts an agent of a second cluster at the victim's address. The new agent is randomly
     * either a server or a client agent.
     */
    private void reuseAddress(Node victim) {
        victim.kill();
        if (random.nextBoolean()) {
            keepFaultFor(OUTAGE_DURATION);
        }
        if (random.nextBoolean()) {
            otherClusters.startServer(victim.address());
        } else {
            otherClusters.startClient(victim.address(), otherClusters.startServer(cluster.addHost()));
        }
    }

    /**
     * Recovers the cluster from one surviving server, as described in {@code docs/guides/outage-recovery.md}. Then,
     * contrary to that guide, starts the {@code lost} servers again with their old data.
     */
    private ActiveFault recoverAndReturnOldServers(List<Node> lost) {
        Node survivor = others(lost).getFirst();
        // The recovery keeps only the writes that have reached the survivor. To ensure that these include all
        // acknowledged writes, kill one of the other two servers and commit one more write. That write needs the
        // survivor for its quorum, so it commits only after the survivor has caught up.
        lost.getFirst().kill();
        timeToWrite(Fault.OLD_SERVERS_RETURN, List.of(survivor));
        cluster.kill(List.of(lost.getLast(), survivor));
        survivor.writePeersJson();
        survivor.spawn();
        discovery.addMarker(survivor);
        discovery.expect("the recovery of " + survivor, lost, List.of());
        discovery.awaitConvergence();
        discovery.requireMarker();
        otherClusters.startOldServers(lost);
        return () -> {
            otherClusters.stop();
            for (Node server : lost) {
                server.wipe();
                durability.forgetServicesOf(server.client().agent());
                server.spawn();
            }
            awaitVoters();
        };
    }

    private void awaitVoters() {
        Awaitility.await("all servers are voters")
                .ignoreExceptionsInstanceOf(IOException.class)
                .until(() -> {
                    String peers = cluster.awaitLeader()
                            .client()
                            .get("/v1/status/peers", REQUEST_TIMEOUT)
                            .text();
                    return cluster.servers().stream().allMatch(server -> peers.contains(server.address() + ":"));
                });
    }

    /**
     * Writes large values through an unaffected node. RocksDB preallocates disk space, so only a large amount of data
     * makes it notice a full disk.
     */
    private void writeLargeValues(List<Node> victims) {
        Node healthyNode = randomNode(others(victims));
        for (int i = 0; i < LARGE_VALUES; i++) {
            try {
                healthyNode.client().put("/v1/kv/large/" + i, new byte[LARGE_VALUE_BYTES], REQUEST_TIMEOUT);
            } catch (IOException e) {
                // Ignore the failure. Writes can fail if the server with the full disk is the leader.
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                throw new IllegalStateException("interrupted", e);
            }
        }
    }

    private List<Node> others(List<Node> victims) {
        List<Node> others = new ArrayList<>(cluster.nodes());
        others.removeAll(victims);
        return others;
    }

    private List<Node> shuffled(List<Node> nodes) {
        var copy = new ArrayList<>(nodes);
        Collections.shuffle(copy, random);
        return copy;
    }

    private Node randomNode(List<Node> nodes) {
        return nodes.get(random.nextInt(nodes.size()));
    }

    /**
     * Sends writes through the given agents until one is acknowledged, and returns the elapsed time in nanoseconds.
     * Attempts run concurrently, so one that hangs does not delay the others. If no write succeeds in time, records a
     * violation and returns the timeout.
     */
    private long timeToWrite(Fault faultType, List<Node> agents) {
        long startNanos = System.nanoTime();
        var written = new CountDownLatch(1);
        Duration limit = faultType.keepsQuorum() ? WRITE_TIMEOUT : WRITE_TIMEOUT_AFTER_QUORUM_LOSS;
        while (System.nanoTime() - startNanos < limit.toNanos()) {
            // Do not use the seeded generator here. The number of attempts varies between runs, so
            // the later faults would not be reproducible from the seed.
            Node node = agents.get(ThreadLocalRandom.current().nextInt(agents.size()));
            String key = "/v1/kv/pulse/" + probeCount.incrementAndGet();
            Thread.ofVirtual().name("pulse").start(() -> {
                try {
                    if (node.client()
                            .put(key, "x".getBytes(UTF_8), REQUEST_TIMEOUT)
                            .isOk()) {
                        written.countDown();
                    }
                } catch (IOException e) {
                    // A later attempt may succeed.
                } catch (InterruptedException e) {
                    Thread.currentThread().interrupt();
                }
            });
            try {
                if (written.await(PROBE_INTERVAL.toMillis(), TimeUnit.MILLISECONDS)) {
                    return System.nanoTime() - startNanos;
                }
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                throw new IllegalStateException("interrupted", e);
            }
        }
        violations.add("no write succeeded within " + limit + " during " + faultType);
        return limit.toNanos();
    }

    /**
     * Waits until all given agents respond. Call this before starting a timeout that must not include the agents'
     * startup time.
     */
    private static void awaitResponding(List<Node> nodes) {
        for (Node node : nodes) {
            Awaitility.await(node + " responds")
                    .pollDelay(Duration.ZERO)
                    .failFast(node + " exited", () -> !node.agent().isAlive())
                    .until(node::isResponding);
        }
    }

    /** Waits until all agents are ready, caught up, and alive in gossip and in the catalog. */
    private void awaitRecovery(Fault faultType, List<Node> victims) {
        Awaitility.await("recovery from " + faultType + " " + victims)
                .pollDelay(Duration.ZERO)
                .pollInterval(Duration.ofMillis(250))
                .untilAsserted(() -> {
                    if (faultType == Fault.FULL_DISK) {
                        restartExitedAgents();
                    }
                    assertThat(cluster.allKnowAll())
                            .as("all members are alive in gossip")
                            .isTrue();
                    assertThat(failureChecker.failedNodes())
                            .as("failed nodes in the catalog")
                            .isEmpty();
                    for (Node node : cluster.nodes()) {
                        assertThat(node.agent().isReady())
                                .as("%s is ready", node)
                                .isTrue();
                        assertThat(hasCaughtUp(node))
                                .as("%s has caught up", node)
                                .isTrue();
                    }
                });
    }

    /**
     * Returns whether the node passes the readiness probe that a rolling restart waits for. A stale read would prove
     * nothing, because a server that is behind forwards it. On an overloaded host, a restarted server can take a minute
     * to replay its Raft log.
     */
    private static boolean hasCaughtUp(Node node) {
        try {
            return node.client().get("/v1/agent/ready", REQUEST_TIMEOUT).isOk();
        } catch (IOException e) {
            return false;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException("interrupted", e);
        }
    }

    /**
     * Restarts agents that have exited, as a supervisor would. An agent exits when a disk write fails. It may do so
     * even after disk space has been freed, because RocksDB reports an earlier failure only on the next write.
     */
    private void restartExitedAgents() {
        for (Node node : cluster.unexpectedlyExitedNodes()) {
            System.out.println(node + " has exited and is being restarted");
            node.spawn();
        }
    }

    private static void recordTime(Map<Fault, List<Long>> timesByFault, Fault faultType, long millis) {
        timesByFault.computeIfAbsent(faultType, first -> new ArrayList<>()).add(millis);
    }

    private static long millis(long nanos) {
        return TimeUnit.NANOSECONDS.toMillis(nanos);
    }

    /** Returns a description of each violation found while injecting faults. */
    public List<String> violations() {
        return List.copyOf(violations);
    }

    /**
     * Returns one line per fault type with the number of injections and the median and maximum of each measured delay.
     */
    public String summary() {
        var lines = new StringBuilder();
        recoveredAfter.forEach((faultType, recoveryTimes) -> lines.append(
                "%-28s %3d times, ms (worst): writable after %s, discovery converged after %s, recovered after %s%n"
                        .formatted(
                                faultType,
                                recoveryTimes.size(),
                                formatMedianAndMax(writableAfter.getOrDefault(faultType, List.of())),
                                formatMedianAndMax(convergedAfter.getOrDefault(faultType, List.of())),
                                formatMedianAndMax(recoveryTimes))));
        return lines.toString();
    }

    private static String formatMedianAndMax(List<Long> millis) {
        return millis.isEmpty()
                ? "-"
                : "%d (%d)"
                        .formatted(millis.stream().sorted().toList().get(millis.size() / 2), Collections.max(millis));
    }
}
