package registry.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.ByteArrayOutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.server.fsm.Fsm;
import registry.server.snapshot.ArchiveInfo;
import registry.server.snapshot.SnapshotArchive;
import registry.server.state.State;
import registry.testsupport.FileSyncs;

class SnapshotSaveTest {
    private final ByteArrayOutputStream archive = new ByteArrayOutputStream();

    @BeforeEach
    void writeArchive() throws Exception {
        var info = new ArchiveInfo("1-7-0", 7, 1, SnapshotArchive.VERSION, "dc1", "n1", "cluster");
        SnapshotArchive.write(info, State.empty(), Fsm.TABLES, archive);
    }

    @Test
    void syncsTheSnapshotBeforeItReplacesTheEarlierOne(@TempDir Path dir) throws Exception {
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

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    status,node,dc,version | {"leader": "true"}  | b-1.9.8-dc1-n1-leader.snap | ''
                    status                 | {"leader": "false"} | b-follower.snap            | ''
                    node,status,           | {"server": "false"} | b-n1.snap                  | ''
                    host,dc                | {}                  | b-dc1.snap                 | host
                    """)
    void appendsKnownValuesToFileName(String values, String stats, String name, String unknown, @TempDir Path dir)
            throws Exception {
        String self = """
                {"Config": {"Datacenter": "dc1", "NodeName": "n1"}, "Stats": {"consul": %s}}
                """.formatted(stats);
        try (var line = new CommandLine()) {
            line.on("GET /v1/snapshot", 200, archive.toByteArray()).on("GET /v1/agent/self", 200, self);

            var result = line.run("snapshot", "save", "-append-filename=" + values, dir + "/b.snap");

            assertThat(result.code()).isZero();
            assertThat(result.err()).matches(unknown.isEmpty() ? "" : "Warning: .*\"" + unknown + "\".*\n");
            assertThat(dir.toFile().list()).containsExactly(name);
        }
    }
}
