package registry.common.limit;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import org.junit.jupiter.api.Test;

class LogRateLimiterTest {
    @Test
    void aLineIsAllowedOnceInAnInterval() {
        var hour = new LogRateLimiter(Duration.ofHours(1));
        assertThat(hour.allows("a")).isTrue();
        assertThat(hour.allows("b")).isTrue();
        assertThat(hour.allows("a")).isFalse();
        var none = new LogRateLimiter(Duration.ZERO);
        assertThat(none.allows("a")).isTrue();
        assertThat(none.allows("a")).isTrue();
    }
}
