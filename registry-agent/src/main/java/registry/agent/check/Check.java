package registry.agent.check;

import java.time.Duration;
import java.util.Optional;
import registry.agent.outbound.OutboundTls;
import registry.rpc.ServerClient;

/**
 * A health check of a specific type, such as HTTP or TCP. Most implementations are records whose components are the
 * fields of the check definition that are specific to that type.
 */
public interface Check {
    /**
     * The settings that are common to all check types.
     *
     * @param maxBytes the maximum number of output bytes to keep
     */
    record Context(
            CheckDefinition definition,
            OutboundTls.Options tls,
            Duration timeout,
            int maxBytes,
            ServerClient servers) {}

    /**
     * Runs the check once and blocks until the result is known. A failure is returned as a result and is not thrown.
     *
     * <p>This method normally blocks for no longer than the check's timeout. However, an alias check of another node
     * uses a blocking query, which can wait for up to a minute.
     *
     * @throws InterruptedException if the thread is interrupted, which aborts the check
     */
    CheckResult run(Context context) throws InterruptedException;

    /** Returns the timeout to use if the definition does not set one. */
    default Duration defaultTimeout() {
        return Duration.ofSeconds(10);
    }

    /** Returns the reason why the definition is invalid, or an empty result if it is valid. */
    default Optional<String> validate() {
        return Optional.empty();
    }
}
