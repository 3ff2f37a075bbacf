package registry.agent.check;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import registry.common.task.VirtualClock;

class TtlCheckTest {
    private final VirtualClock clock = new VirtualClock();
    private final AtomicInteger expired = new AtomicInteger();
    private final TtlCheck check = new TtlCheck(Duration.ofSeconds(10), clock, expired::incrementAndGet);

    @Test
    void expiresOnceWhenNotUpdated() {
        check.reset();
        clock.advance(Duration.ofMillis(9_999));
        assertThat(expired).hasValue(0);

        clock.advance(Duration.ofMillis(1));
        assertThat(expired).hasValue(1);
        assertThat(check.isExpired()).isTrue();

        clock.advance(Duration.ofMinutes(5));
        assertThat(expired).hasValue(1);
    }

    @Test
    void resetRestartsTtl() {
        check.reset();
        for (int i = 0; i < 20; i++) {
            clock.advance(Duration.ofSeconds(9));
            check.reset();
        }
        assertThat(expired).hasValue(0);

        clock.advance(Duration.ofSeconds(10));
        assertThat(expired).hasValue(1);
    }

    @Test
    void resetAfterExpiryStartsNewTtl() {
        check.reset();
        clock.advance(Duration.ofSeconds(30));
        check.reset();
        assertThat(check.isExpired()).isFalse();

        clock.advance(Duration.ofSeconds(10));
        assertThat(expired).hasValue(2);
    }

    @Test
    void stoppedCheckNeverExpires() {
        check.reset();
        check.stop();
        check.reset();
        clock.advance(Duration.ofMinutes(1));

        assertThat(expired).hasValue(0);
    }
}
