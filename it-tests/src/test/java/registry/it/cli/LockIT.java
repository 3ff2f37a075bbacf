package registry.it.cli;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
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
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.api.json.Json;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Launcher;
import registry.it.fixture.SharedAgentExtension;
import registry.testsupport.RequiresPrograms;

/**
 * Tests that {@code registry lock} limits how many child processes run concurrently, and terminates the child when the
 * lock is lost.
 */
@ExtendWith(SharedAgentExtension.class)
@Execution(ExecutionMode.CONCURRENT)
final class LockIT {
    /** The status that Java reports for a process that has died of SIGTERM. */
    private static final int TERMINATED = 143;

    private final AgentProcess agent;
    private final List<Process> running = new ArrayList<>();

    @TempDir
    private Path directory;

    LockIT(AgentProcess agent) {
        this.agent = agent;
    }

    @AfterEach
    void stop() throws Exception {
        for (Process process : running) {
            process.destroyForcibly().waitFor();
        }
    }

    private Process lock(String... args) throws IOException {
        var command = new ArrayList<>(List.of(Launcher.registry().toString(), "lock"));
        command.add("-http-addr=" + agent.http());
        command.addAll(List.of(args));
        var builder = new ProcessBuilder(command)
                .redirectErrorStream(true)
                .redirectOutput(ProcessBuilder.Redirect.appendTo(
                        directory.resolve("said").toFile()));
        Launcher.removeConsulVariables(builder);
        builder.environment().put("SHELL", "/bin/sh");
        Process process = builder.start();
        running.add(process);
        return process;
    }

    private String output() throws IOException {
        return Files.readString(directory.resolve("said"));
    }

    private int awaitExit(Process process) throws Exception {
        return Launcher.awaitExit(process, WAIT_TIMEOUT);
    }

    private Path trace() {
        return directory.resolve("trace");
    }

    /** Returns a shell command that records its start and exit in the trace file. */
    private String tracedCommand() {
        return "echo in >> %1$s; sleep 0.3; echo out >> %1$s".formatted(trace());
    }

    /** Returns the maximum number of commands that ran concurrently. */
    private int maxConcurrency() throws IOException {
        int active = 0;
        int max = 0;
        for (String line : Files.readAllLines(trace())) {
            active += line.equals("in") ? 1 : -1;
            max = Math.max(max, active);
        }
        assertThat(active).as("commands still running").isZero();
        return max;
    }

    private void assertNoKeysRemain(String prefix) throws Exception {
        assertThat(agent.get("/v1/kv/" + prefix + "?keys").status())
                .as("status of listing the lock's keys")
                .isEqualTo(404);
    }

    private String holderSession(String prefix) throws Exception {
        var response = agent.get("/v1/kv/" + prefix + "/.lock");
        return response.status() == 404
                ? ""
                : Json.tree(response.body()).path(0).path("Session").asString();
    }

    @Test
    void lockRunsOneCommandAtATime() throws Exception {
        var contenders = new ArrayList<Process>();
        for (int i = 0; i < 3; i++) {
            contenders.add(lock("li/one", tracedCommand()));
        }
        for (Process contender : contenders) {
            assertThat(awaitExit(contender)).as(output()).isZero();
        }
        assertThat(Files.readAllLines(trace())).hasSize(6);
        assertThat(maxConcurrency()).isEqualTo(1);
        assertNoKeysRemain("li/one");
    }

    @Test
    void semaphoreLimitsConcurrentCommands() throws Exception {
        var contenders = new ArrayList<Process>();
        for (int i = 0; i < 4; i++) {
            contenders.add(lock("-n=2", "li/two", tracedCommand()));
        }
        for (Process contender : contenders) {
            assertThat(awaitExit(contender)).as(output()).isZero();
        }
        assertThat(Files.readAllLines(trace())).hasSize(8);
        assertThat(maxConcurrency()).isLessThanOrEqualTo(2);
        assertNoKeysRemain("li/two");
    }

