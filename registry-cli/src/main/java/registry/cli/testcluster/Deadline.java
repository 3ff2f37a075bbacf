package registry.cli.testcluster;

import java.io.IOException;
import java.time.Duration;
import registry.api.duration.GoDuration;
import registry.common.task.ExponentialBackoff;

/** The time by which a control command must have taken effect. */
final class Deadline {
    static final Duration DEFAULT_TIMEOUT = Duration.ofMinutes(3);

    private static final ExponentialBackoff POLL_BACKOFF = new ExponentialBackoff(1, 20);

    private final Duration timeout;
    private final long startNanos = System.nanoTime();

    /** An action that throws an {@link IOException} with the reason if it cannot succeed yet. */
    interface Attempt<T> {
        T run() throws IOException, InterruptedException;
    }

    /** An {@link Attempt} without a result. */
    interface Check {
        void run() throws IOException, InterruptedException;
    }

    Deadline(Duration timeout) {
        this.timeout = timeout;
    }

    /** Fails the current attempt with a formatted reason, unless the condition is true. */
    static void require(boolean condition, String reason, Object... values) throws IOException {
        if (!condition) {
            throw new IOException(reason.formatted(values));
        }
    }

    /** Repeats a check until it passes; see {@link #retry}. */
    void await(Check check) throws InterruptedException {
        retry(() -> {
            check.run();
            return true;
        });
    }

    /**
     * Repeats an attempt until it succeeds, and returns its result.
     *
     * @throws ControlException with the last reason, if the deadline passes
     */
    <T> T retry(Attempt<T> attempt) throws InterruptedException {
        for (int failures = 1; ; failures++) {
            try {
                return attempt.run();
            } catch (IOException notYet) {
                if (Duration.ofNanos(System.nanoTime() - startNanos).compareTo(timeout) >= 0) {
                    throw new ControlException(
                            ControlException.TIMED_OUT,
                            "timed out after %s: %s".formatted(GoDuration.format(timeout), notYet.getMessage()));
                }
            }
            Thread.sleep(POLL_BACKOFF.delayMillis(failures));
        }
    }
}
