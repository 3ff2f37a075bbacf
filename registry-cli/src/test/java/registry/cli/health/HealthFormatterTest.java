package registry.cli.health;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.time.ZonedDateTime;
import org.junit.jupiter.api.Test;
import registry.api.json.Json;

class HealthFormatterTest {
    private static final HealthFormatter TEXT =
            new HealthFormatter(ZonedDateTime.parse("2026-12-22T03:00:00Z"));

    private static String lines(String summary) {
        return String.join("\n", TEXT.lines(Json.tree(summary.getBytes(UTF_8))));
    }

    @Test
    void omitsRepeatedHeadlineAndSuppressedProblems() {
        assertThat(
                        lines(
                                """
                                {"Message":"no leader: start s1","Leader":false,"Problems":[
                                 {"Message":"no leader: start s1","Since":"2026-12-22T02:59:00Z"},
                                 {"Message":"web is degraded: 1 of 2 instances passing","Since":null,"Causes":[
                                  {"Node":"n2","CheckID":"http","Status":"critical","Output":"re\\u001bfused","Instances":["web-2"]}]},
                                 {"Message":"api is degraded: 1 of 2 instances passing","Suppressed":true}]}
                                """))
                .isEqualTo(
                        """
                        no leader: start s1 (since 02:59:00, 1m ago)
                        The following is the last known state and may be out of date.

                        web is degraded: 1 of 2 instances passing
                          web-2 on n2: check http is critical: re?fused\
                        """);
    }
}
