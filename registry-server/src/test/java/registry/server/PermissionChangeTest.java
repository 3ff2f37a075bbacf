package registry.server;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.api.KvWrite;
import registry.common.acl.DefaultPolicy;
import registry.rpc.ApiResponse;
import registry.server.config.AclConfig;
import tools.jackson.databind.JsonNode;

/** Tests reads with tokens whose permissions change concurrently. */
class PermissionChangeTest {
    private static final String NODES = "node_prefix \"\" { policy = \"read\" }\n";

    @TempDir
    Path dataDir;

    @AutoClose
    private TestServer test;

    @BeforeEach
    void start() {
        test = new TestServer(
                dataDir,
                AclConfig.enabledWith(DefaultPolicy.DENY)
                        .withInitialManagement("root")
                        .withTrustedMembers(true));
        // The leader creates the built-in read-only policy after the management token.
        await().ignoreExceptions()
                .until(() -> test.text("GET /v1/acl/policies", "", "token=root").contains("read-only"));
        for (String service : List.of("one", "two", "shared")) {
            register(service, 1);
        }
    }

    private void register(String service, int port) {
        test.as("root").register("""
                                {"Node": "n-%s", "Address": "x", "Service": {"Service": "%s", "Port": %d}}
                                """.formatted(service, service, port));
    }

    private static String services(String... names) {
        var rules = new StringBuilder(NODES);
        for (String name : names) {
            rules.append("service \"%s\" { policy = \"read\" }%n".formatted(name));
        }
        return rules.toString();
    }

    private JsonNode write(String route, String id, Object body) {
        return test.as("root").write(route, id, body);
    }

    /**
     * Updates the policy with the given ID, or creates a policy if {@code id} is empty. Returns the ID of the policy.
     */
    private String policy(String id, String name, String rules) {
        String route = "PUT /v1/acl/policy" + (id.isEmpty() ? "" : "/");
        return write(route, id, Map.of("Name", name, "Rules", rules)).path("ID").asString();
    }

    /** Creates a token and returns its accessor ID and secret. */
    private String[] token(String policy) {
        var body = Map.of("Policies", List.of(Map.of("Name", policy)));
        JsonNode created = write("PUT /v1/acl/token", "", body);
        return new String[] {
            created.path("AccessorID").asString(), created.path("SecretID").asString()
        };
    }

    @Test
    void blockingQueryReturnsWhenItsPermissionsChange() {
        String id = policy("", "p", services("one"));
        String[] token = token("p");
        String secret = "token=" + token[1];
        long index = test.index("GET /v1/catalog/services", "", secret);

        TestServer.Pending blocked = test.startBlockingQuery("GET /v1/catalog/services", "", index, secret);
        policy("", "another", services("two"));
        assertThat(blocked).isNotDone();
        policy(id, "p", services("one", "shared"));
        var more = TestServer.get(blocked);
        assertThat(new String(more.body(), UTF_8)).contains("one", "shared").doesNotContain("two");
        assertThat(more.index()).isEqualTo(index);

        blocked = test.startBlockingQuery("GET /v1/catalog/services", "", index, secret);
        policy(id, "p", services("one"));
        var less = TestServer.get(blocked);
        assertThat(new String(less.body(), UTF_8)).contains("one").doesNotContain("shared");

        TestServer.Pending last = test.startBlockingQuery("GET /v1/catalog/services", "", less.index(), secret);
        write("DELETE /v1/acl/token/", token[0], "");
        assertThatThrownBy(() -> TestServer.get(last)).hasRootCauseMessage("ACL not found");
    }

