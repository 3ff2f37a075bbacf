package registry.haproxy.reconcile;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.common.task.VirtualClock;

class PublishLimiterTest {
    private final VirtualClock clock = new VirtualClock();
    private long reloads;
    private final PublishLimiter limiter = new PublishLimiter(() -> reloads, clock);

    @ParameterizedTest
    @ValueSource(doubles = {0, 0.1, 0.5, 1})
    void boundsReloadsAndValidationsOfAFlood(double reloadProbability) {
        var random = new Random(1);
        for (int changes = 1; changes <= 1000; changes++) {
            limiter.chargeReload();
            reloads += random.nextDouble() < reloadProbability ? 1 : 0;

            long allowed = 21 + Duration.ofNanos(clock.nanos()).toMinutes();
            assertThat(reloads).isLessThanOrEqualTo(allowed);
            assertThat(5 * allowed).isGreaterThanOrEqualTo(changes);
            Duration delay = limiter.delay();
            assertThat(delay).isLessThanOrEqualTo(Duration.ofMinutes(1));
            clock.advance(delay.isPositive() ? delay : Duration.ZERO);
        }
    }

    @Test
    void ignoresOtherReloadsAndRegainsOnlyOneBurst() {
        for (int day = 0; day < 2; day++) {
            for (int change = 0; change < 20; change++) {
                limiter.chargeReload();
                reloads += 100;
            }
            assertThat(limiter.delay()).isZero();
            clock.advance(Duration.ofDays(1));
        }
    }
}
