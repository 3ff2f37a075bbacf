package registry.it.docs;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static registry.it.docs.GuideSite.TOKEN;
import static registry.it.docs.GuideSite.eventually;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import registry.api.json.Json;
import registry.it.AgentProcess;
import registry.it.Cluster;
import registry.it.Launcher;
import registry.it.Node;
import registry.it.NodeLogs;

/**
 * Follows the migration guide with a real Consul: migrates, rolls back and migrates again. Between
 * these steps, it replaces a key, a token and each node's service with a new generation.
 */
@ExtendWith(NodeLogs.class)
@Execution(ExecutionMode.CONCURRENT)
final class MigrationGuideIT {
    private static final String GUIDE = "migrate-from-consul.md";
    private static final String CHECK = "1. Check the configuration and data";
    private static final String SERVERS = "3. Switch the servers";
    private static final String CLIENTS = "4. Switch the client agents";
    private static final String VERIFY = "5. Verify the migration";
    private static final String WAN = "Migrate federated datacenters";
    private static final String NO_SNAPSHOT = "Migrate without a snapshot";
    private static final String ROLL_BACK = "Roll back to Consul";
    private static final String NOT_IMPORTED = "will not be imported";

    private final GuideOperator operator = new GuideOperator(_ -> {});

    /** The token of each generation. Only the last one is valid. */
    private final List<JsonNode> tokens = new ArrayList<>();

    @AutoClose private Cluster cluster;
    private Node server;

    @Test
    void everyProcedureHasATest() throws IOException {
        assertThat(GuideOperator.blocksByHeading(GUIDE))
                .containsOnlyKeys(CHECK, SERVERS, CLIENTS, VERIFY, WAN, NO_SNAPSHOT, ROLL_BACK);
    }

    @Test
    void secondMigrationOfOneServerHasConsulsCurrentData() throws Exception {
        migrateTwice(1);
    }

    @Tag("soak")
    @Test
    void secondMigrationOfThreeServersHasConsulsCurrentData() throws Exception {
        migrateTwice(3);
    }

    @Test
    void inspectionNamesTheRegisteredProxiesAndGateways() throws Exception {
        startConsul(1);
        Path snapshot = server.agent().directory().resolve("mesh.snap");
        Files.write(snapshot, server.agent().get("/v1/snapshot").body());
        assertThat(inspect(snapshot).err()).isEmpty();

        String proxy =
                """
                {"Node": "%s", "Address": "127.0.0.9", "Service": {"Kind": "connect-proxy",
                 "Service": "%s", "Port": 1, "Proxy": {"DestinationServiceName": "shop"}}}
                """;
        String gateway =
                """
                {"Node": "a", "Address": "127.0.0.9",
                 "Service": {"Kind": "mesh-gateway", "Service": "edge", "Port": 2}}
                """;
        for (String registration :
                List.of(
                        proxy.formatted("a", "shop-proxy"),
                        proxy.formatted("b", "shop-proxy"),
                        proxy.formatted("b", "db-proxy"),
                        proxy.formatted("retired", "old-proxy"),
                        gateway)) {
            GuideSite.put(server, "/v1/catalog/register", registration);
        }
        GuideSite.put(server, "/v1/catalog/deregister", "{\"Node\": \"retired\"}");
        server.agent().kill();
        // In the data directory, the registrations are log entries after Consul's last snapshot.
        String warning = inspect(server.agent().dataDir()).err();
        assertThat(warning)
                .contains("will not work")
                .contains("  connect-proxy: db-proxy, shop-proxy\n  mesh-gateway: edge\n");

        server.agent().spawn();
        await().ignoreExceptions()
                .until(() -> server.agent().get("/v1/catalog/nodes?consistent").isOk());
        Files.write(snapshot, server.agent().get("/v1/snapshot").body());
        assertThat(inspect(snapshot).err()).isEqualTo(warning);
    }

    private Launcher.Result inspect(Path data) {
        Launcher.Result result =
                Launcher.run(server.agent().http(), "snapshot", "inspect", data.toString());
        assertThat(result.exit()).as(result.all()).isZero();
        return result;
    }

