package registry.test;

import java.net.URI;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.extension.AfterAllCallback;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ParameterContext;
import org.junit.jupiter.api.extension.ParameterResolver;
import org.junit.jupiter.api.extension.TestWatcher;

/**
 * A {@link TestCluster} that JUnit 5 or 6 starts before the first test of a class and closes after the last one.
 * Declare it in a static field:
 *
 * <pre>{@code
 * @RegisterExtension static final TestClusterExtension cluster = TestClusterExtension.of(3);
 * }</pre>
 *
 * <p>A test method parameter of type {@link URI} receives the value of {@link #http}. When a test fails, the agents'
 * logs since the last {@link #reset} are printed to standard error.
 *
 * <p>If you call {@link #start} first, JUnit leaves the cluster running, so that several test classes can share it.
 */
public final class TestClusterExtension extends TestCluster
        implements BeforeAllCallback, AfterAllCallback, ParameterResolver, TestWatcher {
    /** The number of test classes that use the cluster now. Nested classes share it. */
    private int users;

    private boolean startedByJunit;

    private TestClusterExtension(ClusterProcess.Call<List<String>> commandLine) {
        super(commandLine);
    }

    /**
     * Describes a cluster as {@link TestCluster#of} does.
     *
     * @param servers the number of servers
     * @param options more flags for {@code registry test-cluster}
     * @return the extension
     */
    public static TestClusterExtension of(int servers, String... options) {
        return new TestClusterExtension(bundledCommand(servers, List.of(options)));
    }

    /**
     * Describes a cluster as {@link TestCluster#ofCommand} does.
     *
     * @param command a command line that runs {@code registry test-cluster}
     * @return the extension
     */
    public static TestClusterExtension ofCommand(String... command) {
        List<String> words = List.of(command);
        return new TestClusterExtension(() -> words);
    }

    @Override
    public synchronized void beforeAll(ExtensionContext context) {
        if (users++ == 0) {
            startedByJunit = !isRunning();
        }
        start();
    }

    @Override
    public synchronized void afterAll(ExtensionContext context) {
        // JUnit also calls this method if another extension failed before beforeAll was called.
        users = Math.max(0, users - 1);
        if (users == 0 && startedByJunit) {
            close();
        }
    }

    @Override
    public boolean supportsParameter(ParameterContext parameter, ExtensionContext context) {
        return parameter.getParameter().getType() == URI.class;
    }

    @Override
    public Object resolveParameter(ParameterContext parameter, ExtensionContext context) {
        return http();
    }

    @Override
    public void testFailed(ExtensionContext context, @Nullable Throwable cause) {
        if (isRunning()) {
            System.err.println("agent logs of the failed test " + context.getDisplayName());
            printLogs(System.err);
        }
    }
}
