package registry.haproxy.reconcile;

import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.function.LongSupplier;

/**
 * When the engine looks at HAProxy, for how long it waits for answers, and when HAProxy is reloaded
 * because of what it refuses. Owned by the engine's thread.
 */
final class Schedule {
    /** Between looks at everything. */
    static final Duration FULL = Duration.ofSeconds(1);

    /** Between looks at the servers, and before the next look at everything after a change. */
    static final Duration SERVERS = Duration.ofMillis(250);

    /** While something is on its way. */
    static final Duration RETRY = Duration.ofMillis(100);

    private static final Duration LONGEST = Duration.ofSeconds(3);

    /**
     * Between checks for a change while idle. The first failed check of a server ends the idle
     * state, so the engine is usually back at its normal pace when the server is marked as down.
     */
    static final Duration IDLE_INTERVAL = Duration.ofMillis(500);

    private static final Duration IDLE_DELAY = Duration.ofSeconds(3);
    private static final Duration MAX_COMPARISON_INTERVAL = Duration.ofSeconds(30);
    private static final Duration CERTIFICATES = Duration.ofMinutes(1);
    private static final Duration FIRST_ANSWERS = Duration.ofSeconds(3);
    private static final Duration NEWER_ANSWERS = Duration.ofSeconds(1);
    private static final Duration GONE = Duration.ofSeconds(2);

    /** Most refusals are over by then; the next reload for the same one comes much later. */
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

    /** Nanoseconds until the next look. */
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
     * Thousands of servers take tens of milliseconds to list: at most a fiftieth of the time goes
     * into that.
     */
    private Duration gentle(Duration pause) {
        long nanos = Math.min(lookTook * 50, LONGEST.toNanos());
        return Duration.ofNanos(Math.max(pause.toNanos(), nanos));
    }

    /** Notes how many nanoseconds the last look took. */
    void looked(long nanos) {
        lookTook = nanos;
    }

    void lookedLonger(long nanos) {
        lookTook += nanos;
    }

    /** Whether the certificates are due, which they are not again for a while then. */
    boolean takeCertificates() {
        boolean due = isPast(nextCertificates);
        nextCertificates = due ? after(CERTIFICATES) : nextCertificates;
        return due;
    }

    /** There is another input, to be followed at once. */
    void replaced() {
        inputAt = nanoTime.getAsLong();
        activeAt = inputAt;
        nextFull = inputAt;
        nextCertificates = inputAt;
    }

    /**
     * Whether the registry has had its time to answer for the present input.
     *
     * @param isKnown whether earlier answers are there
     */
    boolean hasWaitedForRegistry(boolean isKnown) {
        return isPast(inputAt + (isKnown ? NEWER_ANSWERS : FIRST_ANSWERS).toNanos());
    }

    /** HAProxy has answered, or only just starts. */
    void answered() {
        answeredAt = nanoTime.getAsLong();
    }

    boolean isHaproxyGone() {
        return isPast(answeredAt + GONE.toNanos());
    }

    /** Whether HAProxy has refused this for so long that a reload may help, which is begun then. */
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
