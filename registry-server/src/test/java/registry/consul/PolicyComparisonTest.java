package registry.consul;

import static java.util.Comparator.comparingInt;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.consul.ConsulServer.ROOT;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import registry.api.ApiException;
import registry.common.acl.DefaultPolicy;
import registry.consul.PolicyGenerator.Stricter;
import registry.server.TestServer;
import registry.server.config.AclConfig;
import tools.jackson.databind.JsonNode;

/**
 * Compares the permissions of generated policies with those in a real Consul. The policies reach the registry twice:
 * through the API, and in Consul's snapshot.
 *
 * <p>The registry must never accept or grant more than Consul. It may accept or grant less only in the cases that
 * {@link Stricter} lists.
 */
class PolicyComparisonTest {
    private static final String AUTHORIZE = "/v1/internal/acl/authorize";
    private static final List<Map<String, String>> PROBES = probes();

    /** The malformed policies that are too rare to generate. Consul accepts each of them. */
    private static final List<String> MALFORMED = List.of(
            "{\"x\": [[1]], \"operator\": \"write\", \"acl\": \"write\"}",
            "{\"operator\": \"deny\"} {\"acl\": \"write\"}",
            "{\"operator\": \"deny\" \"acl\": \"write\"}",
            "key_prefix { policy = \"deny\" }",
            "key \"a\" \"b\" \"c\" { policy = \"deny\" }",
            "key \"\\xe9\" { policy = \"write\" }",
            "x = <<A\nA \nacl = \"write\"\ny = <<A\nA\n",
            "operator = \"deny\" acl =");

    @TempDir
    private Path dir;

    private final List<String> differences = new ArrayList<>();

    /** The differences in which a token has a permission that it lacks in Consul. */
    private final List<String> excessGrants = new ArrayList<>();

    private record Policy(String name, String rules) {
        Map<String, String> body() {
            return Map.of("Name", name, "Rules", rules);
        }
    }

    /**
     * A token and its policies.
     *
     * @param mayBeStricter selects the resources for which the registry may grant less
     */
    private record Token(
            String secret, List<Policy> policies, Set<Stricter> stricter, Predicate<String> mayBeStricter) {
        Map<String, Object> body() {
            var links = policies.stream()
                    .map(policy -> Map.of("Name", policy.name()))
                    .toList();
            return Map.of("SecretID", secret, "Policies", links);
        }

        @Override
        public String toString() {
            return policies + " " + stricter;
        }
    }

    /** A token that exists in Consul, and Consul's response to {@link #PROBES}. */
    private record Expected(Token token, JsonNode decisions) {}

    @Tag("verify")
    @ParameterizedTest
    @EnumSource(names = {"DENY", "ALLOW"})
    void sampleHasConsulsPermissions(DefaultPolicy defaultPolicy) throws Exception {
        compare(defaultPolicy, defaultPolicy.ordinal(), 200);
    }

    @Tag("soak")
    @ParameterizedTest
    @EnumSource(names = {"DENY", "ALLOW"})
    void newSeedHasConsulsPermissions(DefaultPolicy defaultPolicy) throws Exception {
        compare(defaultPolicy, Long.getLong("registry.seed", 2) + defaultPolicy.ordinal(), 5000);
    }

    private void compare(DefaultPolicy defaultPolicy, long seed, int count) throws Exception {
        AclConfig acl = AclConfig.enabledWith(defaultPolicy).withInitialManagement(ROOT);
        try (var consul = new ConsulServer(dir, defaultPolicy);
                var registry = new TestServer(dir, acl)) {
            consul.awaitReady();
            await().ignoreExceptions().until(() -> accepts(registry, new Policy("ready", "")));
            var expected = new ArrayList<Expected>();
            for (Token token : tokens(new Random(seed), count)) {
                compareThroughApi(consul, registry, token, expected);
            }
            assertNoDifferences(seed);
            assertThat(expected).hasSizeGreaterThan(count / 2);
            expected.addAll(createLegacyTokens(consul, expected));
            compareAfterImport(consul, registry, expected);
            assertNoDifferences(seed);
        }
    }

    /** Reports excess grants first, and only the shortest examples. */
    private void assertNoDifferences(long seed) {
        for (List<String> found : List.of(excessGrants, differences)) {
            assertThat(found.stream().sorted(comparingInt(String::length)).limit(10))
                    .as("%d differences with seed %d", found.size(), seed)
                    .isEmpty();
        }
    }

    private static List<Token> tokens(Random random, int count) {
        var tokens = new ArrayList<Token>();
        for (String rules : MALFORMED) {
            var policy = new Policy("malformed-" + tokens.size(), rules);
            tokens.add(new Token(secret(), List.of(policy), Set.of(Stricter.MALFORMED), _ -> false));
        }
        for (int i = 0; i < count; i++) {
            var generator = new PolicyGenerator(random);
            String prefix = "generated-" + i + "-";
            List<Policy> policies = IntStream.range(0, random.nextInt(4) == 0 ? 2 : 1)
                    .mapToObj(number -> new Policy(prefix + number, generator.policy()))
                    .toList();
            tokens.add(new Token(secret(), policies, generator.stricter(), generator::mayBeStricter));
        }
        return tokens;
    }

