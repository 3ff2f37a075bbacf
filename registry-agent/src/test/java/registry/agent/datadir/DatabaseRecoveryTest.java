package registry.agent.datadir;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.agent.config.TestConfigs;
import registry.server.storage.DamagedDatabaseException;

class DatabaseRecoveryTest {
    @Test
    void quotesPathsInCommandForOnlyServer(@TempDir Path dir) throws IOException {
        Path dataDir = Files.createDirectory(dir.resolve("my data"));
        var damage = new DamagedDatabaseException("bad checksum");

        assertThatThrownBy(() -> new DatabaseRecovery(TestConfigs.load("{}", true), dataDir, damage))
                .hasMessageContaining("run \"mv '%s' '%s.damaged'\"", dataDir, dataDir);
    }
}
