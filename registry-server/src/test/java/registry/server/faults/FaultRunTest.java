package registry.server.faults;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Verifies that Raft's guarantees hold under random faults. {@code -Dregistry.seed} selects the
 * random seed.
 */
class FaultRunTest {
    @TempDir Path tmp;

    private long seed = Long.getLong("registry.seed", 1);

    private void assertPromisesKept(int servers, Duration time) {
        Path folder = tmp.resolve("run-" + seed);
        assertThat(FaultRun.run(folder, servers, seed, time)).as("seed %d", seed).isEmpty();
        seed++;
    }

    @Test
    void threeServersKeepTheirPromises() {
        assertPromisesKept(3, Duration.ofSeconds(10));
    }

    @Tag("soak")
    @Test
    void manyRunsBreakNothing() {
        Duration all = Duration.ofMinutes(Integer.getInteger("registry.minutes", 20));
        for (long begun = System.nanoTime(); System.nanoTime() - begun < all.toNanos(); ) {
            assertPromisesKept(3, Duration.ofSeconds(20));
            assertPromisesKept(5, Duration.ofSeconds(20));
        }
    }
}