    private void migrateTwice(int servers) throws Exception {
        startConsul(servers);
        try (var federation = operator.follow(GUIDE, WAN)) {
            assertThat(federation.run(server, "members -wan"))
                    .containsPattern("retry_join_wan = \\[(\"127[.\\d]+\"(, )?)+]");
        }
        changeData();
        migrate();
        changeKeyAndToken();
        rollBack();
        changeData();
        migrate();

        try (var restore = operator.follow(GUIDE, NO_SNAPSHOT)) {
            GuideSite.put(server, "/v1/kv/generation", "overwritten");
            restore.run(server, "snapshot restore");
            assertKeyAndTokens();
        }
    }

    private void startConsul(int servers) throws Exception {
        Launcher.Result found =
                Launcher.run(List.of("sh", "../dev/install/consul.sh"), Map.of(), "");
        assumeTrue(found.exit() == 0, "Consul binary is not available: " + found.err());
        Path consul = Path.of(found.out().strip());
        operator.installUnit("consul", consul);
        operator.installUnit("registry", Launcher.registry());
        operator.useToken(TOKEN);
        Map<String, String> agentTokens = Map.of("master", TOKEN, "agent", TOKEN);
        cluster =
                Cluster.of(servers)
                        .clients(1)
                        .onLoopback()
                        .with("encrypt", GuideSite.GOSSIP_KEY)
                        .with("primary_datacenter", "dc1")
                        .with("disable_update_check", true)
                        .with("retry_interval", "1s")
                        .with("performance", Map.of("raft_multiplier", 2))
                        .with(
                                "acl",
                                Map.of(
                                        "enabled",
                                        true,
                                        "default_policy",
                                        "deny",
                                        // A revocation must reach Consul's client agent at once.
                                        "token_ttl",
                                        "1s",
                                        "tokens",
                                        agentTokens))
                        .token(TOKEN)
                        .prepare();
        server = cluster.node("s1");
        operator.fillIn("CONSUL_BINARY", consul);
        for (Node node : cluster.nodes()) {
            operator.sh(
                    node,
                    """
                    ln -s CONSUL_BINARY /usr/local/bin/consul
                    ln -s "$PWD/agent.json" /etc/consul.d
                    systemctl enable --now consul
                    """);
        }
        cluster.nodes().forEach(MigrationGuideIT::awaitConsul);
    }

    /**
     * Waits until Consul is ready on a node. A client agent of Consul 1.7.3 with ACLs can <a
     * href="https://github.com/hashicorp/consul/issues/7955">panic at startup</a>. This method then
     * restarts it, as its systemd unit would.
     */
    private static void awaitConsul(Node node) {
        AgentProcess agent = node.agent();
        await().until(() -> !agent.isAlive() || agent.isReady());
        if (!agent.isAlive() && agent.logTail().contains("router.(*Manager).checkServers")) {
            node.spawn();
            awaitConsul(node);
        } else {
            agent.awaitReady();
        }
    }

    private void migrate() throws Exception {
        try (var check = operator.follow(GUIDE, CHECK)) {
            for (Node node : cluster.nodes()) {
                assertThat(check.run(node, "validate")).doesNotContain("be imported");
            }
            check.run(server, "snapshot inspect");
        }
        try (var servers = operator.follow(GUIDE, SERVERS)) {
            servers.run(server, "snapshot save");
            for (Node node : cluster.servers()) {
                servers.run(node, "systemctl");
            }
            cluster.servers().forEach(node -> node.agent().awaitReady());
            if (cluster.servers().size() == 1) {
                // The guide makes the restore optional for a single server.
                servers.block("snapshot restore");
            } else {
                servers.run(server, "snapshot restore");
            }
        }
        try (var clients = operator.follow(GUIDE, CLIENTS)) {
            for (Node node : cluster.clients()) {
                clients.run(node, "systemctl");
            }
        }
        assertCurrentData();
        try (var verify = operator.follow(GUIDE, VERIFY)) {
            assertThat(verify.run(server, "registry members")).contains("c1", "generation");
        }
    }

    private void rollBack() throws Exception {
        try (var rollBack = operator.follow(GUIDE, ROLL_BACK)) {
            Set<String> migrated = entries(server);
            assertThat(operator.trySh(server, rollBack.block("mktemp")).exit()).isNotZero();
            assertThat(entries(server)).as("files of a running registry").isEqualTo(migrated);

            rollBack.run(server, "-format=consul");
            for (Node node : cluster.nodes()) {
                rollBack.run(node, "enable --now consul");
            }
            cluster.nodes().forEach(MigrationGuideIT::awaitConsul);
            rollBack.run(server, "consul snapshot restore");
            assertCurrentData();
            assertThat(rollBack.run(server, "consul members")).contains("c1", "generation");

            for (Node node : cluster.nodes()) {
                assertThat(operator.follow(GUIDE, CHECK).run(node, "validate"))
                        .contains(NOT_IMPORTED);
                Set<String> before = entries(node);
                rollBack.run(node, "mktemp");
                assertOnlyMoved(before, entries(node));
                // A repetition must not overwrite the first copy.
                rollBack.run(node, "mktemp");
                assertOnlyMoved(before, entries(node));
            }
        }
    }

