package registry.it.compatibility;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.MINUTES;
import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.it.fixture.Launcher;

/**
 * Tests unmodified third-party Java clients against an agent with ACLs enabled. This test covers only client libraries
 * that Maven can download. {@code make interop} covers all clients.
 */
@Tag("soak")
final class InteropIT {
    private static final List<String> CLIENTS = List.of("kiwiproject", "ecwid", "vertx");

    @TempDir
    private Path directory;

    @Test
    void thirdPartyClientsWorkUnmodified() throws Exception {
        var command = new ArrayList<>(List.of("dev/test/interop.sh"));
        command.addAll(CLIENTS);
        Path output = directory.resolve("interop.log");
        var builder = new ProcessBuilder(command)
                .directory(Path.of("..").toFile())
                .redirectErrorStream(true)
                .redirectOutput(output.toFile());
        builder.environment().put("INTEROP_OVER", "acl");
        Launcher.addJavaOptions(builder);
        Process run = builder.start();
        try {
            assertThat(run.waitFor(5, MINUTES)).as("script exited").isTrue();
        } finally {
            // Send SIGTERM instead of SIGKILL, so that the script can stop the agent that it started.
            run.destroy();
        }
        String log = Files.readString(output, UTF_8);
        assertThat(run.exitValue()).as(log).isZero();
        for (String client : CLIENTS) {
            assertThat(log).containsPattern("(?m)^" + client + " +passed");
        }
    }
}
