package registry.haproxy.config;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class PublishRuleTest {
    private static List<String> backends(List<String> rules) {
        String text = "frontends: {web: {bind: ':80'}}\npublish: " + rules;
        return ConfigReader.parse(Path.of("/in.yaml"), text).publish().stream()
                .map(rule -> rule.backend("shop"))
                .toList();
    }

    private static String rule(String tag, String host, String path) {
        return "{frontend: web, tag: '%s', host: '%s', path: '%s'}".formatted(tag, host, path);
    }

    @ParameterizedTest
    @CsvSource({
        "public, {name}.apps.example.org, /, web:public:NAME.apps.example.org:shop",
        "api, API.example.org, /{name}/, web:api:api.example.org_NAME:shop",
        "api, *, /api/{name}, web:api:ANY_api_NAME:shop",
        "env=prod, {name}.org, /, web:env_prod:NAME.org.Had76c9af:shop"
    })
    void namesBackendAfterFrontendTagAndRoute(String tag, String host, String path, String name) {
        assertThat(backends(List.of(rule(tag, host, path)))).containsExactly(name);
    }

    @Test
    void similarRulesHaveDistinctNamesThatDoNotDependOnTheirOrder() {
        List<String> rules = new ArrayList<>();
        for (String tag : List.of("a_b", "a=b", "a:b", "A_b")) {
            for (String host : List.of("*", "any", "a", "a_b", "{name}", "name")) {
                for (String path : List.of("", "/b", "/_", "/~", "//", "/NAME", "/{name}")) {
                    rules.add(rule(tag, host, path + "/{name}"));
                }
            }
        }
        List<String> names = backends(rules);

        assertThat(names).doesNotHaveDuplicates().allMatch(name -> name.matches("([\\w.-]+:){3}shop"));
        assertThat(backends(rules.reversed())).isEqualTo(names.reversed());
    }
}
