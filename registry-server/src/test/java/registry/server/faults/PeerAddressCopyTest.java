package registry.server.faults;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.server.faults.FaultCluster.Node;
import registry.server.raft.RaftStorage;
import registry.server.storage.RowBackups;

/**
 * Tests the record of whether a server has peers, which {@code RowBackups} keeps outside the database. A server with a
 * damaged database relies on this copy.
 */
class PeerAddressCopyTest {
    @TempDir
    Path tmp;

    @Test
    void missingCopyDoesNotMeanThatServerHasNoPeers() {
        try (var cluster = new FaultCluster(tmp, 1).start()) {
            Path dataDir = cluster.nodes.getFirst().incarnation().dir;
            await().untilAsserted(() -> assertThat(RaftStorage.hasPeers(new RowBackups(dataDir).read()))
                    .contains(false));
        }
        assertThat(RaftStorage.hasPeers(List.of())).isEmpty();
    }

    @Test
    void restartRewritesLostCopyAlthoughPeersAreUnchanged() {
        try (var cluster = new FaultCluster(tmp, 3).start()) {
            Node node = cluster.nodes.getFirst();
            awaitBackups(node);

            // The simulated crash keeps only the database and the snapshots, so the copy is lost.
            node.kill(false);
            node.start();

            awaitBackups(node);
        }
    }

    private static void awaitBackups(Node node) {
        await().untilAsserted(() -> {
            List<RowBackups.Row> backups = new RowBackups(node.incarnation().dir).read();
            assertThat(RaftStorage.hasPeers(backups)).contains(true);
            assertThat(RaftStorage.clusterId(backups)).isNotEmpty();
        });
    }
}
