package registry.it.storage;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Random;
import java.util.function.IntPredicate;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.CrashableDisk;
import registry.it.fixture.Soak;

/** Tests that every acknowledged write survives a power loss, which discards all data that was not fsynced. */
final class PowerLossIT {
    private static final int DISK_MEBIBYTES = 512;

    @Test
    void restartsWithAcknowledgedWritesAfterPowerLoss() throws Exception {
        simulatePowerLosses(0, 0, 1, 1);
    }

    @Tag("soak")
    @Test
    void keepsAcknowledgedWritesAfterManyPowerLosses() throws Exception {
        IntPredicate hasNextRound = Soak.rounds();
        for (int round = 0; hasNextRound.test(round); round++) {
            simulatePowerLosses(round, 1, 1, 6);
        }
    }

    /** Verifies that the simulation really discards data that was not fsynced. */
    @Test
    void simulatedPowerLossKeepsOnlyFsyncedData() throws Exception {
        try (CrashableDisk disk = CrashableDisk.ofMebibytes(16)) {
            Path synced = Files.writeString(disk.directory().resolve("synced"), "here");
            try (var file = FileChannel.open(synced, StandardOpenOption.WRITE)) {
                file.force(true);
            }
            Files.writeString(disk.directory().resolve("unsynced"), "gone");
            disk.cutPowerWith(() -> {});
            assertThat(disk.directory().resolve("synced")).hasContent("here");
            assertThat(disk.directory().resolve("unsynced")).doesNotExist();
        }
    }

    /**
     * Simulates power losses during startup, after the first writes, and under load.
     *
     * @param beforeReady the number of power losses during startup. Each happens on a new disk, at a random time within
     *     one second of the process start.
     * @param firstWrites the number of power losses right after a new node's first writes. Each happens on a new disk.
     * @param underLoad the number of consecutive power losses of one node under load
     */
    private static void simulatePowerLosses(int round, int beforeReady, int firstWrites, int underLoad)
            throws Exception {
        long seed = Long.getLong("registry.seed", 1) + round;
        var random = new Random(seed);
        int acknowledged = 0;
        for (int i = 0; i < beforeReady; i++) {
            int delayMillis = random.nextInt(1_000);
            acknowledged += runOnNewDisk(
                    1,
                    seed,
                    (agent, load) ->
                            await().pollDelay(delayMillis, MILLISECONDS).until(() -> true));
        }
        for (int i = 0; i < firstWrites; i++) {
            acknowledged += runOnNewDisk(
                    1,
                    seed,
                    (agent, load) -> await().pollDelay(0, MILLISECONDS)
                            .pollInterval(2, MILLISECONDS)
                            .until(() -> load.acknowledged() >= 5));
        }
        acknowledged += runOnNewDisk(underLoad, seed, (agent, load) -> load.awaitMore(200 + random.nextInt(400)));
        System.out.printf(
                "power loss: %d losses, %d of them on a new node, %d writes acknowledged, 0 lost, seed %d%n",
                beforeReady + firstWrites + underLoad, beforeReady + firstWrites, acknowledged, seed);
    }

    /** A callback that blocks until the power should be cut. */
    private interface Trigger {
        void await(AgentProcess agent, RegistrationLoad load) throws Exception;
    }

    /**
     * Starts a node on a new disk, writes to it continuously, and cuts the power {@code cuts} times. Returns the number
     * of acknowledged writes.
     */
    private static int runOnNewDisk(int cuts, long seed, Trigger trigger) throws Exception {
        try (CrashableDisk disk = CrashableDisk.ofMebibytes(DISK_MEBIBYTES);
                AgentProcess agent = AgentProcess.agent()
                        .dataDir(disk.directory().resolve("data"))
                        .prepare();
                var load = new RegistrationLoad(agent)) {
            agent.spawn();
            for (int cut = 1; cut <= cuts; cut++) {
                load.start();
                trigger.await(agent, load);
                disk.cutPower(agent);
                load.stop();
                agent.restart();
                String description = "acknowledged writes missing after power loss %d, seed %d\n%s"
                        .formatted(cut, seed, agent.logTail());
                // An agent acknowledges a service registration even if there is no leader yet.
                // Such a service reaches the catalog through anti-entropy after the restart.
                await().pollDelay(0, MILLISECONDS)
                        .untilAsserted(
                                () -> assertThat(load.missing()).as(description).isEmpty());
                assertThat(agent.log())
                        .as("agent log after power loss %d, seed %d", cut, seed)
                        .doesNotContain("not readable");
            }
            agent.kill();
            return load.acknowledged();
        }
    }
}
