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
import registry.it.fixture.Cluster;
import registry.it.fixture.Node;
import registry.it.fixture.NodeLogs;
import registry.it.fixture.Soak;

/**
 * Kills and restarts members while other members are frozen. When the frozen members resume, they still list the killed
 * processes as alive. This outdated state must not cause a name conflict that makes a restarted agent exit.
 */
@Tag("soak")
@ExtendWith(NodeLogs.class)
final class FreezeAfterRestartIT {
    /** The duration of a freeze, which is long enough for the other members to mark a frozen member as failed. */
    private static final Duration FREEZE_DURATION = Duration.ofSeconds(8);

    /**
     * How long the test waits after each round before it checks that no agent has exited. An agent with an unresolved
     * node name conflict would exit within this time.
     */
    private static final Duration NAME_CONFLICT_TIMEOUT = Duration.ofSeconds(12);

    @AutoClose
    private static Cluster cluster;

    @BeforeAll
    static void start() {
        cluster = Cluster.of(5).clients(2).start();
        cluster.awaitMembers(7);
    }

    private enum RestartTime {
        BEFORE_FREEZE,
        AT_START_OF_FREEZE,
        IN_MIDDLE_OF_FREEZE
    }

    @Test
    void restartedAgentsSurviveOutdatedStateOfFrozenMembers() {
        long seed = Long.getLong("registry.seed", 1);
        var random = new Random(seed);
        System.out.println("freeze after restart: seed " + seed);
        var maxElapsed = Duration.ZERO;
        IntPredicate shouldRunRound = Soak.rounds();
        for (int i = 0; shouldRunRound.test(i); i++) {
            List<Node> nodes = new ArrayList<>(cluster.nodes());
            Collections.shuffle(nodes, random);
            List<Node> killed = nodes.subList(0, 2);
            List<Node> frozen = nodes.subList(2, 3 + i % 4);
            RestartTime restart = RestartTime.values()[random.nextInt(RestartTime.values().length)];
            Duration elapsed = runRound(killed, frozen, restart);
            System.out.printf(
                    "freeze after restart: round %d: killed %s, frozen %s, restart %s: %d ms%n",
                    i, killed, frozen, restart, elapsed.toMillis());
            LockSupport.parkNanos(NAME_CONFLICT_TIMEOUT.toNanos());
            assertThat(cluster.unexpectedlyExitedNodes())
                    .as("round %d, seed %d", i, seed)
                    .isEmpty();
            maxElapsed = elapsed.compareTo(maxElapsed) > 0 ? elapsed : maxElapsed;
        }
        assertThat(maxElapsed).isLessThan(Duration.ofSeconds(10));
    }

    /**
     * Runs one round and returns how long membership took to converge. The time is measured from the moment when the
     * frozen members have resumed and the restarted agents are ready.
     */
    private static Duration runRound(List<Node> killed, List<Node> frozen, RestartTime restart) {
        if (restart == RestartTime.BEFORE_FREEZE) {
            cluster.kill(killed);
            killed.forEach(Node::spawn);
            frozen.forEach(Node::pause);
            LockSupport.parkNanos(FREEZE_DURATION.toNanos());
        } else {
            frozen.forEach(Node::pause);
            cluster.kill(killed);
            long restartDelayNanos = restart == RestartTime.AT_START_OF_FREEZE ? 0 : FREEZE_DURATION.toNanos() / 2;
            LockSupport.parkNanos(restartDelayNanos);
            killed.forEach(Node::spawn);
            LockSupport.parkNanos(FREEZE_DURATION.toNanos() - restartDelayNanos);
        }
        frozen.forEach(Node::resume);
        long resumed = System.nanoTime();
        for (Node node : killed) {
            // On an overloaded host, an agent may still be starting when the freeze ends. Wait
            // until the agent is ready, so that the measured time does not include its startup.
            node.agent().awaitReady();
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
