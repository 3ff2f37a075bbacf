package registry.it.consistency;

import static java.time.Duration.ofMillis;
import static java.time.Duration.ofSeconds;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.function.IntPredicate;
import java.util.stream.Stream;
import org.awaitility.core.ConditionTimeoutException;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import registry.it.faults.ActiveFaults;
import registry.it.faults.DiscoveryWorkload;
import registry.it.faults.DurabilityWorkload;
import registry.it.faults.FalseFailureChecker;
import registry.it.faults.Fault;
import registry.it.faults.LockWorkload;
import registry.it.faults.Nemesis;
import registry.it.faults.Nemesis.Durations;
import registry.it.faults.RegisterWorkload;
import registry.it.faults.ReplicaChecker;
import registry.it.faults.WatchWorkload;
import registry.it.faults.Workload;
import registry.it.faults.WriteOutcomes;
import registry.it.fixture.Cluster;
import registry.it.fixture.Node;
import registry.it.fixture.NodeLogs;
import registry.it.fixture.Soak;

/**
 * Runs all workloads on three servers and two clients while faults are injected in random order. The system property
 * {@code registry.faults} selects faults by name, separated by commas.
 */
@ExtendWith(NodeLogs.class)
final class MixedFaultsIT {
    /**
     * The time within which a blocking query must return after a write. It must be shorter than the queries' wait time
     * of 40 s. Otherwise, a query that missed its wakeup would pass the test by returning the new value when its wait
     * time expires.
     */
    private static final Duration WAKEUP_TIMEOUT = Duration.ofSeconds(30);

    /**
     * The timing parameters of a test run.
     *
     * @param requestInterval the pause between two requests of a workload
     * @param faults how long faults stay active
     * @param deadline how long service discovery may take to converge
     * @param ageTolerance how much older a stale response may be than its {@code X-Consul-LastContact} header reports
     */
    private record Timing(Duration requestInterval, Durations faults, Duration deadline, Duration ageTolerance) {}

    /** Runs a few short faults, with time limits that even an overloaded host can meet. */
    @Test
    void invariantsHoldUnderSelectedFaults() throws Exception {
        List<Fault> faults = selected(Fault.ONE_WAY, Fault.FULL_DISK, Fault.POWER_CUT_ONE_STAYS_OFF);
        var durations = new Durations(ofSeconds(4), ofSeconds(3));
        var timing = new Timing(ofMillis(200), durations, ofSeconds(60), ofSeconds(10));
        runWithFaults(Cluster.of(3), faults, count -> count < faults.size(), timing);
    }

    /** Runs every fault at least once, and requires service discovery to converge within 15 s. */
    @Tag("soak")
    @Test
    void invariantsHoldUnderAllFaults() throws Exception {
        List<Fault> faults = selected(Fault.values());
        var durations = new Durations(ofSeconds(12), ofSeconds(20));
        Duration requestInterval = ofMillis(Long.getLong("registry.paceMillis", 20));
        var timing = new Timing(requestInterval, durations, ofSeconds(15), ofSeconds(3));
        runWithFaults(Cluster.of(3).clocks(), faults, Soak.rounds().or(count -> count < faults.size()), timing);
    }

    private static List<Fault> selected(Fault... defaults) {
        String names = System.getProperty("registry.faults", "");
        return names.isEmpty()
                ? List.of(defaults)
                : Stream.of(names.split(",")).map(Fault::valueOf).toList();
    }

