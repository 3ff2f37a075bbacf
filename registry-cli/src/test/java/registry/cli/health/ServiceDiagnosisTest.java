package registry.cli.health;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.time.Instant;
import java.time.ZoneOffset;
import java.util.Arrays;
import java.util.List;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.api.HaproxyReport;
import registry.api.HealthChange;
import registry.api.HealthSummary;
import registry.api.json.Json;
import tools.jackson.databind.JsonNode;

/** Tests the output of {@code registry why}. */
class ServiceDiagnosisTest {
    private static final Instant NOW = Instant.parse("2026-12-22T02:55:10Z");
    private static final String SINCE = "2026-12-22T02:51:04.123Z";

    private static String cause(String node, String id, String status, String output, int... ids) {
        return cause(0, node, id, status, output, ids);
    }

    private static String cause(int changes, String node, String id, String status, String output, int... ids) {
        return """
        {"Node":"%s","CheckID":"%s","Status":"%s","Since":"%s","Output":"%s","Changes":%d,"Instances":[%s]}\
        """.formatted(
                node,
                id,
                status,
                SINCE,
                output,
                changes,
                Arrays.stream(ids).mapToObj(each -> "\"web-" + each + "\"").collect(Collectors.joining(",")));
    }

    /** Returns a health summary with one entry for the service web. */
    private static JsonNode web(int healthy, int instances, String... causes) {
        String entry = """
                {"Name":"web","Title":"web","Detail":"%d of %d healthy","Since":"%s","Causes":[%s]}\
                """.formatted(healthy, instances, SINCE, String.join(",", causes));
        String problem = """
                {"Kind":"checks_failing","Subject":"service","Title":"web","Services":["web"],"Advice":[{"Text":"run it again"}]}\
                """;
        return summary(causes.length == 0 ? "" : problem, entry);
    }

    private static JsonNode summary(String problems, String states) {
        return Json.tree("{\"Leader\":true,\"Complete\":true,\"Problems\":[%s],\"ServiceStates\":[%s]}"
                .formatted(problems, states)
                .getBytes(UTF_8));
    }

    private static String change(String time, String node, String check, String from, String to, String output) {
        return """
        {"Time":"2026-12-22T%sZ","Node":"%s","CheckID":"%s","ServiceID":"web-2","From":"%s","To":"%s","Output":"%s"}\
        """.formatted(time, node, check, from, to, output);
    }

    private static JsonNode list(String... rows) {
        return Json.tree(
                Arrays.stream(rows).collect(Collectors.joining(",", "[", "]")).getBytes(UTF_8));
    }

    private static List<String> why(JsonNode summary, JsonNode changes, String... reports) {
        var history = List.of(Json.mapper().convertValue(changes, HealthChange[].class));
        return new ServiceDiagnosis(
                        "web",
                        Json.mapper().convertValue(summary, HealthSummary.class),
                        /* instances= */ List.of(),
                        history,
                        history,
                        List.of(Json.mapper().convertValue(list(reports), HaproxyReport[].class)),
                        new HealthFormatter(NOW.atZone(ZoneOffset.UTC), "", ""))
                .lines().stream().map(Line::text).toList();
    }

    private static String haproxy(String differences) {
        return """
        {"node":"lb1","inSync":true,"problem":null,"services":[{"service":"web","up":2,"down":0,"drained":0,
         "differences":[%s]}]}\
        """.formatted(differences);
    }

    @Test
    void showsFailedCheckEarlierChangesAndHaproxyStatus() {
        JsonNode web = web(1, 2, cause("n2", "http", "critical", "refused", 2));
        JsonNode changes = list(
                change("02:51:04.123", "n2", "http", "passing", "critical", "refused"),
                change("02:50:58.000", "n2", "disk", "passing", "warning", "91 % full"),
                change("02:50:57.500", "n2", "cpu", "warning", "passing", "better"),
                change("02:50:57.000", "n1", "disk", "passing", "warning", "elsewhere"),
                change("01:50:57.000", "n2", "disk", "warning", "passing", "long ago"));
        assertThat(why(web, changes, haproxy("")))
                .containsExactly(
                        "web: 1 of 2 healthy (since 02:51:04, 4m ago)",
                        "  web-2 on n2: check http is critical (since 02:51:04, 4m ago): refused",
                        "  run it again",
                        "  earlier change: check disk changed to warning on n2 at 02:50:58 (4m ago): 91 % full",
                        "  HAProxy on lb1: 2 up, 0 down, 0 drained");
    }

    @Test
    void showsUnreachableAgentWithItsInstances() {
        JsonNode web = web(
                0,
                3,
                cause("n2", "serfHealth", "critical", "Agent not live", 2, 3),
                cause("n1", "http", "critical", "refused", 1));
        assertThat(why(web, list()))
                .startsWith(
                        "web: 0 of 3 healthy (since 02:51:04, 4m ago)",
                        "  web-2, web-3 on n2: the agent is unreachable (since 02:51:04, 4m ago)",
                        "  web-1 on n1: check http is critical (since 02:51:04, 4m ago): refused");
    }

    @Test
    void showsMaintenanceReason() {
        JsonNode web = web(0, 1, cause("n1", "_node_maintenance", "critical", "new disk", 1));
        assertThat(why(web, list())).contains("  web-1 on n1: in maintenance (since 02:51:04, 4m ago): new disk");
    }

