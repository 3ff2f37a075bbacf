package registry.server.identity;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.server.config.ServerConfig;
import registry.testsupport.FileSyncs;

/** A {@code peers.json} that returned after a power failure would start a second recovery. */
class PeersFileTest {
    @TempDir
    Path dir;

    private Path file;
    private PeersFile peers;

    @BeforeEach
    void create() throws IOException {
        peers = new PeersFile(ServerConfig.of(dir, _ -> {}), true);
        file = Files.createFile(Files.createDirectory(dir.resolve("raft")).resolve("peers.json"));
    }

    @Test
    void deletionSyncsTheDirectory() throws Exception {
        assertThat(FileSyncs.during(dir, peers::delete)).containsExactly("sync raft");
        assertThat(file).doesNotExist();
    }

    @Test
    void rejectionSyncsTheDirectory() throws Exception {
        assertThat(FileSyncs.during(dir, () -> peers.reject("reason"))).containsExactly("sync raft");
        assertThat(file).doesNotExist();
    }
}