    @Test
    void crashedSemaphoreHolderLeavesNoContenderKey() throws Exception {
        awaitExit(lock("-n=2", "li/crash", "kill -9 $PPID"));
        String session = Json.tree(agent.get("/v1/kv/li/crash/?recurse").body())
                .findValue("Session")
                .asString();

        agent.send("PUT", "/v1/session/destroy/" + session, "");

        assertThat(agent.get("/v1/kv/li/crash/?keys").text())
                .contains("li/crash/.lock")
                .doesNotContain(session);
    }

    @Test
    void terminatesChildWhenLockIsLost() throws Exception {
        Process holder = lock(
                "-verbose",
                "li/lost",
                "trap 'echo signaled >> %1$s; exit 0' TERM; echo in >> %1$s; while true; do sleep 0.1; done"
                        .formatted(trace()));
        await().until(() -> Files.exists(trace()));
        String session = holderSession("li/lost");
        agent.send("PUT", "/v1/session/destroy/" + session, "");
        assertThat(awaitExit(holder)).as(output()).isEqualTo(2);
        assertThat(Files.readAllLines(trace())).containsExactly("in", "signaled");
        assertThat(output()).contains("Lock lost, killing child");
        assertNoKeysRemain("li/lost");
    }

    /**
     * The script's signal handler outlives the shell that started the script, and then starts a process that does not
     * exit by itself.
     */
    @Test
    void givesDescendantsTheGracePeriodAndThenKillsThem() throws Exception {
        Path pid = directory.resolve("pid");
        Path script = Files.writeString(directory.resolve("job.sh"), """
                        trap 'sleep 0.5; sleep 300 & echo $! > %2$s; echo saved >> %1$s; wait' TERM
                        sleep 300 &
                        echo in >> %1$s
                        wait
                        """.formatted(trace(), pid));
        Process holder = lock("li/grace", "trap - TERM; sh %s; echo next >> %s".formatted(script, trace()));
        await().until(() -> Files.exists(trace()));

        agent.send("PUT", "/v1/session/destroy/" + holderSession("li/grace"), "");

        assertThat(awaitExit(holder)).as(output()).isEqualTo(2);
        assertThat(Files.readAllLines(trace())).containsExactly("in", "saved");
        long startedLate = Long.parseLong(Files.readString(pid).strip());
        await().until(() -> ProcessHandle.of(startedLate).isEmpty());
    }

    private String slowlyStoppingScript() {
        return """
        trap 'echo signaled >> %1$s; sleep 1; echo saved >> %1$s; exit' TERM
        sleep 300 &
        echo in >> %1$s
        wait
        """.formatted(trace());
    }

    /** systemd and Ctrl-C signal every process, and the shell can react first. */
    @Test
    void holdsLockUntilProgramExitsWhenItsShellIsSignaled() throws Exception {
        Path script = Files.writeString(directory.resolve("job.sh"), slowlyStoppingScript());
        Process holder = lock("li/all", "sh %s; echo next >> %s".formatted(script, trace()));
        await().until(() -> Files.exists(trace()));

        holder.descendants().forEach(ProcessHandle::destroy);

        assertThat(awaitExit(holder)).as(output()).isEqualTo(2);
        assertThat(Files.readAllLines(trace())).containsExactly("in", "signaled", "saved");
    }

    /** Both events occur when a host shuts down and its agent leaves the cluster. */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void keepsGracePeriodWhenSignalAndLockLossOverlap(boolean isSignalFirst) throws Exception {
        String prefix = "li/overlap-" + isSignalFirst;
        Process holder = lock(prefix, slowlyStoppingScript());
        await().until(() -> Files.exists(trace()));
        String destroy = "/v1/session/destroy/" + holderSession(prefix);

        if (isSignalFirst) {
            holder.destroy();
            await().until(() -> Files.readAllLines(trace()).contains("signaled"));
            agent.send("PUT", destroy, "");
        } else {
            agent.send("PUT", destroy, "");
            await().until(() -> Files.readAllLines(trace()).contains("signaled"));
            holder.destroy();
        }

        awaitExit(holder);
        assertThat(Files.readAllLines(trace())).containsExactly("in", "signaled", "saved");
    }

