package registry.it.guides;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.it.guides.GuideSite.TOKEN;
import static registry.it.guides.GuideSite.eventually;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import registry.api.json.Json;
import registry.common.hcl.HclParser;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Cluster;
import registry.it.fixture.Launcher;
import registry.it.fixture.Node;
import registry.it.fixture.NodeLogs;
import registry.testsupport.Prerequisites;
import registry.testsupport.RequiresPrograms;
import tools.jackson.databind.JsonNode;

/**
 * Follows the migration guide with a real Consul: migrates, rolls back and migrates again. Between these steps, it
 * replaces a key, a token and each node's service with a new generation.
 *
 * <p>The nodes have Consul from a download. {@code make packages-test} runs the commands that need packages or systemd.
 */
@ExtendWith(NodeLogs.class)
@Execution(ExecutionMode.CONCURRENT)
final class MigrationGuideIT {
    private static final String GUIDE = "migrate-from-consul.md";
    private static final String ROLLBACK_GUIDE = "roll-back-to-consul.md";
    private static final String CHECK = "1. Check the configuration and data";
    private static final List<String> SERVERS = List.of(
            "Save the final snapshot",
            "Replace a downloaded executable",
            "Replace HashiCorp's package",
            "Restore the snapshot",
            "Start the dependent units");
    private static final String VERIFY = "6. Verify the migration";
    private static final String SUSPEND = "Suspend templates and watches";
    private static final String RESUME = "Resume templates and watches";
    private static final String WAN = "Migrate federated datacenters";
    private static final String NO_SNAPSHOT = "Migrate without a snapshot";
    private static final String ROTATED_KEY = "q0Zr3m8dJx1uVb6TgYw2Hn5KcLe7PaS9oDf4RiXjM0E=";
    private static final String NOT_IMPORTED = "will not be imported";

    private final GuideOperator operator = new GuideOperator(_ -> {});

    /** The token of each generation. Only the last one is valid. */
    private final List<JsonNode> tokens = new ArrayList<>();

    @AutoClose
    private Cluster cluster;

    private Node server;

    @Test
    void everyProcedureHasATest() throws IOException {
        List<String> headings = new ArrayList<>(List.of(CHECK, SUSPEND, VERIFY, RESUME, WAN, NO_SNAPSHOT));
        headings.addAll(SERVERS);
        // These need packages or systemd, as does all of migrated-hosts.md.
        headings.addAll(List.of(
                "2. Prepare each node",
                "List the dependent units",
                "Keep a copy of HashiCorp's package",
                "5. Prevent Consul from starting again"));
        assertThat(GuideOperator.blocksByHeading(GUIDE)).containsOnlyKeys(headings);
    }

