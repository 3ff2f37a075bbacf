package registry.testsupport;

import java.time.Duration;
import org.awaitility.Awaitility;
import org.awaitility.core.ConditionFactory;

/** The timeouts that all tests share. See "Wait for a condition" in docs/internals/testing.md. */
public final class Waits {
    /** {@link #WAIT_TIMEOUT} in seconds. */
    public static final int WAIT_SECONDS = Integer.getInteger("registry.waitSeconds", 180);

    /** {@link #WAIT_TIMEOUT} in milliseconds. */
    public static final int WAIT_MILLIS = WAIT_SECONDS * 1000;

    /**
     * The timeout for something that must eventually happen. It is long enough for a busy host, and it is the default
     * of {@link Awaitility#await()}.
     */
    public static final Duration WAIT_TIMEOUT = Duration.ofSeconds(WAIT_SECONDS);

    /** {@link #WAKEUP_TIMEOUT} in seconds. */
    public static final int WAKEUP_SECONDS = 25;

    /**
     * The timeout for a reaction to an event, if a periodic task, a retry or an expiring query would also produce the
     * expected result. These fallbacks take at least 30 seconds, so they cannot make the test pass.
     */
    public static final Duration WAKEUP_TIMEOUT = Duration.ofSeconds(WAKEUP_SECONDS);

    private Waits() {}

    /** Returns a wait that fails after {@link #WAKEUP_TIMEOUT}. */
    public static ConditionFactory awaitWakeUp() {
        return Awaitility.await().atMost(WAKEUP_TIMEOUT);
    }
}
