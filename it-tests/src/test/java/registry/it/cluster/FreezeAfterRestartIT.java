package registry.it.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.concurrent.locks.LockSupport;
import java.util.function.IntPredicate;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import registry.it.Cluster;
import registry.it.Node;
import registry.it.NodeLogs;
import registry.it.Soak;

/**
 * Kills and restarts members while other members are frozen. When the frozen members resume, they
 * still list the killed processes as alive. This outdated state must not cause a name conflict that
 * makes a restarted agent exit.
 */
@Tag("soak")
@ExtendWith(NodeLogs.class)
final class FreezeAfterRestartIT {
    /**
     * The duration of a freeze, which is long enough for the other members to mark a frozen member
     * as failed.
     */
    private static final Duration FROZEN = Duration.ofSeconds(8);

    /**
     * The wait after each round. An agent whose name is persistently rejected exits within this
     * time.
     */
    private static final Duration REFUSED = Duration.ofSeconds(12);

    @AutoClose private static Cluster cluster;

    @BeforeAll
    static void start() {
        cluster = Cluster.of(5).clients(2).start();
        cluster.awaitMembers(7);
    }

    private enum Restart {
        BEFORE_THE_FREEZE,
        AT_ITS_BEGIN,
        IN_ITS_MIDDLE
    }

    @Test
    void noAgentEndsBecauseOfWhatFrozenMembersRemember() {
        long seed = Long.getLong("registry.seed", 1);
        var random = new Random(seed);
        System.out.println("freeze after restart: seed " + seed);
        var longest = Duration.ZERO;
        IntPredicate more = Soak.rounds();
        for (int i = 0; more.test(i); i++) {
            List<Node> nodes = new ArrayList<>(cluster.nodes());
            Collections.shuffle(nodes, random);
            List<Node> killed = nodes.subList(0, 2);
            List<Node> frozen = nodes.subList(2, 3 + i % 4);
            Restart restart = Restart.values()[random.nextInt(Restart.values().length)];
            Duration took = round(killed, frozen, restart);
            System.out.printf(
                    "freeze after restart: round %d: killed %s, frozen %s, restart %s: %d ms%n",
                    i, killed, frozen, restart, took.toMillis());
            LockSupport.parkNanos(REFUSED.toNanos());
            assertThat(cluster.unexpectedlyExitedNodes())
                    .as("round %d, seed %d", i, seed)
                    .isEmpty();
            longest = took.compareTo(longest) > 0 ? took : longest;
        }
        assertThat(longest).isLessThan(Duration.ofSeconds(10));
    }

    /**
     * Runs one round, and returns the time until all members see each other. The time is measured
     * from when the freeze has ended and the restarted agents are ready.
     */
    private static Duration round(List<Node> killed, List<Node> frozen, Restart restart) {
        if (restart == Restart.BEFORE_THE_FREEZE) {
            cluster.kill(killed);
            killed.forEach(Node::spawn);
            frozen.forEach(Node::pause);
            LockSupport.parkNanos(FROZEN.toNanos());
        } else {
            frozen.forEach(Node::pause);
            cluster.kill(killed);
            long wait = restart == Restart.AT_ITS_BEGIN ? 0 : FROZEN.toNanos() / 2;
            LockSupport.parkNanos(wait);
            killed.forEach(Node::spawn);
            LockSupport.parkNanos(FROZEN.toNanos() - wait);
        }
        frozen.forEach(Node::resume);
        long resumed = System.nanoTime();
        for (Node node : killed) {
            node.agent()
                    .awaitReady(); // On an overloaded host, startup alone may take longer than the
                                   // freeze.
        }
        long ready = System.nanoTime();
        cluster.awaitMembers(7);
        Duration sinceResumed = Duration.ofNanos(System.nanoTime() - resumed);
        System.out.printf(
                "freeze after restart: membership converged %d ms after the freeze "
                        + "ended, %d ms after the agents were ready%n",
                sinceResumed.toMillis(), (System.nanoTime() - ready) / 1_000_000);
        return Duration.ofNanos(System.nanoTime() - ready);
    }
}
