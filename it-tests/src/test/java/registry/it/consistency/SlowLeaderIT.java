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

/** Verifies that a leader that still commits writes over a slow link also serves reads. */
@Tag("soak")
@ExtendWith(NodeLogs.class)
final class SlowLeaderIT {
    /**
     * The latency in each direction. A round trip takes longer than the election timeout of one second, but not long
     * enough for the leader to step down.
     */
    private static final Duration LATENCY = Duration.ofMillis(510);

    private static final Duration TIMEOUT = Duration.ofSeconds(30);

    @Test
    void servesReadsWhenRoundTripExceedsElectionTimeout() throws Exception {
        try (Cluster cluster = Cluster.of(3).start()) {
            Assumptions.assumeTrue(cluster.hasNetwork());
            Node leader = cluster.awaitLeader();
            List<URI> agents =
                    cluster.nodes().stream().map(node -> node.client().agent()).toList();
            // Continuous writes keep the followers from starting an election.
            try (var writes = new DurabilityWorkload(agents, Duration.ofMillis(20))) {
                writes.start();
                await().until(() -> writes.count() > 0);
                cluster.delay(leader, LATENCY);
                assertThat(leader.client()
                                .put("/v1/kv/key", "value".getBytes(UTF_8), TIMEOUT)
                                .text())
                        .isEqualTo("true");

                for (Node node : cluster.nodes()) {
                    assertThat(node.client().get("/v1/kv/key?raw", TIMEOUT).text())
                            .as("read on %s", node)
                            .isEqualTo("value");
                }
                cluster.heal();
            }
        }
    }
}
