package registry.it;

import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.IntPredicate;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/**
 * Sends the same random calls to this agent and to a real Consul, and compares the responses and
 * the resulting state. {@code dev/consul.sh} provides the Consul binary.
 */
@Execution(ExecutionMode.CONCURRENT)
final class RandomCallsIT {
    private static String consul = "";

    @BeforeAll
    static void findConsul() {
        Launcher.Result found = Launcher.run(List.of("sh", "../dev/consul.sh"), Map.of(), "");
        assumeTrue(found.exit() == 0, "Consul binary is not available: " + found.err());
        consul = found.out().strip();
    }

    @Test
    void ofAServer(@TempDir Path folder) throws Exception {
        compare(folder, "--count", "120", "--minutes", "0.4");
    }

    @Test
    void ofAClientAgent(@TempDir Path folder) throws Exception {
        compare(folder, "--count", "80", "--minutes", "0.3", "--seed", "1001", "--client");
    }

    /** Add any failing sequence that this test prints to {@code sequences.txt}, unchanged. */
    @Tag("soak")
    @Test
    void withNewSeeds(@TempDir Path folder) throws Exception {
        long seed = Long.getLong("registry.seed", 1) * 100_000;
        IntPredicate more = Soak.rounds();
        for (int round = 0; more.test(round); round++) {
            String first = Long.toString(seed + 10_000L * round);
            compare(folder, "--minutes", "5", "--seed", first);
            compare(folder, "--minutes", "5", "--seed", first, "--client");
        }
    }

    private static void compare(Path folder, String... options) throws Exception {
        var arguments = new ArrayList<>(List.of(consul, Launcher.registry().toString()));
        arguments.addAll(List.of(options));
        String said =
                ConformanceIT.python(
                        folder, Map.of(), 0, "random_calls.py", arguments.toArray(String[]::new));
        System.out.println(said.lines().toList().getLast());
    }
}
