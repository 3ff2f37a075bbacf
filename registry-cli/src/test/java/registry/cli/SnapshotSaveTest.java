package registry.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.ByteArrayOutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.server.fsm.Fsm;
import registry.server.snapshot.ArchiveInfo;
import registry.server.snapshot.SnapshotArchive;
import registry.server.state.State;
import registry.testsupport.FileSyncs;

class SnapshotSaveTest {
    @Test
    void syncsTheSnapshotBeforeItReplacesTheEarlierOne(@TempDir Path dir) throws Exception {
        var archive = new ByteArrayOutputStream();
        var info = new ArchiveInfo("1-7-0", 7, 1, SnapshotArchive.VERSION, "dc1", "n1", "cluster");
        SnapshotArchive.write(info, State.empty(), Fsm.TABLES, archive);
        Path file = Files.writeString(dir.resolve("backup.snap"), "earlier");

        try (var line = new CommandLine().on("GET /v1/snapshot", 200, archive.toByteArray())) {
            List<String> operations = FileSyncs.during(
                    dir,
                    () -> assertThat(line.run("snapshot", "save", file.toString())
                                    .err())
                            .isEmpty());

            assertThat(operations).endsWith("sync backup.snap.unverified", "sync .");
        }
        assertThat(file).hasBinaryContent(archive.toByteArray());
    }
}
