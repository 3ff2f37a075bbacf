package registry.server.raft;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.server.storage.NodeStore;

class RaftLogTest {
    /** A request for the replication progress can outlive the server. */
    @Test
    void rejectsReadAfterDatabaseIsClosed(@TempDir Path dir) throws IOException {
        RaftLog log;
        try (NodeStore store = NodeStore.open(dir)) {
            log = new RaftLog(store);
            log.appendSoleVoterConfiguration("self", 1, Map.of());
            assertThat(log.getEntry(1)).isNotNull();
        }

        assertThatThrownBy(() -> log.getEntry(1)).hasMessage("the database is closed");
    }
}
