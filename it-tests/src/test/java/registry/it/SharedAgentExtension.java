package registry.it;

import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ParameterContext;
import org.junit.jupiter.api.extension.ParameterResolver;
import org.junit.jupiter.api.extension.TestExecutionExceptionHandler;

/**
 * A JUnit extension that injects one shared agent into tests with an {@link AgentProcess} parameter, and prints the
 * last lines of the agent's log when a test fails. Tests must use unique names for the keys and services that they
 * create, and must leave the agent running.
 */
final class SharedAgentExtension implements ParameterResolver, TestExecutionExceptionHandler {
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
    public void handleTestExecutionException(ExtensionContext context, Throwable failure) throws Throwable {
        System.err.println(context.getDisplayName() + " failed: " + shared().logTail());
        throw failure;
    }

    /**
     * Returns the shared agent, which runs until this JVM exits. The agent is not kept in a JUnit store, because under
     * Maven that store is closed after each test class.
     */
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
