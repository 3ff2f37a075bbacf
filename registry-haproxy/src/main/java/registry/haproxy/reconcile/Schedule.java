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
    static final Duration FULL_PASS_INTERVAL = Duration.ofSeconds(1);

    /**
     * The normal interval between polls of HAProxy's servers. It is also the delay before the next
     * full reconciliation pass after an I/O error, after a full pass that changed a server, or when
     * an idle period ends.
     */
    static final Duration SERVER_POLL_INTERVAL = Duration.ofMillis(250);

    /** The delay between passes while a start, a reload or a multi-step change is in progress. */
    static final Duration RETRY_DELAY = Duration.ofMillis(100);

    private static final Duration IDLE_FULL_PASS_INTERVAL = Duration.ofSeconds(5);
    private static final Duration MAX_POLL_INTERVAL = Duration.ofSeconds(3);

    /**
     * The interval at which the idle reconciler polls HAProxy for changes. Any change to a server
     * ends the idle state, even a single failed health check. Changes in the registry start a pass
     * immediately and do not wait for this interval.
     */
    static final Duration IDLE_INTERVAL = Duration.ofSeconds(1);

    private static final Duration IDLE_DELAY = Duration.ofSeconds(3);
    private static final Duration MAX_COMPARISON_INTERVAL = Duration.ofSeconds(30);
    private static final Duration CERTIFICATE_CHECK_INTERVAL = Duration.ofMinutes(1);
    private static final Duration FIRST_RESPONSE_TIMEOUT = Duration.ofSeconds(3);
    private static final Duration CACHE_REFRESH_TIMEOUT = Duration.ofSeconds(1);
    private static final Duration HAPROXY_DOWN_TIMEOUT = Duration.ofSeconds(2);

    /**
     * How long an error must persist before it causes a reload. Most errors resolve themselves
     * sooner.
     */
    private static final Duration ERROR_RELOAD_DELAY = Duration.ofSeconds(3);

    private static final Duration ERROR_RELOAD_INTERVAL = Duration.ofMinutes(10);

    private final LongSupplier nanoTime;
    private final Map<String, Long> reloadDueAt = new HashMap<>();
    private long nextFull;
    private long nextServers;
    private long nextProbe;
    private long nextCertificates;
    private long configChangedAt;
    private long haproxyRespondedAt;
    private long lastPollNanos;
    private long activeAt;
    private long comparedAt;

    Schedule(LongSupplier nanoTime) {
        this.nanoTime = nanoTime;
        scheduleAll(Duration.ZERO);
        recordConfigChange();
        recordHaproxyResponse();
    }

    private boolean isPast(long time) {
        return nanoTime.getAsLong() - time >= 0;
    }

    private long after(Duration delay) {
        return nanoTime.getAsLong() + delay.toNanos();
    }

    /** Returns the time until the next pass is due, or 0 if it is overdue. */
    long nanosUntilNextPass() {
        long now = nanoTime.getAsLong();
        long untilPoll = Math.min(nextFull - now, nextServers - now);
        return Math.max(0, Math.min(untilPoll, nextProbe - now));
    }

    boolean isFullDue() {
        return isPast(nextFull);
    }

    boolean areServersDue() {
        return isPast(nextServers);
    }

    void scheduleAll(Duration delay) {
        nextFull = after(delay);
        nextServers = nextFull;
        nextProbe = nextFull;
    }

    /** Schedules a pass that checks whether a reload has replaced the worker. */
    void scheduleProbe(Duration delay) {
        nextProbe = after(delay);
    }

    void scheduleServerPoll(Duration delay) {
        nextServers = after(throttle(delay));
    }

    void scheduleFullPass(Duration delay) {
        nextFull = after(throttle(delay));
    }

    /**
     * Marks the reconciler as active, which ends or postpones the idle state. Call this when
     * something has changed, or while a timer such as a drain time is running.
     */
    void recordActivity() {
        if (isIdle()) {
            nextFull = after(SERVER_POLL_INTERVAL);
        }
        activeAt = nanoTime.getAsLong();
    }

    /** Records that all servers were compared with the desired state. */
    void recordComparison() {
        comparedAt = nanoTime.getAsLong();
    }

    /**
     * Returns whether the reconciler may skip comparing each server with the desired state,
     * provided that the fingerprint of the servers is unchanged. Skipping is allowed if the
     * reconciler is idle and the last comparison was less than 30 seconds ago.
     */
    boolean canSkipComparison() {
        return isIdle() && !isPast(comparedAt + MAX_COMPARISON_INTERVAL.toNanos());
    }

    private boolean isIdle() {
        return isPast(activeAt + IDLE_DELAY.toNanos());
    }

    /**
     * Schedules the next full pass at the regular interval, which is longer while the reconciler is
     * idle. Call this after a full pass that changed nothing.
     */
    void scheduleRegularFullPass() {
        scheduleFullPass(isIdle() ? IDLE_FULL_PASS_INTERVAL : FULL_PASS_INTERVAL);
    }

    void scheduleFullPassSoon() {
        nextFull = after(RETRY_DELAY);
    }

    /**
     * Returns the delay, extended if necessary so that HAProxy spends at most about 2% of its time
     * responding to polls. This matters because HAProxy needs tens of milliseconds to list
     * thousands of servers. The delay is not extended beyond {@link #MAX_POLL_INTERVAL}.
     */
    private Duration throttle(Duration delay) {
        long nanos = Math.min(lastPollNanos * 50, MAX_POLL_INTERVAL.toNanos());
        return Duration.ofNanos(Math.max(delay.toNanos(), nanos));
    }

    /** Records how long the last poll took, in nanoseconds. */
    void recordPollTime(long nanos) {
        lastPollNanos = nanos;
    }

    void addPollTime(long nanos) {
        lastPollNanos += nanos;
    }

    /** Returns whether a certificate check is due, and if so, schedules the next one. */
    boolean tryStartCertificateCheck() {
        boolean due = isPast(nextCertificates);
        nextCertificates = due ? after(CERTIFICATE_CHECK_INTERVAL) : nextCertificates;
        return due;
    }

    /** Records a configuration change, which makes a full pass due immediately. */
    void recordConfigChange() {
        configChangedAt = nanoTime.getAsLong();
        activeAt = configChangedAt;
        nextFull = configChangedAt;
        nextCertificates = configChangedAt;
    }

    /**
     * Returns whether the wait for the registry's first responses has timed out. The wait begins at
     * startup and again at each configuration change.
     *
     * @param isKnown true to use the shorter timeout, which is meant for services whose instances
     *     are already cached
     */
    boolean hasWaitedForRegistry(boolean isKnown) {
        return isPast(
                configChangedAt
                        + (isKnown ? CACHE_REFRESH_TIMEOUT : FIRST_RESPONSE_TIMEOUT).toNanos());
    }

    /**
     * Restarts the timeout after which HAProxy counts as down. Call this when HAProxy responds, and
     * also at startup to give HAProxy time to come up.
     */
    void recordHaproxyResponse() {
        haproxyRespondedAt = nanoTime.getAsLong();
    }

    boolean isHaproxyDown() {
        return isPast(haproxyRespondedAt + HAPROXY_DOWN_TIMEOUT.toNanos());
    }

    /**
     * Records an error, and returns whether it has persisted long enough to justify a reload. After
     * returning true, returns false for that error until {@link #ERROR_RELOAD_INTERVAL} has passed
     * or {@link #clearErrors} is called.
     */
    boolean tryStartReload(String error) {
        boolean due = isPast(reloadDueAt.computeIfAbsent(error, _ -> after(ERROR_RELOAD_DELAY)));
        if (due) {
            reloadDueAt.put(error, after(ERROR_RELOAD_INTERVAL));
        }
        return due;
    }

    void clearErrors() {
        reloadDueAt.clear();
    }
}
