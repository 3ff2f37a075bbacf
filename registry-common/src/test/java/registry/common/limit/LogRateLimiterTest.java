package registry.common.limit;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import org.junit.jupiter.api.Test;

class LogRateLimiterTest {
    @Test
    void allowsEachKeyOncePerInterval() {
        var hourly = new LogRateLimiter(Duration.ofHours(1));
        assertThat(hourly.tryAcquire("a")).isTrue();
        assertThat(hourly.tryAcquire("b")).isTrue();
        assertThat(hourly.tryAcquire("a")).isFalse();
        var unlimited = new LogRateLimiter(Duration.ZERO);
        assertThat(unlimited.tryAcquire("a")).isTrue();
        assertThat(unlimited.tryAcquire("a")).isTrue();
    }
}
