package registry.it.security;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import registry.it.fixture.AgentPorts;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Cluster;
import registry.it.fixture.Launcher;
import registry.it.fixture.Node;
import registry.it.fixture.NodeLogs;

/** Changes the ACL settings of one server at a time. With two servers, every vote is needed. */
@ExtendWith(NodeLogs.class)
final class AclMismatchIT {
    private static final String SUMMARY = "/v1/health/summary";
    private static final String ROOT = "aaaaaaaa-1111-2222-3333-444444444444";
    private static final String BOOTSTRAP = "{\"BootstrapSecret\": \"" + ROOT + "\"}";

    @Test
    void reportsMismatchUnderEitherLeaderAndRejectsBootstrap() throws Exception {
        try (Cluster cluster = Cluster.of(2).onLoopback().start()) {
            Node s1 = cluster.node("s1");
            Node s2 = cluster.node("s2");
            restart(cluster, s1, true, "allow");
            elect(cluster, s1, "");
            awaitSummary(s1, "", "ACLs are disabled on s2");
            assertThat(s1.sendAs("", "PUT", "/v1/acl/bootstrap", BOOTSTRAP).text())
                    .contains("ACLs are disabled on s2");

            restart(cluster, s2, true, "deny");
            await().until(
                            () -> s1.sendAs("", "PUT", "/v1/acl/bootstrap", BOOTSTRAP)
                                    .text(),
                            text -> text.contains(ROOT));
            awaitSummary(s1, ROOT, "default_policy is allow on s1; default_policy is deny on s2");

            restart(cluster, s1, false, "deny");
            for (Node leader : List.of(s1, s2)) {
                elect(cluster, leader, ROOT);
                awaitSummary(leader, ROOT, "ACLs are disabled on s1");
            }
            assertThat(s2.agent().log()).contains("different ACL settings: server=s1 acl=disabled local_acl=deny");
            // An anonymous client must not learn which server is unprotected.
            assertThat(s2.sendAs("", "GET", SUMMARY, "").text()).doesNotContain("disabled");
            assertThat(s2.sendAs("", "PUT", "/v1/acl/bootstrap", "").text()).contains("no longer allowed");

            restart(cluster, s2, false, "allow");
            await().untilAsserted(
                            () -> assertThat(s1.sendAs("", "GET", SUMMARY, "").text())
                                    .contains("\"HealthyServers\":2")
                                    .doesNotContain("acl_mismatch"));
        }
    }

    /** Covers a new server, and then the same server after it has run with ACLs. */
    @Test
    void serverWithoutAclSettingsExitsInsteadOfServingData() throws Exception {
        Map<String, Object> acl =
                Map.of("enabled", true, "default_policy", "deny", "tokens", Map.of("initial_management", ROOT));
        try (Cluster cluster = Cluster.of(1).later(1).onLoopback().token(ROOT).prepare()) {
            Node leader = cluster.node("s1");
            Node added = cluster.node("s2");
            leader.agent().reconfigure("acl", acl);
            leader.restart();
            leader.put("/v1/kv/secret", "value");

            assertExits(added.agent(), "the cluster's leader, s1, has ACLs enabled");
            assertThat(added.agent().log()).doesNotContain("joining cluster");
            assertThat(leader.getJson("/v1/operator/raft/configuration").path("Servers"))
                    .hasSize(1);

            added.agent().reconfigure("acl", acl);
            added.restart();
            await().until(() -> added.get("/v1/kv/secret?raw&stale").text(), "value"::equals);
            added.kill();
            added.agent().reconfigure("acl", Map.of());
            assertExits(added.agent(), "this server last ran with ACLs");

            // An explicit false is needed for only one start.
            for (Map<String, Boolean> disabled : List.of(Map.of("enabled", false), Map.<String, Boolean>of())) {
                added.agent().reconfigure("acl", disabled);
                added.spawn();
                await().ignoreExceptions()
                        .until(
                                () -> added.sendAs("", "GET", "/v1/kv/secret?raw&stale", "")
                                        .text(),
                                "value"::equals);
                added.kill();
            }
        }
    }

