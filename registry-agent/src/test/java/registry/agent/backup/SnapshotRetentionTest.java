package registry.agent.backup;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.agent.backup.SnapshotScheduler.Outcome.NotDue;
import registry.agent.backup.SnapshotScheduler.Outcome.Saved;
import registry.agent.config.SnapshotAgentConfig;
import registry.common.task.VirtualClock;
import registry.server.fsm.Fsm;
import registry.server.snapshot.ArchiveInfo;
import registry.server.snapshot.SnapshotArchive;
import registry.server.state.State;

/**
 * Tests retention with servers that share a directory. The servers restart, fail to save, change clusters and have
 * wrong clocks, in random order. After every step, the directory must hold exactly the last {@code retain} snapshots of
 * every cluster that has ever existed.
 */
class SnapshotRetentionTest {
    private static final Instant START = Instant.parse("2026-01-01T00:00:00Z");
    private static final Duration INTERVAL = Duration.ofHours(1);
    private static final int STEPS = 80;

    @TempDir
    private Path dir;

    /** The serial numbers of the snapshots that should exist, by cluster ID and oldest first. */
    private final Map<String, List<Long>> expected = new HashMap<>();

    private int retain;
    private long serialNumber;

    private final class Server {
        private final VirtualClock clock = new VirtualClock();
        private String clusterId = "first";
        private boolean isDiskFull;
        private SnapshotScheduler scheduler;

        Server() {
            clock.setNow(START);
            scheduler = newScheduler();
        }

        SnapshotScheduler newScheduler() {
            var store = new SnapshotStore(new SnapshotAgentConfig(INTERVAL, retain, dir, ""), dir);
            return new SnapshotScheduler(
                    store,
                    this::write,
                    () -> Optional.of(clusterId).filter(id -> !id.isEmpty()),
                    INTERVAL,
                    () -> true,
                    (_, _) -> {},
                    clock);
        }

        private void write(OutputStream out) throws IOException {
            if (isDiskFull) {
                throw new IOException("No space left on device");
            }
            serialNumber++;
            var info = new ArchiveInfo("", serialNumber, 1, SnapshotArchive.VERSION, "dc1", "n1", clusterId);
            SnapshotArchive.write(info, State.empty(), Fsm.TABLES, out);
            List<Long> kept = expected.computeIfAbsent(clusterId, _ -> new ArrayList<>());
            kept.add(serialNumber);
            if (kept.size() > retain) {
                kept.removeFirst();
            }
        }
    }

    static LongStream seeds() {
        long first = Long.getLong("registry.seed", 1);
        return LongStream.range(first, first + 5);
    }

    @ParameterizedTest
    @MethodSource("seeds")
    void keepsTheLastSnapshotsOfEveryCluster(long seed) throws Exception {
        var random = new Random(seed);
        retain = 1 + random.nextInt(3);
        List<Server> servers = List.of(new Server(), new Server(), new Server());
        for (int step = 0; step < STEPS; step++) {
            Server server = servers.get(random.nextInt(servers.size()));
            switch (random.nextInt(12)) {
                case 0, 1 -> server.scheduler = server.newScheduler();
                // The server has lost its data, or was recovered with peers.json.
                case 2 -> server.clusterId = "first-" + step;
                case 3 -> server.clusterId = servers.get(random.nextInt(servers.size())).clusterId;
                case 4 -> server.clusterId = "";
                case 5 -> server.clock.setNow(START.plus(Duration.ofDays(random.nextInt(-9, 9))));
                default ->
                    servers.forEach(each -> each.clock.setNow(each.clock.now().plus(INTERVAL)));
            }
            server.isDiskFull = random.nextInt(10) == 0;

            boolean hasAttempted = !(server.scheduler.saveIfDue() instanceof NotDue);

            assertThat(stored()).as("seed %d, step %d", seed, step).isEqualTo(expected);
            if (server.clusterId.isEmpty()) {
                assertThat(hasAttempted).as("a server without a cluster saves").isFalse();
            }
        }
        assertThat(expected).hasSizeGreaterThan(1);
        assertThat(serialNumber)
                .isGreaterThan(expected.values().stream().mapToLong(List::size).sum());
    }

