package registry.server.preparedquery;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.util.Collections;
import java.util.List;
import org.junit.jupiter.api.Assertions;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.api.PreparedQuery;
import registry.api.json.Json;

class QueryTemplateTest {
    private static PreparedQuery query(String name, String template, String service) {
        String json = "{\"Name\":\"%s\",\"Template\":{\"Type\":\"name_prefix_match\"%s},\"Service\":{%s}}"
                .formatted(name, template, service);
        return Json.read(json.getBytes(UTF_8), PreparedQuery.class);
    }

    private static PreparedQuery.ServiceQuery render(
            String name, String template, String service, String requestedName) {
        return QueryTemplate.compile(query(name, template, service))
                .render(requestedName)
                .service();
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "plain|plain",
                "${name.full}|Geo-db-1",
                "${name.prefix}|geo-",
                "x${ name.suffix }y|xdb-1y",
                "${match(0)}|db-1",
                "${match(1)}-${match(2)}|db-1",
                "${match(3)}.|.",
                "${match(-1)}.|.",
                "${agent.segment}.|.",
                "$${name.full}|${name.full}",
                "$$|$$",
                "a$b|a$b",
            })
    void interpolatesVariables(String text, String filled) {
        assertThat(render(
                                "geo-",
                                ",\"Regexp\":\"([a-z]+)-([0-9]+)$\"",
                                "\"Service\":\"%s\"".formatted(text),
                                "Geo-db-1")
                        .service())
                .isEqualTo(filled);
    }

    @Test
    void interpolatesEveryStringField() {
        PreparedQuery.ServiceQuery filled = render("p-", "", """
                        "Service":"s","Near":"${name.suffix}","Tags":["${name.suffix}","!x"],
                        "NodeMeta":{"k":"${name.suffix}"},"ServiceMeta":{"k":"${name.suffix}"},
                        "IgnoreCheckIDs":["${name.suffix}"],
                        "Failover":{"Datacenters":["${name.suffix}"]}\
                        """, "p-v");
        assertThat(filled.near()).isEqualTo("v");
        assertThat(filled.tags()).containsExactly("v", "!x");
        assertThat(filled.nodeMeta()).containsEntry("k", "v");
        assertThat(filled.serviceMeta()).containsEntry("k", "v");
        assertThat(filled.ignoreCheckIds()).containsExactly("v");
        assertThat(filled.failover().datacenters()).containsExactly("v");
    }

    @Test
    void removesEmptyTagsWhenConfigured() {
        String tags = "\"Service\":\"s\",\"Tags\":[\"${match(1)}\",\"x\"]";
        assertThat(render("p-", "", tags, "p-v").tags()).containsExactly("", "x");
        assertThat(render("p-", ",\"RemoveEmptyTags\":true", tags, "p-v").tags())
                .containsExactly("x");
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "${name.full|Bad format '${name.full' in Service.Tags[0]: \"${\" has no closing \"}\"",
                "${name}|Bad format '${name}' in Service.Tags[0]: unknown variable \"name\", expected name.full, name.prefix, name.suffix, match(N) or agent.segment",
                "${1+1}|Bad format '${1+1}' in Service.Tags[0]: unknown variable \"1+1\", expected name.full, name.prefix, name.suffix, match(N) or agent.segment",
                "${match(99999999999)}|Bad format '${match(99999999999)}' in Service.Tags[0]: unknown variable \"match(99999999999)\", expected name.full, name.prefix, name.suffix, match(N) or agent.segment",
            })
    void rejectsInvalidVariables(String text, String expectedError) {
        PreparedQuery query = query("p-", "", "\"Service\":\"s\",\"Tags\":[\"%s\"]".formatted(text));
        assertThatThrownBy(() -> QueryTemplate.compile(query))
                .hasMessage("failed compiling template: " + expectedError);
    }

    @Test
    void rejectsInvalidOrOversizedRegexp() {
        PreparedQuery query = query("p-", ",\"Regexp\":\"a(\"", "\"Service\":\"s\"");
        assertThatThrownBy(() -> QueryTemplate.compile(query))
                .hasMessageStartingWith("failed compiling template: Bad Regexp: error parsing regexp: ");
        PreparedQuery large = query("p-", ",\"Regexp\":\"((a{100}){100}){100}\"", "\"Service\":\"s\"");
        assertThatThrownBy(() -> QueryTemplate.compile(large)).hasMessageContaining("too large");
    }

    /** A backtracking matcher would take exponential time on this input. */
    @Test
    void matchingTakesLinearTime() {
        QueryTemplate queryTemplate =
                QueryTemplate.compile(query("", ",\"Regexp\":\"^(a|a?)+$\"", "\"Service\":\"${match(0)}.\""));
        Assertions.assertTimeoutPreemptively(
                WAIT_TIMEOUT,
                () -> assertThat(queryTemplate
                                .render("a".repeat(254) + "b")
                                .service()
                                .service())
                        .isEqualTo("."));
    }

    @Test
    void rejectsTemplateWithTooManyVariables() {
        List<String> tags = Collections.nCopies(257, "\"${name.full}\"");
        PreparedQuery query = query("", "", "\"Service\":\"s\",\"Tags\":" + tags);
        assertThatThrownBy(() -> QueryTemplate.compile(query))
                .hasMessage("failed compiling template: more than 256 template variables");
    }
}
