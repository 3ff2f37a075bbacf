package registry.agent.autojoin;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.common.task.VirtualClock;

class AutoJoinPollerTest {
    private final VirtualClock clock = new VirtualClock();
    private final List<Long> lookupSeconds = new ArrayList<>();
    private List<String> result = List.of("10.0.0.1");
    private boolean hasLeader;
    private int notifications;

    private AutoJoinPoller start(int intervalSeconds) {
        AddressSource source = _ -> {
            lookupSeconds.add(Duration.ofNanos(clock.nanos()).toSeconds());
            return result;
        };
        var poller = new AutoJoinPoller(
                new AutoJoinEntry("test", source),
                Duration.ofSeconds(intervalSeconds),
                () -> hasLeader,
                () -> notifications++,
                clock);
        poller.start();
        return poller;
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    30  | false | 10.0.0.1 | 100 | [0, 1, 3, 7, 15, 45, 75]
                    30  | false | garbage  | 100 | [0, 1, 3, 7, 15, 45, 75]
                    30  | true  | 10.0.0.1 | 700 | [0, 315, 615]
                    30  | true  | garbage  | 700 | [0, 1, 3, 7, 15, 315, 615]
                    600 | true  | 10.0.0.1 | 700 | [0, 615]
                    0   | false | 10.0.0.1 | 6   | [0, 1, 2, 3, 4, 5, 6]
                    """)
    void limitsRateOfLookups(int interval, boolean leader, String output, int seconds, String expected) {
        hasLeader = leader;
        result = List.of(output);
        start(interval);
        clock.advance(Duration.ofSeconds(seconds));
        assertThat(lookupSeconds).hasToString(expected);
    }

    @Test
    void returnsToRetryIntervalWhenLeaderIsLost() {
        hasLeader = true;
        start(30);
        clock.advance(Duration.ofSeconds(100));
        hasLeader = false;
        clock.advance(Duration.ofSeconds(40));
        assertThat(lookupSeconds).containsExactly(0L, 105L, 135L);
    }

    @Test
    void keepsAddressesUntilLookupFindsOthers() {
        result = List.of();
        AutoJoinPoller poller = start(1);
        assertThat(poller.isFirstLookupPending()).isTrue();
        clock.advance(Duration.ZERO);
        assertThat(poller.isFirstLookupPending()).isFalse();

        for (List<String> next : List.of(List.of("10.0.0.1"), List.<String>of(), List.of("10.0.0.2", "garbage"))) {
            result = next;
            clock.advance(Duration.ofSeconds(2));
            assertThat(poller.addresses()).containsExactly("10.0.0.1");
        }
        result = List.of("10.0.0.2");
        clock.advance(Duration.ofSeconds(2));
        assertThat(poller.addresses()).containsExactly("10.0.0.2");
        assertThat(notifications).isEqualTo(lookupSeconds.size());
    }

    @Test
    void resultIsFreshForThirtySecondsAfterEachSuccessfulLookup() {
        hasLeader = true;
        AutoJoinPoller poller = start(30);
        clock.advance(Duration.ofSeconds(29));
        assertThat(poller.isFresh()).isTrue();
        clock.advance(Duration.ofSeconds(1));
        assertThat(poller.isFresh()).isFalse();
        clock.advance(Duration.ofMinutes(5));
        assertThat(poller.isFresh()).as("after an unchanged result").isTrue();
        result = List.of();
        clock.advance(Duration.ofMinutes(5));
        assertThat(poller.isFresh()).as("after a failure").isFalse();
        assertThat(poller.addresses()).containsExactly("10.0.0.1");
    }
}
