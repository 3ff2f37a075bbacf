package registry.server.health.summary;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.time.Instant;
import java.util.Collections;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.api.HealthChange;

class FlapWindowTest {
    private static final Instant NOW = Instant.parse("2026-01-01T00:00:00Z");

    private final FlapWindow window = new FlapWindow();

    private static HealthChange change(long index, Duration ahead) {
        return new HealthChange(
                "%012x-00000".formatted(index),
                NOW.plus(ahead),
                "a",
                "c",
                "c",
                "",
                "",
                "passing",
                "critical",
                "",
                null);
    }

    private void advance(long index, int seconds) {
        window.advance(index, Duration.ofSeconds(seconds).toNanos());
    }

    @ParameterizedTest
    @ValueSource(strings = {"PT0S", "-PT2M", "PT8H"})
    void changeCountsForOneMinuteWhateverItsTimestamp(Duration ahead) {
        HealthChange change = change(26, ahead);
        advance(25, 0);
        advance(26, 1);

        advance(26, 60);
        assertThat(window.entries(NOW, 0)).accepts(change);
        advance(26, 61);
        assertThat(window.entries(NOW, 0)).rejects(change);
    }

    @ParameterizedTest
    @CsvSource({"-PT30S, true", "PT2S, true", "-PT2M, false", "PT8H, false"})
    void usesTimestampsOfEntriesFromBeforeLeadershipOrRestore(Duration ahead, boolean isRecent) {
        HealthChange change = change(26, ahead);
        advance(25, 0);
        assertThat(window.entries(NOW, 27).test(change)).as("restored").isEqualTo(isRecent);

        window.reset();
        assertThat(window.entries(NOW, 0).test(change)).as("on a follower").isEqualTo(isRecent);

        advance(30, 1);
        assertThat(window.entries(NOW, 0).test(change)).as("on a new leader").isEqualTo(isRecent);
    }

    @ParameterizedTest
    @CsvSource({"-PT1M, true", "PT2S, true", "-PT1H, false", "P365D, false"})
    void reportsRepeatedElectionsOnlyIfTheyAreRecent(Duration ahead, boolean isReported) {
        var elections = Collections.nCopies(20, change(1, ahead));

        assertThat(ServerProblems.repeatedElections(elections, NOW).isPresent()).isEqualTo(isReported);
    }
}
