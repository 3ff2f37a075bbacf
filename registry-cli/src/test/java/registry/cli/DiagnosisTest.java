package registry.cli;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.JsonNode;
import java.time.Instant;
import java.time.ZoneOffset;
import java.util.Arrays;
import java.util.List;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import registry.api.json.Json;

/** The first line names the cause, whatever it is. */
class DiagnosisTest {
    private static final Instant NOW = Instant.parse("2026-12-22T02:55:10Z");
    private static final String SINCE = "2026-12-22T02:51:04.123Z";

    private static String cause(String node, String id, String status, String output, int... ids) {
        return cause(0, node, id, status, output, ids);
    }

    private static String cause(
            int changes, String node, String id, String status, String output, int... ids) {
        return """
        {"Node":"%s","CheckID":"%s","Status":"%s","Since":"%s","Output":"%s","Changes":%d,"Remediation":"run it again","Instances":[%s]}\
        """
                .formatted(
                        node,
                        id,
                        status,
                        SINCE,
                        output,
                        changes,
                        Arrays.stream(ids)
                                .mapToObj(each -> "\"web-" + each + "\"")
                                .collect(Collectors.joining(",")));
    }

    /** What the servers say about web. */
    private static JsonNode web(int healthy, int instances, String... causes) {
        return judgement(
                """
                {"Kind":"service","Name":"web","Message":"web: %d of %d healthy","Since":"%s","Causes":[%s]}\
                """
                        .formatted(healthy, instances, SINCE, String.join(",", causes)));
    }

    private static JsonNode judgement(String findings) {
        return Json.tree(
                ("{\"Leader\":true,\"Complete\":true,\"Problems\":[" + findings + "]}")
                        .getBytes(UTF_8));
    }

    private static String change(
            String time, String node, String check, String from, String to, String output) {
        return """
        {"Time":"2026-12-22T%sZ","Node":"%s","CheckID":"%s","ServiceID":"web-2","From":"%s","To":"%s","Output":"%s"}\
        """
                .formatted(time, node, check, from, to, output);
    }

    private static JsonNode list(String... rows) {
        return Json.tree(
                Arrays.stream(rows).collect(Collectors.joining(",", "[", "]")).getBytes(UTF_8));
    }

    private static List<String> why(JsonNode judgement, JsonNode changes, String... reports) {
        return new Diagnosis(
                        "web",
                        judgement,
                        changes,
                        changes,
                        list(reports).valueStream().toList(),
                        new HealthText(NOW.atZone(ZoneOffset.UTC)))
                .lines();
    }

    private static String haproxy(String differences) {
        return """
        {"node":"lb1","inSync":true,"problem":null,"services":[{"service":"web","up":2,"down":0,"drained":0,
         "differences":[%s]}]}\
        """
                .formatted(differences);
    }

    @Test
    void aFailedCheckWithWhatChangedBeforeAndWhetherHaproxyFollowed() {
        JsonNode web = web(1, 2, cause("n2", "http", "critical", "refused", 2));
        JsonNode changes =
                list(
                        change("02:51:04.123", "n2", "http", "passing", "critical", "refused"),
                        change("02:50:58.000", "n2", "disk", "passing", "warning", "91 % full"),
                        change("02:50:57.500", "n2", "cpu", "warning", "passing", "better"),
                        change("02:50:57.000", "n1", "disk", "passing", "warning", "elsewhere"),
                        change("01:50:57.000", "n2", "disk", "warning", "passing", "long ago"));
        assertThat(why(web, changes, haproxy("")))
                .containsExactly(
                        "web: 1 of 2 healthy (since 02:51:04, 4m ago)",
                        "  web-2 on n2 is critical since 02:51:04 (4m ago): check http: refused",
                        "  run it again",
                        "  before on n2: check disk became warning on n2 at 02:50:58 (4m ago): 91 % full",
                        "  HAProxy on lb1 has followed: 2 up, 0 down, 0 drained");
    }

    @Test
    void aNodeThatIsDownExplainsItsChecks() {
        JsonNode web =
                web(
                        0,
                        3,
                        cause("n2", "serfHealth", "critical", "Agent not live", 2, 3),
                        cause("n1", "http", "critical", "refused", 1));
        assertThat(why(web, list()))
                .startsWith(
                        "web: 0 of 3 healthy (since 02:51:04, 4m ago)",
                        "  the agent of node n2 is not reachable since 02:51:04 (4m ago): web-2, web-3",
                        "  web-1 on n1 is critical since 02:51:04 (4m ago): check http: refused");
    }

    @Test
    void maintenance() {
        JsonNode web = web(0, 1, cause("n1", "_node_maintenance", "critical", "new disk", 1));
        assertThat(why(web, list()))
                .contains("  web-1 on n1 is in maintenance since 02:51:04 (4m ago): new disk");
    }

    @Test
    void aCheckThatFlaps() {
        assertThat(why(web(0, 1, cause(20, "n2", "http", "passing", "no 1", 2)), list()).get(1))
                .isEqualTo(
                        "  web-2 on n2 passes but flaps, 20 changes in a minute: check http: no 1");
        assertThat(why(web(0, 1, cause(20, "n2", "http", "critical", "refused", 2)), list()).get(1))
                .contains(" and flaps, 20 changes in a minute: ");
    }

    @Test
    void noInstanceAtAll() {
        JsonNode gone = list(change("02:55:00.000", "n2", "", "passing", "", ""));
        assertThat(why(judgement(""), gone))
                .containsExactly(
                        "web: no instance is registered; last change: web-2 was deregistered on n2 at 02:55:00 (10s ago)");
        assertThat(why(judgement(""), list()).getFirst()).contains("none is known to have been");
    }

    @Test
    void whatOnlyHaproxySees() {
        String web = "{\"Kind\":\"service\",\"Name\":\"web\",\"Message\":\"web is healthy\"}";
        String other =
                "{\"Kind\":\"haproxy\",\"Message\":\"HAProxy on lb1 has no instance of db\"},";
        assertThat(why(judgement(other + web), list())).containsExactly("web is healthy");
        String down =
                """
                {"server":"n2/web-2","address":"10.0.0.2:80","state":"down","reason":"can't connect"}\
                """;
        assertThat(why(judgement(other.replace(" db", " web") + web), list(), haproxy(down)))
                .startsWith("HAProxy on lb1 has no instance of web", "web is healthy")
                .last()
                .asString()
                .endsWith("HAProxy finds n2/web-2 10.0.0.2:80 down: can't connect");
    }

    @Test
    void allIsWellAndNothingMovesTheCursor() {
        JsonNode changes = list(change("02:55:00.000", "n2", "a", "", "passing", "\\u001b[2J"));
        assertThat(why(web(1, 1), changes))
                .containsExactly(
                        "web: 1 of 1 healthy (since 02:51:04, 4m ago)",
                        "  last change: check a became passing on n2 at 02:55:00 (10s ago): ?[2J");
    }
}