    private static void assertOnlyMoved(Set<String> before, Set<String> after) {
        assertThat(after)
                .filteredOn(name -> !name.startsWith("registry-"))
                .as("files that stay in the data directory")
                .allMatch(name ->
                        name.matches(
                                "node-id|checkpoint-signature|raft|serf|serf/\\w+\\.(snapshot|keyring)"
                                        + "|raft/(raft.db|peers.info|snapshots|wal).*|(services|checks).*"));
        assertThat(after.stream().map(name -> name.replaceFirst("^registry-[^/]+/", "")))
                .containsAll(before);
    }

    /** Returns the relative paths in a data directory. */
    private static Set<String> entries(Node node) throws IOException {
        Path dataDir = node.agent().dataDir();
        try (var files = Files.walk(dataDir)) {
            return files.skip(1)
                    .map(file -> dataDir.relativize(file).toString())
                    .collect(Collectors.toCollection(TreeSet::new));
        }
    }

    private void changeData() throws Exception {
        changeKeyAndToken();
        for (Node node : cluster.nodes()) {
            for (JsonNode service : node.getJson("/v1/agent/services")) {
                node.put("/v1/agent/service/deregister/" + service.path("ID").asText(), "");
            }
            node.put(
                    "/v1/agent/service/register",
                    "{\"Name\": \"%s\", \"Check\": {\"TTL\": \"1h\", \"Status\": \"passing\"}}"
                            .formatted(service()));
            // After a restart, Consul treats a TTL check that was never updated as critical.
            node.put("/v1/agent/check/pass/service:" + service(), "");
        }
        assertCurrentData();
    }

    /** Services change only under Consul, which is in the first and the third generation. */
    private String service() {
        return tokens.size() < 3 ? "retired" : "current";
    }

    private void changeKeyAndToken() throws Exception {
        if (!tokens.isEmpty()) {
            String path = "/v1/acl/token/" + tokens.getLast().path("AccessorID").asText();
            assertThat(server.send("DELETE", path, "").status()).isEqualTo(200);
        }
        String request = "{\"Policies\": [{\"Name\": \"global-management\"}]}";
        // Consul rejects the request until its leader has initialized the ACL system.
        var created =
                eventually()
                        .until(
                                () -> server.send("PUT", "/v1/acl/token", request),
                                response -> response.isOk());
        tokens.add(Json.tree(created.body()));
        GuideSite.put(server, "/v1/kv/generation", String.valueOf(tokens.size()));
    }

    private void assertCurrentData() {
        assertKeyAndTokens();
        eventually()
                .untilAsserted(() -> {
                    assertThat(server.getJson("/v1/catalog/services").fieldNames())
                            .toIterable()
                            .containsExactlyInAnyOrder("consul", service());
                    assertThat(server.getJson("/v1/health/service/" + service() + "?passing"))
                            .hasSameSizeAs(cluster.nodes());
                    for (Node node : cluster.nodes()) {
                        assertThat(node.getJson("/v1/agent/services").fieldNames())
                                .toIterable()
                                .as("services of %s", node)
                                .containsExactly(service());
                        assertThat(node.getJson("/v1/agent/checks").findValuesAsText("Status"))
                                .as("checks of %s", node)
                                .containsExactly("passing");
                    }
                });
    }

    private void assertKeyAndTokens() {
        for (Node node : cluster.nodes()) {
            for (JsonNode token : tokens) {
                String secret = token.path("SecretID").asText();
                eventually()
                        .untilAsserted(() -> {
                            var read = node.sendAs(secret, "GET", "/v1/kv/generation?raw", "");
                            assertThat(read.status() + " " + read.text())
                                    .as("token %d on %s", tokens.indexOf(token) + 1, node)
                                    .startsWith(
                                            token.equals(tokens.getLast())
                                                    ? "200 " + tokens.size()
                                                    : "403 ");
                        });
            }
        }
    }
}