    /**
     * Runs all workloads while injecting faults, and asserts that there are no violations.
     *
     * @param shouldContinue receives the number of faults injected so far, and returns whether to inject another one
     */
    private static void runWithFaults(
            Cluster.Builder plan, List<Fault> faults, IntPredicate shouldContinue, Timing timing) throws Exception {
        long seed = Long.getLong("registry.seed", 1);
        var random = new Random(seed);
        Duration requestInterval = timing.requestInterval();
        System.out.println("mix: seed " + seed);
        try (Cluster cluster = plan.clients(2)
                .disks(192)
                .with("service", DiscoveryWorkload.SERVICE)
                .start()) {
            Assumptions.assumeTrue(cluster.hasNetwork());
            List<URI> agents =
                    cluster.nodes().stream().map(node -> node.client().agent()).toList();
            var activeFaults = new ActiveFaults();
            try (var registers = new RegisterWorkload(agents, seed, requestInterval);
                    var durability = new DurabilityWorkload(agents, requestInterval);
                    var locks = new LockWorkload("a", agents, seed, requestInterval);
                    var otherLocks = new LockWorkload("b", agents, seed + agents.size(), requestInterval);
                    var watchers = new WatchWorkload(agents, activeFaults, WAKEUP_TIMEOUT);
                    var failureChecker = FalseFailureChecker.forCluster(cluster, activeFaults);
                    var outcomes = new WriteOutcomes(agents);
                    var discovery = new DiscoveryWorkload(cluster, timing.deadline(), timing.ageTolerance())) {
                var nemesis = new Nemesis(
                        cluster, activeFaults, failureChecker, discovery, durability, random, timing.faults());
                List<Workload> workloads = List.of(
                        registers, durability, locks, otherLocks, watchers, failureChecker, outcomes, discovery);
                discovery.startInstances();
                discovery.addMarker(cluster.awaitLeader());
                // The first requests to a new agent are slow. Warm up the agents with the workloads
                // before the discovery checker starts to enforce its deadline.
                workloads.forEach(Workload::start);
                awaitRounds(watchers);
                discovery.expect("the start", List.of(), List.of());
                discovery.awaitConvergence();
                discovery.requireMarker();

                var order = new ArrayList<>(faults);
                // Stop at the first discovery violation, while the logs still show its cause.
                for (int count = 0;
                        shouldContinue.test(count) && discovery.violations().isEmpty();
                        count++) {
                    if (count % order.size() == 0) {
                        Collections.shuffle(order, random);
                    }
                    try {
                        nemesis.runFault(order.get(count % order.size()));
                    } catch (ConditionTimeoutException e) {
                        throw new AssertionError(
                                "%s; earlier violations: %s %s"
                                        .formatted(e.getMessage(), discovery.violations(), nemesis.violations()),
                                e);
                    }
                    awaitRounds(watchers);
                }
                for (Workload workload : workloads) {
                    workload.stop();
                }
                System.out.printf(
                        "%smix: %d register operations, %d acknowledged writes, %d lock "
                                + "acquisitions (%d ended by session invalidation), %d watch rounds, %d "
                                + "failure detection polls, %d rejected writes, %d discovery responses, seed %d%n",
                        nemesis.summary(),
                        registers.completedCount(),
                        durability.count(),
                        locks.count() + otherLocks.count(),
                        locks.invalidated() + otherLocks.invalidated(),
                        watchers.rounds(),
                        failureChecker.pollCount(),
                        outcomes.rejections(),
                        discovery.responses(),
                        seed);
                var violations = new ArrayList<>(nemesis.violations());
                for (Workload workload : workloads.reversed()) {
                    violations.addAll(workload.violations());
                }
                if (!cluster.unexpectedlyExitedNodes().isEmpty()) {
                    violations.add(cluster.unexpectedlyExitedNodes() + " exited unexpectedly");
                }
                violations.addAll(ReplicaChecker.differences(cluster));
                assertThat(violations).as("seed %d", seed).isEmpty();
            } finally {
                saveLogs(cluster, seed);
            }
        }
    }

    private static void saveLogs(Cluster cluster, long seed) throws IOException {
        Path directory = Files.createDirectories(Path.of("target", "mix-logs", Long.toString(seed)));
        for (Node node : cluster.nodes()) {
            Files.writeString(directory.resolve(node + ".log"), node.agent().log());
        }
    }

    /**
     * Waits until the watch workload has written its key three more times. Call this between faults, because that
     * workload reports lost wakeups only while no fault is active.
     */
    private static void awaitRounds(WatchWorkload watchers) {
        long rounds = watchers.rounds();
        await().pollDelay(Duration.ZERO)
                .pollInterval(Duration.ofMillis(20))
                .until(() -> watchers.rounds() > rounds + 2);
    }
}
