package registry.api;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

class CheckStatusTest {
    @ParameterizedTest
    @EnumSource
    void parsesItsOwnName(CheckStatus status) {
        assertThat(CheckStatus.parse(status.toString())).hasValue(status);
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "unknown", "CRITICAL", "passing ", "maintenance"})
    void unknownStatusIsNotParsedAndCountsAsWarning(String status) {
        assertThat(CheckStatus.parse(status)).isEmpty();
        assertThat(CheckStatus.countedAs(status)).isEqualTo(CheckStatus.WARNING);
    }

    @ParameterizedTest
    @CsvSource({
        "passing, passing, passing",
        "passing, warning, warning",
        "passing, unknown, warning",
        "warning, critical, critical",
        "unknown, critical, critical"
    })
    void aggregatesToWorstStatusInAnyOrder(String one, String other, String expected) {
        List<HealthCheck> checks =
                Stream.of(one, other).map(status -> check("http", status)).toList();

        assertThat(CheckStatus.aggregate(checks)).isEqualTo(expected);
        assertThat(CheckStatus.aggregate(checks.reversed())).isEqualTo(expected);
    }

    @Test
    void aggregatesNoChecksToPassing() {
        assertThat(CheckStatus.aggregate(List.of())).isEqualTo("passing");
    }

    @Test
    void maintenanceTakesPrecedenceOverFailure() {
        var checks = List.of(check("http", "critical"), check(HealthCheck.NODE_MAINTENANCE, "critical"));

        assertThat(CheckStatus.aggregate(checks)).isEqualTo("maintenance");
    }

    private static HealthCheck check(String id, String status) {
        return HealthCheck.of(check -> {
            check.checkId = id;
            check.status = status;
        });
    }
}
