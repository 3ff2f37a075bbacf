package registry.server.identity;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.server.config.ServerConfig;
import registry.testsupport.FileSyncs;

/**
 * Tests how {@code peers.json} is read and removed. If it returned after a power failure, it would start a second
 * recovery.
 */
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

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            [{"id": "ab", "address": "10.0.0.9:8300"}]  | true
            [{"ID": "AB", "Address": "10.0.0.9:8300"}]  | true
            [{"ID": "cd", "Address": "127.0.0.1:8300"}] | true
            [{"ID": "cd", "Address": "10.0.0.9:8300"}]  | false
            [{"Node": "ab"}]                            | false
            """)
    void recognizesThisServerInAnyCase(String json, boolean isAccepted) throws IOException {
        Files.writeString(file, json);
        ServerConfig config = ServerConfig.of(dir, builder -> builder.nodeId = "ab");

        if (isAccepted) {
            assertThat(new PeersFile(config, true).isPending()).isTrue();
        } else {
            assertThatThrownBy(() -> new PeersFile(config, true)).hasMessageContaining("must list only this server");
        }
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
