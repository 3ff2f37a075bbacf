package registry.it.consistency;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import registry.common.client.RegistryClient;
import registry.it.fixture.Cluster;
import registry.it.fixture.Node;
import registry.it.fixture.NodeLogs;

/** Verifies that writes time out while the leader's disk is stalled. */
@Tag("soak")
@ExtendWith(NodeLogs.class)
final class WriteTimeoutIT {
    private static final Duration TIMEOUT = Duration.ofSeconds(120);
    private static final byte[] VALUE = "value".getBytes(UTF_8);

    @Test
    void writeTimesOutWhenDiskStallsDuringVoterChange() throws Exception {
        try (Cluster cluster =
                Cluster.of(1).later(2).with("log_level", "debug").disks(128).start()) {
            Assumptions.assumeTrue(cluster.hasNetwork());
            Node leader = cluster.node("s1");
            RegistryClient client = leader.client();
            assertThat(client.put("/v1/kv/before", VALUE, TIMEOUT).text()).isEqualTo("true");

            // A single server writes to its disk before its first membership change.
            cluster.node("s2").agent().spawn();
            await().until(() -> leader.agent().log().contains("Raft configuration changed"));

            // One other server is no quorum, so the leader cannot transfer leadership when its disk
            // hangs. It starts a membership change, which blocks on the disk.
            leader.hangDisk();
            cluster.node("s3").agent().spawn();
            await().until(() -> isChangingMembers(leader));

            RegistryClient.Response response = client.put("/v1/kv/stalled", VALUE, TIMEOUT);
            assertThat(response.isOk()).isFalse();
            assertThat(response.text()).contains("timed out after 30s waiting for the Raft log");

            leader.resumeDisk();
            await().until(() -> client.put("/v1/kv/after", VALUE, TIMEOUT).isOk());
        }
    }

    @Test
    void largeWritesFailWhileDiskOfSoleServerIsStalled() throws Exception {
        try (Cluster cluster = Cluster.of(1).disks(128).start();
                var writers = Executors.newVirtualThreadPerTaskExecutor()) {
            Assumptions.assumeTrue(cluster.hasNetwork());
            Node server = cluster.node("s1");
            // Together, the values exceed the budget for large commands.
            Callable<String> write = () -> server.client()
                    .put("/v1/kv/large", new byte[500_000], TIMEOUT)
                    .text();
            for (Future<String> response : writers.invokeAll(Collections.nCopies(12, write))) {
                assertThat(response.get()).isEqualTo("true");
            }

            server.hangDisk();
            List<String> errors = new ArrayList<>();
            for (Future<String> response : writers.invokeAll(Collections.nCopies(12, write))) {
                errors.add(response.get());
            }
            assertThat(errors)
                    .anyMatch(error -> error.contains("too many pending writes"))
                    .allMatch(error -> error.contains("too many pending writes") || error.contains("timed out after"));

            server.resumeDisk();
            await().until(() -> write.call().equals("true"));
        }
    }

    private static boolean isChangingMembers(Node leader) throws Exception {
        String log = leader.agent().log();
        return countLines(log, "changing Raft configuration") > countLines(log, "Raft configuration changed");
    }

    private static long countLines(String log, String text) {
        return log.lines().filter(line -> line.contains(text)).count();
    }
}
