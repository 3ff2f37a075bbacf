package registry.agent.check;

import java.time.Duration;
import java.util.Optional;
import registry.rpc.ServerClient;

/**
 * One type of health check. The components of an implementing record are the fields of the check
 * definition that are specific to that type.
 */
public interface Check {
    /**
     * The settings that are common to all check types.
     *
     * @param maxBytes the maximum number of output bytes to keep
     */
    record Context(
            CheckDefinition definition,
            CheckTls.Options tls,
            Duration timeout,
            int maxBytes,
            ServerClient servers) {}

    /**
     * Runs the check once and blocks until it has a result. Most checks return no later than
     * shortly after their timeout. A remote alias check is the exception, and blocks for up to five
     * minutes. A failed check is reported in the result instead of with an exception.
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
