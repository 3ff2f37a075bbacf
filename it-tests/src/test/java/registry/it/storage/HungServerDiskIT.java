package registry.it.storage;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import org.awaitility.core.ThrowingRunnable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import registry.it.fixture.Cluster;
import registry.it.fixture.Node;
import registry.it.fixture.NodeLogs;

/** Verifies that the cluster keeps working and reports the problem when a server's disk hangs. */
@ExtendWith(NodeLogs.class)
final class HungServerDiskIT {
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(10);
    private static final Duration TIMEOUT = Duration.ofSeconds(90);
    private static final String AUTOPILOT = "/v1/operator/autopilot/health";
    private static final String LEADER = "/v1/status/leader";

    private Cluster cluster;
    private Node leader;
    private List<Node> followers;

    @BeforeEach
    void start() {
        cluster = Cluster.of(3).disks(128).start();
        Assumptions.assumeTrue(cluster.hasNetwork());
        leader = cluster.awaitLeader();
        followers =
                cluster.servers().stream().filter(server -> server != leader).toList();
    }

    @AfterEach
    void stop() {
        if (cluster != null) {
            cluster.close();
        }
    }

    private static String get(Node node, String path) throws IOException, InterruptedException {
        return node.client().get(path, REQUEST_TIMEOUT).text();
    }

    private static String put(Node node, String value) throws IOException, InterruptedException {
        return node.client()
                .put("/v1/kv/key", value.getBytes(UTF_8), REQUEST_TIMEOUT)
                .text();
    }

    private static void eventually(ThrowingRunnable assertion) {
        await().ignoreException(IOException.class).untilAsserted(assertion);
    }

    /**
     * Asserts that a server with a hung disk still accepts a write, and that a stale read on that server then returns
     * the new value.
     */
    private static void assertServesRequests(Node hung) {
        eventually(() -> assertThat(put(hung, "second")).contains("true"));
        eventually(() -> assertThat(get(hung, "/v1/kv/key?raw&stale")).isEqualTo("second"));
    }

    @Test
    void leaderWithHungDiskTransfersLeadershipAndIsUnhealthy() {
        Node other = followers.getFirst();
        leader.hangDisk();
        eventually(() -> assertThat(put(other, "first")).contains("true"));

        eventually(() -> assertThat(get(other, LEADER))
                .containsAnyOf(other.address(), followers.getLast().address()));
        eventually(() -> assertThat(get(other, "/v1/health/summary"))
                .contains(leader.name() + " reports a warning", "writes to the data directory are stalled"));
        eventually(() -> assertThat(get(other, AUTOPILOT)).startsWith("{\"Healthy\":false"));
        assertServesRequests(leader);

        leader.resumeDisk();
        eventually(() -> assertThat(get(other, AUTOPILOT)).startsWith("{\"Healthy\":true"));
    }

    @Tag("soak")
    @Test
    void followerWithHungDiskIsUnhealthyAndForwardsStaleReads() {
        Node hung = followers.getFirst();
        hung.hangDisk();
        eventually(() -> assertThat(put(leader, "first")).contains("true"));

        eventually(() -> assertThat(get(leader, AUTOPILOT)).startsWith("{\"Healthy\":false"));
        assertServesRequests(hung);
    }

    @Tag("soak")
    @Test
    void leaderWithHungDiskKeepsServingReadsWhenNoQuorumHasWorkingDisks() {
        eventually(() -> assertThat(put(leader, "first")).contains("true"));
        leader.hangDisk();
        followers.getFirst().hangDisk();
        assertThatIOException().isThrownBy(() -> put(leader, "blocked"));

        await().during(Duration.ofSeconds(5)).atMost(TIMEOUT).untilAsserted(() -> {
            assertThat(get(leader, LEADER)).contains(leader.address());
            assertThat(get(leader, "/v1/kv/key?raw")).isEqualTo("first");
            assertThat(get(leader, AUTOPILOT)).startsWith("{\"Healthy\":false");
        });
    }
}
