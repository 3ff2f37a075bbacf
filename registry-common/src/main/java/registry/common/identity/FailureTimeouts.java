package registry.common.identity;

import java.time.Duration;

/**
 * The timeouts that depend on how long a node may be unreachable without failing. Each is the
 * tolerated pause plus a fixed margin, so their order is the same for every pause.
 *
 * @param toleratedPause the longest outage that must not fail a node, as set by {@code gossip_lan}
 */
public record FailureTimeouts(Duration toleratedPause) {
    public static final Duration MIN_PAUSE = Duration.ofSeconds(5);
    public static final Duration MAX_PAUSE = Duration.ofMinutes(2);
    public static final FailureTimeouts DEFAULT = new FailureTimeouts(MIN_PAUSE);

    /**
     * Returns how long a gossip member may be silent before it fails. The margin is one heartbeat
     * interval (800 ms), because the last heartbeat can precede the outage by that much, plus two
     * probe intervals (200 ms each), so that a probe can succeed after the outage.
     */
    public Duration silenceTimeout() {
        return toleratedPause.plusMillis(1_200);
    }

    /** Returns the time that an agent has to restart while its host refuses connections. */
    public Duration restartTimeout() {
        return toleratedPause.plusSeconds(5);
    }

    /**
     * Returns how long a starting agent waits for a silent member that has its name or node ID. The
     * member fails within this time unless it responds.
     */
    public Duration nameHolderTimeout() {
        return toleratedPause.plusSeconds(3);
    }
}
