package registry.server.faults;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Verifies that Raft's guarantees hold under random faults. {@code -Dregistry.seed} selects the random seed. */
class FaultRunTest {
    @TempDir
    Path tmp;

    private long seed = Long.getLong("registry.seed", 1);

    private void assertInvariantsHold(int servers, Duration duration) {
        Path directory = tmp.resolve("run-" + seed);
        assertThat(FaultRun.run(directory, servers, seed, duration))
                .as("seed %d", seed)
                .isEmpty();
        seed++;
    }

    @Test
    @Tag("verify")
    void invariantsHoldWithThreeServers() {
        assertInvariantsHold(3, Duration.ofSeconds(10));
    }

    @Tag("soak")
    @Test
    void invariantsHoldOverManyRuns() {
        Duration total = Duration.ofMinutes(Integer.getInteger("registry.minutes", 1));
        for (long startNanos = System.nanoTime(); System.nanoTime() - startNanos < total.toNanos(); ) {
            assertInvariantsHold(3, Duration.ofSeconds(20));
            assertInvariantsHold(5, Duration.ofSeconds(20));
        }
    }
}
