package registry.agent.datadir;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.agent.config.ConfigException;

class ConsulFingerprintTest {
    private static final String LOG = "raft/raft.db";

    @TempDir
    private Path dir;

    @BeforeEach
    void migrate() throws IOException {
        write(LOG, "term 1");
        start();
    }

    private Path write(String name, String text) throws IOException {
        Files.createDirectories(dir.resolve(name).getParent());
        return Files.writeString(dir.resolve(name), text);
    }

    private void start() throws IOException {
        assertThat(ConsulFingerprint.error(dir)).isEmpty();
        ConsulFingerprint.verifyOrRecord(dir);
        write("format", "1");
    }

    private void assertRefused() {
        assertThatThrownBy(() -> ConsulFingerprint.verifyOrRecord(dir))
                .isInstanceOf(ConfigException.class)
                .hasMessageContainingAll("roll-back-to-consul.md", "rm " + dir.resolve("consul-fingerprint"));
    }

    @ParameterizedTest
    @ValueSource(strings = {LOG, "raft/wal/wal-meta.db"})
    void refusesAfterEachWriteUntilFingerprintIsDeleted(String file) throws IOException {
        for (String content : new String[] {"term 2", "term 3"}) {
            Files.setLastModifiedTime(write(file, content), FileTime.fromMillis(0));
            assertRefused();
            assertRefused();

            Files.delete(dir.resolve("consul-fingerprint"));
            start();
            start();
        }
    }

    @Test
    void startsAfterConsulsFilesAreCopiedOrDeleted() throws IOException {
        Files.delete(dir.resolve(LOG));
        start();
        Files.setLastModifiedTime(write(LOG, "term 1"), FileTime.fromMillis(Integer.MAX_VALUE * 1000L));
        write("raft/peers.json", "[]");
        start();
    }

    @Test
    void recordsNewFingerprintWhenConsulsDataIsImportedAgain() throws IOException {
        write(LOG, "term 2");
        Files.delete(dir.resolve("format"));
        start();
        start();

        write(LOG, "term 3");
        Path interruptedImport = write("consul-import", "");
        start();
        Files.delete(interruptedImport);
        start();

        write(LOG, "term 4");
        assertRefused();
    }
}
