package registry.common.acl;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.api.ApiException;

/** Tests the documented rules. {@code PolicyComparisonTest} compares them with a real Consul. */
final class PolicyParserTest {
    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '`', textBlock = """
                    {"key":{"é":{"policy":"deny"}},"key":{"é":{"policy":"write"},},}  | DENY
                    {"key":{"é":{"policy":"deny"},"é":{"policy":"write"}}}            | DENY
                    KEY "\\xc3\\251" { Policy = "deny" }                              | DENY
                    key "É" { policy = "deny" }                                       | WRITE
                    key é { policy = "deny" Policy = "write" policy = "read" }        | READ
                    key é { policy = "Read" intentions = "" sentinel { code = "" } }  | READ
                    key é { policy = "Deny" } key é { policy = "write" }              | DENY
                    key é { policy = "Write" } key é { policy = "read" }              | READ
                    key é { policy = "Read" } key é { policy = "list" }               | LIST
                    key é { policy = "Write" } key é { policy = "Read" }              | READ
                    namespace "default" { key é { policy = "deny" } }                 | WRITE
                    """)
    void decidesAccessToKeyWithDefaultAllow(String text, AccessLevel expected) {
        List<Rule> rules = Rule.parse(text);

        for (List<Rule> ordered : List.of(rules, rules.reversed())) {
            CompiledPolicy compiled = CompiledPolicy.of(ordered, true);
            assertThat(compiled.decidingRule(Permission.read(Resource.KEY, "é")).access())
                    .isEqualTo(expected);
        }
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "acl = \"Write\" operator = \"Read\" keyring = \"WRITE\"",
                "operator = \"write\" Operator = \"\" mesh = \"\"",
                "{\"operator\": null, \"node\": [], \"key\": {}}",
                "partition_prefix \"\" { acl = \"write\" kv = 1 } identity \"a\" { policy = 1 }",
                "check_prefix \"\" { policy = \"write\" } check a { policy = \"deny\" }",
            })
    void acceptsRulesThatHaveNoEffect(String text) {
        assertThat(Rule.parse(text)).isEmpty();
    }

    @Test
    void capitalizedDenyAppliesToUnnamedResource() {
        assertThat(Rule.parse("operator = \"Deny\""))
                .containsExactly(new Rule(Resource.OPERATOR, true, "", AccessLevel.DENY));
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "key a { policy = \"read\" } kv_prefix \"\" { policy = \"deny\" }",
                "key a { policy = \"read\" } mesh { }",
                "key a { policy = \"read\" } checks a { policy = \"deny\" }",
                "key a { policy = \"read\" intention = \"read\" }",
                "key a { policy = \"read\" intentions = \"all\" }",
            })
    void ignoresMistakeWithoutEffectOnlyInStoredPolicy(String text) {
        assertThatThrownBy(() -> Rule.parse(text)).isInstanceOf(ApiException.class);
        assertThat(PolicyParser.parseStored(text))
                .containsExactly(new Rule(Resource.KEY, false, "a", AccessLevel.READ));
    }

    @Test
    void legacyRulesMatchPrefixesAndIgnoreNewerKeywords() {
        String text = "acl = \"write\" node_prefix a { policy = \"write\" } key a { policy = \"read\" }";

        assertThat(PolicyParser.parseLegacy(text)).containsExactly(new Rule(Resource.KEY, true, "a", AccessLevel.READ));
    }
}
