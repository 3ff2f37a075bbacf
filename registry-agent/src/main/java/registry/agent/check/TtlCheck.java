package registry.agent.check;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.time.Duration;
import registry.api.HealthCheck;
import registry.common.task.Clock;

/**
 * A check that becomes critical if it is not updated within its TTL. An update only moves the deadline and does not
 * reschedule the timer. If the deadline has moved by the time the timer fires, the timer is set again. This class is
 * thread-safe.
 */
public final class TtlCheck implements CheckScheduler.Job {
    /** The prefix of the output of a check whose TTL has expired. */
    private static final String EXPIRED_OUTPUT = "TTL expired";

    private final Duration ttl;
    private final Clock clock;
    private final Runnable onExpired;

    @GuardedBy("this")
    private long deadline;

    @GuardedBy("this")
    private Clock.Timer timer;

    @GuardedBy("this")
    private boolean armed;

    @GuardedBy("this")
    private boolean stopped;

    /**
     * Creates a check whose TTL starts with the first call to {@link #reset} or {@link #expireAfter}.
     *
     * @param onExpired the callback for each expiry, which runs on the timer thread and must not block
     */
    public TtlCheck(Duration ttl, Clock clock, Runnable onExpired) {
        this.ttl = ttl;
        this.clock = clock;
        this.onExpired = onExpired;
        this.timer = () -> {};
    }

    /** Returns the critical result for an expired TTL, including the last output if there was any. */
    public static CheckResult expiredResult(String lastOutput) {
        return CheckResult.critical(
                lastOutput.isEmpty() || lastOutput.equals(HealthCheck.SILENT_OUTPUT)
                        ? EXPIRED_OUTPUT
                        : EXPIRED_OUTPUT + " (last output before timeout follows): " + lastOutput);
    }

    /** Returns whether an output is that of {@link #expiredResult}. A stored result has no other mark of an expiry. */
    public static boolean reportsExpiry(String output) {
        return output.startsWith(EXPIRED_OUTPUT);
    }

    /** Restarts the TTL. */
    public void reset() {
        expireAfter(ttl);
    }

    /** Sets the time until the expiry. The new deadline must not be earlier than the current one. */
    public synchronized void expireAfter(Duration remaining) {
        deadline = clock.nanos() + remaining.toNanos();
        if (!armed && !stopped) {
            arm(remaining);
        }
    }

    public synchronized boolean isExpired() {
        return clock.nanos() - deadline >= 0;
    }

    @GuardedBy("this")
    private void arm(Duration delay) {
        armed = true;
        timer = clock.after(delay, this::onTimer);
    }

    private void onTimer() {
        synchronized (this) {
            if (stopped) {
                return;
            }
            long remainingNanos = deadline - clock.nanos();
            if (remainingNanos > 0) {
                arm(Duration.ofNanos(remainingNanos));
                return;
            }
            armed = false;
        }
        onExpired.run();
    }

    @Override
    public synchronized void stop() {
        stopped = true;
        timer.cancel();
    }
}
