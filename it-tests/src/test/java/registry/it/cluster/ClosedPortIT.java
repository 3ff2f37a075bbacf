package registry.it.cluster;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.common.client.RegistryClient.Response;
import registry.it.Cluster;
import registry.it.Launcher;
import registry.it.Node;
import registry.it.NodeLogs;

/**
 * Tests a firewall that blocks the server port (8300). Gossip and the outbound connections of the
 * blocked server keep working.
 */
@ExtendWith(NodeLogs.class)
final class ClosedPortIT {
    private static final Duration PATIENCE = Duration.ofSeconds(20);
    private static final Duration LONG = Duration.ofSeconds(60);

    /**
     * How long a test verifies that the leader does not change. This is longer than an unreachable
     * leader waits before it transfers leadership.
     */
    private static final Duration STAYS = Duration.ofSeconds(17);

    private Cluster cluster;
    private Node leader;
    private List<Node> others;

    @BeforeEach
    void start() {
        cluster = SharedCluster.whole();
        Assumptions.assumeTrue(cluster.hasNetwork());
        leader = cluster.awaitLeader();
        others = cluster.servers().stream().filter(server -> server != leader).toList();
    }

    @AfterEach
    void heal() {
        cluster.heal();
    }

    private static Response write(Node node) throws Exception {
        return node.client().put("/v1/kv/closed/port", "x".getBytes(UTF_8), PATIENCE);
    }

    @Test
    void anotherServerLeadsWhenNobodyReachesTheLeader() {
        cluster.closePort(List.of(leader), cluster.nodes());
        await().atMost(LONG).until(() -> cluster.leader().filter(others::contains).isPresent());
        // The former leader accepts no connections, so it forwards requests through another
        // server.
        for (Node node : cluster.nodes()) {
            await().atMost(LONG)
                    .untilAsserted(() -> assertThat(write(node).text()).contains("true"));
        }
        await().atMost(LONG)
                .untilAsserted(() ->
                        assertThat(cluster.node("c1").cli("status").out())
                                .contains(
                                        leader.name()
                                                + " is not accepting connections from the leader"));
    }

    /**
     * Kills one follower and blocks the outbound connections of the other, so a leadership transfer
     * would not help.
     */
    @Tag("soak")
    @Test
    void aLeaderStaysWhenNobodyElseReachesAQuorum() throws Exception {
        Node mute = others.getFirst();
        others.getLast().kill();
        cluster.closePort(cluster.servers(), List.of(mute));
        await().atMost(LONG)
                .untilAsserted(() -> {
                    Launcher.Result status = mute.cli("status");
                    assertThat(status.out())
                            .contains("cannot connect to " + leader.address() + ":8300")
                            .contains("last known state");
                });
        assertThat(write(mute).text())
                .contains("the leader at " + leader.address() + ":8300 is not responding");
        await().during(STAYS)
                .atMost(LONG)
                .until(() -> write(cluster.node("c1")).text().contains("true"));
        assertThat(cluster.leader()).contains(leader);
    }

    /**
     * Blocks each server in turn, in one direction. Only a server that cannot connect to the others
     * fails to write, and its error names the blocked port.
     */
    @Tag("soak")
    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void oneClosedPortStopsNobodyElse(boolean incoming) {
        for (Node cut : cluster.servers()) {
            List<Node> rest = cluster.nodes().stream().filter(node -> node != cut).toList();
            cluster.closePort(incoming ? List.of(cut) : rest, incoming ? rest : List.of(cut));
            for (Node node : cluster.nodes()) {
                String said = incoming || node != cut ? "true" : ":8300 is not responding";
                await().atMost(LONG)
                        .untilAsserted(() -> assertThat(write(node).text()).contains(said));
            }
            cluster.heal();
            await().atMost(LONG)
                    .untilAsserted(() -> assertThat(write(cut).text()).contains("true"));
        }
    }

    @Tag("soak")
    @Test
    void aLeaderStaysWhileNobodyAsks() {
        await().during(STAYS)
                .atMost(LONG)
                .until(() -> cluster.leader().filter(leader::equals).isPresent());
    }

    @Tag("soak")
    @Test
    void theClusterComesBackWhenAllPortsWereClosed() {
        cluster.closePort(cluster.servers(), cluster.nodes());
        for (Node node : cluster.nodes()) {
            await().atMost(LONG)
                    .untilAsserted(() -> assertThat(node.cli("status").all()).contains(":8300"));
        }
        cluster.heal();
        await().atMost(LONG)
                .untilAsserted(() -> assertThat(write(cluster.node("c1")).text()).contains("true"));
    }
}