    /**
     * The child process must be terminated if the session cannot be renewed. The servers may already have released the
     * lock, for example if the agent is cut off from them.
     */
    @Test
    void terminatesChildWhenSessionCannotBeRenewed() throws Exception {
        try (AgentProcess frozen = AgentProcess.agent().start()) {
            Process holder =
                    lock("-http-addr=" + frozen.http(), "li/doubt", "echo in >> %s; sleep 300".formatted(trace()));
            await().until(() -> Files.exists(trace()));
            List<ProcessHandle> descendants = holder.descendants().toList();
            frozen.signal("STOP");
            await().until(() -> descendants.stream().noneMatch(ProcessHandle::isAlive));
            assertThat(awaitExit(holder)).isEqualTo(2);
            assertThat(output()).contains("was not renewed for 9 s");
        }
    }

    @Test
    void exitsWithZeroOnSignalWithoutChildExitCode() throws Exception {
        assertThat(awaitExit(lock("-child-exit-code=false", "li/ignored", "kill $PPID; sleep 300")))
                .as(output())
                .isZero();
        assertNoKeysRemain("li/ignored");
    }

    /** Java reports a fatal signal like an exit code above 128, but systemd and Python distinguish them. */
    @ParameterizedTest
    @ValueSource(ints = {2, 15})
    @RequiresPrograms("python3")
    void diesOfTheSignalThatStoppedIt(int signal) throws Exception {
        String prefix = "li/raise-" + signal;
        Launcher.Result parent = Launcher.run(
                List.of(
                        "python3",
                        "-c",
                        "import subprocess, sys; print(subprocess.call(sys.argv[1:]))",
                        Launcher.registry().toString(),
                        "lock",
                        prefix,
                        "kill -%d $PPID; exec sleep 300".formatted(signal)),
                Map.of("CONSUL_HTTP_ADDR", agent.http(), "SHELL", "/bin/sh"),
                "");
        assertThat(parent.out().strip()).as(parent.all()).isEqualTo("-" + signal);
        assertNoKeysRemain(prefix);
    }

    /** The script outlives its shell, and starts another process during the grace period. */
    @Test
    void stopsDescendantsWhenLockCommandIsKilled() throws Exception {
        Path pid = directory.resolve("pid");
        Path script = Files.writeString(directory.resolve("job.sh"), """
                        trap 'sleep 300 & echo $! > %2$s; echo signaled >> %1$s; wait' TERM
                        sleep 300 &
                        echo in >> %1$s
                        wait
                        """.formatted(trace(), pid));
        Process holder = lock("li/killed", "trap - TERM; sh %s; echo next >> %s".formatted(script, trace()));
        await().until(() -> Files.exists(trace()));
        assertThat(awaitExit(lock("-timeout=1ms", "li/killed", "true"))).isEqualTo(1);
        List<ProcessHandle> processes = new ArrayList<>(holder.descendants().toList());

        holder.destroyForcibly();

        await().until(() -> Files.readAllLines(trace()).contains("signaled"));
        ProcessHandle.of(Long.parseLong(Files.readString(pid).strip())).ifPresent(processes::add);
        await().until(() -> processes.stream().noneMatch(ProcessHandle::isAlive));
        assertThat(Files.readAllLines(trace())).containsExactly("in", "signaled");
    }

    @Test
    void leavesBackgroundProcessOfFinishedChildRunning() throws Exception {
        Path proceed = directory.resolve("proceed");
        String daemon = "(until [ -e %s ]; do sleep 0.1; done; echo alive > %s) &".formatted(proceed, trace());
        assertThat(awaitExit(lock("li/daemon", daemon))).as(output()).isZero();

        Files.createFile(proceed);

        await().until(() -> Files.exists(trace()));
    }

    @Test
    void terminatesChildAndReleasesLockOnSignal() throws Exception {
        Process holder = lock("li/signal", "echo in >> %s; sleep 300".formatted(trace()));
        await().until(() -> Files.exists(trace()));
        String session = holderSession("li/signal");
        List<ProcessHandle> descendants = holder.descendants().toList();
        assertThat(descendants).isNotEmpty();
        holder.destroy();
        assertThat(awaitExit(holder)).as(output()).isEqualTo(TERMINATED);
        await().until(() -> descendants.stream().noneMatch(ProcessHandle::isAlive));
        assertThat(agent.get("/v1/session/info/" + session).text()).isEqualTo("[]");
        assertNoKeysRemain("li/signal");
        assertThat(awaitExit(lock("-timeout=10s", "li/signal", "true")))
                .as("lock is available without a lock delay: %s", output())
                .isZero();
    }

