package registry.server.health.summary;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.api.HealthSummary;
import registry.api.json.Json;
import registry.common.acl.Authorizer;
import registry.common.task.VirtualClock;

class SummaryCacheTest {
    private final VirtualClock clock = new VirtualClock();
    private final SummaryCache cache = new SummaryCache(clock);

    @ParameterizedTest
    @ValueSource(ints = {-3600, 3600})
    void expiryDoesNotDependOnWallClock(int stepSeconds) {
        HealthSummary first = get();
        clock.setNow(clock.now().plusSeconds(stepSeconds));
        assertThat(get()).isSameAs(first);

        clock.advance(Duration.ofSeconds(1));
        assertThat(get()).isNotSameAs(first);
    }

    private HealthSummary get() {
        return cache.get(1, Authorizer.ALLOW_ALL, "", () -> Json.read(new byte[] {'{', '}'}, HealthSummary.class));
    }
}