    @Test
    void restoreOfClusterWithAclsNeedsExplicitSettingExceptInDevMode(@TempDir Path dir) throws Exception {
        String snapshot = dir.resolve("backup.snap").toString();
        try (AgentProcess lost =
                AgentProcess.agent().denyByDefault("initial_management", ROOT).start()) {
            await().until(() ->
                    lost.cli("kv", "put", "-token=" + ROOT, "secret", "value").exit() == 0);
            assertThat(lost.cli("snapshot", "save", "-token=" + ROOT, snapshot).exit())
                    .isZero();
        }
        try (AgentProcess server = AgentProcess.agent().start()) {
            server.put("/v1/kv/kept", "value");

            Launcher.Result rejected = server.cli("snapshot", "restore", snapshot);

            assertThat(rejected.exit()).isEqualTo(1);
            assertThat(rejected.err())
                    .contains("from a cluster with ACLs", "acl.enabled = true", "acl.enabled = false");
            assertThat(server.get("/v1/kv/?keys").text()).contains("kept").doesNotContain("secret");

            server.kill();
            server.reconfigure("acl", Map.of("enabled", false));
            assertRestores(server.restart(), snapshot);
        }
        try (AgentProcess dev = AgentProcess.agent().arguments("-dev").start()) {
            assertRestores(dev, snapshot);
        }
    }

    private static void assertRestores(AgentProcess server, String snapshot) throws Exception {
        Launcher.Result restored = server.cli("snapshot", "restore", snapshot);
        assertThat(restored.exit()).as(restored.err()).isZero();
        assertThat(server.get("/v1/kv/secret?raw").text()).isEqualTo("value");
    }

    @Test
    void keylessServerWithAclsRunsAloneAndRejectsItsOwnHost() throws Exception {
        AgentPorts ports = AgentPorts.free();
        var acl = Map.of("enabled", true, "default_policy", "deny", "tokens", Map.of("initial_management", ROOT));
        List<String> join = List.of("127.0.0.1:" + ports.gossip());
        try (AgentProcess server = AgentProcess.agent()
                        .ports(ports)
                        .with("acl", acl)
                        .with("retry_join", join)
                        .with("retry_join_wan", List.of("127.0.0.1:" + ports.rpc()))
                        .token(ROOT)
                        .start();
                AgentProcess other = AgentProcess.agent()
                        .with("node_name", "n2")
                        .with("acl", Map.of("enabled", false))
                        .without("bootstrap_expect")
                        .with("retry_join", join)
                        .prepare()) {
            await().until(() -> server.get("/v1/health/node/n1").text().contains("passing"));
            await().untilAsserted(() ->
                    assertThat(server.cli("status", "-token=" + ROOT).exit()).isZero());
            assertThat(server.log()).doesNotContain("admits no other agent");

            other.spawn();
            await().untilAsserted(() -> {
                assertThat(server.log()).contains("has ACLs and no gossip key, so it admits no other agent");
                assertThat(other.log()).contains("none if it is a server with ACLs");
            });
            assertThat(server.getJson("/v1/agent/members")).hasSize(1);
        }
    }

    private static void assertExits(AgentProcess server, String reason) {
        server.spawn();
        assertThat(server.awaitExit(WAIT_TIMEOUT)).isNotZero();
        assertThat(server.log()).contains("acl.enabled is not set, but " + reason);
    }

    private static void restart(Cluster cluster, Node server, boolean enabled, String policy) {
        server.kill();
        server.agent().reconfigure("acl", Map.of("enabled", enabled, "default_policy", policy));
        server.spawn();
        cluster.awaitLeader();
    }

    private static void elect(Cluster cluster, Node server, String token) {
        await().until(() -> {
            Node leader = cluster.awaitLeader();
            if (leader != server) {
                leader.sendAs(token, "POST", "/v1/operator/raft/transfer-leader", "")
                        .text();
            }
            return leader == server;
        });
    }

    private static void awaitSummary(Node server, String token, String text) {
        await().untilAsserted(() ->
                assertThat(server.sendAs(token, "GET", SUMMARY, "").text()).contains(text));
    }
}