    @Test
    void showsChangeCountOfFlappingCheck() {
        assertThat(why(web(0, 1, cause(20, "n2", "http", "passing", "no 1", 2)), list())
                        .get(1))
                .isEqualTo("  web-2 on n2: check http is passing but flapping (20 status changes in a minute): no 1");
        assertThat(why(web(0, 1, cause(20, "n2", "http", "critical", "refused", 2)), list())
                        .get(1))
                .contains(" and flapping (20 status changes in a minute): ");
        JsonNode flappingNode = web(0, 1, cause(6, "n2", "serfHealth", "passing", "", 2));
        assertThat(why(flappingNode, list()).get(1)).contains("check serfHealth is passing but flapping");
    }

    @ParameterizedTest
    @CsvSource({
        "2, http, critical, check http changed to passing on n1",
        "2, http, warning, check http changed to passing on n1",
        "1, http, critical, check http changed to critical on n2",
        "2, http, passing, check http changed to passing on n2",
        "2, http, '', check http was removed on n2",
        "2, '', critical, web-2 was registered on n2"
    })
    void omitsCheckFailureThatIsNewerThanSummary(int healthy, String check, String to, String expected) {
        String web = "{\"Name\":\"web\",\"Healthy\":%d,\"Instances\":2}".formatted(healthy);
        JsonNode changes = list(
                change("02:55:10.000", "n2", check, "", to, ""),
                change("02:50:00.000", "n1", "http", "critical", "passing", ""));

        assertThat(why(summary("", web), changes).get(1)).startsWith("  last change: " + expected);
    }

    @Test
    void explainsServiceWithoutInstances() {
        JsonNode gone = list(change("02:55:00.000", "n2", "", "passing", "", ""));
        assertThat(why(summary("", ""), gone))
                .containsExactly(
                        "web: no instances are registered",
                        "  last change: web-2 was deregistered on n2 at 02:55:00 (10s ago)");
        assertThat(why(summary("", ""), list()).getFirst()).contains("no service or node has this name");
    }

    @Test
    void showsOnlyHaproxyProblemsOfTheService() {
        String web = "{\"Name\":\"web\",\"Title\":\"web is healthy\"}";
        String other =
                "{\"Subject\":\"haproxy\",\"Services\":[\"db\"],\"Title\":\"HAProxy on lb1 has no available instance of db\"}";
        assertThat(why(summary(other, web), list())).containsExactly("web is healthy");
        String down = """
                {"server":"n2/web-2","address":"10.0.0.2:80","state":"down","reason":"can't connect"}\
                """;
        assertThat(why(summary(other.replace("db", "web"), web), list(), haproxy(down)))
                .containsExactly(
                        "web is healthy",
                        "  HAProxy on lb1: 2 up, 0 down, 0 drained; n2/web-2 at 10.0.0.2:80 is down in HAProxy: can't connect",
                        "",
                        "HAProxy on lb1 has no available instance of web");
    }

    @Test
    void namesUnreachableInstanceOnce() {
        String problem = """
                {"Kind":"haproxy_check_failing","Name":"lb1","Services":["web"],"Title":"n2/web-2 is down"}\
                """;
        String report = haproxy("{\"server\":\"n2/web-2\",\"state\":\"down\"}");

        assertThat(String.join("\n", why(summary(problem, ""), list(), report)))
                .containsOnlyOnce("n2/web-2")
                .doesNotContain("in sync");
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    HAProxy on web1 has no available instance of db | "db" | false
                    HAProxy on lb1 has no available instance of webhooks | "webhooks" | false
                    HAProxy on lb1 has no available instance of WEB | "WEB" | true
                    HAProxy on lb1 has no available instance of a, b, c, d and 2 more | "a","b","c","d","e","web" | true
                    HAProxy on lb1 has a problem: cannot read the catalog: timeout | '' | true
                    """)
    void selectsHaproxyProblemsByAffectedServices(String message, String services, boolean shown) {
        String problem = "{\"Subject\":\"haproxy\",\"Title\":\"%s\",\"Services\":[%s]}".formatted(message, services);

        assertThat(why(summary(problem, ""), list()).contains(message)).isEqualTo(shown);
    }

    @Test
    void showsLastChangeOfHealthyServiceWithoutControlCharacters() {
        JsonNode changes = list(change("02:55:00.000", "n2", "a", "", "passing", "\\u001b[2J"));
        assertThat(why(web(1, 1), changes))
                .containsExactly(
                        "web: 1 of 1 healthy (since 02:51:04, 4m ago)",
                        "  last change: check a changed to passing on n2 at 02:55:00 (10s ago): ?[2J");
    }

    @Test
    void showsEveryBackendOfTheService() {
        String report = """
                {"node":"lb1","inSync":true,"services":[{"key":"staging","service":"web","up":1},
                 {"key":"db","service":"db","up":3},{"key":"web","service":"web","down":2}]}\
                """;
        assertThat(why(web(1, 1), list(), report))
                .endsWith(
                        "  HAProxy on lb1, backend staging: 1 up, 0 down, 0 drained",
                        "  HAProxy on lb1: 0 up, 2 down, 0 drained");
    }

    @Test
    void showsPastOutageAndFailingServersOfHealthyService() {
        JsonNode changes = list("""
                        {"Time":"2026-12-22T02:55:00Z","CheckID":"_service_state","ServiceName":"web","To":"down","Output":"requests fail"}\
                        """);
        String report = haproxy("").replace("\"up\"", "\"failedPercent\":5,\"failingServers\":[\"n2/web-2\"],\"up\"");
        assertThat(why(web(1, 1), changes, report))
                .endsWith(
                        "  history: web changed to down at 02:55:00 (10s ago): requests fail",
                        "  HAProxy on lb1: 2 up, 0 down, 0 drained; at least 5% of requests are failing; n2/web-2 is failing");
    }
}
