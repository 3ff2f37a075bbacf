package registry.agent.http.local;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.charset.StandardCharsets;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.agent.gossip.event.UserEvent;
import registry.api.AgentService;
import registry.api.json.Json;

/** Tests which user events this node accepts. Any member can send an event, so its content is untrusted. */
class EventRoutesTest {
    private static final String ID = "b54fe110-7af5-cafc-d1fb-afc8ba432b1c";

    private static boolean matches(
            String id, String name, String node, String service, String tag, String localService) {
        byte[] serviceJson = "{\"ID\":\"blue-1\",\"Service\":\"%s\",\"Tags\":[\"rails\",\"v1\"]}"
                .formatted(localService)
                .getBytes(StandardCharsets.UTF_8);
        return EventRoutes.matchesFilters(
                new UserEvent(id, name, null, node, service, tag, 1, 7),
                "node-1",
                List.of(Json.read(serviceJson, AgentService.class)));
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '~',
            value = {
                "~~ | ~~ | ~~ | true",
                "node | ~~ | ~~ | true",
                "^ode | ~~ | ~~ | false",
                "~~ | ^w.b$ | ~~ | true",
                "~~ | web | v[0-9] | true",
                "~~ | web | ^v$ | false",
                "~~ | db | v1 | false",
                "~~ | ^blue-1$ | ~~ | true",
                "~~ | blue | v1 | true",
                "~~ | blue | v2 | false",
                // Java supports these expressions, but RE2/J does not.
                "(?=node).* | ~~ | ~~ | false",
                "~~ | web++ | ~~ | false",
            })
    void appliesNodeServiceAndTagFilters(String node, String service, String tag, boolean expected) {
        assertThat(matches(ID, "deploy", node, service, tag, "web")).isEqualTo(expected);
    }

    /** With a backtracking regex engine, the first pattern would occupy a CPU core on every agent indefinitely. */
    @Test
    void ignoresEventsWithExpensiveFilters() {
        String name = "payments-production-frontend-eu-west".repeat(100);

        assertThat(matches(ID, "x", "", "([a-z-]+)+\\1!", "", name)).isFalse();
        assertThat(matches(ID, "x", "", "((p?){20}){20}!", "", name)).isFalse();
        assertThat(matches(ID, "x", "", "p|" + "x".repeat(600), "", name)).isFalse();
    }

    /** A malformed event must not be stored, because it would make every later list request fail. */
    @Test
    void ignoresMalformedEvents() {
        assertThat(matches("e1", "x", "", "", "", "web")).isFalse();
        assertThat(matches(ID, "x".repeat(600), "", "", "", "web")).isFalse();
    }
}
