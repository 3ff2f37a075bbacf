package registry.server.members;

import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import registry.api.Node;
import registry.common.identity.FailureTimeouts;
import registry.common.identity.MembershipView.ProbeResult;
import registry.common.task.Clock;
import registry.server.state.Keys;

/**
 * Probes nodes in the background when the leader cannot rely on gossip for their status.
 *
 * <p>The caller works in rounds. In each round, it {@linkplain #poll polls} every node whose status it needs and then
 * calls {@link #endRound}. Each of those nodes is probed about once per second. Probing of a node stops after a round
 * in which it was not polled. This class is not thread-safe.
 */
final class NodeProber {
    private static final Duration PROBE_INTERVAL = Duration.ofSeconds(1);
    private static final int MAX_CONCURRENT_PROBES = 512;

    private final Function<Node, ProbeResult> sendProbe;
    private final FailureTimeouts timeouts;
    private final Clock clock;
    private final Semaphore slots = new Semaphore(MAX_CONCURRENT_PROBES);
    private Map<String, Target> previousRound = new HashMap<>();
    private Map<String, Target> thisRound = new HashMap<>();

    /** The probe state of one node. Each timestamp is the value of {@link Clock#nanos} at the start of a probe. */
    final class Target {
        private @Nullable CompletableFuture<ProbeResult> running;

        private long lastStart;

        /** The result of the last completed probe, or null if none has completed. */
        private @Nullable ProbeResult lastResult;

        private long firstFailure;
        private long lastFailure;

        /** Whether any probe since {@code firstFailure} has found the agent in another cluster. */
        private boolean wasInOtherCluster;

        /** Returns whether the last completed probe failed. */
        boolean isFailing() {
            return lastResult != null && lastResult != ProbeResult.RUNNING;
        }

        /**
         * Returns whether the probes have been failing continuously for at least the failure timeout. If the host is up
         * and only the agent is down, a longer timeout gives the agent time to restart.
         */
        boolean hasTimedOut() {
            Duration timeout =
                    lastResult == ProbeResult.AGENT_DOWN ? timeouts.restartTimeout() : timeouts.directProbeTimeout();
            if (wasInOtherCluster) {
                timeout = timeouts.otherClusterTimeout();
            }
            return isFailing() && lastFailure - firstFailure >= timeout.toNanos();
        }
    }

    NodeProber(Function<Node, ProbeResult> sendProbe, FailureTimeouts timeouts, Clock clock) {
        this.sendProbe = sendProbe;
        this.timeouts = timeouts;
        this.clock = clock;
    }

    /**
     * Stops probing the nodes that were not polled in this round.
     *
     * @return whether any node is still being probed
     */
    boolean endRound() {
        previousRound = thisRound;
        thisRound = new HashMap<>();
        return !previousRound.isEmpty();
    }

    /** Forgets all results. */
    void clear() {
        previousRound.clear();
        thisRound.clear();
    }

    /** Records the result of a completed probe, and starts the next one if it is due. */
    Target poll(Node node) {
        Target target = thisRound.computeIfAbsent(
                Keys.fold(node.node()), name -> previousRound.getOrDefault(name, new Target()));
        if (target.running != null && target.running.isDone()) {
            if (!target.isFailing()) {
                target.firstFailure = target.lastStart;
                target.wasInOtherCluster = false;
            }
            target.lastFailure = target.lastStart;
            target.lastResult = target.running.join();
            target.wasInOtherCluster |= target.lastResult == ProbeResult.OTHER_CLUSTER;
            target.running = null;
        }
        long now = clock.nanos();
        boolean isDue = target.lastResult == null || now - target.lastStart >= PROBE_INTERVAL.toNanos();
        if (target.running == null && isDue) {
            target.lastStart = now;
            target.running = CompletableFuture.supplyAsync(() -> probe(node), task -> clock.start("node-probe", task));
        }
        return target;
    }

    private ProbeResult probe(Node node) {
        slots.acquireUninterruptibly();
        try {
            return sendProbe.apply(node);
        } finally {
            slots.release();
        }
    }
}
