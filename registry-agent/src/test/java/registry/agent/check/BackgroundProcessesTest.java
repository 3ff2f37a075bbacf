package registry.agent.check;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.OptionalInt;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.FutureTask;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.agent.CapturedLog;
import registry.agent.autojoin.AutoJoinEntry;
import registry.agent.watch.ScriptWatchHandler;
import registry.api.json.Json;
import registry.common.os.OutputTail;
import registry.common.os.Subprocesses;

/** Tests which background processes of a check, an {@code exec=} entry and a watch handler outlive their script. */
class BackgroundProcessesTest {
    private static final Duration TIMEOUT = Duration.ofMinutes(1);

    @TempDir
    private Path directory;

    private Path pids;

    /** A command that records its process ID, and then hangs. */
    private String hang;

    @BeforeEach
    void createCommand() throws IOException {
        pids = Files.createFile(directory.resolve("pids"));
        hang = "sh -c 'echo $$ >>%s; exec sleep 600'".formatted(pids);
    }

    @AfterEach
    void killProcesses() throws IOException {
        running().forEach(ProcessHandle::destroyForcibly);
    }

    @Test
    void checkKillsBackgroundProcessesWhereverTheirOutputGoes() throws Exception {
        List<Callable<CheckResult>> checks = Stream.of(
                        "%s &", "nohup %s >/dev/null 2>&1 &", "(%s &);", "timeout 600 %s >/dev/null 2>&1 &")
                .<Callable<CheckResult>>map(start -> () -> check(start.formatted(hang) + untilStarted(4) + "echo ok"))
                .toList();

        try (var threads = Executors.newVirtualThreadPerTaskExecutor()) {
            for (var result : threads.invokeAll(checks)) {
                assertThat(result.get()).isEqualTo(CheckResult.passing("ok\n"));
            }
        }

        await().until(() -> running().isEmpty());
    }

    /** timeout(1) leaves the process group. The loop decides whether few or many processes have started since. */
    @ParameterizedTest
    @ValueSource(ints = {0, 150})
    void checkKillsBackgroundProcessInAnotherGroup(int otherProcesses) throws Exception {
        String loop = "for i in $(seq %d); do (:); done; ".formatted(otherProcesses);

        check(loop + "timeout 600 " + hang + " >/dev/null 2>&1 &" + untilStarted(1));

        await().until(() -> running().isEmpty());
    }

    @Test
    void logsOneWarningForEachCommandWhoseProcessesAreKilled() throws Exception {
        try (var log = new CapturedLog(Subprocesses.class)) {
            check("true");
            check(hang + " & # SECRET");
            check(hang + " & # SECRET");

            assertThat(log.messages())
                    .singleElement()
                    .asString()
                    .contains("setsid", "command=sh")
                    .doesNotContain("SECRET");
        }
    }

    @Test
    void awaitedBackgroundProcessOutlivesGracePeriodAndKeepsItsOutput() throws Exception {
        var output = new OutputTail(4096);

        assertThat(runWithBackground("(echo 1; sleep 1.2; echo 2; sleep 0.1; echo 3) & exit 7", TIMEOUT, output))
                .hasValue(7);

        assertThat(output.text()).isEqualTo("1\n2\n3\n");
    }

    @Test
    void awaitedBackgroundProcessIsKilledAtTimeout() throws Exception {
        try (var log = new CapturedLog(Subprocesses.class)) {
            assertThat(runWithBackground(hang + " >/dev/null 2>&1 &", Duration.ofSeconds(1), new OutputTail(4096)))
                    .isEmpty();

            assertThat(log.messages()).singleElement().asString().contains("setsid");
        }

        await().until(() -> running().isEmpty());
    }

    @Test
    void daemonIsNotAwaited() throws Exception {
        assertThat(runWithBackground("setsid " + hang + " &" + untilStarted(1), TIMEOUT, new OutputTail(4096)))
                .hasValue(0);

        assertThat(running()).hasSize(1);
    }

