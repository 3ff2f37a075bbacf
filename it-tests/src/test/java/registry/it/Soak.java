package registry.it;

import java.time.Duration;
import java.util.function.IntPredicate;

/**
 * Controls how long the time-limited tests in {@code make soak} run. The system property {@code registry.minutes} sets
 * the duration of each such test. The default is one minute.
 */
public final class Soak {
    public static final Duration LENGTH = Duration.ofMinutes(Integer.getInteger("registry.minutes", 1));

    private Soak() {}

    /**
     * Returns a loop condition that is true until {@link #LENGTH} has elapsed. It ignores its argument, the round
     * number.
     */
    public static IntPredicate rounds() {
        long startNanos = System.nanoTime();
        return _ -> System.nanoTime() - startNanos < LENGTH.toNanos();
    }
}