    /** The deleted trees include ones whose own prefix the token may not read. */
    @Test
    void prefixQueryFollowsEveryChangeToReadableKeys() {
        policy("", "p", """
                key_prefix "app/web/" { policy = "read" }
                key "app/db/port" { policy = "read" }
                key "app/name" { policy = "read" }
                """);
        String secret = "token=" + token("p")[1];
        List<String> readable = List.of("app/web/a", "app/web/b/c", "app/db/port", "app/name");
        List<String> keys = new ArrayList<>(readable);
        keys.addAll(List.of("app/db/password", "app/webhook"));
        var expected = new TreeSet<String>();
        long seed = Long.getLong("registry.seed", 1);
        var random = new Random(seed);
        for (int round = 0; round < 300; round++) {
            long index = test.index("GET /v1/kv/", "app/", "keys", secret);
            TestServer.Pending blocked = test.startBlockingQuery("GET /v1/kv/", "app/", index, "keys", secret);
            String key = keys.get(random.nextInt(keys.size()));
            boolean hasChanged;
            if (random.nextInt(3) > 0) {
                test.as("root").put(key, "1");
                hasChanged = readable.contains(key) && expected.add(key);
            } else {
                String tree = key.substring(0, 1 + random.nextInt(key.length()));
                test.as("root").kv(KvWrite.Verb.DELETE_TREE, tree, "", 0, 0);
                hasChanged = expected.removeIf(each -> each.startsWith(tree));
            }

            String description = "seed %d, round %d".formatted(seed, round);
            ApiResponse now = test.get("GET /v1/kv/", "app/", "keys", secret);
            String body = new String(now.body(), UTF_8);
            assertThat(keys.stream().filter(body::contains).toList())
                    .as(description)
                    .containsExactlyInAnyOrderElementsOf(expected);
            if (hasChanged) {
                assertThat(now.index()).as(description).isGreaterThan(index);
                assertThat(TestServer.get(blocked).index()).as(description).isGreaterThan(index);
            }
            blocked.abort();
        }
    }

    @Test
    void deletingHiddenKeyKeepsPrefixIndex() {
        policy("", "p", "key_prefix \"app/web/\" { policy = \"read\" }");
        String secret = "token=" + token("p")[1];
        test.as("root").put("app/web/a", "1");
        test.as("root").put("app/db/a", "1");
        long index = test.index("GET /v1/kv/", "app/", "keys", secret);

        test.as("root").kv(KvWrite.Verb.DELETE_TREE, "app/db/", "", 0, 0);

        assertThat(test.index("GET /v1/kv/", "app/", "keys", secret)).isEqualTo(index);
    }

    @Test
    @Tag("verify")
    void responsesNeverLeakRowsWhilePermissionsChange() throws Exception {
        queryWhilePermissionsChange(2_000);
    }

    @Tag("soak")
    @Test
    void responsesNeverLeakRowsInSoakTest() throws Exception {
        queryWhilePermissionsChange(200_000);
    }

    private void queryWhilePermissionsChange(int queryCount) throws Exception {
        String id = policy("", "first", services("one"));
        policy("", "second", services("two"));
        String[] secrets = {"token=" + token("first")[1], "token=" + token("second")[1]};

        // An odd epoch means that the first token may currently be allowed to read the shared service. The epoch is
        // incremented before the permission is granted and again after it is revoked.
        var epoch = new AtomicInteger();
        var running = new CompletableFuture<Void>();
        Thread changes = Thread.ofPlatform().start(() -> {
            for (int i = 0; !running.isDone(); i++) {
                epoch.incrementAndGet();
                policy(id, "first", services("one", "shared"));
                register(i % 2 == 0 ? "shared" : "two", i);
                policy(id, "first", services("one"));
                epoch.incrementAndGet();
                register("one", i);
                Thread.onSpinWait();
            }
        });
        var random = new Random(1);
        List<String> reads = List.of(
                "GET /v1/catalog/services",
                "GET /v1/internal/ui/services",
                "GET /v1/health/service/",
                "GET /v1/catalog/service/");
        var leaks = new ArrayList<String>();
        long index = 1;
        try {
            // Send additional queries if the thread that changes the permissions has been delayed.
            for (int i = 0; i < queryCount || (epoch.get() <= 10 && changes.isAlive()); i++) {
                int tokenIndex = random.nextInt(2);
                String method = reads.get(random.nextInt(reads.size()));
                boolean named = method.equals("GET /v1/health/service/") || method.equals("GET /v1/catalog/service/");
                String name = named ? List.of("one", "two", "shared").get(random.nextInt(3)) : "";
                int before = epoch.get();
                var reply = random.nextInt(10) == 0
                        ? TestServer.get(test.callAsync(
                                TestServer.query(method, name, index, Duration.ofMillis(1), secrets[tokenIndex])))
                        : test.get(method, name, secrets[tokenIndex]);
                index = reply.index();
                String body = new String(reply.body(), UTF_8);
                boolean settled = before % 2 == 0 && before == epoch.get();
                if (body.contains(tokenIndex == 0 ? "\"two\"" : "\"one\"")
                        || (body.contains("\"shared\"") && (tokenIndex == 1 || settled))) {
                    leaks.add(method + " " + name + " " + tokenIndex + ": " + body);
                }
            }
        } finally {
            running.complete(null);
            changes.join();
        }
        assertThat(leaks).isEmpty();
        assertThat(epoch.get()).isGreaterThan(10);
    }
}
