package registry.cli.health;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.time.ZonedDateTime;
import java.util.List;
import org.junit.jupiter.api.Test;
import registry.api.HealthSummary;
import registry.api.HealthSummary.Kind;
import registry.api.HealthSummary.Problem;
import registry.api.HealthSummary.State;
import registry.api.json.Json;

class HealthFormatterTest {
    private static final HealthFormatter TEXT =
            new HealthFormatter(ZonedDateTime.parse("2026-12-22T03:00:00Z"), "", "");

    private static List<String> lines(String summary) {
        return TEXT.lines(Json.read(summary.getBytes(UTF_8), HealthSummary.class)).stream()
                .map(Line::text)
                .toList();
    }

    @Test
    void showsEachProblemOnceWithItsAdvice() {
        String summary = """
                {"Message":"Node n3 has left","Leader":false,"Totals":{},"Problems":[
                 {"ID":"node:n'3","Title":"Node n3 has left","Detail":"db is down","Dismissible":true,
                  "Since":"2026-12-22T02:59:00Z",
                  "Advice":[{"Text":"Start it","Command":"systemctl start registry"},{"Text":"Wait"}]},
                 {"Title":"web is degraded","Detail":"","Since":null,"Causes":[
                  {"Node":"n2","CheckID":"http","Status":"critical","Output":"re\\u001bfused","Instances":["web-2"]}]}]}
                """;
        assertThat(lines(summary))
                .containsExactly(
                        "Node n3 has left: db is down (since 02:59:00, 1m ago)",
                        "  Start it: systemctl start registry",
                        "  Wait",
                        "  If this is intended, dismiss the problem: registry dismiss 'node:n'\\''3'",
                        "",
                        "web is degraded",
                        "  web-2 on n2: check http is critical: re?fused",
                        "",
                        HealthFormatter.LAST_KNOWN_STATE);
    }

    @Test
    void directsForceLeaveInRejectionToTheAgentThatReportedIt() {
        String detail = "Only if you reinstalled that host, run: registry force-leave ";
        var problem = Problem.of(Kind.REGISTRATION_FAILED, State.DEGRADED, "", "Rejected", detail + "-- -a");

        assertThat(new HealthFormatter(TEXT.now(), "unix:///$1", "")
                        .heading(problem)
                        .text())
                .endsWith(detail + "-http-addr='unix:///$1' -- -a");
    }

    @Test
    void showsWhatWasCheckedIfThereAreNoProblems() {
        String summary = """
                {"Message":"Cluster is healthy","Leader":true,"Problems":[],"Services":12,
                 "Totals":{"PassingInstances":20,"Nodes":6,"Servers":3,"FailureTolerance":1,"LoadBalancers":2}}
                """;
        assertThat(lines(summary))
                .containsExactly(
                        "Cluster is healthy",
                        "  Services:  12, with 20 instances passing",
                        "  Nodes:     6",
                        "  Servers:   3, of which 1 can fail without losing quorum",
                        "  HAProxies: 2 reporting");
    }
}
