package registry.common.acl;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.api.AclDenial;
import registry.api.ApiException;

final class CompiledPolicyTest {
    private static final String POLICY = """
            key_prefix ""           { policy = "read" }
            key_prefix "app/"       { policy = "write" }
            key_prefix "app/secret" { policy = "deny" }
            key        "app/secret/mine" { policy = "read" }
            key_prefix "list/"      { policy = "list" }
            service    "web"        { policy = "write" intentions = "deny" }
            operator = "read"
            """;

    @ParameterizedTest
    @CsvSource({
        "KEY, READ, other, true",
        "KEY, WRITE, other, false",
        "KEY, LIST, other, false",
        "KEY, WRITE, app/x, true",
        "KEY, LIST, app/x, true",
        "KEY, READ, app/secrets, false",
        "KEY, READ, app/secret/mine, true",
        "KEY, WRITE, app/secret/mine, false",
        "KEY, READ, app/secret/mine/not, false",
        "KEY, LIST, list/, true",
        "KEY, WRITE, list/, false",
        "KEY, READ, '', true",
        "SERVICE, WRITE, web, true",
        "SERVICE, READ, web2, false",
        "SERVICE, READ, '', false",
        "OPERATOR, READ, '', true",
        "OPERATOR, WRITE, '', false",
        "KEYRING, READ, '', false",
    })
    void prefersExactMatchThenLongestPrefixThenDefault(
            Resource resource, AccessLevel access, String name, boolean allowed) {
        CompiledPolicy rules = CompiledPolicy.of(Rule.parse(POLICY), false);

        assertThat(rules.allows(new Permission(resource, access, name))).isEqualTo(allowed);
    }

    @ParameterizedTest
    @CsvSource({"app/, false", "app/s, false", "app/t, true", "'', false", "b, false"})
    void deniesPrefixPermissionWhenNestedRuleIsWeaker(String prefix, boolean allowed) {
        CompiledPolicy rules = CompiledPolicy.of(Rule.parse(POLICY), false);

        assertThat(rules.allowsPrefix(Permission.write(Resource.KEY, prefix))).isEqualTo(allowed);
    }

    @Test
    void defaultAllowDoesNotCoverAclResource() {
        CompiledPolicy open = CompiledPolicy.of(List.of(), true);

        assertThat(open.allows(Permission.write(Resource.KEY, "x"))).isTrue();
        assertThat(open.allows(Permission.read(Resource.ACL, ""))).isFalse();
        assertThat(CompiledPolicy.ALL.allows(Permission.write(Resource.ACL, "")))
                .isTrue();
    }

    @Test
    void mergePrefersDenyThenHighestAccess() {
        String[] order = {"deny", "write", "list", "read"};
        for (int strong = 0; strong < order.length; strong++) {
            for (int weak = strong; weak < order.length; weak++) {
                var policies = Stream.of(order[weak], order[strong])
                        .map("key \"a\" { policy = \"%s\" }"::formatted)
                        .toList();

                Rule deciding = new ResolvedToken("a", policies, DefaultPolicy.ALLOW, "")
                        .rules()
                        .decidingRule(Permission.read(Resource.KEY, "a"));

                assertThat(deciding.access()).hasToString(order[strong]);
            }
        }
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '`',
            value = {
                "{\"key\":{\"a\":{\"policy\":\"read\"},\"b\":{\"policy\":\"write\"}},\"acl\":\"read\"}",
                " {\"key\":[{\"a\":{\"policy\":\"read\"}},{\"b\":[{\"policy\":\"write\"}]}],\"acl\":\"read\"}",
                "key \"a\" { policy = \"read\" } key \"b\" { policy = \"write\" } acl = \"read\"",
                "key a { policy = \"read\" }, key = { b = { policy = \"write\" } }, acl = \"read\"",
            })
    void parsesEquivalentHclAndJson(String text) {
        assertThat(Rule.parse(text))
                .containsExactlyInAnyOrder(
                        new Rule(Resource.KEY, false, "a", AccessLevel.READ),
                        new Rule(Resource.KEY, false, "b", AccessLevel.WRITE),
                        new Rule(Resource.ACL, true, "", AccessLevel.READ));
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '`',
            value = {
                "key \"x\" { policy = \"foo\" } | Invalid key policy: \"foo\" for \"x\"; expected read, write, list or deny",
                "node \"x\" { policy = \"list\" } | Invalid node policy: \"list\" for \"x\"; expected read, write or deny",
                "node \"x\" { } | Invalid node policy: \"\" for \"x\"; expected read, write or deny",
                "acl = \"foo\" | Invalid acl policy: \"foo\"; expected read, write or deny",
                "nope \"x\" { | Failed to parse ACL rules: At 1:11:",
                "{\"key\" | Failed to parse ACL rules: ",
                "key = 1 | Failed to parse ACL rules: expected key \"NAME\" { policy = \"…\" }",
                "sevice \"x\" { policy = \"read\" } | Failed to parse ACL rules: unknown name \"sevice\"",
                "acl_prefix \"x\" { policy = \"read\" } | Failed to parse ACL rules: unknown name \"acl_prefix\"",
                "key \"x\" { policy = \"read\" polcy = 1 } | Failed to parse ACL rules: unknown name \"polcy\"",
            })
    void parseErrorsIncludeValueAndPosition(String text, String error) {
        assertThatThrownBy(() -> Rule.parse(text))
                .isInstanceOf(ApiException.class)
                .hasMessageStartingWith(error);
    }

