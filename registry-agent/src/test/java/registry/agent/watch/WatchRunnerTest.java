package registry.agent.watch;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAKEUP_TIMEOUT;

import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.agent.config.WatchDefinition;
import registry.api.json.Json;
import registry.common.tls.ClientTls;

class WatchRunnerTest {
    @TempDir private Path directory;
    private FakeAgent agent;
    private WatchRunner watchRunner;

    private final Map<String, String> rows = new ConcurrentHashMap<>();

    /** An in-memory store. */
    private final WatchStore store =
            new WatchStore() {
                @Override
                public @Nullable String seen(String watch) {
                    return rows.get(watch);
                }

                @Override
                public void saveSeen(String watch, String seen) {
                    rows.put(watch, seen);
                }

                @Override
                public void keepWatches(Set<String> watches) {
                    rows.keySet().retainAll(watches);
                }
            };

    @BeforeEach
    void start() throws IOException {
        agent = new FakeAgent();
        watchRunner = new WatchRunner(agent.uri(), ClientTls.DEFAULT, "dc1", store, _ -> {});
    }

    @AfterEach
    void stop() {
        watchRunner.close();
        agent.close();
    }

    private static WatchDefinition watch(String json) {
        var parameters = (ObjectNode) Json.tree(json.getBytes(StandardCharsets.UTF_8));
        return new WatchDefinition(parameters.path("type").asText(), parameters);
    }

    private WatchDefinition appending(String file) {
        return watch(
                "{\"type\": \"services\", \"args\": [\"/bin/sh\", \"-c\", \"{ echo $CONSUL_INDEX; cat; } >> %s\"]}"
                        .formatted(directory.resolve(file)));
    }

    private String text(String file) throws IOException {
        Path path = directory.resolve(file);
        return Files.exists(path) ? Files.readString(path) : "";
    }

    @Test
    void passesJsonAndIndexToCommand() {
        agent.set(3, 200, "{\"web\": []}");
        watchRunner.reload(List.of(appending("a")));
        await().untilAsserted(() -> assertThat(text("a")).isEqualTo("3\n{\"web\":[]}\n"));
        agent.set(4, 200, "{\"db\": []}");
        await().untilAsserted(
                        () -> assertThat(text("a")).isEqualTo("3\n{\"web\":[]}\n4\n{\"db\":[]}\n"));
    }

    @Test
    void runsLegacyHandlerInShell() {
        watchRunner.reload(
                List.of(
                        watch(
                                "{\"type\": \"services\", \"handler\": \"cat > %s; exit 1\"}"
                                        .formatted(directory.resolve("h")))));
        await().untilAsserted(() -> assertThat(text("h")).isEqualTo("{}\n"));
        agent.set(4, 200, "{\"x\": []}");
        await().untilAsserted(() -> assertThat(text("h")).isEqualTo("{\"x\":[]}\n"));
    }

    @Test
    void callsHttpHandler() {
        agent.set(3, 200, "{\"web\": []}");
        watchRunner.reload(
                List.of(
                        watch(
                                "{\"type\": \"services\", \"handler_type\": \"http\", \"http_handler_config\": {\"path\": \"%s/hook\", \"method\": \"PUT\", \"header\": {\"x\": [\"y\"]}}}"
                                        .formatted(agent.uri()))));
        await().untilAsserted(() ->
                assertThat(agent.requests()).contains("/hook registry 3 {\"web\":[]}"));
    }

    @Test
    void keepsUnchangedWatchesRunningOnReload() {
        watchRunner.reload(List.of(appending("a"), appending("b")));
        await().untilAsserted(() -> assertThat(text("a") + text("b")).isEqualTo("1\n{}\n1\n{}\n"));
        watchRunner.reload(List.of(appending("a"), appending("c")));
        await().untilAsserted(() -> assertThat(text("c")).isEqualTo("1\n{}\n"));
        agent.set(2, 200, "{\"x\": []}");
        await().untilAsserted(() -> assertThat(text("a")).isEqualTo("1\n{}\n2\n{\"x\":[]}\n"));
        await().untilAsserted(() -> assertThat(text("c")).isEqualTo("1\n{}\n2\n{\"x\":[]}\n"));
        assertThat(directory.resolve("b")).hasContent("1\n{}\n");
    }

    @ParameterizedTest
    @ValueSource(strings = {"keyprefix", "nodes"})
    void callsHandlerAtEveryStartAndStoresNothing(String type) throws IOException {
        WatchDefinition definition =
                watch(
                        """
                        {"type": "%s", "handler": "cat >> %s"}
                        """
                                .formatted(type, directory.resolve("calls")));
        agent.set(3, 200, "[]");

        restartUntilBlocked(definition);
        restartUntilBlocked(definition);

        assertThat(text("calls").lines()).hasSize(2);
        assertThat(rows).isEmpty();
    }

