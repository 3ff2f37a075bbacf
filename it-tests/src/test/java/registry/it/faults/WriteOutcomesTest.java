package registry.it.faults;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.it.faults.WriteOutcomes.Outcome;

/** Verifies that false reports about the outcome of a write are detected. */
final class WriteOutcomesTest {
    @Test
    void reportsAcknowledgedWriteThatIsMissing() {
        assertThat(WriteOutcomes.violations(Set.of("a", "b"), Map.of(), Set.of("a")))
                .containsExactly("b was acknowledged but is not in the cluster");
    }

    @Test
    void reportsRejectedWriteThatWasApplied() {
        assertThat(WriteOutcomes.violations(Set.of(), Map.of("a", "409", "b", "409"), Set.of("b")))
                .containsExactly("b was applied after it was rejected with 409");
    }

    @Test
    void acceptsAppliedWriteWhoseOutcomeWasUnknown() {
        assertThat(WriteOutcomes.violations(Set.of(), Map.of(), Set.of("a"))).isEmpty();
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    200 | {}                                            | APPLIED
                    500 | the write was applied, but its response was lost | APPLIED
                    409 | rolled back                                   | REJECTED
                    503 | too many pending writes                       | REJECTED
                    500 | No cluster leader                             | REJECTED
                    500 | Check 'open' is in critical state             | REJECTED
                    500 | it is not known whether the write was applied | UNKNOWN
                    500 | it is not known whether...: No cluster leader | UNKNOWN
                    """)
    void classifiesResponse(int status, String body, Outcome expected) {
        assertThat(Outcome.of(status, body)).isEqualTo(expected);
    }
}