    /** Adds the token to {@code expected} if Consul accepts its policies. */
    private void compareThroughApi(ConsulServer consul, TestServer registry, Token token, List<Expected> expected)
            throws IOException, InterruptedException {
        boolean mayReject = token.stricter().contains(Stricter.MALFORMED)
                || token.stricter().contains(Stricter.UNKNOWN_NAME);
        boolean isInRegistry = true;
        for (Policy policy : token.policies()) {
            boolean isAccepted = accepts(registry, policy);
            if (!consul.createPolicy(policy.body())) {
                check(!isAccepted, "only Consul rejects " + policy);
                return;
            }
            check(isAccepted || mayReject, "only the registry rejects " + policy);
            isInRegistry &= isAccepted;
        }
        consul.call("PUT", "/v1/acl/token", ROOT, token.body());
        expected.add(new Expected(token, consul.call("POST", AUTHORIZE, token.secret(), PROBES)));
        if (isInRegistry) {
            registry.as(ROOT).write("PUT /v1/acl/token", "", token.body());
            compareDecisions("API", registry, expected.getLast());
        }
    }

    /** Creates legacy tokens with the rules of some of the given tokens. */
    private static List<Expected> createLegacyTokens(ConsulServer consul, List<Expected> tokens)
            throws IOException, InterruptedException {
        var legacy = new ArrayList<Expected>();
        for (Expected each : tokens.subList(0, tokens.size() / 4)) {
            Token token = each.token();
            if (!token.stricter().contains(Stricter.MALFORMED)) {
                var policy = new Policy("legacy", token.policies().getFirst().rules());
                String secret = secret();
                var body = Map.of("ID", secret, "Type", "client", "Rules", policy.rules());
                consul.call("PUT", "/v1/acl/create", ROOT, body);
                legacy.add(new Expected(
                        new Token(secret, List.of(policy), token.stricter(), token.mayBeStricter()),
                        consul.call("POST", AUTHORIZE, secret, PROBES)));
            }
        }
        // Consul assigns the accessor IDs of legacy tokens in the background.
        await().until(() -> consul.call("GET", "/v1/acl/tokens", ROOT, "")
                .valueStream()
                .noneMatch(token -> token.path("AccessorID").asString().isEmpty()));
        return legacy;
    }

    private void compareAfterImport(ConsulServer consul, TestServer registry, List<Expected> tokens)
            throws IOException, InterruptedException {
        ConsulState.Imported imported = ConsulFiles.convert(consul.saveSnapshot(dir.resolve("consul.snap")));
        ConsulFiles.restore(registry.as(ROOT), imported);
        String report = imported.report().text();
        for (Expected expected : tokens) {
            Token token = expected.token();
            if (token.policies().stream().anyMatch(policy -> isNamed(policy, report))) {
                check(token.stricter().contains(Stricter.MALFORMED), "unreadable: " + token);
                check(isDeniedByName(registry, token), "unreadable but not denied: " + token);
            } else {
                compareDecisions("import", registry, expected);
            }
        }
    }

    private void compareDecisions(String route, TestServer registry, Expected expected) {
        Token token = expected.token();
        JsonNode actual;
        try {
            actual = authorize(registry, token);
        } catch (ApiException e) {
            differences.add("%s: %s: %s".formatted(route, e.text(), token));
            return;
        }
        for (int i = 0; i < PROBES.size(); i++) {
            boolean allows = actual.get(i).get("Allow").asBoolean();
            boolean consulAllows = expected.decisions().get(i).get("Allow").asBoolean();
            boolean mayDeny = token.mayBeStricter().test(PROBES.get(i).get("Resource"));
            if (allows != consulAllows && (allows || !mayDeny)) {
                List<String> found = allows ? excessGrants : differences;
                found.add("%s: %s differs for %s".formatted(route, actual.get(i), token));
                return;
            }
        }
    }

    private static boolean accepts(TestServer registry, Policy policy) {
        try {
            registry.as(ROOT).write("PUT /v1/acl/policy", "", policy.body());
            return true;
        } catch (ApiException e) {
            return false;
        }
    }

    private static boolean isDeniedByName(TestServer registry, Token token) {
        try {
            authorize(registry, token);
            return false;
        } catch (ApiException e) {
            return e.kind() == ApiException.Kind.FORBIDDEN
                    && token.policies().stream().anyMatch(policy -> isNamed(policy, e.text()));
        }
    }

    private static boolean isNamed(Policy policy, String text) {
        return text.contains('"' + policy.name() + '"');
    }

    private static JsonNode authorize(TestServer registry, Token token) {
        return registry.as(token.secret()).write("POST " + AUTHORIZE, "", PROBES);
    }

    private void check(boolean condition, String difference) {
        if (!condition) {
            differences.add(difference);
        }
    }

    private static String secret() {
        return UUID.randomUUID().toString();
    }

    /** Returns the permissions to compare. A request can have at most 64. */
    private static List<Map<String, String>> probes() {
        var probes = new ArrayList<Map<String, String>>();
        for (String resource : Stream.concat(
                        PolicyGenerator.NAMED_RESOURCES.stream(), PolicyGenerator.UNNAMED_RESOURCES.stream())
                .toList()) {
            boolean isKey = resource.equals("key");
            List<String> names = PolicyGenerator.UNNAMED_RESOURCES.contains(resource)
                    ? List.of("")
                    : isKey ? List.of("a", "ab", "ac", "abc", "A", "é", "z") : List.of("a", "ab", "é");
            for (String name : names) {
                for (String access : isKey ? List.of("read", "list", "write") : List.of("read", "write")) {
                    probes.add(Map.of("Resource", resource, "Segment", name, "Access", access));
                }
            }
        }
        return probes;
    }
}
