package registry.server.identity;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.LongStream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import registry.server.identity.IdentitySimulation.Bug;
import registry.testsupport.Prerequisites;

/**
 * Replays sequences of {@link IdentitySimulationTest} against real processes of registry and of Consul, with
 * {@code dev/test/replay-identity.py}. A sequence takes a few minutes. {@code -Dregistry.seed} sets the first seed, and
 * {@code -Dregistry.replays} the number of sequences.
 */
@Tag("soak")
class IdentityReplayTest {
    private static final Path STEPS_DIRECTORY = Path.of("target", "identity-replay");

    private static String consul = "";

    private record Result(int exit, String output) {}

    @BeforeAll
    static void findConsul() throws Exception {
        Result found = run("sh", "../dev/install/consul.sh");
        Prerequisites.require(found.exit() == 0, "Consul binary is not available: " + found.output());
        consul = found.output().lines().toList().getLast();
    }

    static LongStream seeds() {
        long first = Long.getLong("registry.seed", 1);
        int minutes = Integer.getInteger("registry.minutes", 1);
        int count = Integer.getInteger("registry.replays", Math.max(2, minutes / 2));
        return LongStream.range(first, first + count);
    }

    @ParameterizedTest
    @MethodSource("seeds")
    void registrySurvivesWhatConsulSurvives(long seed) throws Exception {
        var world = new IdentitySimulation(seed, Bug.NONE);
        new SimulatedOperator(world).runSequence();
        List<String> steps = world.steps.lines();
        Path file = Files.write(Files.createDirectories(STEPS_DIRECTORY).resolve(seed + ".txt"), steps);

        Result replay =
                run("../dev/test/replay-identity.py", "../target/registry/bin/registry", consul, file.toString());

        System.out.print(replay.output());
        assertThat(replay.exit())
                .as("-Dregistry.seed=%d\n%s\n%s", seed, String.join("\n", steps), replay.output())
                .isZero();
    }

    private static Result run(String... command) throws IOException, InterruptedException {
        Process process = new ProcessBuilder(command).redirectErrorStream(true).start();
        try (var reader = process.inputReader()) {
            String output = reader.readAllAsString();
            return new Result(process.waitFor(), output);
        } finally {
            process.destroyForcibly();
        }
    }
}
