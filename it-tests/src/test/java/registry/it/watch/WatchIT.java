package registry.it.watch;

import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Launcher;
import registry.it.fixture.SharedAgentExtension;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;

/**
 * Tests {@code registry watch}. Without a handler, the command prints the current result and exits. With a handler, it
 * runs the handler for the initial result and again after each change.
 */
@ExtendWith(SharedAgentExtension.class)
final class WatchIT {
    private static final ObjectMapper JSON = new ObjectMapper();

    private final AgentProcess agent;
    private final List<Process> running = new ArrayList<>();

    @TempDir
    private Path directory;

    WatchIT(AgentProcess agent) {
        this.agent = agent;
    }

    @AfterEach
    void stop() throws Exception {
        for (Process process : running) {
            process.destroyForcibly().waitFor();
        }
        agent.send("DELETE", "/v1/kv/watched?recurse", "");
    }

    @ParameterizedTest
    @CsvSource({
        "-type=services, consul",
        "-type=nodes, n1",
        "-type=service -service=consul, \"Service\": \"consul\"",
        "-type=checks -state=any, serfHealth"
    })
    void printsFirstResultWithoutHandler(String arguments, String expected) throws Exception {
        String[] args = ("watch -http-addr=" + agent.http() + " " + arguments).split(" ");
        Launcher.Result result = agent.cli(args);
        assertThat(result.exit()).as(result.all()).isZero();
        assertThat(JSON.readTree(result.out()).isEmpty()).isFalse();
        assertThat(result.out()).contains(expected);
        assertThat(result.out())
                .as("indented by four spaces")
                .contains("\n    ")
                .endsWith("\n");
    }

    @Test
    void passesEachChangeAndIndexToHandler() throws Exception {
        Path seen = directory.resolve("seen");
        Path handler = script("echo \"$CONSUL_INDEX $(cat)\" >>" + seen);
        Process watch = watch("-type=key", "-key=watched/key", handler.toString());
        await().untilAsserted(() -> assertThat(lines(seen)).hasSize(1));
        assertThat(lines(seen).getFirst()).endsWith(" null");

        agent.put("/v1/kv/watched/key", "one");
        await().untilAsserted(() -> assertThat(lines(seen)).hasSize(2));
        agent.put("/v1/kv/watched/key", "two");
        await().untilAsserted(() -> assertThat(lines(seen)).hasSize(3));
        String last = lines(seen).getLast();
        JsonNode pair = JSON.readTree(last.substring(last.indexOf(' ')));
        assertThat(pair.get("Value").asString()).isEqualTo("dHdv");
        assertThat(last).startsWith(pair.get("ModifyIndex").asString() + " ");
        assertThat(watch.isAlive()).isTrue();

        watch.destroy();
        assertThat(Launcher.awaitExit(watch, WAIT_TIMEOUT))
                .as("status after SIGTERM")
                .isZero();
    }

    @ParameterizedTest
    @CsvSource({"-keep-running=false", "-keep-running"})
    void terminatesRunningHandlerAndStartsNoOtherWhenStopped(String flag) throws Exception {
        Path seen = directory.resolve("seen");
        Path handler = script(
                "trap 'echo stopped >>%1$s; exit 1' TERM; sleep 600 & echo started >>%1$s; wait".formatted(seen));
        Process watch = watch(flag, "-type=key", "-key=watched/key", handler.toString());
        await().untilAsserted(() -> assertThat(lines(seen)).containsExactly("started"));
        List<ProcessHandle> descendants = watch.descendants().toList();
        try {
            agent.put("/v1/kv/watched/key", "pending");

            watch.toHandle().destroy();

            assertThat(Launcher.awaitExit(watch, WAIT_TIMEOUT)).isZero();
            assertThat(lines(seen)).containsExactly("started", "stopped");
            assertThat(log()).isEmpty();
        } finally {
            descendants.forEach(ProcessHandle::destroyForcibly);
        }
    }

