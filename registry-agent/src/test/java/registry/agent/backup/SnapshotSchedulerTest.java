package registry.agent.backup;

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
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.agent.backup.SnapshotScheduler.Outcome.Failed;
import registry.agent.backup.SnapshotScheduler.Outcome.NotDue;
import registry.agent.backup.SnapshotScheduler.Outcome.Saved;
import registry.agent.config.SnapshotAgentConfig;
import registry.common.identity.MembershipView;
import registry.common.task.VirtualClock;
import registry.server.fsm.Fsm;
import registry.server.snapshot.ArchiveInfo;
import registry.server.snapshot.SnapshotArchive;
import registry.server.state.State;
import registry.testsupport.FileSyncs;

/** Tests that snapshots are saved when due, and that old ones are deleted only after a new one is verified. */
class SnapshotSchedulerTest {
    private static final Instant START = Instant.parse("2026-01-01T00:00:00Z");
    private static final Duration HOUR = Duration.ofHours(1);

    private static final String CLUSTER = "c1";

    @TempDir
    private Path dir;

    private final VirtualClock clock = new VirtualClock();
    private byte[] archive = {};
    private @Nullable IOException failure;
    private volatile boolean isOwner = true;
    private final Map<String, String> metadata = new ConcurrentHashMap<>();

    @BeforeEach
    void createArchive() throws IOException {
        clock.setNow(START);
        var out = new ByteArrayOutputStream();
        SnapshotArchive.write(
                new ArchiveInfo("1-7-0", 7, 1, SnapshotArchive.VERSION, "dc1", "n1", CLUSTER),
                State.empty(),
                Fsm.TABLES,
                out);
        archive = out.toByteArray();
    }

    private SnapshotStore store(int retain, @Nullable Path path, String command) {
        return new SnapshotStore(new SnapshotAgentConfig(HOUR, retain, path, command), dir.resolve("scratch"));
    }

    private SnapshotScheduler scheduler(SnapshotStore store) {
        return new SnapshotScheduler(
                store,
                out -> {
                    out.write(archive, 0, archive.length / 2);
                    if (failure != null) {
                        throw failure;
                    }
                    out.write(archive, archive.length / 2, archive.length - archive.length / 2);
                },
                () -> Optional.of(CLUSTER),
                HOUR,
                () -> isOwner,
                metadata::put,
                clock);
    }

    /** Saves the given number of snapshots, one hour apart. */
    private void save(SnapshotScheduler scheduler, int times) throws InterruptedException {
        for (int i = 0; i < times; i++) {
            assertThat(scheduler.saveIfDue()).isEqualTo(new Saved());
            clock.setNow(clock.now().plus(HOUR));
        }
    }

    private List<String> files() throws IOException {
        try (var files = Files.list(dir)) {
            return files.map(file -> file.getFileName().toString()).sorted().toList();
        }
    }

    private static String name(Instant time) {
        return "consul-" + time.getEpochSecond() + "000000000-" + CLUSTER + ".snap";
    }

    @Test
    void syncsTheCompleteSnapshotAndThenTheDirectory() throws Exception {
        var scheduler = scheduler(store(30, dir, ""));

        assertThat(FileSyncs.during(dir, () -> save(scheduler, 1)))
                .map(operation -> operation.replaceFirst("consul-.*", "snapshot"))
                .containsExactly("write snapshot", "sync snapshot", "sync .");
    }

