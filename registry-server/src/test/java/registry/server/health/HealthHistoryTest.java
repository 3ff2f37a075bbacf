package registry.server.health;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.api.HealthCheck;
import registry.api.json.Json;
import registry.server.TestServer;
import tools.jackson.databind.JsonNode;

class HealthHistoryTest {
    @AutoClose
    private final TestServer test = new TestServer();

    private void register(String node, String status, String since, String output) {
        test.registerAsAgent("""
                {"Node":"%s","Address":"10.0.0.1","Service":{"ID":"web-1","Service":"web"},
                 "Checks":[{"CheckID":"ping","Name":"Ping","ServiceID":"web-1","Status":"%s",
                            "Since":"%s","Output":"%s"}]}\
                """.formatted(node, status, since, output));
    }

    /**
     * Returns the recorded changes, newest first, each formatted as {@code node/id from>to output}. The ID is the check
     * ID, or the service ID if the change has no check.
     */
    private List<String> changes(String... params) {
        List<String> changes = new ArrayList<>();
        for (JsonNode change :
                Json.tree(test.get("GET /v1/health/history", "", params).body())) {
            String check = change.path("CheckID").asString();
            changes.add(change.path("Node").asString()
                    + "/"
                    + (check.isEmpty() ? change.path("ServiceID").asString() : check)
                    + " "
                    + change.path("From").asString()
                    + ">"
                    + change.path("To").asString()
                    + " "
                    + change.path("Output").asString());
        }
        return changes;
    }

    private String since() {
        return test.list("GET /v1/health/checks/", "web", "Since").getFirst();
    }

    @Test
    void keepsAgentReportedTimeUntilStatusChanges() {
        register("n1", "passing", "2026-01-02T03:04:05.678Z", "ok");
        register("n1", "passing", "2026-01-02T04:00:00.000Z", "still ok");
        assertThat(since()).isEqualTo("2026-01-02T03:04:05.678Z");

        register("n1", "critical", "2026-01-02T05:00:00.000Z", "refused\\nby peer");
        assertThat(since()).isEqualTo("2026-01-02T05:00:00.000Z");
        assertThat(changes("check=PING")).containsExactly("n1/ping passing>critical refused");
        assertThat(test.list("GET /v1/health/history", "", "Time", "check=ping"))
                .containsExactly("2026-01-02T05:00:00.000Z");
    }

    @Test
    void ignoresUpdateThatOnlyChangesSince() {
        register("n1", "passing", "2026-01-02T03:04:05.678Z", "ok");
        long index = test.index("GET /v1/health/checks/", "web");
        register("n1", "passing", "2026-01-02T04:00:00.000Z", "ok");
        assertThat(test.index("GET /v1/health/checks/", "web")).isEqualTo(index);
    }

    @Test
    void usesLeaderClockWhenAgentReportsNoTime() {
        Instant before = Instant.now().minusMillis(1);
        test.registerAsAgent("{\"Node\":\"n1\",\"Address\":\"a\",\"Check\":{\"Name\":\"disk\"}}");
        test.registerAsAgent("""
                {"Node":"n1","Address":"a","Checks":[{"Name":"disk","Status":"passing"}]}\
                """);
        Instant since =
                Instant.parse(test.list("GET /v1/health/node/", "n1", "Since").getFirst());
        assertThat(since).isBetween(before, Instant.now());
    }