    @Test
    void eventHandlerReceivesEmptyListAndThenOnlyNewEvents() throws Exception {
        Path seen = directory.resolve("seen");
        String past = fireEvent();
        watch("-type=event", "-name=watched", script("cat >>" + seen).toString());
        await().untilAsserted(() -> assertThat(lines(seen)).containsExactly("[]"));

        String next = fireEvent();

        await().untilAsserted(() -> assertThat(lines(seen)).hasSize(2));
        assertThat(lines(seen).getLast()).contains(next).doesNotContain(past);
        assertThat(agent.cli("watch", "-type=event", "-name=watched").out())
                .as("without a handler")
                .contains(past, next);
    }

    /** Fires an event, and returns its ID once the agent lists it. */
    private String fireEvent() throws Exception {
        String id =
                JSON.readTree(agent.put("/v1/event/fire/watched", "")).get("ID").asString();
        await().until(() -> agent.get("/v1/event/list").text().contains(id));
        return id;
    }

    @Test
    void exitsWhenHandlerFails() throws Exception {
        Process watch =
                watch("-type=keyprefix", "-prefix=watched/", script("exit 9").toString());
        assertThat(watch.waitFor(WAIT_TIMEOUT.toSeconds(), SECONDS)).isTrue();
        assertThat(watch.exitValue()).isEqualTo(1);
        assertThat(log()).contains("Error executing handler: exit status 9");
    }

    @Test
    void continuesAfterHandlerFailureWithKeepRunning() throws Exception {
        Path seen = directory.resolve("seen");
        Process watch = watch(
                "-keep-running",
                "-type=keyprefix",
                "-prefix=watched/",
                script("echo x >>" + seen + "; exit 9").toString());
        await().untilAsserted(() -> assertThat(lines(seen)).hasSize(1));
        agent.put("/v1/kv/watched/key", "one");
        await().untilAsserted(() -> assertThat(lines(seen)).hasSize(2));
        assertThat(watch.isAlive()).isTrue();
    }

    @Test
    void configuredHandlerRunsOnHostWithoutBinCat() throws Exception {
        String hideCat = "cp /bin/cat $0 && mount --bind /dev/null /bin/cat && exec \"$@\"";
        List<String> prefix = List.of("unshare", "-rm", "sh", "-c", hideCat, directory.toString());
        assumeTrue(Launcher.run(prefix, Map.of(), "").exit() == 0, "mount namespaces are not available");
        Path finished = directory.resolve("finished");
        // The output exceeds the capacity of a pipe.
        var watch = Map.of("type", "nodes", "handler", "seq 200000 && touch " + finished);
        try (AgentProcess isolated = AgentProcess.agent()
                .commandPrefix(prefix)
                .environment("PATH", directory + ":" + System.getenv("PATH"))
                .with("watches", List.of(watch))
                .start()) {
            await().failFast(() -> isolated.log().contains("Failed to run watch handler"))
                    .until(() -> Files.exists(finished));
        }
    }

    private Process watch(String... arguments) throws IOException {
        var command = new ArrayList<>(List.of(Launcher.registry().toString(), "watch", "-http-addr=" + agent.http()));
        command.addAll(List.of(arguments));
        var builder = new ProcessBuilder(command)
                .redirectErrorStream(true)
                .redirectOutput(directory.resolve("log").toFile());
        Launcher.removeConsulVariables(builder);
        Process process = builder.start();
        running.add(process);
        return process;
    }

    private String log() throws IOException {
        return Files.readString(directory.resolve("log"));
    }

    private Path script(String body) throws IOException {
        Path file = Files.writeString(directory.resolve("handler"), "#!/bin/sh\n" + body + "\n");
        assertThat(file.toFile().setExecutable(true)).isTrue();
        return file;
    }

    private static List<String> lines(Path file) throws IOException {
        return Files.exists(file) ? Files.readAllLines(file) : List.of();
    }
}
