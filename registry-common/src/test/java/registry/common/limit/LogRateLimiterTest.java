package registry.common.limit;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import org.junit.jupiter.api.Test;

class LogRateLimiterTest {
    @Test
    void allowsEachKeyOncePerInterval() {
        var hourly = new LogRateLimiter(Duration.ofHours(1));
        assertThat(hourly.allows("a")).isTrue();
        assertThat(hourly.allows("b")).isTrue();
        assertThat(hourly.allows("a")).isFalse();
        var unlimited = new LogRateLimiter(Duration.ZERO);
        assertThat(unlimited.allows("a")).isTrue();
        assertThat(unlimited.allows("a")).isTrue();
    }
}
