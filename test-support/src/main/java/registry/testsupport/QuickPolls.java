package registry.testsupport;

import java.time.Duration;
import org.awaitility.Awaitility;
import org.awaitility.pollinterval.IterativePollInterval;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.ExtensionContext;

/**
 * A JUnit extension that speeds up tests that use Awaitility. It replaces the fixed poll interval of 100 ms with an
 * exponential backoff from 1 ms to 100 ms.
 */
public final class QuickPolls implements BeforeAllCallback {
    private static final Duration INITIAL_INTERVAL = Duration.ofMillis(1);
    private static final Duration MAX_INTERVAL = Duration.ofMillis(100);

    @Override
    public void beforeAll(ExtensionContext context) {
        Awaitility.setDefaultPollInterval(IterativePollInterval.iterative(QuickPolls::nextInterval, INITIAL_INTERVAL));
    }

    private static Duration nextInterval(Duration last) {
        Duration next = last.multipliedBy(2);
        return next.compareTo(MAX_INTERVAL) > 0 ? MAX_INTERVAL : next;
    }
}
