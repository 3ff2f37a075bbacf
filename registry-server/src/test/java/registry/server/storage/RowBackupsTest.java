package registry.server.storage;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import jdk.jfr.Recording;
import jdk.jfr.consumer.RecordingFile;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.server.storage.RowBackups.Row;

class RowBackupsTest {
    @TempDir
    Path dir;

    @AutoClose
    private RowBackups backups;

    private void put(String key, String value) {
        if (backups == null) {
            backups = new RowBackups(dir);
        }
        backups.put("local", key.getBytes(UTF_8), value == null ? null : value.getBytes(UTF_8));
    }

    private Map<String, String> read() throws IOException {
        Map<String, String> rows = new TreeMap<>();
        for (Row row : new RowBackups(dir).read()) {
            rows.put(row.family() + " " + new String(row.key(), UTF_8), new String(row.value(), UTF_8));
        }
        return rows;
    }

    private Path log() {
        return dir.resolve("rows/local-rows");
    }

    @Test
    void readsLatestValueOfEachRow() throws IOException {
        put("s/é", "1");
        put("gone", "1");
        put("s/é", "2");
        put("gone", null);
        backups.put("meta", new byte[] {'/'}, new byte[0]);
        assertThat(read()).isEqualTo(Map.of("local s/é", "2", "meta /", ""));

        backups.replaceAll("local", List.of(new Row("local", new byte[] {'n'}, new byte[] {'3'})));
        assertThat(read()).isEqualTo(Map.of("local n", "3", "meta /", ""));
    }

    @Test
    void preservesIntactRecordsAfterDamageOrTornTail() throws IOException {
        put("a", "1");
        put("b", "1");
        put("c", "1");
        backups.close();
        byte[] log = Files.readAllBytes(log());
        log[log.length / 2] ^= 1;
        Files.write(log(), Arrays.copyOf(log, log.length + 3));
        assertThat(read()).containsOnlyKeys("local a", "local c");

        put("d", "1");
        put("e", "1");
        assertThat(read()).containsOnlyKeys("local a", "local c", "local d", "local e");
    }

    @Test
    void syncsEarlierRecordsAfterFailedWrite() throws IOException {
        // Writes fail once the file needs compaction, because a directory occupies the path of the temporary file.
        Files.createDirectories(dir.resolve("rows/local-rows.new/obstacle"));
        for (int i = 0; i < 20; i++) {
            put("a", "x".repeat(100_000));
        }
        put("b", "1");
        assertThat(read().keySet()).containsExactly("local a");

        Path events = dir.resolve("events.jfr");
        try (var recording = new Recording()) {
            recording.enable("jdk.FileForce").withoutThreshold();
            recording.start();
            backups.sync();
            recording.stop();
            recording.dump(events);
        }
        assertThat(RecordingFile.readAllEvents(events))
                .filteredOn(event -> event.getEventType().getName().equals("jdk.FileForce"))
                .extracting(event -> event.getString("path"))
                .contains(log().toString(), log().getParent().toString(), dir.toString());
    }

    @Test
    void compactsFileWhenRowsChangeOften() throws IOException {
        String large = "x".repeat(100_000);
        for (int i = 0; i < 50; i++) {
            put("a", i + large);
        }
        assertThat(Files.size(log())).isLessThan(1_500_000);
        assertThat(read()).containsEntry("local a", 49 + large);
    }
}