    @Test
    void failsWhenStoppedBeforeItHasTheLock() throws Exception {
        Process holder = lock("li/stop", "echo in >> %s; sleep 300".formatted(trace()));
        await().until(() -> Files.exists(trace()));
        Process waiter = lock("-name=stopped-waiter", "li/stop", "echo waiter >> " + trace());
        await().until(() -> agent.get("/v1/session/list").text().contains("stopped-waiter"));

        waiter.destroy();

        assertThat(awaitExit(waiter)).as(output()).isEqualTo(TERMINATED);
        assertThat(output()).contains("Shutdown triggered");
        assertThat(trace()).hasContent("in");
        holder.destroy();
        awaitExit(holder);
    }

    /** systemd and Ctrl-C signal the child too, which may then exit first. */
    @Test
    void releasesLockWhenChildExitsTogetherWithSignal() throws Exception {
        assertThat(awaitExit(lock("li/group", "kill $PPID"))).as(output()).isIn(0, TERMINATED);
        assertNoKeysRemain("li/group");
    }

    @Test
    void shortTimeoutAcquiresFreeSlotsAndFailsWhenSemaphoreIsFull() throws Exception {
        String command = "echo in >> %s; sleep 300".formatted(trace());
        Files.createFile(trace());
        var holders = new ArrayList<Process>();
        for (int i = 0; i < 2; i++) {
            holders.add(lock("-n=2", "-timeout=1ms", "li/full", command));
        }
        await().until(() -> Files.readAllLines(trace()).size() == 2);
        assertThat(awaitExit(lock("-n=2", "-timeout=1ms", "li/full", "true"))).isEqualTo(1);
        assertThat(output()).contains("Shutdown triggered or timeout during lock acquisition");
        for (Process holder : holders) {
            holder.destroy();
            awaitExit(holder);
        }
    }

    @Test
    void failsWhenLockIsNotAcquiredInTime() throws Exception {
        Process holder = lock("li/try", "echo in >> %s; sleep 300".formatted(trace()));
        await().until(() -> Files.exists(trace()));
        assertThat(awaitExit(lock("-try=1s", "li/try", "true"))).isEqualTo(1);
        assertThat(output()).contains("Shutdown triggered or timeout during lock acquisition");
        assertThat(awaitExit(lock("-n=2", "-try=30s", "li/try", "true"))).isEqualTo(1);
        assertThat(output()).contains("Existing key does not match semaphore use");
        holder.destroy();
        awaitExit(holder);
        assertNoKeysRemain("li/try");
    }

    @ParameterizedTest
    @ValueSource(strings = {"lock li/shell", "watch -type=nodes"})
    void runsCommandInShellOfUser(String command) {
        var line = new ArrayList<>(List.of(Launcher.registry().toString()));
        line.addAll(List.of(command.split(" ")));
        // The failure ends the watch.
        line.add("echo $0; exit 1");
        var variables = Map.of("CONSUL_HTTP_ADDR", agent.http(), "SHELL", "/bin/bash");
        assertThat(Launcher.run(line, variables, "").out()).isEqualTo("/bin/bash\n");
    }

    @Test
    void passesEnvironmentAndStdinToChild() throws Exception {
        Path input = Files.write(directory.resolve("input"), "given".getBytes(UTF_8));
        assertThat(awaitExit(lock("li/in", "echo held=$CONSUL_LOCK_HELD; cat"))).isZero();
        assertThat(output()).isEqualTo("held=true\n");
        Launcher.Result passed = Launcher.run(
                List.of(
                        "/bin/sh",
                        "-c",
                        "%s lock -http-addr=%s -pass-stdin -shell=false li/in cat < %s"
                                .formatted(Launcher.registry(), agent.http(), input)),
                Map.of(),
                "");
        assertThat(passed.out()).as(passed.all()).isEqualTo("given");
    }
}
