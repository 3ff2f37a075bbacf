package registry.agent.gossip.protocol;

/**
 * The detection of blocked UDP for one neighbor. Its heartbeats are <i>missing</i> if they do not arrive although it
 * keeps responding to pings. A stateful firewall may let responses through while it drops heartbeats, so only
 * heartbeats prove that UDP works. All times are in milliseconds on the {@link LocalClock}.
 */
final class HeartbeatTracker {
    private static final long OVERDUE_TIMEOUT_MILLIS = 10_000;

    /**
     * How long the neighbor must respond to pings while its heartbeats are overdue. The delay prevents a false report
     * at the end of a pause or a partition, when a ping response can arrive just before the next heartbeat.
     */
    private static final long REPORT_DELAY_MILLIS = 5_000;

    /** The arrival time of the last heartbeat, or else the time when monitoring began. */
    private long heartbeatAt;

    private long firstAckWhileOverdueAt = LocalClock.NEVER;
    private boolean areMissing;

    HeartbeatTracker(long now) {
        heartbeatAt = now;
    }

    void onHeartbeat(long now) {
        heartbeatAt = now;
        firstAckWhileOverdueAt = LocalClock.NEVER;
        areMissing = false;
    }

    void onAck(long now) {
        if (now - heartbeatAt > OVERDUE_TIMEOUT_MILLIS) {
            firstAckWhileOverdueAt = Math.min(firstAckWhileOverdueAt, now);
            areMissing = now - firstAckWhileOverdueAt >= REPORT_DELAY_MILLIS;
        }
    }

    boolean areMissing() {
        return areMissing;
    }
}