    @Test
    void recordsAdditionsAndRemovals() {
        register("n1", "passing", "2026-01-02T03:04:05.678Z", "ok");
        test.registerAsAgent("""
                {"Node":"n1","Address":"10.0.0.1","Checks":[{"CheckID":"_service_maintenance:web-1",
                 "ServiceID":"web-1","Status":"critical","Notes":"new disk"}]}\
                """);
        test.deregister("{\"Node\":\"n1\",\"CheckID\":\"_service_maintenance:web-1\"}");
        test.deregister("{\"Node\":\"n1\",\"ServiceID\":\"web-1\"}");
        assertThat(changes("service=web"))
                .containsExactly(
                        "n1/web-1 passing> ",
                        "n1/_service_maintenance:web-1 critical> ",
                        "n1/_service_maintenance:web-1 >critical new disk",
                        "n1/web-1 >passing ");
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            silent                                 | ''
            silent passing                         | >passing
            silent end critical passing            | >critical critical>passing
            silent removed                         | ''
            critical passing silent passing        | >critical critical>passing
            critical passing silent end critical   | >critical critical>passing passing>critical
            warning silent removed                 | >warning warning>
            critical silent end critical           | >critical
            critical silent passing                | >critical critical>passing
            critical deregistered silent passing   | >critical >passing
            """)
    void recordsResultsButNotSilence(String steps, String expected) {
        for (String step : steps.split(" ", -1)) {
            switch (step) {
                case "silent" -> register("n1", "critical", "2026-01-02T03:04:05Z", HealthCheck.SILENT_OUTPUT);
                case "end" -> register("n1", "warning", "2026-01-02T03:04:05Z", HealthCheck.SILENT_OUTPUT);
                case "removed" -> test.deregister("{\"Node\":\"n1\",\"CheckID\":\"ping\"}");
                case "deregistered" -> test.deregister("{\"Node\":\"n1\",\"ServiceID\":\"web-1\"}");
                default -> register("n1", step, "2026-01-02T03:04:05Z", "result");
            }
        }
        assertThat(changes("check=ping").reversed().stream()
                        .map(change -> change.split(" ", -1)[1])
                        .collect(Collectors.joining(" ")))
                .isEqualTo(expected);
    }

    @Test
    void filtersAndLimitsHistory() {
        register("n1", "passing", "2026-01-02T03:04:05Z", "ok");
        register("n2", "passing", "2026-01-02T03:04:05Z", "ok");
        register("n1", "warning", "2026-01-02T03:04:06Z", "slow");
        assertThat(changes("node=N1")).containsExactly("n1/ping passing>warning slow", "n1/web-1 >passing ");
        assertThat(changes("limit=1")).containsExactly("n1/ping passing>warning slow");
        assertThat(changes("service=other")).isEmpty();
        assertThatThrownBy(() -> changes("limit=0")).hasMessageContaining("Invalid limit \"0\"");
    }

    @Test
    void keepsAtMostHundredChangesPerCheck() {
        for (int i = 0; i < 120; i++) {
            register("n1", i % 2 == 0 ? "passing" : "critical", "2026-01-02T03:04:05Z", "" + i);
        }
        assertThat(changes("limit=1000")).hasSize(101).endsWith("n1/web-1 >passing ");
        assertThat(test.list("GET /v1/health/history", "", "ID", "limit=1000")).doesNotHaveDuplicates();
    }

    @Test
    void blockingQueryReturnsOnNextStatusChange() {
        register("n1", "passing", "2026-01-02T03:04:05Z", "ok");
        long index = test.index("GET /v1/health/history", "");
        TestServer.Pending response = test.startBlockingQuery("GET /v1/health/history", "", index);
        register("n1", "passing", "2026-01-02T03:04:05Z", "only the output");
        assertThat(response).isNotDone();
        register("n1", "critical", "2026-01-02T03:04:06Z", "down");
        assertThat(TestServer.get(response).index()).isGreaterThan(index);
    }

    @Test
    void nodeChecksParameterAddsNodesThatRunOrRanTheService() {
        register("current", "passing", "2026-01-02T03:00:00Z", "");
        register("former", "passing", "2026-01-02T03:00:00Z", "");
        test.deregister("{\"Node\": \"former\", \"ServiceID\": \"web-1\"}");
        for (String node : List.of("current", "former", "unrelated")) {
            test.register("""
                    {"Node": "%s", "Address": "10.0.0.1", "Check": {"CheckID": "disk", "Name": "Disk", "Status": "critical", "Output": "full"}}
                    """.formatted(node));
        }

        assertThat(changes("service=web")).noneMatch(change -> change.contains("disk"));
        assertThat(changes("service=web", "node-checks="))
                .containsAll(changes("service=web"))
                .filteredOn(change -> change.contains("disk"))
                .containsExactly("former/disk >critical full", "current/disk >critical full");
    }

    @Test
    void rejectsRegistrationOfCheckWithElectionId() {
        for (String check :
                List.of("{\"CheckID\":\"_Leader_Election\",\"Name\":\"x\"}", "{\"Name\":\"_leader_election\"}")) {
            String json = "{\"Node\":\"n1\",\"Address\":\"a\",\"Checks\":[" + check + "]}";
            assertThatThrownBy(() -> test.register(json)).hasMessageContaining("is reserved");
            assertThatThrownBy(() -> test.registerAsAgent(json)).hasMessageContaining("is reserved");
        }
    }
}
