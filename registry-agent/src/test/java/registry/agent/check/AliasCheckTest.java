package registry.agent.check;

import static org.assertj.core.api.Assertions.assertThat;
import static registry.api.CheckStatus.CRITICAL;
import static registry.api.CheckStatus.WARNING;

import java.util.List;
import org.junit.jupiter.api.Test;
import registry.api.HealthCheck;

class AliasCheckTest {
    @Test
    void missingServiceIsCritical() {
        assertThat(evaluate("", "nosuch", List.of(), false))
                .isEqualTo(CheckResult.critical("Service nosuch could not be found on node "));
    }

    @Test
    void serviceWithoutChecksPasses() {
        assertThat(evaluate("", "web", List.of(check("db", "critical")), true))
                .isEqualTo(CheckResult.passing("No checks found."));
    }

    @Test
    void reportsWorstCheckOfServiceOrNode() {
        var passing = check("web", "passing");
        var warning = check("web", "warning");
        var critical = check("", "critical");

        assertThat(evaluate("n", "web", List.of(passing), true)).isEqualTo(CheckResult.passing("All checks passing."));
        assertThat(evaluate("n", "web", List.of(warning, passing), true))
                .isEqualTo(CheckResult.warning("Aliased check \"name\" failing: out"));
        assertThat(evaluate("n", "web", List.of(warning, critical, warning), true)
                        .status())
                .isEqualTo(CRITICAL);
        assertThat(evaluate("n", "", List.of(check("web", "critical"), check("", "warning")), true)
                        .status())
                .isEqualTo(WARNING);
    }

    private static HealthCheck check(String service, String status) {
        return HealthCheck.of(check -> {
            check.node = "n";
            check.checkId = "id";
            check.name = "name";
            check.status = status;
            check.output = "out";
            check.serviceId = service;
            check.type = "ttl";
        });
    }

    private static CheckResult evaluate(String node, String service, List<HealthCheck> checks, boolean exists) {
        return AliasCheck.evaluate(node, service, checks, exists, _ -> true);
    }
}
