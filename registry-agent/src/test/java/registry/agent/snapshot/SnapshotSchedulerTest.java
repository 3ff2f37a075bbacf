package registry.agent.snapshot;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.agent.config.SnapshotAgentConfig;
import registry.server.fsm.Fsm;
import registry.server.snapshot.ArchiveInfo;
import registry.server.snapshot.SnapshotArchive;
import registry.server.state.State;

/**
 * Tests that snapshots are saved when due, and that old ones are deleted only after a new one is
 * verified.
 */
class SnapshotSchedulerTest {
    private static final Instant BEGIN = Instant.parse("2026-01-01T00:00:00Z");
    private static final Duration HOUR = Duration.ofHours(1);

    @TempDir private Path dir;

    private Instant now = BEGIN;
    private byte[] archive = {};
    private @Nullable IOException failure;
    private boolean turn = true;

    @BeforeEach
    void anArchive() throws IOException {
        var out = new ByteArrayOutputStream();
        SnapshotArchive.write(
                new ArchiveInfo("1-7-0", 7, 1, SnapshotArchive.VERSION, "dc1", "n1"),
                State.empty(),
                Fsm.TABLES,
                out);
        archive = out.toByteArray();
    }

    private SnapshotStore store(int retain, @Nullable Path path, String command) {
        return new SnapshotStore(
                new SnapshotAgentConfig(HOUR, retain, path, command), dir.resolve("scratch"));
    }

    private SnapshotScheduler schedule(SnapshotStore store) {
        return new SnapshotScheduler(
                store,
                out -> {
                    out.write(archive, 0, archive.length / 2);
                    if (failure != null) {
                        throw failure;
                    }
                    out.write(archive, archive.length / 2, archive.length - archive.length / 2);
                },
                HOUR,
                () -> turn,
                () -> now);
    }

    /** Saves the given number of snapshots, one hour apart. */
    private void save(SnapshotScheduler schedule, int times) throws InterruptedException {
        for (int i = 0; i < times; i++) {
            assertThat(schedule.step()).isEmpty();
            now = now.plus(HOUR);
        }
    }

    private List<String> files() throws IOException {
        try (var files = Files.list(dir)) {
            return files.map(file -> file.getFileName().toString()).sorted().toList();
        }
    }

    private static String name(Instant time) {
        return "consul-" + time.getEpochSecond() + "000000000.snap";
    }

    @Test
    void oneIsSavedWhenTheNewestIsAsOldAsTheInterval() throws Exception {
        var schedule = schedule(store(30, dir, ""));
        assertThat(schedule.step()).isEmpty();
        assertThat(schedule.step()).isNull();
        now = now.plus(HOUR).minusSeconds(1);
        assertThat(schedule.step()).isNull();
        // A new process, such as this one after a restart, continues the same schedule.
        assertThat(schedule(store(30, dir, "")).step()).isNull();
        now = now.plusSeconds(1);
        assertThat(schedule(store(30, dir, "")).step()).isEmpty();
        assertThat(schedule.step()).isNull();
        assertThat(files()).containsExactly(name(BEGIN), name(BEGIN.plus(HOUR)));
        assertThat(Files.readAllBytes(dir.resolve(name(BEGIN)))).isEqualTo(archive);
        assertThat(
                        PosixFilePermissions.toString(
                                Files.getPosixFilePermissions(dir.resolve(name(BEGIN)))))
                .isEqualTo("rw-------");
    }

    @Test
    void soManyAreKept() throws Exception {
        Files.writeString(dir.resolve("consul-mine.snap"), "not ours");
        save(schedule(store(2, dir, "")), 4);
        assertThat(files())
                .containsExactly(
                        name(BEGIN.plus(HOUR.multipliedBy(2))),
                        name(BEGIN.plus(HOUR.multipliedBy(3))),
                        "consul-mine.snap");
    }

    @Test
    void whatFailsLeavesTheOldOnesAndIsTriedAgainSoon() throws Exception {
        var schedule = schedule(store(1, dir, ""));
        save(schedule, 1);
        failure = new IOException("No space left on device");
        assertThat(schedule.step()).isEqualTo("No space left on device");
        assertThat(schedule.step()).isNull();
        now = now.plusSeconds(60);
        assertThat(schedule.step()).isEqualTo("No space left on device");
        assertThat(files()).containsExactly(name(BEGIN));
        failure = null;
        now = now.plusSeconds(60);
        assertThat(schedule.step()).isEmpty();
        assertThat(files()).containsExactly(name(now));
    }

    @Test
    void whatIsNotWholeDoesNotCount() throws Exception {
        var schedule = schedule(store(1, dir, ""));
        save(schedule, 1);
        archive[archive.length / 2] ^= 1;
        assertThat(schedule.step()).startsWith("snapshot verification failed: ");
        assertThat(files()).containsExactly(name(BEGIN));
    }

    @Test
    void whatAKilledProcessHasLeftGoesAfterAnHour() throws Exception {
        Path left = Files.write(dir.resolve("consul-1.snap.partial"), new byte[] {1});
        var schedule = schedule(store(1, dir, ""));
        now = Files.getLastModifiedTime(left).toInstant().plusSeconds(60);
        save(schedule, 1);
        assertThat(left).exists();
        save(schedule, 1);
        assertThat(left).doesNotExist();
    }

    @Test
    void aCommandTakesItAway() throws Exception {
        Path away = dir.resolve("away");
        store(1, null, "cp \"$SNAPSHOT_FILE\" " + away).save(out -> out.write(archive), now);
        assertThat(away).hasBinaryContent(archive);
        assertThat(dir.resolve("scratch")).isEmptyDirectory();
        SnapshotStore failing = store(1, null, "echo no bucket; exit 3");
        assertThatThrownBy(() -> failing.save(out -> out.write(archive), now))
                .hasMessage("snapshot command failed: no bucket");
    }

    @Test
    void theMetricIsShownWhereTheTurnIs() throws Exception {
        Map<String, Double> shown = new HashMap<>();
        var schedule = schedule(store(1, dir, ""));
        save(schedule, 1);
        schedule.read((name, value, labels) -> shown.put(name, value));
        assertThat(shown)
                .containsEntry("snapshot_agent.last_success", (double) BEGIN.getEpochSecond())
                .containsEntry("snapshot_agent.failures", 0.0);
        shown.clear();
        turn = false;
        schedule.read((name, value, labels) -> shown.put(name, value));
        assertThat(shown).isEmpty();
    }
}
