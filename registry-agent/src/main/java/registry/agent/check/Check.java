package registry.agent.check;

import java.time.Duration;
import java.util.Optional;
import registry.rpc.ServerClient;

/**
 * Runs one check and blocks until it has a result. A failure is a result, not an exception. Its
 * components are the members of a definition that no other kind of check has.
 */
public interface Check {
    /** What all checks are given; {@code maxBytes} of output are kept. */
    record Context(
            CheckDefinition definition,
            CheckTls.Options tls,
            Duration timeout,
            int maxBytes,
            ServerClient servers) {}

    /** Ends within the timeout plus a moment; an interrupt ends it early. */
    CheckResult run(Context context) throws InterruptedException;

    /** The timeout where the definition has none. */
    default Duration usualTimeout() {
        return Duration.ofSeconds(10);
    }

    /** Why it can't be run anywhere. */
    default Optional<String> fault() {
        return Optional.empty();
    }
}