    /** The daemon never reaps its child, which has stayed in the session. */
    @Test
    void zombieIsNotAwaited() throws Exception {
        String daemon = "(sleep 0.3 & exec setsid %s) >/dev/null 2>&1 &".formatted(hang);

        assertThat(runWithBackground(daemon + untilStarted(1), TIMEOUT, new OutputTail(4096)))
                .hasValue(0);
    }

    @Test
    void checkLetsBriefBackgroundProcessFinish() {
        Path done = directory.resolve("done");

        // Retry, because a slow host can use up the second.
        await().untilAsserted(() -> {
            check("(sleep 0.1; echo >%s) >/dev/null 2>&1 &".formatted(done));
            assertThat(done).exists();
        });
    }

    /** The daemon creates its session only after the script has exited. */
    @Test
    void checkKeepsDaemon() throws Exception {
        await().until(() -> {
            check("sh -c 'echo $$ >>%s; sleep 0.1; exec setsid sleep 600' >/dev/null 2>&1 &".formatted(pids));
            return !running().isEmpty();
        });
        List<ProcessHandle> daemons = running();

        check("sleep 600 &");

        assertThat(running()).containsAll(daemons);
    }

    @Test
    void addressLookupKillsBackgroundProcess() throws Exception {
        Path script = Files.writeString(directory.resolve("lookup"), hang + " &" + untilStarted(1) + "echo 10.0.0.1");

        assertThat(AutoJoinEntry.parse("exec=sh " + script).lookUp(Map.of())).hasSize(1);

        await().until(() -> running().isEmpty());
    }

    @Test
    void addressLookupDoesNotWaitForDaemonThatHoldsItsOutput() throws Exception {
        Path script = Files.writeString(
                directory.resolve("lookup"), "setsid " + hang + " &" + untilStarted(1) + "echo 10.0.0.1");

        assertThat(AutoJoinEntry.parse("exec=sh " + script).lookUp(Map.of())).hasSize(1);
        assertThat(running()).hasSize(1);
    }

    @Test
    void killedHandlerLosesItsOrphans() throws Exception {
        var call = new FutureTask<>(() -> handle("(%1$s &); (timeout 600 %1$s &); sleep 600".formatted(hang)));
        Thread thread = Thread.startVirtualThread(call);
        await().until(() -> running().size() == 2);

        thread.interrupt();

        assertThatThrownBy(call::get).hasCauseInstanceOf(InterruptedException.class);
        await().until(() -> running().isEmpty());
    }

    @Test
    void handlerThatExitsKeepsItsBackgroundProcess() throws Exception {
        handle(hang + " >/dev/null 2>&1 &");

        await().until(() -> running().size() == 1);
    }

    private String untilStarted(int count) {
        return " until [ $(wc -l <%s) -ge %d ]; do sleep 0.01; done; ".formatted(pids, count);
    }

    private static CheckResult check(String script) throws InterruptedException {
        return ScriptCheck.run(List.of("sh", "-c", script), TIMEOUT, 4096);
    }

    private static OptionalInt runWithBackground(String script, Duration timeout, OutputTail output)
            throws IOException, InterruptedException {
        List<String> args = List.of("sh", "-c", script);
        return Subprocesses.runWithBackgroundProcesses(args, Subprocesses.prepare(args), timeout, output);
    }

    private static boolean handle(String script) throws IOException, InterruptedException {
        return new ScriptWatchHandler(List.of("sh", "-c", script), _ -> {}, TIMEOUT, _ -> {})
                .handle(0, Json.mapper().nullNode());
    }

    private List<ProcessHandle> running() throws IOException {
        return Files.readAllLines(pids).stream()
                .flatMap(pid -> ProcessHandle.of(Long.parseLong(pid)).stream())
                // A zombie counts as alive, but has no command.
                .filter(process -> process.info().command().isPresent())
                .toList();
    }
}
