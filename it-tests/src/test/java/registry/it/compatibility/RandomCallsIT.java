package registry.it.compatibility;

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
import registry.it.fixture.Launcher;
import registry.it.fixture.Soak;
import registry.testsupport.RequiresPrograms;

/**
 * Sends the same random API calls to a registry agent and to a real Consul agent, and compares the responses and the
 * resulting state. {@code dev/install/consul.sh} provides the Consul binary.
 */
@Execution(ExecutionMode.CONCURRENT)
@RequiresPrograms("python3")
final class RandomCallsIT {
    private static String consul = "";

    @BeforeAll
    static void findConsul() {
        consul = Launcher.consul().toString();
    }

    @Test
    void serverMatchesConsul(@TempDir Path directory) throws Exception {
        compare(directory, "--count", "50", "--minutes", "0.4");
    }

    @Test
    void clientAgentMatchesConsul(@TempDir Path directory) throws Exception {
        compare(directory, "--count", "20", "--minutes", "0.3", "--seed", "1001", "--client");
    }

    /**
     * Compares the registry with Consul on call sequences that are generated from new seeds. If this test prints a
     * failing sequence, add that sequence unchanged to {@code sequences.txt}.
     */
    @Tag("soak")
    @Test
    void matchesConsulWithNewSeeds(@TempDir Path directory) throws Exception {
        long seed = Long.getLong("registry.seed", 1) * 100_000;
        IntPredicate hasNextRound = Soak.rounds();
        for (int round = 0; hasNextRound.test(round); round++) {
            String firstSeed = Long.toString(seed + 10_000L * round);
            compare(directory, "--minutes", "5", "--seed", firstSeed);
            compare(directory, "--minutes", "5", "--seed", firstSeed, "--client");
        }
    }

    private static void compare(Path directory, String... options) throws Exception {
        var arguments = new ArrayList<>(List.of(consul, Launcher.registry().toString()));
        arguments.addAll(List.of(options));
        String output =
                ConformanceIT.python(directory, Map.of(), 0, "random_calls.py", arguments.toArray(String[]::new));
        System.out.println(output.lines().toList().getLast());
    }
}
