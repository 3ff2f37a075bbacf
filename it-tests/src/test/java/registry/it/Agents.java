package registry.it;

import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ParameterContext;
import org.junit.jupiter.api.extension.ParameterResolver;
import org.junit.jupiter.api.extension.TestExecutionExceptionHandler;

/**
 * Hands tests that ask for a {@link AgentProcess} one plain agent that all of them share: they use
 * names of their own and leave it running. When such a test fails, the end of the agent's log is
 * printed.
 */
final class Agents implements ParameterResolver, TestExecutionExceptionHandler {
    private static @Nullable AgentProcess agent;

    @Override
    public boolean supportsParameter(ParameterContext parameter, ExtensionContext context) {
        return parameter.getParameter().getType() == AgentProcess.class;
    }

    @Override
    public Object resolveParameter(ParameterContext parameter, ExtensionContext context) {
        return shared();
    }

    @Override
    public void handleTestExecutionException(ExtensionContext context, Throwable failure)
            throws Throwable {
        System.err.println(context.getDisplayName() + " failed: " + shared().logTail());
        throw failure;
    }

    /** Lives as long as this JVM; a store of JUnit's ends with each class that Maven runs. */
    private static synchronized AgentProcess shared() {
        AgentProcess shared = agent;
        if (shared == null) {
            shared = AgentProcess.agent().with("enable_script_checks", true).start();
            Runtime.getRuntime().addShutdownHook(new Thread(shared::close));
            agent = shared;
        }
        return shared;
    }
}
