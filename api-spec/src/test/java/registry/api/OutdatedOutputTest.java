package registry.api;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

/** Pins the text by which agents and servers of all versions recognize an outdated result. */
class OutdatedOutputTest {
    @Test
    void recognizesExactlyTheStoredText() {
        String stored = "The node has failed, left or rebooted since the last result. Waiting for a new result.";

        assertThat(HealthCheck.of(c -> c.output = stored).isOutdated()).isTrue();
        assertThat(HealthCheck.of(c -> c.output = "Output: " + stored).isOutdated())
                .isFalse();
    }
}
