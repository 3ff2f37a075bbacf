package registry.it.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.locks.LockSupport;
import java.util.function.IntPredicate;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import registry.it.fixture.Cluster;
import registry.it.fixture.MembershipObservations;
import registry.it.fixture.Node;
import registry.it.fixture.NodeLogs;
import registry.it.fixture.Soak;

/** Long-running tests of gossip failure detection. */
@Tag("soak")
@ExtendWith(NodeLogs.class)
final class GossipSoakIT {
    private static final String GOSSIP_KEY = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=";
    private static final Duration SETTLE_DELAY = Duration.ofSeconds(5);
    private static final int MEMBERS = 10;

    private static Cluster start() {
        Cluster cluster =
                Cluster.of(3).clients(MEMBERS - 3).with("encrypt", GOSSIP_KEY).start();
        Assumptions.assumeTrue(cluster.hasNetwork());
        cluster.awaitMembers(MEMBERS);
        return cluster;
    }

    private static void sleep(Duration time) {
        long end = System.nanoTime() + time.toNanos();
        while (System.nanoTime() < end) {
            LockSupport.parkNanos(end - System.nanoTime());
        }
    }

    private static List<Node> others(Cluster cluster, Node excluded) {
        var others = new ArrayList<>(cluster.nodes());
        others.remove(excluded);
        return others;
    }

    /** Verifies that no running member is marked as failed when UDP is blocked or up to 30% of packets are lost. */
    @Test
    void packetLossCausesNoFalseFailures() {
        try (Cluster cluster = start()) {
            // Test blocked UDP before packet loss. Without UDP, gossip depends on TCP, and TCP
            // connections stall for a while after heavy packet loss.
            cluster.blockUdp();
            assertNoFalseFailures(cluster, "UDP blocked");
            cluster.heal();
            for (int percent : List.of(0, 10, 20, 30)) {
                cluster.loseEverywhere(percent);
                assertNoFalseFailures(cluster, percent + "% packet loss in each direction");
            }
        }
    }

    private static void assertNoFalseFailures(Cluster cluster, String fault) {
        var observations = new MembershipObservations(cluster);
        sleep(Soak.LENGTH.dividedBy(5));
        Map<String, Integer> failed = observations.failedOrLeftMembers();
        report(fault + ": members marked as failed", failed);
        assertThat(failed).as(fault).isEmpty();
    }

    /**
     * Measures failure detection time. In each round, one client agent is killed, restarted and then frozen, and no
     * other member may be marked as failed. Every second round also drops 20% of packets.
     */
    @Test
    void detectsKilledAndFrozenMembersWithoutFalseFailures() throws Exception {
        try (Cluster cluster = start()) {
            var killDetectionTimes = new ArrayList<Duration>();
            var freezeDetectionTimes = new ArrayList<Duration>();
            IntPredicate shouldRunRound = Soak.rounds();
            for (int round = 0; shouldRunRound.test(round); round++) {
                cluster.loseEverywhere(round % 2 * 20);
                Node victim = cluster.clients().get(round % cluster.clients().size());
                List<Node> others = others(cluster, victim);
                var observations = new MembershipObservations(cluster);
                long startNanos = System.nanoTime();
                victim.agent().process().destroyForcibly();
                killDetectionTimes.add(MembershipObservations.awaitStatus(
                        others, victim.name(), MembershipObservations.FAILED, startNanos));
                victim.kill();
                victim.restart();
                cluster.awaitMembers(MEMBERS);
                sleep(SETTLE_DELAY);
                startNanos = System.nanoTime();
                victim.pause();
                freezeDetectionTimes.add(MembershipObservations.awaitStatus(
                        others, victim.name(), MembershipObservations.FAILED, startNanos));
                victim.resume();
                cluster.awaitMembers(MEMBERS);
                sleep(SETTLE_DELAY);
                assertThat(observations.failedOrLeftMembers().keySet()).isSubsetOf(victim.name());
            }
            report("time until all members detect kill -9 (ms)", sortedMillis(killDetectionTimes));
            report("time until all members detect a freeze (ms)", sortedMillis(freezeDetectionTimes));
            assertThat(sortedMillis(killDetectionTimes).get(killDetectionTimes.size() / 2))
                    .isLessThan(13_000L);
            assertThat(sortedMillis(freezeDetectionTimes).getLast()).isLessThan(12_000L);
        }
    }

    private static List<Long> sortedMillis(List<Duration> times) {
        return times.stream().map(Duration::toMillis).sorted().toList();
    }

    private static void report(String description, Object value) {
        System.out.printf("gossip: %s: %s%n", description, value);
    }
}
