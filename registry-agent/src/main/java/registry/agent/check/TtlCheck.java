package registry.agent.check;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.time.Duration;

/**
 * Turns critical when no report has arrived for longer than the TTL. A report costs one write to
 * memory: the timer compares with the deadline when it fires, and waits again if the deadline has
 * moved.
 */
public final class TtlCheck implements CheckScheduler.Job {
    /** How the output of a check begins that was silent for too long. */
    public static final String SILENT = "TTL expired";

    private final Duration ttl;
    private final Timers timers;
    private final Runnable expired;

    @GuardedBy("this")
    private long deadline;

    @GuardedBy("this")
    private Timers.Timer timer;

    @GuardedBy("this")
    private boolean armed;

    @GuardedBy("this")
    private boolean stopped;

    /** {@code expired} is called on the timer thread after each silence, and must not block. */
    public TtlCheck(Duration ttl, Timers timers, Runnable expired) {
        this.ttl = ttl;
        this.timers = timers;
        this.expired = expired;
        this.timer = () -> {};
    }

    /** The text of a check that was silent, after its last output. */
    public static CheckResult silent(String lastOutput) {
        return CheckResult.critical(
                lastOutput.isEmpty()
                        ? SILENT
                        : SILENT + " (last output before timeout follows): " + lastOutput);
    }

    /** Restarts the TTL. */
    public synchronized void reset() {
        deadline = timers.nanos() + ttl.toNanos();
        if (!armed && !stopped) {
            arm(ttl);
        }
    }

    public synchronized boolean isExpired() {
        return timers.nanos() - deadline >= 0;
    }

    @GuardedBy("this")
    private void arm(Duration delay) {
        armed = true;
        timer = timers.after(delay, this::due);
    }

    private void due() {
        synchronized (this) {
            if (stopped) {
                return;
            }
            long left = deadline - timers.nanos();
            if (left > 0) {
                arm(Duration.ofNanos(left));
                return;
            }
            armed = false;
        }
        expired.run();
    }

    @Override
    public synchronized void stop() {
        stopped = true;
        timer.cancel();
    }
}
