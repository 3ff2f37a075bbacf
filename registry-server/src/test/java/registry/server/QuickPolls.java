package registry.server;

import java.time.Duration;
import org.awaitility.Awaitility;
import org.awaitility.pollinterval.IterativePollInterval;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.ExtensionContext;

/**
 * A JUnit extension that makes {@code await()} poll with a backoff from 1 ms, instead of waiting
 * 100 ms first.
 */
public final class QuickPolls implements BeforeAllCallback {
    private static final Duration FIRST = Duration.ofMillis(1);
    private static final Duration LONGEST = Duration.ofMillis(100);

    @Override
    public void beforeAll(ExtensionContext context) {
        Awaitility.setDefaultPollInterval(
                IterativePollInterval.iterative(QuickPolls::longer, FIRST));
    }

    private static Duration longer(Duration last) {
        Duration next = last.multipliedBy(2);
        return next.compareTo(LONGEST) > 0 ? LONGEST : next;
    }
}
