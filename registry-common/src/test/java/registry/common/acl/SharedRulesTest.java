package registry.common.acl;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import registry.api.AclDenial;

/** Tests which tokens share compiled rules and cached responses. */
final class SharedRulesTest {
    private static final Permission READ = Permission.read(Resource.KEY, "shared");

    private static CompiledPolicy rules(String accessor, DefaultPolicy defaultPolicy) {
        String policy = "key \"%s\" { policy = \"read\" }".formatted(READ.name());
        return new ResolvedToken(accessor, List.of(policy), defaultPolicy, "").rules();
    }

    @ParameterizedTest
    @EnumSource
    void tokensWithEqualPoliciesShareRules(DefaultPolicy defaultPolicy) {
        CompiledPolicy first = rules("first", defaultPolicy);
        System.gc();

        assertThat(rules("second", defaultPolicy).decidingRule(READ)).isSameAs(first.decidingRule(READ));
    }

    @Test
    void tokensWithOneCommonPolicyShareOnlyItsRules() {
        String common = "key \"%s\" { policy = \"read\" }".formatted(READ.name());
        String own = "key \"own\" { policy = \"read\" }";
        CompiledPolicy first = new ResolvedToken("first", List.of(common, own), DefaultPolicy.DENY, "").rules();
        System.gc();

        CompiledPolicy second = rules("second", DefaultPolicy.DENY);

        assertThat(second.decidingRule(READ)).isSameAs(first.decidingRule(READ));
        assertThat(List.of(first, second))
                .map(rules -> rules.allows(Permission.read(Resource.KEY, "own")))
                .containsExactly(true, false);
    }

    @Test
    void sharedRulesKeepTheirDefaultPolicyAndNameTheirOwnToken() {
        Permission write = Permission.write(Resource.KEY, "not-shared");
        List<CompiledPolicy> tokens = List.of(
                rules("quiet", DefaultPolicy.WARN),
                rules("writer", DefaultPolicy.WARN),
                rules("writer", DefaultPolicy.ALLOW),
                rules("writer", DefaultPolicy.DENY));

        assertThat(tokens.subList(1, 4)).map(rules -> rules.allows(write)).containsExactly(true, true, false);
        assertThat(AclDenials.all())
                .filteredOn(denial -> denial.rule().contains(write.name()))
                .map(AclDenial::accessorId)
                .containsExactly("writer");
        assertThat(tokens).map(CompiledPolicy::fingerprint).doesNotHaveDuplicates();
    }

    /** The names include equal hash codes, and surrogates that UTF-8 encodes as "?". */
    @Test
    void fingerprintsAreEqualExactlyForEqualRules() {
        List<String> names = List.of("a", "aa", "Aa", "BB", "?", "\ud800", "\ud801", "\0");
        List<AccessLevel> levels = List.of(AccessLevel.values());
        var random = new Random(1);
        Map<String, Set<Rule>> byFingerprint = new HashMap<>();
        for (int round = 0; round < 2_000; round++) {
            List<Rule> rules = new ArrayList<>();
            for (String name : names) {
                if (random.nextInt(4) == 0) {
                    Resource resource = random.nextBoolean() ? Resource.KEY : Resource.NODE;
                    AccessLevel access = levels.get(random.nextInt(levels.size()));
                    rules.add(new Rule(resource, random.nextBoolean(), name, access));
                }
            }
            String fingerprint = CompiledPolicy.of(rules, false).fingerprint();
            Collections.shuffle(rules, random);

            assertThat(CompiledPolicy.of(rules, false).fingerprint()).isEqualTo(fingerprint);
            assertThat(byFingerprint.computeIfAbsent(fingerprint, _ -> Set.copyOf(rules)))
                    .isEqualTo(Set.copyOf(rules));
        }
    }
}
