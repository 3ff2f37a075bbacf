package registry.haproxy.reconcile;

import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.function.LongSupplier;

/**
 * The timers of the reconciler: when to poll HAProxy, how long to wait for the registry, and when a
 * persistent error justifies a reload. Confined to the reconciler thread.
 */
final class Schedule {
    static final Duration FULL = Duration.ofSeconds(1);

    /**
     * The interval between polls of the servers, and the delay of the next full pass after a
     * change.
     */
    static final Duration SERVERS = Duration.ofMillis(250);

    /** The delay between passes while a start, a reload or a multi-step change is in progress. */
    static final Duration RETRY = Duration.ofMillis(100);

    private static final Duration LONGEST = Duration.ofSeconds(3);

    /**
     * The interval between checks for a change while idle. The first failed health check of a
     * server ends the idle state, so polling is usually back at its normal rate by the time the
     * server is marked as down.
     */
    static final Duration IDLE_INTERVAL = Duration.ofMillis(500);

    private static final Duration IDLE_DELAY = Duration.ofSeconds(3);
    private static final Duration MAX_COMPARISON_INTERVAL = Duration.ofSeconds(30);
    private static final Duration CERTIFICATES = Duration.ofMinutes(1);
    private static final Duration FIRST_ANSWERS = Duration.ofSeconds(3);
    private static final Duration NEWER_ANSWERS = Duration.ofSeconds(1);
    private static final Duration GONE = Duration.ofSeconds(2);

    /**
     * How long an error must persist before it causes a reload. Most errors resolve themselves
     * sooner.
     */
    private static final Duration REFUSED = Duration.ofSeconds(3);

    private static final Duration REFUSED_STILL = Duration.ofMinutes(10);

    private final LongSupplier nanoTime;
    private final Map<String, Long> reloads = new HashMap<>();
    private long nextFull;
    private long nextServers;
    private long nextProbe;
    private long nextCertificates;
    private long inputAt;
    private long answeredAt;
    private long lookTook;
    private long activeAt;
    private long comparedAt;

    Schedule(LongSupplier nanoTime) {
        this.nanoTime = nanoTime;
        lookAfter(Duration.ZERO);
        replaced();
        answered();
    }

    private boolean isPast(long time) {
        return nanoTime.getAsLong() - time >= 0;
    }

    private long after(Duration pause) {
        return nanoTime.getAsLong() + pause.toNanos();
    }

    /** Returns the time until the next pass is due, or 0 if it is overdue. */
    long pause() {
        long now = nanoTime.getAsLong();
        long untilLook = Math.min(nextFull - now, nextServers - now);
        return Math.max(0, Math.min(untilLook, nextProbe - now));
    }

    boolean isFullDue() {
        return isPast(nextFull);
    }

    boolean areServersDue() {
        return isPast(nextServers);
    }

    void lookAfter(Duration pause) {
        nextFull = after(pause);
        nextServers = nextFull;
        nextProbe = nextFull;
    }

    /** Schedules a pass that only checks whether a reload has replaced the worker. */
    void probeAfter(Duration pause) {
        nextProbe = after(pause);
    }

    void lookAtServersAfter(Duration pause) {
        nextServers = after(gentle(pause));
    }

    void lookAtAllAfter(Duration pause) {
        nextFull = after(gentle(pause));
    }

    /** Records that something has changed, or will change when a timer expires. */
    void noteActivity() {
        if (isIdle()) {
            nextFull = after(SERVERS);
        }
        activeAt = nanoTime.getAsLong();
    }

    /** Records that all servers were compared with the desired state. */
    void noteComparison() {
        comparedAt = nanoTime.getAsLong();
    }

    /** Returns whether it is enough to check that no server has changed since that comparison. */
    boolean canSkipComparison() {
        return isIdle() && !isPast(comparedAt + MAX_COMPARISON_INTERVAL.toNanos());
    }

    private boolean isIdle() {
        return isPast(activeAt + IDLE_DELAY.toNanos());
    }

    /** Schedules the next full pass after one that had nothing to do. */
    void lookAtAllLater() {
        lookAtAllAfter(isIdle() ? LONGEST : FULL);
    }

    void lookAtAllSoon() {
        nextFull = after(RETRY);
    }

    /**
     * Extends a delay so that polling takes at most 2% of the time, up to {@link
     * #MAX_POLL_INTERVAL}. HAProxy needs tens of milliseconds to list thousands of servers.
     */
    private Duration gentle(Duration pause) {
        long nanos = Math.min(lookTook * 50, LONGEST.toNanos());
        return Duration.ofNanos(Math.max(pause.toNanos(), nanos));
    }

    /** Records how long the last poll took, in nanoseconds. */
    void looked(long nanos) {
        lookTook = nanos;
    }

    void lookedLonger(long nanos) {
        lookTook += nanos;
    }

    /** Returns whether a certificate check is due, and if so, schedules the next one. */
    boolean takeCertificates() {
        boolean due = isPast(nextCertificates);
        nextCertificates = due ? after(CERTIFICATES) : nextCertificates;
        return due;
    }

    /** Records a configuration change, which makes a full pass due immediately. */
    void replaced() {
        inputAt = nanoTime.getAsLong();
        activeAt = inputAt;
        nextFull = inputAt;
        nextCertificates = inputAt;
    }

    /**
     * Returns whether the wait for the registry after the last configuration change has timed out.
     *
     * @param isKnown whether the instances are cached, in which case the timeout is shorter
     */
    boolean hasWaitedForRegistry(boolean isKnown) {
        return isPast(inputAt + (isKnown ? NEWER_ANSWERS : FIRST_ANSWERS).toNanos());
    }

    /** Records that HAProxy has responded or is just starting. */
    void answered() {
        answeredAt = nanoTime.getAsLong();
    }

    boolean isHaproxyGone() {
        return isPast(answeredAt + GONE.toNanos());
    }

    /**
     * Records an error, and returns whether it has persisted long enough to justify a reload. For
     * the same error, returns true at most once every {@link #ERROR_RELOAD_INTERVAL}.
     */
    boolean takeReload(String refusal) {
        boolean due = isPast(reloads.computeIfAbsent(refusal, _ -> after(REFUSED)));
        if (due) {
            reloads.put(refusal, after(REFUSED_STILL));
        }
        return due;
    }

    void nothingRefused() {
        reloads.clear();
    }
}