    @Test
    void savesSnapshotWhenIntervalHasElapsed() throws Exception {
        var scheduler = scheduler(store(30, dir, ""));
        assertThat(scheduler.saveIfDue()).isEqualTo(new Saved());
        assertThat(scheduler.saveIfDue()).isEqualTo(new NotDue());
        clock.setNow(clock.now().plus(HOUR).minusSeconds(1));
        assertThat(scheduler.saveIfDue()).isEqualTo(new NotDue());
        // A new scheduler, such as one created after a restart, continues the same schedule.
        assertThat(scheduler(store(30, dir, "")).saveIfDue()).isEqualTo(new NotDue());
        clock.setNow(clock.now().plusSeconds(1));
        assertThat(scheduler(store(30, dir, "")).saveIfDue()).isEqualTo(new Saved());
        assertThat(scheduler.saveIfDue()).isEqualTo(new NotDue());
        assertThat(files()).containsExactly(name(START), name(START.plus(HOUR)));
        assertThat(Files.readAllBytes(dir.resolve(name(START)))).isEqualTo(archive);
        assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(dir.resolve(name(START)))))
                .isEqualTo("rw-------");
    }

    @Test
    void retainsConfiguredNumberOfSnapshots() throws Exception {
        Files.writeString(dir.resolve("consul-mine.snap"), "not ours");
        Files.writeString(dir.resolve("consul-9999999999999999999-c1.snap"), "not ours");
        Files.writeString(dir.resolve("consul-1.snap"), "saved by Consul");
        save(scheduler(store(2, dir, "")), 4);
        assertThat(files())
                .containsExactly(
                        "consul-1.snap",
                        name(START.plus(HOUR.multipliedBy(2))),
                        name(START.plus(HOUR.multipliedBy(3))),
                        "consul-9999999999999999999-c1.snap",
                        "consul-mine.snap");
    }

    @Test
    void keepsOldSnapshotsAndRetriesAfterFailure() throws Exception {
        var scheduler = scheduler(store(1, dir, ""));
        save(scheduler, 1);
        failure = new IOException("No space left on device");
        assertThat(scheduler.saveIfDue()).isEqualTo(new Failed("No space left on device"));
        assertThat(scheduler.saveIfDue()).isEqualTo(new NotDue());
        clock.setNow(clock.now().plusSeconds(60));
        assertThat(scheduler.saveIfDue()).isEqualTo(new Failed("No space left on device"));
        assertThat(files()).containsExactly(name(START));
        failure = null;
        clock.setNow(clock.now().plusSeconds(60));
        assertThat(scheduler.saveIfDue()).isEqualTo(new Saved());
        assertThat(files()).containsExactly(name(clock.now()));
    }

    @Test
    void discardsCorruptSnapshot() throws Exception {
        var scheduler = scheduler(store(1, dir, ""));
        save(scheduler, 1);
        archive[archive.length / 2] ^= 1;
        assertThat(((Failed) scheduler.saveIfDue()).reason()).startsWith("snapshot verification failed: ");
        assertThat(files()).containsExactly(name(START));
    }

    @Test
    void deletesAbandonedPartialFileAfterOneHour() throws Exception {
        Path left = Files.write(dir.resolve("consul-1.snap.partial"), new byte[] {1});
        var scheduler = scheduler(store(1, dir, ""));
        clock.setNow(Files.getLastModifiedTime(left).toInstant().plusSeconds(60));
        save(scheduler, 1);
        assertThat(left).exists();
        save(scheduler, 1);
        assertThat(left).doesNotExist();
    }

    @Test
    void passesSnapshotToCommandAndDeletesLocalCopy() throws Exception {
        Path copy = dir.resolve("away");
        store(1, null, "cp \"$SNAPSHOT_FILE\" " + copy).save(out -> out.write(archive), clock.now());
        assertThat(copy).hasBinaryContent(archive);
        assertThat(dir.resolve("scratch")).isEmptyDirectory();
        SnapshotStore failing = store(1, null, "echo no bucket; exit 3");
        assertThatThrownBy(() -> failing.save(out -> out.write(archive), clock.now()))
                .hasMessage("snapshot command failed: no bucket");
    }

    @Test
    void keepsSnapshotUntilBackgroundUploadHasEnded() throws Exception {
        Path copy = dir.resolve("away");
        String upload = "(sleep 1.2; cp \"$SNAPSHOT_FILE\" %s) >/dev/null 2>&1 &".formatted(copy);

        store(1, null, upload).save(out -> out.write(archive), clock.now());

        assertThat(copy).hasBinaryContent(archive);
    }

    @Test
    void retriesOfFailingCommandKeepOneFilePerInterval() throws Exception {
        Path kept = dir.resolve("kept");
        SnapshotStore failing = store(5, kept, "exit 3");
        for (Instant time : List.of(
                START,
                START.plusSeconds(1),
                START.plusSeconds(2),
                START.plus(failing.config().interval()))) {
            assertThatThrownBy(() -> failing.save(out -> out.write(archive), time))
                    .hasMessageContaining("command failed");
        }
        assertThat(kept.toFile().list()).hasSize(2);
    }

    @Test
    void fileOfFailedUploadIsNoSuccessAfterRestart() throws Exception {
        assertThat(scheduler(store(5, dir, "exit 3")).saveIfDue()).isInstanceOf(Failed.class);
        clock.setNow(START.plusSeconds(10));

        var restarted = scheduler(store(5, dir, "exit 3"));
        assertThat(restarted.saveIfDue()).isInstanceOf(Failed.class);
        Map<String, Double> gauges = new HashMap<>();
        restarted.read((name, value, labels) -> gauges.put(name, value));
        assertThat(gauges).containsEntry("snapshot_agent.last_success", 0.0);

        var repaired = scheduler(store(5, dir, "true"));
        assertThat(repaired.saveIfDue()).isEqualTo(new Saved());
        assertThat(repaired.saveIfDue()).isEqualTo(new NotDue());
    }

    @Test
    void uploadsAfterRestartsDoNotPushOlderSnapshotsOutOfRetention() throws Exception {
        save(scheduler(store(4, dir, "true")), 3);
        Instant last = START.plus(HOUR.multipliedBy(2));

        for (int minute = 1; minute <= 5; minute++) {
            clock.setNow(last.plusSeconds(60L * minute));
            assertThat(scheduler(store(4, dir, "true")).saveIfDue()).isEqualTo(new Saved());
        }

        assertThat(files()).containsExactly(name(START), name(START.plus(HOUR)), name(last), name(clock.now()));
    }

    @Test
    void restartWithCommandAndLongerIntervalDeletesNothingBelowRetentionCount() throws Exception {
        save(scheduler(store(3, dir, "")), 2);

        new SnapshotStore(new SnapshotAgentConfig(Duration.ofDays(1), 3, dir, "true"), dir)
                .save(out -> out.write(archive), clock.now());

        assertThat(files()).containsExactly(name(START), name(START.plus(HOUR)), name(clock.now()));
    }

    @Test
    void reportsMetricsOnlyOnOwner() throws Exception {
        Map<String, Double> gauges = new HashMap<>();
        var scheduler = scheduler(store(1, dir, ""));
        save(scheduler, 1);
        scheduler.read((name, value, labels) -> gauges.put(name, value));
        assertThat(gauges)
                .containsEntry("snapshot_agent.last_success", (double) START.getEpochSecond())
                .containsEntry("snapshot_agent.failures", 0.0);
        gauges.clear();
        isOwner = false;
        scheduler.read((name, value, labels) -> gauges.put(name, value));
        assertThat(gauges).isEmpty();
    }

    @Test
    void withdrawsWarningWhenAnotherServerTakesOver() {
        failure = new IOException("No space left on device");
        try (var scheduler = scheduler(store(1, dir, ""))) {
            scheduler.start();
            clock.advance(Duration.ofSeconds(10));
            assertThat(metadata.get(MembershipView.SNAPSHOTS_FAILING)).contains("No space left");
            isOwner = false;
            clock.advance(Duration.ofSeconds(10));
            assertThat(metadata.get(MembershipView.SNAPSHOTS_FAILING)).isEmpty();
        }
    }
}
