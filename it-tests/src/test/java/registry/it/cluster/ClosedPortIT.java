package registry.it.cluster;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.common.client.RegistryClient.Response;
import registry.it.fixture.Cluster;
import registry.it.fixture.Launcher;
import registry.it.fixture.Node;
import registry.it.fixture.NodeLogs;

/**
 * Tests how the cluster behaves when a firewall blocks connections to the server RPC port (8300). The tests block a
 * server's incoming or outgoing connections. Gossip is not blocked.
 */
@ExtendWith(NodeLogs.class)
final class ClosedPortIT {
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(20);
    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    /**
     * The period during which a test verifies that the leader does not change. It exceeds the delay after which an
     * unreachable leader transfers leadership.
     */
    private static final Duration OBSERVATION_PERIOD = Duration.ofSeconds(17);

    @AutoClose
    private Cluster cluster;

    private Node leader;
    private List<Node> followers;

    @BeforeEach
    void start() {
        cluster = Cluster.of(3).clients(1).with("encrypt", Cluster.GOSSIP_KEY).start();
        Assumptions.assumeTrue(cluster.hasNetwork());
        cluster.awaitMembers(4);
        leader = cluster.awaitLeader();
        followers =
                cluster.servers().stream().filter(server -> server != leader).toList();
    }

    private static Response write(Node node) throws Exception {
        return node.client().put("/v1/kv/closed/port", "x".getBytes(UTF_8), REQUEST_TIMEOUT);
    }

    @Test
    void changesLeaderWhenLeaderPortIsBlocked() {
        cluster.closePort(List.of(leader), cluster.nodes());
        await().until(() -> cluster.leader().filter(followers::contains).isPresent());
        // Writes must also succeed on the former leader. That server does not know the new leader, because the new
        // leader cannot connect to it. It therefore forwards requests through any server that it can reach.
        for (Node node : cluster.nodes()) {
            await().untilAsserted(() -> assertThat(write(node).text()).contains("true"));
        }
        await().untilAsserted(() -> assertThat(cluster.node("c1").cli("status").out())
                .contains(leader.name() + " is not accepting connections from the leader"));
    }

    /**
     * Verifies that the leader does not transfer leadership when no other server could win an election. The test kills
     * one follower, and blocks the other follower from connecting to the RPC port of any server.
     */
    @Tag("soak")
    @Test
    void keepsLeaderWhenNoOtherServerCanReachQuorum() throws Exception {
        Node blockedFollower = followers.getFirst();
        followers.getLast().kill();
        cluster.closePort(cluster.servers(), List.of(blockedFollower));
        await().untilAsserted(() -> {
            Launcher.Result status = blockedFollower.cli("status");
            assertThat(status.out())
                    .contains("cannot connect to " + leader.address() + ":8300")
                    .contains("last known state");
        });
        assertThat(write(blockedFollower).text())
                .contains("the server at " + leader.address() + ":8300 is not responding");
        await().during(OBSERVATION_PERIOD)
                .atMost(TIMEOUT)
                .until(() -> write(cluster.node("c1")).text().contains("true"));
        assertThat(cluster.leader()).contains(leader);
    }

    /**
     * Blocks the incoming or outgoing RPC connections of each server in turn. Writes may fail only on a server whose
     * outgoing connections are blocked, and the error must name the blocked port.
     */
    @Tag("soak")
    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void blockingOneServerDoesNotAffectWritesOnOtherNodes(boolean incoming) {
        for (Node blocked : cluster.servers()) {
            List<Node> rest =
                    cluster.nodes().stream().filter(node -> node != blocked).toList();
            cluster.closePort(incoming ? List.of(blocked) : rest, incoming ? rest : List.of(blocked));
            for (Node node : cluster.nodes()) {
                String expected = incoming || node != blocked ? "true" : ":8300 is not responding";
                await().untilAsserted(() -> assertThat(write(node).text()).contains(expected));
            }
            cluster.heal();
            await().untilAsserted(() -> assertThat(write(blocked).text()).contains("true"));
        }
    }

    @Tag("soak")
    @Test
    void keepsLeaderWhileClusterIsIdle() {
        await().during(OBSERVATION_PERIOD)
                .atMost(TIMEOUT)
                .until(() -> cluster.leader().filter(leader::equals).isPresent());
    }

    @Tag("soak")
    @Test
    void recoversAfterAllServerPortsWereBlocked() {
        cluster.closePort(cluster.servers(), cluster.nodes());
        for (Node node : cluster.nodes()) {
            await().untilAsserted(() -> assertThat(node.cli("status").all()).contains(":8300"));
        }
        cluster.heal();
        await().untilAsserted(() -> assertThat(write(cluster.node("c1")).text()).contains("true"));
    }
}
