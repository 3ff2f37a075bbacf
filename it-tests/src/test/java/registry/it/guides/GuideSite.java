package registry.it.guides;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.time.Duration;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.awaitility.core.ConditionFactory;
import registry.api.json.Json;
import registry.common.client.RegistryClient;
import registry.it.fixture.Cluster;
import registry.it.fixture.Node;
import tools.jackson.databind.JsonNode;

/**
 * A cluster with the security settings of {@code registry setup -acl}, on which a test follows the guides. Tests write
 * named batches of keys, and check which batches survive.
 */
final class GuideSite implements AutoCloseable {
    static final String BACKUP_GUIDE = "backup-restore.md";
    static final String RECOVERY_GUIDE = "outage-recovery.md";
    static final String TOKEN = "7a1c6e52-93d4-4b0f-8c11-5e2f0d9ab377";

    private static final String SECRET_VALUE = "database-password";
    static final String GOSSIP_KEY = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=";
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(30);
    private static final int BATCH_SIZE = 20;

    final Cluster cluster;
    final GuideOperator operator;
    private final SecretWatch secrets;

    /** Prepares the nodes without starting them. */
    GuideSite(Cluster.Builder size) {
        cluster = size.onLoopback()
                .with("encrypt", GOSSIP_KEY)
                .with("leave_on_terminate", false)
                .with("acl", Map.of("enabled", true, "default_policy", "deny"))
                .token(TOKEN)
                .prepare();
        secrets = new SecretWatch(cluster.nodes(), TOKEN, SECRET_VALUE);
        operator = new GuideOperator(secrets::inspect);
        operator.useToken(TOKEN);
    }

    /** Starts nodes, of which the first is a server, and bootstraps ACLs with {@link #TOKEN}. */
    void start(Node... nodes) {
        Stream.of(nodes).forEach(Node::spawn);
        byte[] request = Json.write(Map.of("BootstrapSecret", TOKEN));
        try (var anonymous = new RegistryClient(nodes[0].client().agent(), null)) {
            eventually()
                    .until(() -> anonymous
                                    .put("/v1/acl/bootstrap", request, REQUEST_TIMEOUT)
                                    .isOk()
                            || get(nodes[0], "/v1/acl/token/self").isOk());
        }
        Stream.of(nodes).forEach(node -> node.agent().awaitReady());
        awaitVoters(nodes[0], Stream.of(nodes).filter(Node::isServer).count());
    }

    /** Gives a server that has not started the name of a lost one, and new join addresses. */
    static void replace(Node lost, Node newHost, Node... join) {
        newHost.agent().reconfigure("node_name", lost.name());
        join(newHost, join);
    }

    /** Creates a token without permissions, and returns ACL settings with it as the only token. */
    static Map<String, Object> aclWithDefaultToken(Node server) {
        var created =
                eventually().until(() -> server.send("PUT", "/v1/acl/token", "{}"), RegistryClient.Response::isOk);
        Map<String, String> tokens =
                Map.of("default", Json.tree(created.body()).path("SecretID").asString());
        return Map.of("enabled", true, "default_policy", "deny", "tokens", tokens);
    }

    static void join(Node node, Node... servers) {
        node.agent()
                .reconfigure("retry_join", Stream.of(servers).map(Node::address).toList());
    }

    static void write(Node node, String batch) {
        for (String key : keys(batch).toList()) {
            put(node, "/v1/kv/" + key, SECRET_VALUE);
        }
    }

    /** Repeats an idempotent request until it succeeds. */
    static void put(Node node, String path, String body) {
        eventually()
                .until(() -> node.client()
                        .put(path, body.getBytes(UTF_8), REQUEST_TIMEOUT)
                        .isOk());
    }

    private static Stream<String> keys(String batch) {
        return IntStream.range(0, BATCH_SIZE).mapToObj(number -> "batch/" + batch + "/" + number);
    }

    /** Waits for a consistent read, and asserts that it returns exactly these batches. */
    static void assertBatches(Node node, String... batches) {
        RegistryClient.Response response = eventually()
                .until(
                        () -> get(node, "/v1/kv/batch/?recurse&consistent"),
                        each -> each.isOk() || each.status() == 404);
        List<JsonNode> entries =
                response.isOk() ? Json.tree(response.body()).valueStream().toList() : List.of();
        String value = Base64.getEncoder().encodeToString(SECRET_VALUE.getBytes(UTF_8));
        assertThat(entries.stream().map(each -> each.get("Key").asString()))
                .containsExactlyInAnyOrderElementsOf(
                        Stream.of(batches).flatMap(GuideSite::keys).toList());
        assertThat(entries).allMatch(each -> each.get("Value").asString().equals(value));
    }

    /**
     * Follows "Finish a recovery", and asserts that nobody can bootstrap ACLs afterward.
     *
     * @param emptied the servers that {@code status} must ask the operator to readmit
     */
    void finishRecovery(Node server, int voters, String... emptied) throws Exception {
        GuideOperator.Procedure finish = operator.follow(RECOVERY_GUIDE, "Finish a recovery");
        for (String name : emptied) {
            awaitSummary(server, "registry force-leave " + name);
            operator.fillIn("NODE", name);
            finish.run(server, "force-leave");
        }
        awaitVoters(server, voters);
        awaitMembersInCatalog(server);
        awaitSummary(server, "\"Problems\":[]");
        // The command exits with 0 only if the cluster is healthy.
        finish.run(server, "registry status");
        try (var anonymous = new RegistryClient(server.client().agent(), null)) {
            assertThat(anonymous
                            .put("/v1/acl/bootstrap", new byte[0], REQUEST_TIMEOUT)
                            .status())
                    .isEqualTo(403);
        }
    }

    /** Waits until every live agent has replaced the node of the same name from a snapshot. */
    private static void awaitMembersInCatalog(Node server) {
        eventually().untilAsserted(() -> {
            String nodes = get(server, "/v1/catalog/nodes").text();
            assertThat(Json.tree(get(server, "/v1/agent/members").body())
                            .valueStream()
                            .filter(member -> member.path("Status").asInt() == 1))
                    .isNotEmpty()
                    .allMatch(member -> nodes.contains(member.at("/Tags/id").asString("no ID")));
        });
    }

    static void awaitVoters(Node server, long count) {
        eventually().untilAsserted(() -> {
            RegistryClient.Response peers = get(server, "/v1/status/peers");
            assertThat(peers.isOk()).isTrue();
            assertThat(Json.tree(peers.body())).hasSize((int) count);
        });
    }

    static void awaitLeader(Node server) {
        eventually().until(() -> get(server, "/v1/status/leader").text().contains(":8300"));
    }

    static void awaitSummary(Node node, String text) {
        eventually()
                .untilAsserted(
                        () -> assertThat(get(node, "/v1/health/summary").text()).contains(text));
    }

    static String raftStat(Node server, String name) throws Exception {
        return Json.tree(get(server, "/v1/agent/self").body())
                .at("/Stats/raft/" + name)
                .asString();
    }

    static RegistryClient.Response get(Node node, String path) throws IOException, InterruptedException {
        return node.client().get(path, REQUEST_TIMEOUT);
    }

    /** Returns a condition that tolerates agents that are still starting. */
    static ConditionFactory eventually() {
        return await().pollDelay(Duration.ZERO).ignoreExceptionsInstanceOf(IOException.class);
    }

    @Override
    public void close() throws IOException {
        try (cluster) {
            secrets.close();
        }
    }
}
