package registry.it.datacenters;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import registry.it.fixture.Certificates;
import registry.it.fixture.Cluster;
import registry.it.fixture.Node;
import registry.it.fixture.NodeLogs;

/** Tests two datacenters whose round-trip time exceeds the timeouts of a LAN. */
@ExtendWith(NodeLogs.class)
final class SlowWanLinkIT {
    private static final Duration ROUND_TRIP_TIME = Duration.ofMillis(1_300);

    /** TLS together with a gossip key needs the most round trips to connect. */
    @Test
    void connectsOverSlowLinkAndDetectsDeadLink(@TempDir Path directory) throws Exception {
        Certificates certificates = Certificates.in(directory);
        try (Cluster cluster = Cluster.of(2)
                .with("encrypt", "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=")
                .with("ca_file", certificates.ca().toString())
                .with("cert_file", certificates.agent().toString())
                .with("key_file", certificates.agentKey().toString())
                .with("verify_incoming_rpc", true)
                .with("verify_outgoing", true)
                .prepare()) {
            assumeTrue(cluster.hasNetwork(), "network namespaces are not available");
            for (Node server : cluster.servers()) {
                server.agent().reconfigure("bootstrap_expect", 1);
                server.agent().reconfigure("retry_join", List.of());
            }
            Node local = cluster.servers().getFirst();
            Node remote = cluster.servers().getLast();
            local.agent().reconfigure("retry_join_wan", List.of(remote.address()));
            remote.agent().reconfigure("datacenter", "dc2");
            remote.restart();
            cluster.delay(remote, ROUND_TRIP_TIME.dividedBy(2));
            local.restart();

            // A remote server is listed after its first response to a probe.
            await().untilAsserted(() ->
                    assertThat(local.get("/v1/agent/members?wan=1").text()).contains("dc2"));
            assertThat(local.send("PUT", "/v1/kv/a?dc=dc2", "far").text()).isEqualTo("true");
            assertThat(local.get("/v1/kv/a?dc=dc2&raw").text()).isEqualTo("far");

            cluster.isolate(remote);
            assertThat(local.send("GET", "/v1/kv/a?dc=dc2", "").text())
                    .startsWith("Remote DC has no server currently reachable");
        }
    }
}
