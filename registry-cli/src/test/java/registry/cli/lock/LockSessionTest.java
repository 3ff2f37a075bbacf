package registry.cli.lock;

import static org.assertj.core.api.Assertions.assertThatCode;

import java.io.IOException;
import java.io.InputStream;
import java.util.Map;
import org.junit.jupiter.api.Test;
import registry.cli.CommandLine;
import registry.cli.client.AgentConnection;
import registry.cli.terminal.Terminal;

class LockSessionTest {
    /**
     * The renewal timeout is measured from the last renewal, not from the moment the lock is
     * acquired.
     */
    @Test
    void doesNotWaitWhenRenewalIsAlreadyOverdue() throws IOException {
        long lastRenewalNanos = System.nanoTime() - LockSession.RENEWAL_TIMEOUT.toNanos();
        try (var line = new CommandLine()) {
            var environment = Map.of("CONSUL_HTTP_ADDR", line.address());
            var terminal =
                    new Terminal(
                            InputStream.nullInputStream(),
                            System.out,
                            System.err,
                            environment,
                            false,
                            false);
            try (var agent = new AgentConnection(CommandLine.flags("lock"), terminal);
                    var session = new LockSession(agent, "id", 0, lastRenewalNanos)) {
                // With the interrupt flag set, any attempt to sleep throws.
                Thread.currentThread().interrupt();
                try {
                    assertThatCode(session::awaitRenewalOverdue).doesNotThrowAnyException();
                } finally {
                    Thread.interrupted();
                }
            }
        }
    }
}
