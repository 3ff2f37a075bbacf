package registry.common.acl;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Random;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Tests rules whose names differ in case from the requested name. */
final class RuleCaseTest {
    private static final List<AccessLevel> LEVELS = List.of(AccessLevel.DENY, AccessLevel.READ, AccessLevel.WRITE);

    @ParameterizedTest
    @CsvSource({
        "*=write pay=deny, Pay, DENY",
        "*=write Pay=read, pay, READ",
        "*=write pay*=deny, PAYROLL, DENY",
        "*=write pay=deny, Payroll, WRITE",
        "pay=deny Pay=write, Pay, DENY",
        "MyApp=write, MyApp, WRITE",
        "MyApp=write, myapp, DENY",
        "*=read MyApp=write, MyApp, WRITE",
        "my*=deny MyApp=write, MyApp, WRITE",
        "myapp=read MyApp=write, MyApp, WRITE",
        "myapp=read MyApp=write, myapp, READ",
        "ΑΣ*=write, ΑΣΑ, WRITE",
    })
    void otherCaseWithholdsButNeverGrants(String policy, String name, AccessLevel expected) {
        for (Resource resource :
                List.of(Resource.SERVICE, Resource.NODE, Resource.AGENT, Resource.SESSION, Resource.QUERY)) {
            var rules = new ArrayList<Rule>();
            for (String rule : policy.split(" ", -1)) {
                String[] parts = rule.replace("*", "").split("=", -1);
                rules.add(new Rule(
                        resource,
                        rule.contains("*"),
                        parts[0],
                        AccessLevel.of(parts[1]).orElseThrow()));
            }

            assertThat(access(CompiledPolicy.of(rules, false), resource, name))
                    .as("%s", resource)
                    .isEqualTo(expected);
        }
    }

    /** The same rules for keys, whose case matters, serve as the reference. */
    @Test
    void randomRulesGrantNothingNewAndWithholdInEveryCase() {
        var random = new Random(13);
        UnaryOperator<String> lowercase = name -> name.toLowerCase(Locale.ROOT);
        for (int round = 0; round < 5_000; round++) {
            var rules = new ArrayList<Rule>();
            for (int i = random.nextInt(8); i > 0; i--) {
                rules.add(
                        new Rule(Resource.SERVICE, random.nextBoolean(), name(random), LEVELS.get(random.nextInt(3))));
            }
            boolean allowByDefault = random.nextBoolean();
            CompiledPolicy services = CompiledPolicy.of(rules, allowByDefault);
            CompiledPolicy asWritten = CompiledPolicy.of(forKeys(rules, UnaryOperator.identity()), allowByDefault);
            CompiledPolicy inLowercase = CompiledPolicy.of(forKeys(rules, lowercase), allowByDefault);
            for (int i = 0; i < 10; i++) {
                String name = name(random);
                AccessLevel written = access(asWritten, Resource.KEY, name);
                AccessLevel folded = access(inLowercase, Resource.KEY, lowercase.apply(name));

                assertThat(access(services, Resource.SERVICE, name))
                        .as("%s with %s, default %s", name, rules, allowByDefault)
                        .isLessThanOrEqualTo(written)
                        .isLessThanOrEqualTo(folded)
                        .isIn(written, folded);
                assertThat(services.allowsPrefix(Permission.write(Resource.SERVICE, name)))
                        .as("below %s with %s, default %s", name, rules, allowByDefault)
                        .isEqualTo(asWritten.allowsPrefix(Permission.write(Resource.KEY, name))
                                && inLowercase.allowsPrefix(Permission.write(Resource.KEY, lowercase.apply(name))));
            }
        }
    }

    private static List<Rule> forKeys(List<Rule> rules, UnaryOperator<String> rename) {
        return rules.stream()
                .map(rule -> new Rule(Resource.KEY, rule.prefix(), rename.apply(rule.name()), rule.access()))
                .toList();
    }

    private static AccessLevel access(CompiledPolicy rules, Resource resource, String name) {
        if (rules.allows(Permission.write(resource, name))) {
            return AccessLevel.WRITE;
        }
        return rules.allows(Permission.read(resource, name)) ? AccessLevel.READ : AccessLevel.DENY;
    }

    private static String name(Random random) {
        return random.ints(random.nextInt(4), 0, 4)
                .mapToObj(i -> "abAB".substring(i, i + 1))
                .reduce("", String::concat);
    }
}
