package registry.it.security;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Cluster;
import registry.it.fixture.Launcher;
import registry.it.fixture.Node;
import registry.it.fixture.NodeLogs;
import registry.testsupport.Prerequisites;

/** Tests how an agent without a gossip key treats the agents on other hosts. */
@Execution(ExecutionMode.CONCURRENT)
@ExtendWith(NodeLogs.class)
final class OtherHostsIT {
    private static final String SETTING = "encrypt_verify_incoming";
    private static final String BY_THIS_NODE = "this node has no gossip key, so it admits only agents on its own host";
    private static final String BY_PEER = "the peer has no gossip key, so it admits only agents on its own host";

    private static Cluster prepare(Cluster.Builder plan) {
        Cluster cluster = plan.prepare();
        if (!cluster.hasNetwork()) {
            cluster.close();
            throw Prerequisites.unmet("cannot create other hosts without network namespaces");
        }
        return cluster;
    }

    private static void awaitLog(Node node, String event, String reason) {
        await().untilAsserted(() -> assertThat(node.agent().log()).containsPattern(event + ".*" + reason));
    }

    private static void assertJoinFails(Node from, Node to, String reason) {
        Launcher.Result result = from.cli("join", to.address());
        assertThat(result.exit()).isOne();
        assertThat(result.err()).contains(reason);
    }

    @Test
    void rejectsOtherHostsUntilSettingIsFalseAndThenNeedsIt() throws Exception {
        try (Cluster cluster = prepare(Cluster.of(1).clients(1))) {
            Node server = cluster.node("s1");
            Node client = cluster.node("c1");
            AgentProcess agent = server.agent();
            agent.reconfigure(SETTING, true);
            client.spawn();
            server.restart();

            awaitLog(server, "rejected gossip connection", BY_THIS_NODE);
            awaitLog(client, "outgoing gossip handshake failed", BY_PEER);
            await().until(client::isResponding);
            assertJoinFails(client, server, BY_PEER);
            assertJoinFails(server, client, BY_THIS_NODE);
            assertThat(server.getJson("/v1/agent/members")).hasSize(1);
            assertThat(client.getJson("/v1/agent/members")).hasSize(1);

            server.kill();
            agent.reconfigure(SETTING, false);
            server.restart();
            Path members = agent.dataDir().resolve("serf/members.json");
            await().untilAsserted(() -> assertThat(members).content().contains(client.address()));
            assertThat(server.cli("status").out()).doesNotContain("gossip encryption");

            agent.reconfigure(SETTING, true);
            String cause = "its data directory lists a member at " + client.address();
            Launcher.Result validation = server.cli("validate", "-pid=" + agent.pid());
            assertThat(validation.exit()).isOne();
            assertThat(validation.err()).contains(cause);
            server.kill();
            server.spawn();
            assertThat(agent.awaitExit(WAIT_TIMEOUT)).isOne();
            assertThat(agent.logTail()).contains(cause);

            agent.reconfigure("encrypt", Cluster.GOSSIP_KEY);
            agent.reconfigure("encrypt_verify_outgoing", false);
            agent.reconfigure(SETTING, false);
            server.restart();
            cluster.awaitMembers(2);
            await().untilAsserted(() ->
                    assertThat(server.cli("status").out()).containsIgnoringWhitespaces("encryption is unfinished"));
        }
    }

    @Test
    void rejectsServerOfAnotherDatacenterOnRpcPort() throws Exception {
        try (Cluster cluster = prepare(Cluster.of(2).with("bootstrap_expect", 1).with("retry_join", List.of()))) {
            Node server = cluster.node("s1");
            Node remote = cluster.node("s2");
            server.agent().reconfigure(SETTING, true);
            remote.agent().reconfigure("datacenter", "dc2");
            remote.agent().reconfigure("retry_join_wan", List.of(server.address()));
            cluster.restart(cluster.nodes());

            awaitLog(server, "rejected incoming connection", BY_THIS_NODE);
            awaitLog(remote, "failed to connect to peer", BY_PEER);
            assertThat(remote.getJson("/v1/catalog/datacenters")).hasSize(1);
        }
    }
}