    // The handler of an event may itself restart the agent.
    @Test
    void repeatsNoEventAfterRestartEvenIfItsCallWasInterrupted() throws IOException {
        WatchDefinition definition =
                watch(
                        """
                        {"type": "event", "handler": "cat >> %s; sleep 600"}
                        """
                                .formatted(directory.resolve("calls")));
        agent.set(1, 200, "[]");
        restartUntilBlocked(definition);
        agent.set(2, 200, "[{\"ID\":\"a\"}]");
        await().until(() -> text("calls").endsWith("\n"));
        watchRunner.close();

        agent.set(3, 200, "[{\"ID\":\"a\"},{\"ID\":\"b\"}]");
        watchRunner.reload(List.of(definition));

        await().until(() -> text("calls").contains("b"));
        assertThat(text("calls").lines()).containsExactly("[{\"ID\":\"a\"}]", "[{\"ID\":\"b\"}]");
    }

    @Test
    void forgetsTheStateOfARemovedWatch() {
        agent.set(1, 200, "[]");
        restartUntilBlocked(watch("{\"type\": \"event\", \"handler\": \"true\"}"));
        assertThat(rows).hasSize(1);

        watchRunner.reload(List.of());

        assertThat(rows).isEmpty();
    }

    /** Restarts the runner, and waits until the watch has processed its first result. */
    private void restartUntilBlocked(WatchDefinition definition) {
        watchRunner.close();
        int requestCount = agent.requests().size();
        watchRunner = new WatchRunner(agent.uri(), ClientTls.DEFAULT, "dc1", store, _ -> {});
        watchRunner.reload(List.of(definition));
        await().until(() -> agent.requests().size() == requestCount + 2);
    }

    @Test
    void closeKillsHungHandlerAndItsChildren() throws IOException {
        Path pids = directory.resolve("pids");
        watchRunner.reload(
                List.of(
                        watch(
                                "{\"type\": \"services\", \"args\": [\"/bin/sh\", \"-c\", \"sleep 600 & echo $! $$ > %s; wait\"]}"
                                        .formatted(pids))));
        await().until(() -> text("pids").endsWith("\n"));
        watchRunner.close();
        for (String pid : Files.readString(pids).strip().split(" ")) {
            await().until(() ->
                    ProcessHandle.of(Long.parseLong(pid)).filter(ProcessHandle::isAlive).isEmpty());
        }
    }

    // A command such as "service haproxy reload" leaves a background process that keeps the output
    // pipe open.
    @Test
    void backgroundProcessDoesNotBlockWatch() throws Exception {
        var output = new ArrayList<String>();
        var handler =
                new ScriptWatchHandler(
                        List.of("/bin/sh", "-c", "echo done; sleep 60 & echo $! >&2"), output::add);
        var started = System.nanoTime();
        assertThat(handler.handle(1, JsonNodeFactory.instance.objectNode())).isTrue();
        assertThat(Duration.ofNanos(System.nanoTime() - started)).isLessThan(WAKEUP_TIMEOUT);
        List<String> lines = output.getFirst().lines().toList();
        assertThat(lines.getFirst()).isEqualTo("done");
        ProcessHandle.of(Long.parseLong(lines.get(1))).ifPresent(ProcessHandle::destroy);
    }

    @Test
    void succeedsWhenCommandIgnoresInput() throws Exception {
        var big = JsonNodeFactory.instance.objectNode().put("x", "y".repeat(1 << 20));
        var handler = new ScriptWatchHandler(List.of("/bin/sh", "-c", "exit 0"), text -> {});
        assertThat(handler.handle(1, big)).isTrue();
    }

    @Test
    void reportsFailuresWithGoMessages() {
        var nothing = JsonNodeFactory.instance.objectNode();
        assertThatThrownBy(() ->
                        new ScriptWatchHandler(List.of("nonexistent-program"), null)
                                .handle(1, nothing))
                .hasMessage("exec: \"nonexistent-program\": executable file not found in $PATH");
        assertThatThrownBy(() -> new ScriptWatchHandler(List.of("false"), null).handle(1, nothing))
                .hasMessage("exit status 1");
    }

    @Test
    void failsCommandThatExceedsItsTimeout() {
        var handler =
                new ScriptWatchHandler(List.of("sleep", "600"), _ -> {}, Duration.ofMillis(10));
        assertThatThrownBy(() -> handler.handle(0, Json.mapper().nullNode()))
                .hasMessage("timed out after 10ms");
    }
}
