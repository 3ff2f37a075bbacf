package registry.it.consistency;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.net.URI;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import registry.it.faults.DurabilityWorkload;
import registry.it.fixture.Cluster;
import registry.it.fixture.Node;
import registry.it.fixture.NodeLogs;

/** Verifies that a leader that still commits writes over a slow link also serves reads and renews sessions. */
@Tag("soak")
@ExtendWith(NodeLogs.class)
final class SlowLeaderIT {
    private static final Duration TIMEOUT = Duration.ofSeconds(30);

    /** The round trip exceeds the election timeout of one second, but is too short for the leader to step down. */
    @Test
    void servesReadsWhenRoundTripExceedsElectionTimeout() throws Exception {
        withSlowLeader(Duration.ofMillis(510), (cluster, _) -> {
            for (Node node : cluster.nodes()) {
                assertThat(node.client().get("/v1/kv/key?raw", TIMEOUT).text())
                        .as("read on %s", node)
                        .isEqualTo("value");
            }
        });
    }

    /** JRaft's timeout for a heartbeat is half the election timeout. */
    @Test
    void confirmsLeadershipWhenRoundTripExceedsHeartbeatTimeout() throws Exception {
        withSlowLeader(Duration.ofMillis(300), (cluster, leader) -> {
            String session = leader.putJson("/v1/session/create", "{\"TTL\":\"1m\"}")
                    .path("ID")
                    .asString();
            for (Node node : cluster.nodes()) {
                assertThat(node.put("/v1/session/renew/" + session, "")).contains(session);
                assertThat(node.get("/v1/kv/key?raw&consistent").text()).isEqualTo("value");
            }
            assertThat(cluster.leader()).contains(leader);
        });
    }

    private interface Scenario {
        void run(Cluster cluster, Node leader) throws Exception;
    }

    /** Delays the leader's packets by {@code latency} in each direction, writes a key, and runs the scenario. */
    private static void withSlowLeader(Duration latency, Scenario scenario) throws Exception {
        try (Cluster cluster = Cluster.of(3).start()) {
            Assumptions.assumeTrue(cluster.hasNetwork());
            Node leader = cluster.awaitLeader();
            List<URI> agents =
                    cluster.nodes().stream().map(node -> node.client().agent()).toList();
            // Continuous writes keep the followers from starting an election.
            try (var writes = new DurabilityWorkload(agents, Duration.ofMillis(20))) {
                writes.start();
                await().until(() -> writes.count() > 0);
                cluster.delay(leader, latency);
                assertThat(leader.client()
                                .put("/v1/kv/key", "value".getBytes(UTF_8), TIMEOUT)
                                .text())
                        .isEqualTo("true");

                scenario.run(cluster, leader);
                cluster.heal();
            }
        }
    }
}
