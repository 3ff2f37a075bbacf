package registry.consul;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Random;
import java.util.TreeMap;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Fuzz tests that import randomly corrupted files. Each import must either succeed or throw an {@code IOException} with
 * a message.
 */
class DamagedDataTest {
    private static final int ROUNDS = Integer.getInteger("registry.property.damages", 150);

    private static final long SEED = Long.getLong("registry.seed", 18);

    @TempDir
    private Path dir;

    /**
     * An attempt to import corrupt data. The attempt may succeed or throw an {@code IOException}. Any other exception
     * fails the test.
     */
    private interface Attempt {
        void run() throws IOException;
    }

    private static boolean succeeds(int round, Attempt attempt) {
        try {
            attempt.run();
            return true;
        } catch (IOException e) {
            assertThat(e.getMessage()).as("round %d", round).isNotBlank();
            return false;
        } catch (RuntimeException | StackOverflowError | OutOfMemoryError e) {
            throw new AssertionError("round " + round, e);
        }
    }

    private static byte[] corrupt(byte[] original, Random random) {
        byte[] corrupted = original.clone();
        for (int n = 1 + random.nextInt(3); n > 0; n--) {
            corrupted[random.nextInt(corrupted.length)] = (byte) random.nextInt(256);
        }
        return corrupted;
    }

    @Test
    @Tag("verify")
    void throwsOnlyIoExceptionForCorruptRaftLog() throws Exception {
        Path data = ConsulFiles.dataDir("plain", dir);
        Path log = data.resolve("raft/raft.db");
        try (var snapshots = Files.walk(data.resolve("raft/snapshots"))) {
            for (Path file : snapshots.filter(Files::isRegularFile).toList()) {
                Files.delete(file);
            }
        }
        byte[] original = Files.readAllBytes(log);
        var random = new Random(SEED);
        int successes = 0;
        for (int round = 0; round < ROUNDS; round++) {
            Files.write(log, corrupt(original, random));
            successes += succeeds(round, () -> ConsulFiles.convert(data)) ? 1 : 0;
        }
        assertThat(successes).isPositive();
    }

    @Test
    void throwsOnlyIoExceptionForCorruptStateFile() throws Exception {
        byte[] original = ConsulFiles.state(ConsulFiles.archive("plain"));
        var random = new Random(SEED);
        int successes = 0;
        for (int round = 0; round < ROUNDS; round++) {
            byte[] corrupted = corrupt(original, random);
            successes += succeeds(round, () -> {
                        var rows = new SnapshotImporter(1, "dc1", new TreeMap<String, Integer>());
                        StateFile.read(
                                new ByteArrayInputStream(corrupted), (type, value, bytes) -> rows.add(type, value));
                        rows.finish();
                    })
                    ? 1
                    : 0;
        }
        assertThat(successes).isBetween(1, ROUNDS - 1);
    }
}
