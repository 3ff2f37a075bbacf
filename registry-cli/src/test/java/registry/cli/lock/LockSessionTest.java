package registry.cli.lock;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.io.InputStream;
import java.time.Duration;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.cli.CommandLine;
import registry.cli.client.AgentConnection;
import registry.cli.terminal.Terminal;
import registry.common.task.VirtualClock;

class LockSessionTest {
    /** Requests fail immediately, slowly, or when they time out. */
    @ParameterizedTest
    @ValueSource(longs = {0, 500, 1_500, 3_000})
    void renewsInTimeAfterAnyOutageOfLessThanFiveSeconds(long failureMillis) {
        for (long start = 0; start <= LockSession.RENEWAL_INTERVAL.toMillis(); start += 100) {
            long end = start + 4_900;
            long lastRenewal = 0;
            long now = LockSession.renewalDelay(true, Duration.ZERO).toMillis();
            while (now < end) {
                boolean succeeded = now < start;
                lastRenewal = succeeded ? now : lastRenewal;
                Duration elapsed = Duration.ofMillis(succeeded ? 0 : Math.min(failureMillis, end - now));
                now += elapsed.plus(LockSession.renewalDelay(succeeded, elapsed))
                        .toMillis();
            }
            assertThat(Duration.ofMillis(now - lastRenewal))
                    .as("time between renewals around an outage that starts at %d ms", start)
                    .isLessThan(LockSession.RENEWAL_TIMEOUT);
        }
    }

    @Test
    void renewsOverdueSessionBeforeChildStartsOrFails() throws IOException {
        var clock = new VirtualClock();
        try (var line = new CommandLine();
                var agent = connect(line);
                var session =
                        new LockSession(agent, "id", 0, clock, clock.nanos() - LockSession.RENEWAL_TIMEOUT.toNanos())) {
            line.on("PUT /v1/session/renew/id", 500, "No cluster leader");
            assertThatThrownBy(session::renewIfLate).hasMessageContaining("the session was not renewed for 9 s");

            line.on("PUT /v1/session/renew/id", 200, "[]");
            assertThatCode(session::renewIfLate).doesNotThrowAnyException();
        }
    }

    private static AgentConnection connect(CommandLine line) {
        var environment = Map.of("CONSUL_HTTP_ADDR", line.address());
        var terminal = new Terminal(InputStream.nullInputStream(), System.out, System.err, environment, false, false);
        return new AgentConnection(CommandLine.flags("lock"), terminal);
    }

    /** The renewal timeout is measured from the last renewal, not from the moment the lock is acquired. */
    @Test
    void doesNotWaitWhenRenewalIsAlreadyOverdue() throws IOException {
        var clock = new VirtualClock();
        long lastRenewalNanos = clock.nanos() - LockSession.RENEWAL_TIMEOUT.toNanos();
        try (var line = new CommandLine();
                var agent = connect(line);
                var session = new LockSession(agent, "id", 0, clock, lastRenewalNanos)) {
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
