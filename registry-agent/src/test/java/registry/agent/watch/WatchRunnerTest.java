package registry.agent.watch;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAKEUP_TIMEOUT;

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
import tools.jackson.databind.node.JsonNodeFactory;
import tools.jackson.databind.node.ObjectNode;

class WatchRunnerTest {
    @TempDir
    private Path directory;

    private FakeAgent agent;
    private WatchRunner watchRunner;

    private final Map<String, String> rows = new ConcurrentHashMap<>();

    /** An in-memory store. */
    private final WatchStore store = new WatchStore() {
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
        watchRunner = newRunner();
    }

    @AfterEach
    void stop() {
        watchRunner.close();
        agent.close();
    }

    private WatchRunner newRunner() {
        return new WatchRunner(agent.uri(), ClientTls.DEFAULT, "dc1", store, _ -> {});
    }

    private static WatchDefinition watch(String json) {
        var parameters = (ObjectNode) Json.tree(json.getBytes(StandardCharsets.UTF_8));
        return new WatchDefinition(parameters.path("type").asString(), parameters);
    }

    private WatchDefinition appending(String file) {
        return watch("{\"type\": \"services\", \"args\": [\"/bin/sh\", \"-c\", \"{ echo $CONSUL_INDEX; cat; } >> %s\"]}"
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
        await().untilAsserted(() -> assertThat(text("a")).isEqualTo("3\n{\"web\":[]}\n4\n{\"db\":[]}\n"));
    }

    @Test
    void runsLegacyHandlerInShell() {
        watchRunner.reload(List.of(watch(
                "{\"type\": \"services\", \"handler\": \"cat > %s; exit 1\"}".formatted(directory.resolve("h")))));
        await().untilAsserted(() -> assertThat(text("h")).isEqualTo("{}\n"));
        agent.set(4, 200, "{\"x\": []}");
        await().untilAsserted(() -> assertThat(text("h")).isEqualTo("{\"x\":[]}\n"));
    }

    @Test
    void callsHttpHandler() {
        agent.set(3, 200, "{\"web\": []}");
        watchRunner.reload(List.of(watch(
                "{\"type\": \"services\", \"handler_type\": \"http\", \"http_handler_config\": {\"path\": \"%s/hook\", \"method\": \"PUT\", \"header\": {\"x\": [\"y\"]}}}"
                        .formatted(agent.uri()))));
        await().untilAsserted(() -> assertThat(agent.requests()).contains("/hook registry 3 {\"web\":[]}"));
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
        WatchDefinition definition = watch("""
                        {"type": "%s", "handler": "cat >> %s"}
                        """.formatted(type, directory.resolve("calls")));
        agent.set(3, 200, "[]");

        restartUntilBlocked(definition);
        restartUntilBlocked(definition);

        assertThat(text("calls").lines()).hasSize(2);
        assertThat(rows).isEmpty();
    }

    // The handler of an event may itself restart the agent.
    @Test
    void repeatsNoEventAfterRestartEvenIfItsCallWasInterrupted() throws IOException {
        WatchDefinition definition = watch("""
                        {"type": "event", "handler": "cat >> %s; sleep 600"}
                        """.formatted(directory.resolve("calls")));
        agent.set(1, 200, "[]");
        restartUntilBlocked(definition);
        agent.set(2, 200, "[{\"ID\":\"a\"}]");
        await().until(() -> text("calls").endsWith("\n"));
        watchRunner.close();

        agent.set(3, 200, "[{\"ID\":\"a\"},{\"ID\":\"b\"}]");
        watchRunner = newRunner();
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
        watchRunner = newRunner();
        watchRunner.reload(List.of(definition));
        await().until(() -> agent.requests().size() == requestCount + 2);
    }

    @Test
    void handlerFinishesAfterReloadAndOverlapsItsSuccessor() throws IOException {
        watchRunner.reload(List.of(
                script("echo started >>old; until [ -e go ]; do sleep 0.05; done; seq 100000 && echo finished >>old")));
        awaitLine("old");

        watchRunner.reload(List.of(appending("new")));
        awaitLine("new");
        Files.createFile(directory.resolve("go"));

        await().until(() -> text("old").contains("finished"));
        agent.set(2, 200, "{\"x\": []}");
        await().until(() -> text("new").contains("x"));
        assertThat(text("old").lines()).containsExactly("started", "finished");
    }

    /** The handler reads none of its large input, and exits before its child has cleaned up. */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void closeLetsDescendantsOfHandlerCleanUp(boolean isWatchRemoved) throws IOException {
        agent.set(2, 200, "{\"web\": [\"%s\"]}".formatted("x".repeat(1 << 20)));
        watchRunner.reload(List.of(script("""
                                (trap 'sleep 0.1; echo a; sleep 0.1; echo b && echo >cleaned' TERM
                                 sh -c 'echo >started; exec sleep 600' & wait) &
                                wait
                                """)));
        awaitLine("started");
        if (isWatchRemoved) {
            watchRunner.reload(List.of());
        }

        watchRunner.close();

        assertThat(directory.resolve("cleaned")).exists();
    }

    @Test
    void backgroundProcessReadsInputAndWritesOutputAfterHandlerExits() throws Exception {
        String script = """
                cd %s
                exec 3<&0
                (until [ -e exited ]; do sleep 0.05; done; seq 200000 && wc -c <&3 >count) &
                """.formatted(directory);
        new ScriptWatchHandler(ScriptWatchHandler.inShell(script), _ -> {})
                .handle(0, Json.mapper().valueToTree("y".repeat(200_000)));

        Files.createFile(directory.resolve("exited"));

        awaitLine("count");
        assertThat(text("count")).isEqualTo("200003\n");
    }

    /** Each handler succeeds only if the other one is signaled within the same grace period. */
    @Test
    void handlersShareGracePeriod() {
        String handler = """
                trap 'echo >%1$s.term; until [ -e %2$s.term ]; do sleep 0.05; done; echo >%1$s.done; exit' TERM
                echo >%1$s
                while :; do sleep 0.05; done
                """;
        watchRunner.reload(List.of(script(handler.formatted("a", "b")), script(handler.formatted("b", "a"))));
        awaitLine("a");
        awaitLine("b");

        watchRunner.close();

        assertThat(directory.resolve("a.done")).exists();
        assertThat(directory.resolve("b.done")).exists();
    }

    @Test
    void closeKillsHandlerAndChildThatIgnoreSigterm() throws IOException {
        watchRunner.reload(List.of(script("trap '' TERM; sleep 600 & echo $! $$ >pids; wait")));
        awaitLine("pids");

        watchRunner.close();

        awaitExits("pids");
    }

    // A health watch relies on this when it is stopped.
    @Test
    void interruptKillsCommand() {
        var started = new ArrayList<ProcessHandle>();
        var handler = new ScriptWatchHandler(List.of("sleep", "600"), _ -> {}, null, started::add);
        Thread.currentThread().interrupt();

        assertThatThrownBy(() -> handler.handle(0, Json.mapper().nullNode())).isInstanceOf(InterruptedException.class);

        await().until(() -> !started.getFirst().isAlive());
    }

    @Test
    void closeKillsHandlerThatStartsConcurrently() {
        for (int i = 0; i < 20; i++) {
            int requestCount = agent.requests().size();
            watchRunner = newRunner();
            watchRunner.reload(List.of(watch("{\"type\": \"services\", \"args\": [\"sleep\", \"601\"]}")));
            await().pollInterval(Duration.ofMillis(1))
                    .until(() -> agent.requests().size() > requestCount);
            watchRunner.close();
        }
        await().until(() -> ProcessHandle.current()
                .children()
                .noneMatch(child -> child.info().commandLine().orElse("").endsWith("sleep 601")));
    }

    private WatchDefinition script(String script) {
        ObjectNode parameters = JsonNodeFactory.instance.objectNode().put("type", "services");
        parameters.put("handler", "cd " + directory + "\n" + script);
        return new WatchDefinition("services", parameters);
    }

    private void awaitLine(String file) {
        await().until(() -> text(file).endsWith("\n"));
    }

    private void awaitExits(String pidFile) throws IOException {
        for (String pid : text(pidFile).strip().split(" ")) {
            await().until(() -> ProcessHandle.of(Long.parseLong(pid))
                    .filter(ProcessHandle::isAlive)
                    .isEmpty());
        }
    }

    // A command such as "service haproxy reload" leaves a background process that keeps the output pipe open.
    @Test
    void backgroundProcessDoesNotBlockWatch() throws Exception {
        var output = new ArrayList<String>();
        var handler =
                new ScriptWatchHandler(List.of("/bin/sh", "-c", "echo done; sleep 60 & echo $! >&2"), output::add);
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
        assertThatThrownBy(() -> new ScriptWatchHandler(List.of("nonexistent-program"), null).handle(1, nothing))
                .hasMessage("exec: \"nonexistent-program\": executable file not found in $PATH");
        assertThatThrownBy(() -> new ScriptWatchHandler(List.of("false"), null).handle(1, nothing))
                .hasMessage("exit status 1");
    }

    @Test
    void timesOutWhenUnreadInputExceedsPipeCapacity() {
        var big = JsonNodeFactory.instance.stringNode("y".repeat(2 << 20));
        var handler = new ScriptWatchHandler(List.of("sleep", "60"), _ -> {}, Duration.ofSeconds(1), _ -> {});
        assertThatThrownBy(() -> handler.handle(0, big)).hasMessage("timed out after 1s");
    }

    @Test
    void deliversInputThatExceedsPipeCapacity() throws Exception {
        var output = new ArrayList<String>();
        new ScriptWatchHandler(List.of("wc", "-c"), output::add)
                .handle(0, JsonNodeFactory.instance.stringNode("y".repeat(2_000_000)));
        assertThat(output).containsExactly("2000003\n");
    }

    @Test
    void failsCommandThatExceedsItsTimeout() {
        var handler = new ScriptWatchHandler(List.of("sleep", "600"), _ -> {}, Duration.ofMillis(10), _ -> {});
        assertThatThrownBy(() -> handler.handle(0, Json.mapper().nullNode())).hasMessage("timed out after 10ms");
    }
}
