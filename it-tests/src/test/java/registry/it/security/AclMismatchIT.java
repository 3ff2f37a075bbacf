package registry.it.security;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import registry.it.fixture.Cluster;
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
