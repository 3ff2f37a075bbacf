package registry.it;

import java.util.ArrayDeque;
import java.util.Deque;
import java.util.LinkedHashSet;
import java.util.Set;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.TestExecutionExceptionHandler;

/**
 * A JUnit extension that prints the last lines of every node's log when a test fails. The output covers all open
 * clusters and the five most recently closed clusters of the test. Enable it with {@code @ExtendWith(NodeLogs.class)}.
 */
public final class NodeLogs implements BeforeEachCallback, TestExecutionExceptionHandler {
    private static final int MAX_CLOSED_CLUSTERS = 5;

    private static final Set<Cluster> OPEN = new LinkedHashSet<>();
    private static final Deque<String> CLOSED = new ArrayDeque<>();

    @Override
    public void beforeEach(ExtensionContext test) {
        synchronized (OPEN) {
            CLOSED.clear();
        }
    }

    @Override
    public void handleTestExecutionException(ExtensionContext test, Throwable failure) throws Throwable {
        synchronized (OPEN) {
            System.err.println("node logs of failed test " + test.getDisplayName() + ":");
            CLOSED.forEach(System.err::println);
            OPEN.forEach(cluster -> System.err.println(cluster.logTails()));
        }
        throw failure;
    }

    static void opened(Cluster cluster) {
        synchronized (OPEN) {
            OPEN.add(cluster);
        }
    }

    static void closing(Cluster cluster) {
        synchronized (OPEN) {
            if (OPEN.remove(cluster)) {
                CLOSED.add(cluster.logTails());
                if (CLOSED.size() > MAX_CLOSED_CLUSTERS) {
                    CLOSED.remove();
                }
            }
        }
    }
}
