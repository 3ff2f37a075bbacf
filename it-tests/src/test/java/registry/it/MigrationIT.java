package registry.it;

import static org.assertj.core.api.Assertions.assertThat;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Runs the commands in docs/guides/migrate-from-consul.md in order, on a single server that starts
 * from a data directory written by Consul. The {@code consul} and {@code systemctl} commands are
 * simulated.
 */
final class MigrationIT {
    private static final Path FILES = Path.of("../consul-data/src/test/resources/consul");
    private static final Pattern BLOCK = Pattern.compile("```sh\n(.*?)```", Pattern.DOTALL);

    @TempDir private Path dir;

    private static List<String> commands() throws Exception {
        String page = Files.readString(Path.of("../docs/guides/migrate-from-consul.md"));
        List<String> commands = new ArrayList<>();
        BLOCK.matcher(page)
                .results()
                .map((MatchResult block) -> block.group(1))
                .forEach(block -> block.lines().forEach(commands::add));
        return commands;
    }

    @Test
    void everyDocumentedCommandSucceeds() throws Exception {
        Launcher.Result unpacked =
                Launcher.run(
                        List.of(
                                "tar",
                                "-xzf",
                                FILES.resolve("plain-data-dir.tar.gz").toString(),
                                "-C",
                                dir.toString()),
                        Map.of(),
                        "");
        assertThat(unpacked.exit()).as(unpacked.err()).isZero();
        Path etc = Files.createDirectory(dir.resolve("consul.d"));
        Files.writeString(etc.resolve("consul.hcl"), "data_dir = \"" + dir.resolve("plain") + "\"");
        Files.writeString(etc.resolve("web.json"), "{\"service\":{\"name\":\"file\",\"port\":80}}");
        int executed = 0;
        try (AgentProcess agent =
                AgentProcess.agent()
                        .dataDir(dir.resolve("plain"))
                        .arguments("-config-dir", etc.toString())
                        .prepare()) {
            for (String command : commands()) {
                String localCommand =
                        command.replace("/etc/consul.d", etc.toString())
                                .replace("/opt/consul", dir.resolve("plain").toString());
                run(agent, List.of(localCommand.split(" ")));
                executed++;
            }
            assertThat(executed).isGreaterThan(15);
            assertThat(agent.log())
                    .contains("imported registrations from Consul: services=1 checks=1");
        }
    }

    private void run(AgentProcess agent, List<String> args) throws Exception {
        switch (String.join(" ", args)) {
            case "systemctl enable --now registry" -> {
                if (!agent.isAlive()) {
                    agent.restart();
                }
            }
            case "systemctl disable --now registry" -> {
                agent.signal("TERM");
                agent.awaitExit(WAIT_TIMEOUT);
            }
            case "systemctl enable --now consul", "systemctl disable --now consul" -> {}
            case "consul snapshot save before.snap", "consul snapshot save consul.snap" ->
                    Files.copy(
                            FILES.resolve("plain.snap"),
                            dir.resolve(args.getLast()),
                            StandardCopyOption.REPLACE_EXISTING);
            case "consul snapshot restore back.snap" ->
                    assertThat(registry(agent, List.of("snapshot", "inspect", "back.snap")))
                            .containsPattern("Made by +Consul")
                            .containsPattern("KVS +308 ");
            default -> {
                assertThat(args.getFirst()).as("command of %s", args).isEqualTo("registry");
                assertThat(registry(agent, args.subList(1, args.size()))).isNotBlank();
            }
        }
    }

    /** Runs a {@code registry} command, asserts that it succeeds, and returns its output. */
    private String registry(AgentProcess agent, List<String> args) {
        List<String> command = new ArrayList<>(List.of(Launcher.registry().toString()));
        args.forEach(arg -> command.add(arg.endsWith(".snap") ? dir.resolve(arg).toString() : arg));
        Launcher.Result result =
                Launcher.run(command, Map.of("CONSUL_HTTP_ADDR", agent.http()), "");
        assertThat(result.exit()).as("%s: %s", args, result.all()).isZero();
        return result.out();
    }
}