    @Test
    void snapshotsHaveTheirOwnTimeAfterClockWasAhead() throws Exception {
        retain = 3;
        var server = new Server();
        var store = new SnapshotStore(new SnapshotAgentConfig(INTERVAL, retain, dir, ""), dir);
        server.scheduler.saveIfDue();
        server.clock.setNow(START.plus(Duration.ofDays(365)));
        server.scheduler.saveIfDue();

        for (int i = 1; i <= 2; i++) {
            Instant now = START.plus(INTERVAL.multipliedBy(i));
            server.clock.setNow(now);
            server.scheduler.saveIfDue();

            assertThat(store.newestFile(Optional.empty(), now).orElseThrow())
                    .hasFileName("consul-" + now.getEpochSecond() + "000000000-first.snap");
            assertThat(server.newScheduler().saveIfDue()).isInstanceOf(NotDue.class);
        }
        assertThat(stored().get("first")).containsExactly(2L, 3L, 4L);
    }

    @ParameterizedTest
    @ValueSource(strings = {"1970-01-01T00:00:00Z", "2026-01-01T01:30:00Z"})
    void keepsAndRecommendsTheLastSnapshotsWhileClockIsBehind(Instant behind) throws Exception {
        retain = 4;
        var server = new Server();
        var store = new SnapshotStore(new SnapshotAgentConfig(INTERVAL, retain, dir, ""), dir);
        saveHourly(server, START, 4);
        assertThat(store.newestFile(Optional.empty(), behind))
                .isPresent()
                .isEqualTo(store.newestFile(Optional.empty(), server.clock.now()));

        saveHourly(server, behind, 1);
        assertThat(stored().get("first")).containsExactly(2L, 3L, 4L, 5L);
        saveHourly(server, START.plus(Duration.ofDays(1)), 1);
        assertThat(stored().get("first")).containsExactly(3L, 4L, 5L, 6L);
    }

    @Test
    void keepsTheLastSnapshotsAfterIndexWasReverted() throws Exception {
        retain = 3;
        var server = new Server();
        serialNumber = 100;
        saveHourly(server, START, 3);

        serialNumber = 0;
        saveHourly(server, START.plus(Duration.ofDays(1)), 2);

        assertThat(stored().get("first")).containsExactly(1L, 2L, 103L);
    }

    @Test
    void deletesDamagedSnapshotByItsTime() throws Exception {
        retain = 2;
        var server = new Server();
        Path damaged = Files.writeString(dir.resolve("consul-1-first.snap"), "damaged");

        saveHourly(server, START, 1);
        assertThat(damaged).exists();
        saveHourly(server, START.plus(INTERVAL), 1);
        assertThat(damaged).doesNotExist();
    }

    private static void saveHourly(Server server, Instant start, int count) throws InterruptedException {
        for (int i = 0; i < count; i++) {
            server.clock.setNow(start.plus(INTERVAL.multipliedBy(i)));
            assertThat(server.scheduler.saveIfDue()).isInstanceOf(Saved.class);
        }
    }

    @Test
    void snapshotOfAnotherClusterDoesNotPostponeTheFirstSnapshot() throws Exception {
        retain = 1;
        var server = new Server();
        server.scheduler.saveIfDue();

        server.clusterId = "second";
        server.scheduler.saveIfDue();
        server.clusterId = "third";
        server.newScheduler().saveIfDue();

        assertThat(stored()).containsOnlyKeys("first", "second", "third");
    }

    @Test
    void recommendsOnlySnapshotsOfTheSameClusterUnlessItIsUnknown() throws Exception {
        retain = 1;
        var server = new Server();
        server.scheduler.saveIfDue();
        server.clusterId = "second";
        server.clock.setNow(START.plus(INTERVAL));
        server.scheduler.saveIfDue();
        var store = new SnapshotStore(new SnapshotAgentConfig(INTERVAL, retain, dir, ""), dir);

        assertThat(store.newestFile(Optional.of("first"), server.clock.now()).orElseThrow())
                .asString()
                .endsWith("-first.snap");
        assertThat(store.newestFile(Optional.of("third"), server.clock.now())).isEmpty();
        assertThat(store.newestFile(Optional.empty(), server.clock.now()))
                .isPresent()
                .isEqualTo(store.newestFile(Optional.of("second"), server.clock.now()));
    }

    /** Reads the serial numbers from the archives, in ascending order. */
    private Map<String, List<Long>> stored() throws IOException {
        Map<String, List<Long>> stored = new HashMap<>();
        try (var files = Files.list(dir)) {
            for (Path file : files.toList()) {
                try (InputStream in = Files.newInputStream(file)) {
                    ArchiveInfo info = SnapshotArchive.inspect(in).info();
                    stored.computeIfAbsent(info.clusterId(), _ -> new ArrayList<>())
                            .add(info.index());
                }
            }
        }
        stored.values().forEach(Collections::sort);
        return stored;
    }
}