    @Test
    void warnModeAllowsAccessAndRecordsMissingRule() {
        var policies = List.of("key \"a\" { policy = \"read\" }");
        CompiledPolicy rules = new ResolvedToken("warned", policies, DefaultPolicy.WARN, "").rules();

        assertThat(rules.allows(Permission.read(Resource.KEY, "a"))).isTrue();
        assertThat(rules.allows(Permission.write(Resource.KEY, "a"))).isTrue();
        assertThat(rules.allowsPrefix(Permission.write(Resource.KEY, "b/"))).isTrue();

        assertThat(AclDenials.all())
                .filteredOn(denial -> denial.accessorId().equals("warned"))
                .extracting(AclDenial::rule)
                .containsExactlyInAnyOrder(
                        "key \"a\" { policy = \"write\" }", "key_prefix \"b/\" { policy = \"write\" }");
        assertThat(rules).isNotEqualTo(new ResolvedToken("other", policies, DefaultPolicy.WARN, "").rules());
    }

    @Test
    void ruleRoundTripsThroughToString() {
        var rules = List.of(
                new Rule(Resource.KEY, true, "a\"b\\", AccessLevel.LIST),
                new Rule(Resource.NODE, false, "n1", AccessLevel.DENY),
                new Rule(Resource.NODE, false, "n2", AccessLevel.WRITE, true),
                new Rule(Resource.OPERATOR, true, "", AccessLevel.WRITE));
        for (Rule rule : rules) {
            assertThat(Rule.parse(rule.toString())).containsExactly(rule);
        }
    }

    @Test
    void randomRulesMatchReferenceModel() {
        var random = new Random(7);
        for (int round = 0; round < 5_000; round++) {
            var rules = new ArrayList<Rule>();
            for (int i = random.nextInt(8); i > 0; i--) {
                AccessLevel access = AccessLevel.values()[random.nextInt(4)];
                rules.add(new Rule(Resource.KEY, random.nextBoolean(), name(random), access));
            }
            boolean allowed = random.nextBoolean();
            CompiledPolicy compiled = CompiledPolicy.of(rules, allowed);
            AccessLevel required = AccessLevel.values()[1 + random.nextInt(3)];
            String name = name(random);

            assertThat(compiled.allows(new Permission(Resource.KEY, required, name)))
                    .as("%s %s of %s, default %s", required, name, rules, allowed)
                    .isEqualTo(naive(rules, name, allowed).compareTo(required) >= 0);
            // Rule names have at most 3 letters and use only "a" and "b". Checking all names of up
            // to 4 letters from "a", "b" and "c" therefore covers every case.
            boolean everywhere =
                    names(name, 4).allMatch(each -> naive(rules, each, allowed).compareTo(required) >= 0);
            assertThat(compiled.allowsPrefix(new Permission(Resource.KEY, required, name)))
                    .as("%s below %s of %s, default %s", required, name, rules, allowed)
                    .isEqualTo(everywhere);
            boolean anywhere =
                    names(name, 4).anyMatch(each -> naive(rules, each, allowed).compareTo(required) >= 0);
            assertThat(compiled.grantsAnyWithPrefix(new Permission(Resource.KEY, required, name)))
                    .as("%s anywhere below %s of %s, default %s", required, name, rules, allowed)
                    .isEqualTo(anywhere);
        }
    }

    private static String name(Random random) {
        return random.ints(random.nextInt(4), 'a', 'c')
                .mapToObj(Character::toString)
                .reduce("", String::concat);
    }

    private static Stream<String> names(String prefix, int length) {
        return prefix.length() == length
                ? Stream.of(prefix)
                : Stream.concat(
                        Stream.of(prefix), Stream.of("a", "b", "c").flatMap(next -> names(prefix + next, length)));
    }

    private static AccessLevel naive(List<Rule> rules, String name, boolean allowed) {
        var best = rules.stream()
                .filter(rule -> !rule.prefix() && rule.name().equals(name))
                .toList();
        for (int length = name.length(); best.isEmpty() && length >= 0; length--) {
            String prefix = name.substring(0, length);
            Predicate<Rule> covers = rule -> rule.prefix() && rule.name().equals(prefix);
            best = rules.stream().filter(covers).toList();
        }
        if (best.isEmpty()) {
            return allowed ? AccessLevel.WRITE : AccessLevel.DENY;
        }
        List<AccessLevel> found = best.stream().map(Rule::access).toList();
        return Stream.of(AccessLevel.DENY, AccessLevel.WRITE, AccessLevel.LIST, AccessLevel.READ)
                .filter(found::contains)
                .findFirst()
                .orElseThrow();
    }
}
