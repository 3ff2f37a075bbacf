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
import registry.it.Cluster;
import registry.it.Node;
import registry.it.NodeLogs;
import registry.it.Soak;

/** Long-running tests of gossip failure detection. */
@Tag("soak")
@ExtendWith(NodeLogs.class)
final class GossipSoakIT {
    private static final String KEY = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=";
    private static final Duration SETTLED = Duration.ofSeconds(5);
    private static final int MEMBERS = 10;

    private static Cluster start() {
        Cluster cluster = Cluster.of(3).clients(MEMBERS - 3).with("encrypt", KEY).start();
        Assumptions.assumeTrue(cluster.hasNetwork());
        cluster.awaitMembers(MEMBERS);
        return cluster;
    }

    private static void pass(Duration time) {
        long end = System.nanoTime() + time.toNanos();
        while (System.nanoTime() < end) {
            LockSupport.parkNanos(end - System.nanoTime());
        }
    }

    private static List<Node> others(Cluster cluster, Node but) {
        var others = new ArrayList<>(cluster.nodes());
        others.remove(but);
        return others;
    }

    /**
     * Verifies that no running member is marked as failed when UDP is blocked or up to 30% of
     * packets are lost.
     */
    @Test
    void theLivingAreNotCalledDead() {
        try (Cluster cluster = start()) {
            // Block UDP first, because TCP connections stall for a while after heavy packet loss.
            cluster.blockUdp();
            nobodyIsCalledDead(cluster, "UDP blocked");
            cluster.heal();
            for (int percent : List.of(0, 10, 20, 30)) {
                cluster.loseEverywhere(percent);
                nobodyIsCalledDead(cluster, percent + "% packet loss in each direction");
            }
        }
    }

    private static void nobodyIsCalledDead(Cluster cluster, String trouble) {
        var sightings = new MembershipObservations(cluster);
        pass(Soak.LENGTH.dividedBy(5));
        Map<String, Integer> dead = sightings.calledDead();
        report(trouble + ": members marked as failed", dead);
        assertThat(dead).as(trouble).isEmpty();
    }

    /**
     * Kills and then freezes one client agent in each round. Every second round also drops 20% of
     * packets.
     */
    @Test
    void theDeadAreSeenAndAccuseNobody() throws Exception {
        try (Cluster cluster = start()) {
            var killed = new ArrayList<Duration>();
            var frozen = new ArrayList<Duration>();
            IntPredicate more = Soak.rounds();
            for (int round = 0; more.test(round); round++) {
                cluster.loseEverywhere(round % 2 * 20);
                Node victim = cluster.clients().get(round % cluster.clients().size());
                List<Node> others = others(cluster, victim);
                var sightings = new MembershipObservations(cluster);
                long began = System.nanoTime();
                victim.agent().process().destroyForcibly();
                killed.add(
                        MembershipObservations.untilAllSee(
                                others, victim.name(), MembershipObservations.FAILED, began));
                victim.kill();
                victim.restart();
                cluster.awaitMembers(MEMBERS);
                pass(SETTLED);
                began = System.nanoTime();
                victim.pause();
                frozen.add(
                        MembershipObservations.untilAllSee(
                                others, victim.name(), MembershipObservations.FAILED, began));
                victim.resume();
                cluster.awaitMembers(MEMBERS);
                pass(SETTLED);
                assertThat(sightings.calledDead().keySet()).isSubsetOf(victim.name());
            }
            report("time until all members detect kill -9 (ms)", sorted(killed));
            report("time until all members detect a freeze (ms)", sorted(frozen));
            assertThat(sorted(killed).get(killed.size() / 2)).isLessThan(13_000L);
            assertThat(sorted(frozen).getLast()).isLessThan(12_000L);
        }
    }

    private static List<Long> sorted(List<Duration> times) {
        return times.stream().map(Duration::toMillis).sorted().toList();
    }

    private static void report(String what, Object figure) {
        System.out.printf("gossip: %s: %s%n", what, figure);
    }
}
