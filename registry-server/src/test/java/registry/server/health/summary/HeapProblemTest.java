package registry.server.health.summary;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;
import registry.api.HealthSummary.Problem;
import registry.api.HealthSummary.State;
import registry.api.HealthSummary.Subject;
import registry.api.HealthSummary.Symptom;
import registry.common.acl.Authorizer;
import registry.common.acl.CompiledPolicy;
import registry.server.feature.HeapAdmission.Pressure;
import registry.server.feature.HeapAdmission.Usage;

class HeapProblemTest {
    private static final List<Usage> SERVERS =
            List.of(new Usage("s3", 100 << 20, 66 << 20), new Usage("s1", 120 << 20, 66 << 20));

    private static Problem problem(boolean rejectsNewKeys, Authorizer caller) {
        return HeapProblem.of(new Pressure(SERVERS, rejectsNewKeys), caller).orElseThrow();
    }

    @Test
    void riskNamesServersAndRemedy() {
        Problem risk = problem(false, Authorizer.ALLOW_ALL);

        assertThat(risk.state()).isEqualTo(State.DEGRADED);
        assertThat(risk.detail()).startsWith("server s3 uses 66% of its heap");
        assertThat(risk.advice().getFirst().text())
                .contains("add memory, or raise REGISTRY_HEAP if memory is free", "s1 and s3");
        assertThat(risk.symptoms()).singleElement().matches(symptom -> !symptom.outage());
    }

    @Test
    void outageContinuesTheRiskAndDiffersFromLostQuorum() {
        Problem risk = problem(false, Authorizer.ALLOW_ALL);
        Problem outage = problem(true, Authorizer.ALLOW_ALL);

        assertThat(outage.state()).isEqualTo(State.DOWN);
        assertThat(outage.id()).isEqualTo(risk.id());
        assertThat(outage.symptoms())
                .containsAll(risk.symptoms())
                .anyMatch(Symptom::outage)
                .doesNotContain(Symptom.outage(Subject.SERVERS, ""));
    }

    @Test
    void hidesNamesFromCallerWithoutNodeRead() {
        assertThat(problem(true, new Authorizer("", CompiledPolicy.of(List.of(), false)))
                        .toString())
                .doesNotContain("s1", "s3");
    }
}