    /** The other tests select blocks by their content, and run them in this order. */
    @Test
    void guideOrdersItsStepsAsTested() throws IOException {
        assertThat(GuideOperator.read(GUIDE))
                .containsSubsequence(
                        "## 3. Switch the servers",
                        "## " + SUSPEND,
                        "save consul.snap",
                        "ln -sf",
                        "status/leader",
                        "restore consul.snap",
                        "## " + VERIFY,
                        "## " + RESUME);
        assertThat(GuideOperator.read(ROLLBACK_GUIDE))
                .containsSubsequence(
                        "restore its copy",
                        "#suspend-templates-and-watches)",
                        "-format=consul",
                        "remote.keyring",
                        "mv $consul.saved",
                        "restore back.snap",
                        "#resume-templates-and-watches)");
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

    /** Two servers import nothing, so they know neither the operator's nor the default token. */
    @Test
    void serversWithoutInitialManagementTokenFailCheckAndRestoreOnceItIsSet() throws Exception {
        prepareConsul(Cluster.of(2));
        startConsul(cluster.nodes());
        changeData();
        Map<String, Object> acl = GuideSite.aclWithDefaultToken(server);
        cluster.nodes().forEach(node -> node.agent().reconfigure("acl", acl));
        Launcher.Result check =
                operator.trySh(server, operator.follow(GUIDE, CHECK).block("validate"));
        assertThat(check.out()).contains("Set acl.tokens.initial_management", "FAILED");

        try (var servers = operator.follow(GUIDE, SERVERS)) {
            servers.skip("apt install", "dnf swap", "DEPENDENT_UNITS");
            servers.run(server, "snapshot save");
            for (Node node : cluster.nodes()) {
                servers.run(node, "ln -s");
            }
            servers.run(server, "status/leader");
            assertThat(operator.trySh(server, "registry acl bootstrap").out())
                    .contains("cannot bootstrap", "initial_management");

            Map<String, Object> repaired = new HashMap<>(acl);
            Map<Object, Object> agentTokens = new HashMap<>((Map<?, ?>) acl.get("tokens"));
            agentTokens.put("initial_management", TOKEN);
            repaired.put("tokens", agentTokens);
            for (Node node : cluster.nodes()) {
                node.agent().reconfigure("acl", repaired);
                operator.sh(node, "systemctl restart consul");
            }
            servers.run(server, "status/leader");
            servers.run(server, "snapshot restore");
        }

        assertCurrentData();
        assertThat(operator.trySh(server, "registry acl bootstrap").out()).contains("no longer allowed");
    }

    /**
     * Each node has a configured watch. The watch on s2 is never suspended. It keeps its backends while the servers
     * switch, and the rollback pauses until it has removed them.
     */
    @Test
    @RequiresPrograms("haproxy")
    void haproxyKeepsItsBackendsDuringSwitchAndRollback() throws Exception {
        prepareConsul(Cluster.of(2).clients(1));
        Node client = cluster.node("c1");
        for (Node node : cluster.nodes()) {
            node.agent().arguments("-config-dir", operator.localize(node, "/etc/consul.d"));
        }
        startConsul(cluster.nodes());
        operator.fillIn("WATCH_FILES", "etc/consul.d/watches.hcl");
        operator.fillIn("SERVICE", "web");
        try (var web = new WebApplication();
                var onServer = new WatchedHaproxy(server);
                var onClient = new WatchedHaproxy(client);
                var unprotected = new WatchedHaproxy(cluster.node("s2"))) {
            GuideSite.put(client, "/v1/agent/service/register", """
                    {"Name": "web", "Port": %d,
                     "Check": {"HTTP": "http://%s", "Interval": "1s", "Timeout": "1m"}}
                    """.formatted(web.port(), web.address()));
            awaitPassingInstance(client);
            cluster.nodes().forEach(node -> GuideSite.put(node, "/v1/agent/reload", ""));
            onServer.start();
            onClient.start();
            unprotected.awaitBackends("c1");

            var servers = operator.follow(GUIDE, SERVERS);
            suspendWatches(server);
            servers.run(server, "snapshot save");
            for (Node node : cluster.servers()) {
                servers.run(node, "ln -s");
            }
            servers.run(server, "status/leader");
            int calls = unprotected.history().size();
            // This request outlasts the first query of the watch.
            eventually()
                    .until(() -> cluster.node("s2")
                            .get("/v1/health/service/web")
                            .text()
                            .contains("have not imported"));
            servers.run(server, "snapshot restore");
            await().until(() -> unprotected.history().size() > calls);
            assertThat(unprotected.history().subList(calls - 1, calls + 1)).containsOnly("c1");
            assertBackendsKept(onServer, onClient);
            // Step 4 requires this for a service with a single instance.
            suspendWatches(client);
            servers.run(client, "ln -s");
            awaitPassingInstance(client);
            resumeWatches(server, onServer);
            resumeWatches(client, onClient);
            unprotected.awaitBackends("c1");
            assertBackendsKept(onServer, onClient);

            var rollBack = operator.followWholePage(ROLLBACK_GUIDE);
            suspendWatches(server);
            suspendWatches(client);
            rollBack.run(server, "-format=consul");
            switchBack(rollBack, cluster.servers());
            unprotected.awaitBackends("");
            assertBackendsKept(onServer, onClient);
            switchBack(rollBack, cluster.clients());
            rollBack.run(server, "consul snapshot restore");
            awaitPassingInstance(client);
            resumeWatches(server, onServer);
            resumeWatches(client, onClient);
            assertBackendsKept(onServer, onClient);

            web.isHealthy = false;
            onServer.awaitStatus(503);
            onClient.awaitStatus(503);
        }
    }

    private static void assertBackendsKept(WatchedHaproxy... proxies) throws IOException {
        for (WatchedHaproxy haproxy : proxies) {
            assertThat(haproxy.history()).containsOnly("c1");
            assertThat(haproxy.status()).isEqualTo(200);
        }
    }

    private void suspendWatches(Node node) throws Exception {
        try (var suspend = operator.follow(GUIDE, SUSPEND)) {
            suspend.skip("WATCH_UNITS");
            suspend.run(node, "WATCH_FILES");
        }
    }

    private void awaitPassingInstance(Node node) throws IOException {
        eventually().until(() -> node.get("/v1/agent/health/service/name/web").isOk());
        var resume = operator.follow(GUIDE, RESUME);
        eventually()
                .untilAsserted(() ->
                        assertThat(resume.run(node, "-passingonly").lines()).containsExactly(node.name()));
    }

    private void resumeWatches(Node node, WatchedHaproxy haproxy) throws Exception {
        int calls = haproxy.history().size();
        try (var resume = operator.follow(GUIDE, RESUME)) {
            resume.skip("-passingonly", "WATCH_UNITS");
            resume.run(node, "consul reload");
        }
        await().until(() -> haproxy.history().size() > calls);
    }

    /** The secondary has two servers, so it imports nothing before the restore. */
    @Tag("soak")
    @Test
    void restoredSecondaryKeepsLocalDataAndAppliesMissedRevocation() throws Exception {
        List<Node> secondaries = startFederatedConsul();
        Node secondary = secondaries.getFirst();
        changeKeyAndToken();
        JsonNode revoked = tokens.getLast();
        awaitTokenStatus(secondary, revoked, 200);
        JsonNode local = createToken(secondary, "{\"Local\": true}");
        GuideSite.put(secondary, "/v1/kv/site", "dc2");

        try (var federation = operator.follow(GUIDE, WAN)) {
            JsonNode list =
                    HclParser.parse(federation.run(server, "members -wan")).path("retry_join_wan");
            assertThat(list).hasSize(3);
            cluster.nodes().forEach(node -> node.agent().reconfigure("retry_join_wan", list));
        }
        for (Node node : cluster.nodes()) {
            operator.follow(GUIDE, CHECK).run(node, "validate");
        }
        switchServers(List.of(server));
        changeKeyAndToken();
        awaitTokenStatus(secondary, revoked, 200);
        switchServers(secondaries);

        for (Node node : secondaries) {
            awaitTokenStatus(node, local, 200);
            awaitTokenStatus(node, revoked, 403);
            awaitTokenStatus(node, tokens.getLast(), 200);
        }
        awaitTokenStatus(server, local, 403);
        for (Node node : cluster.nodes()) {
            eventually().untilAsserted(() -> {
                assertThat(node.get("/v1/kv/site?raw&dc=dc2").text()).isEqualTo("dc2");
                assertThat(node.get("/v1/kv/generation?raw&dc=dc1").text()).isEqualTo("2");
            });
        }
        assertThat(operator.sh(secondary, "registry acl replication"))
                .contains("Replicating from dc1")
                .doesNotContain("Not replicated");
    }

    /** Starts two datacenters, and returns the servers of the secondary. Only they join the WAN. */
    private List<Node> startFederatedConsul() throws Exception {
        prepareConsul(Cluster.of(3));
        server.agent().reconfigure("bootstrap_expect", 1);
        server.agent().reconfigure("retry_join", List.of());
        startConsul(List.of(server));
        String policy = """
                {"Name": "replication", "Rules": "acl = \\"write\\""}
                """;
        eventually().until(() -> server.send("PUT", "/v1/acl/policy", policy).isOk());
        JsonNode replication = createToken(server, "{\"Policies\": [{\"Name\": \"replication\"}]}");
        String acl = """
                enabled = true
                default_policy = "deny"
                enable_token_replication = true
                tokens { agent = "%s" replication = %s }
                """.formatted(TOKEN, replication.path("SecretID"));
        List<Node> secondaries = cluster.servers().subList(1, 3);
        for (Node node : secondaries) {
            node.agent().reconfigure("datacenter", "dc2");
            node.agent().reconfigure("bootstrap_expect", 2);
            node.agent()
                    .reconfigure(
                            "retry_join",
                            secondaries.stream().map(Node::address).toList());
            node.agent().reconfigure("retry_join_wan", List.of(server.address()));
            node.agent().reconfigure("acl", HclParser.parse(acl));
        }
        startConsul(secondaries);
        return secondaries;
    }

    private static void awaitTokenStatus(Node node, JsonNode token, int expected) {
        String secret = token.path("SecretID").asString();
        eventually()
                .until(
                        () -> node.sendAs(secret, "GET", "/v1/acl/token/self?stale", "")
                                .status(),
                        status -> status == expected);
    }

    @Test
    void inspectionNamesTheRegisteredProxiesAndGateways() throws Exception {
        startConsul(1);
        Path snapshot = server.agent().directory().resolve("mesh.snap");
        Files.write(snapshot, server.agent().get("/v1/snapshot").body());
        assertThat(inspect(snapshot).err()).isEmpty();

        String proxy = """
                {"Node": "%s", "Address": "127.0.0.9", "Service": {"Kind": "connect-proxy",
                 "Service": "%s", "Port": 1, "Proxy": {"DestinationServiceName": "shop"}}}
                """;
        String gateway = """
                {"Node": "a", "Address": "127.0.0.9",
                 "Service": {"Kind": "mesh-gateway", "Service": "edge", "Port": 2}}
                """;
        for (String registration : List.of(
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
        Launcher.Result result = Launcher.run(server.agent().http(), "snapshot", "inspect", data.toString());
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
        assertRecoveryMovesNoLiveDatabase();
        changeKeyAndToken();
        rotateGossipKey();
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
        prepareConsul(Cluster.of(servers).clients(1));
        startConsul(cluster.nodes());
    }

    private void startConsul(List<Node> nodes) throws Exception {
        for (Node node : nodes) {
            operator.sh(node, """
                    ln -s CONSUL_BINARY /usr/local/bin/consul
                    ln -s "$PWD/agent.json" /etc/consul.d
                    systemctl enable --now consul
                    """);
        }
        nodes.forEach(MigrationGuideIT::awaitConsul);
    }

    private void prepareConsul(Cluster.Builder plan) {
        Prerequisites.requirePrograms("curl", "jq");
        Path consul = Launcher.consul();
        operator.fillIn("/usr/bin/registry", Launcher.registry());
        operator.fillIn("runuser -u consul -- ", "");
        operator.useToken(TOKEN);
        Map<String, String> agentTokens = Map.of("master", TOKEN, "agent", TOKEN);
        cluster = plan.onLoopback()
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
    }

    /**
     * Waits until Consul is ready on a node. A client agent of Consul 1.7.3 with ACLs can <a
     * href="https://github.com/hashicorp/consul/issues/7955">panic at startup</a>. Any Consul agent exits if its DNS or
     * HTTP server takes more than a second to start. This method then restarts the agent, as its systemd unit would.
     */
    private static void awaitConsul(Node node) {
        AgentProcess agent = node.agent();
        await().until(() -> !agent.isAlive() || agent.isReady());
        if (!agent.isAlive()
                && Stream.of("router.(*Manager).checkServers", "agent: timeout starting")
                        .anyMatch(agent.logTail()::contains)) {
            node.spawn();
            awaitConsul(node);
        } else {
            agent.awaitReady();
        }
    }

    private void migrate() throws Exception {
        try (var check = operator.follow(GUIDE, CHECK)) {
            check.skip("apt install");
            for (Node node : cluster.nodes()) {
                assertThat(check.run(node, "validate")).doesNotContain("be imported");
            }
            check.run(server, "snapshot inspect");
        }
        switchServers(cluster.servers());
        for (Node node : cluster.clients()) {
            // A repetition must not overwrite the executable that the rollback needs.
            for (int i = 0; i < 2; i++) {
                operator.follow(GUIDE, SERVERS).run(node, "ln -s");
                node.agent().awaitReady();
            }
        }
        assertCurrentData();
        try (var verify = operator.follow(GUIDE, VERIFY)) {
            eventually()
                    .untilAsserted(() ->
                            assertThat(verify.run(server, "registry members")).contains("c1", "generation"));
        }
    }

    private void switchServers(List<Node> nodes) throws Exception {
        try (var servers = operator.follow(GUIDE, SERVERS)) {
            servers.skip("apt install", "dnf swap", "DEPENDENT_UNITS");
            servers.run(nodes.getFirst(), "snapshot save");
            for (Node node : nodes) {
                servers.run(node, "ln -s");
            }
            servers.run(nodes.getFirst(), "status/leader");
            if (nodes.size() == 1) {
                // A single server has imported Consul's data.
                servers.skip("snapshot restore");
            } else {
                if (!nodes.contains(server)) {
                    // A secondary accepts the operator's token once it has replicated it.
                    eventually()
                            .until(() -> nodes.getFirst()
                                    .get("/v1/operator/raft/configuration")
                                    .isOk());
                }
                servers.run(nodes.getFirst(), "snapshot restore");
            }
            nodes.forEach(node -> node.agent().awaitReady());
        }
    }

    /** An operator substitutes the data directory but not the unit, so the agent keeps running. */
    private void assertRecoveryMovesNoLiveDatabase() throws Exception {
        List<String> moves = GuideOperator.blocksByHeading("outage-recovery.md").values().stream()
                .flatMap(List::stream)
                .filter(block -> block.contains("mv "))
                .toList();
        assertThat(moves).isNotEmpty();
        for (String block : moves) {
            Launcher.Result result = operator.trySh(server, block.replace("registry leave", ":"));
            assertThat(server.agent().dataDir().resolve("db")).as(block).isDirectory();
            assertThat(result.exit()).as(block).isNotZero();
            assertThat(result.out())
                    .contains(String.valueOf(server.agent().process().pid()));
        }
    }

    private void rotateGossipKey() {
        changeKeyring("POST", ROTATED_KEY);
        changeKeyring("PUT", ROTATED_KEY);
        changeKeyring("DELETE", GuideSite.GOSSIP_KEY);
        cluster.nodes().forEach(node -> node.agent().reconfigure("encrypt", ROTATED_KEY));
    }

    private void changeKeyring(String method, String key) {
        String request = "{\"Key\": \"%s\"}".formatted(key);
        eventually()
                .until(() ->
                        server.send(method, "/v1/operator/keyring", request).isOk());
    }

    private static void switchBack(GuideOperator.Procedure rollBack, List<Node> nodes) throws Exception {
        for (Node node : nodes) {
            rollBack.run(node, "mv $consul.saved");
        }
        nodes.forEach(MigrationGuideIT::awaitConsul);
    }

    private void rollBack() throws Exception {
        try (var rollBack = operator.followWholePage(ROLLBACK_GUIDE)) {
            rollBack.skip("apt install", "dnf swap", "daemon-reload");
            Set<String> migrated = entries(server);
            assertThat(operator.trySh(server, rollBack.block("mktemp")).exit()).isNotZero();
            assertThat(entries(server)).as("files of a running registry").isEqualTo(migrated);

            rollBack.run(server, "consul.saved validate");
            rollBack.run(server, "-format=consul");
            for (Node node : cluster.servers()) {
                rollBack.run(node, "remote.keyring");
            }
            switchBack(rollBack, cluster.nodes());
            assertThat(server.getJson("/v1/operator/keyring").findValues("Keys"))
                    .as("keys of Consul's WAN and LAN pools")
                    .hasSize(2)
                    .allMatch(keys -> keys.size() == 1 && keys.has(ROTATED_KEY));
            rollBack.run(server, "consul snapshot restore");
            assertCurrentData();
            assertThat(rollBack.run(server, "consul members")).contains("c1", "generation");
            assertThat(operator.trySh(server, "registry status").out()).contains("probably Consul");

            for (Node node : cluster.nodes()) {
                Launcher.Result check =
                        operator.trySh(node, operator.follow(GUIDE, CHECK).block("validate"));
                assertThat(check.exit()).as(check.out()).isEqualTo(node.isServer() ? 1 : 0);
                assertThat(check.out()).contains(node.isServer() ? "Consul has written" : NOT_IMPORTED);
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
                .allMatch(name -> name.matches("node-id|checkpoint-signature|raft|serf|serf/\\w+\\.(snapshot|keyring)"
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
                node.put("/v1/agent/service/deregister/" + service.path("ID").asString(), "");
            }
            node.put(
                    "/v1/agent/service/register",
                    "{\"Name\": \"%s\", \"Check\": {\"TTL\": \"1h\", \"Status\": \"passing\"}}".formatted(service()));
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
            String path = "/v1/acl/token/" + tokens.getLast().path("AccessorID").asString();
            assertThat(server.send("DELETE", path, "").status()).isEqualTo(200);
        }
        tokens.add(createToken(server, "{\"Policies\": [{\"Name\": \"global-management\"}]}"));
        GuideSite.put(server, "/v1/kv/generation", String.valueOf(tokens.size()));
    }

    private static JsonNode createToken(Node node, String request) {
        // Consul rejects the request until its leader has initialized the ACL system.
        var created = eventually().until(() -> node.send("PUT", "/v1/acl/token", request), response -> response.isOk());
        return Json.tree(created.body());
    }

    private void assertCurrentData() {
        assertKeyAndTokens();
        eventually().untilAsserted(() -> {
            assertThat(server.getJson("/v1/catalog/services").propertyNames())
                    .containsExactlyInAnyOrder("consul", service());
            assertThat(server.getJson("/v1/health/service/" + service() + "?passing"))
                    .hasSameSizeAs(cluster.nodes());
            for (Node node : cluster.nodes()) {
                assertThat(node.getJson("/v1/agent/services").propertyNames())
                        .as("services of %s", node)
                        .containsExactly(service());
                assertThat(node.getJson("/v1/agent/checks").findValuesAsString("Status"))
                        .as("checks of %s", node)
                        .containsExactly("passing");
            }
        });
    }

    private void assertKeyAndTokens() {
        for (Node node : cluster.nodes()) {
            for (JsonNode token : tokens) {
                String secret = token.path("SecretID").asString();
                eventually().untilAsserted(() -> {
                    var read = node.sendAs(secret, "GET", "/v1/kv/generation?raw", "");
                    assertThat(read.status() + " " + read.text())
                            .as("token %d on %s", tokens.indexOf(token) + 1, node)
                            .startsWith(token.equals(tokens.getLast()) ? "200 " + tokens.size() : "403 ");
                });
            }
        }
    }
}
