package registry.common.identity;

import java.time.Duration;

/**
 * The timeouts that depend on how long a node may be unreachable without failing. Each differs from the tolerated pause
 * by a fixed margin, so their order never changes.
 *
 * @param toleratedPause the longest outage that must not fail a node, as set by {@code gossip_lan}
 */
public record FailureTimeouts(Duration toleratedPause) {
    public static final Duration MIN_PAUSE = Duration.ofSeconds(5);
    public static final Duration MAX_PAUSE = Duration.ofMinutes(2);
    public static final FailureTimeouts DEFAULT = new FailureTimeouts(MIN_PAUSE);

    /**
     * Returns how long a gossip member may be silent before it fails. The margin is one heartbeat interval (800 ms),
     * because the last heartbeat can precede the outage by that much, plus two probe intervals (200 ms each), so that a
     * probe can succeed after the outage.
     */
    public Duration silenceTimeout() {
        return toleratedPause.plusMillis(1_200);
    }

    /** Returns the time that an agent has to restart while its host refuses connections. */
    public Duration restartTimeout() {
        return toleratedPause.plusSeconds(5);
    }

    /**
     * Returns how long a starting agent waits for a silent member that has its name or node ID. The member fails within
     * this time unless it responds.
     */
    public Duration nameHolderTimeout() {
        return toleratedPause.plusSeconds(3);
    }

    /**
     * Returns how long a starting agent believes a report that its name is taken. It polls random members for new
     * reports, and can pick members that are paused too.
     */
    public Duration nameReportTtl() {
        return toleratedPause.minusMillis(2_500);
    }

    /** Returns how long the leader's direct probes, one per second, may get no response. */
    public Duration directProbeTimeout() {
        return toleratedPause.plusSeconds(1);
    }

    /**
     * Returns the time in which a client agent must follow a snapshot that was restored into a new cluster. The agent
     * may start to look for new servers only after its old ones have failed. This is the longest of the timeouts.
     */
    public Duration otherClusterTimeout() {
        return toleratedPause.plusSeconds(55);
    }
}
