package registry.it;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import registry.api.json.Json;

/**
 * Tests that {@code registry lock} limits how many child processes run concurrently, and terminates
 * the child when the lock is lost.
 */
@ExtendWith(SharedAgentExtension.class)
@Execution(ExecutionMode.CONCURRENT)
final class LockIT {
    private static final Duration PATIENCE = Duration.ofSeconds(60);

    private final AgentProcess agent;
    private final List<Process> running = new ArrayList<>();

    @TempDir private Path folder;

    LockIT(AgentProcess agent) {
        this.agent = agent;
    }

    @AfterEach
    void stop() throws Exception {
        for (Process process : running) {
            process.destroyForcibly().waitFor();
        }
    }

    private Process lock(String... words) throws IOException {
        var command = new ArrayList<>(List.of(Launcher.registry().toString(), "lock"));
        command.add("-http-addr=" + agent.http());
        command.addAll(List.of(words));
        var builder =
                new ProcessBuilder(command)
                        .redirectErrorStream(true)
                        .redirectOutput(
                                ProcessBuilder.Redirect.appendTo(folder.resolve("said").toFile()));
        Launcher.removeConsulVariables(builder);
        Process process = builder.start();
        running.add(process);
        return process;
    }

    private String said() throws IOException {
        return Files.readString(folder.resolve("said"));
    }

    private int exit(Process process) throws Exception {
        return Launcher.awaitExit(process, PATIENCE);
    }

    private Path trace() {
        return folder.resolve("trace");
    }

    /** Returns a shell command that records its start and exit in the trace file. */
    private String traced() {
        return "echo in >> %1$s; sleep 0.3; echo out >> %1$s".formatted(trace());
    }

    /** Returns the maximum number of commands that ran concurrently. */
    private int most() throws IOException {
        int now = 0;
        int most = 0;
        for (String line : Files.readAllLines(trace())) {
            now += line.equals("in") ? 1 : -1;
            most = Math.max(most, now);
        }
        assertThat(now).as("commands still running").isZero();
        return most;
    }

    private void assertNothingLeft(String prefix) throws Exception {
        assertThat(agent.client().get("/v1/kv/" + prefix + "?keys", PATIENCE).status())
                .as("status of listing the lock's keys")
                .isEqualTo(404);
    }

    private String holder(String prefix) throws Exception {
        var answer = agent.client().get("/v1/kv/" + prefix + "/.lock", PATIENCE);
        return answer.status() == 404
                ? ""
                : Json.tree(answer.body()).path(0).path("Session").asText();
    }

    @Test
    void programsRunOneAtATime() throws Exception {
        var contenders = new ArrayList<Process>();
        for (int i = 0; i < 3; i++) {
            contenders.add(lock("li/one", traced()));
        }
        for (Process contender : contenders) {
            assertThat(exit(contender)).as(said()).isZero();
        }
        assertThat(Files.readAllLines(trace())).hasSize(6);
        assertThat(most()).isEqualTo(1);
        assertNothingLeft("li/one");
    }

    @Test
    void soManyAtATime() throws Exception {
        var contenders = new ArrayList<Process>();
        for (int i = 0; i < 4; i++) {
            contenders.add(lock("-n=2", "li/two", traced()));
        }
        for (Process contender : contenders) {
            assertThat(exit(contender)).as(said()).isZero();
        }
        assertThat(Files.readAllLines(trace())).hasSize(8);
        assertThat(most()).isLessThanOrEqualTo(2);
        assertNothingLeft("li/two");
    }

    @Test
    void aLostLockEndsTheProgram() throws Exception {
        Process holder =
                lock(
                        "-verbose",
                        "li/lost",
                        "trap 'echo told >> %1$s; exit 0' TERM; echo in >> %1$s; while true; do sleep 0.1; done"
                                .formatted(trace()));
        await().atMost(PATIENCE).until(() -> Files.exists(trace()));
        String session = holder("li/lost");
        agent.client().put("/v1/session/destroy/" + session, new byte[0], PATIENCE);
        assertThat(exit(holder)).as(said()).isZero();
        assertThat(Files.readAllLines(trace())).containsExactly("in", "told");
        assertThat(said()).contains("Lock lost, killing child", "Cleanup succeeded");
        assertNothingLeft("li/lost");
    }

    /**
     * The agent may be partitioned, in which case the rest of the cluster considers the lock
     * released.
     */
    @Test
    void aLockThatCannotBeRenewedEndsTheProgram() throws Exception {
        try (AgentProcess frozen = AgentProcess.agent().start()) {
            Process holder =
                    lock(
                            "-http-addr=" + frozen.http(),
                            "li/doubt",
                            "echo in >> %s; sleep 300".formatted(trace()));
            await().atMost(PATIENCE).until(() -> Files.exists(trace()));
            List<ProcessHandle> family = holder.descendants().toList();
            frozen.signal("STOP");
            await().atMost(PATIENCE).until(() -> family.stream().noneMatch(ProcessHandle::isAlive));
            assertThat(exit(holder)).isZero();
            assertThat(said()).contains("was not renewed for 9 s");
        }
    }

    @Test
    void aSignalEndsTheProgramFirst() throws Exception {
        Process holder = lock("li/signal", "echo in >> %s; sleep 300".formatted(trace()));
        await().atMost(PATIENCE).until(() -> Files.exists(trace()));
        String session = holder("li/signal");
        List<ProcessHandle> family = holder.descendants().toList();
        assertThat(family).isNotEmpty();
        holder.destroy();
        exit(holder);
        await().atMost(PATIENCE).until(() -> family.stream().noneMatch(ProcessHandle::isAlive));
        assertThat(agent.client().get("/v1/session/info/" + session, PATIENCE).text())
                .isEqualTo("[]");
        assertNothingLeft("li/signal");
        assertThat(exit(lock("-timeout=10s", "li/signal", "true")))
                .as("lock is available without a lock delay: %s", said())
                .isZero();
    }

    @Test
    void whoWaitsLongEnoughGivesUp() throws Exception {
        Process holder = lock("li/try", "echo in >> %s; sleep 300".formatted(trace()));
        await().atMost(PATIENCE).until(() -> Files.exists(trace()));
        assertThat(exit(lock("-try=1s", "li/try", "true"))).isEqualTo(1);
        assertThat(said()).contains("Shutdown triggered or timeout during lock acquisition");
        assertThat(exit(lock("-n=2", "-try=1s", "li/try", "true"))).isEqualTo(1);
        assertThat(said()).contains("Existing key does not match semaphore use");
        holder.destroy();
        exit(holder);
        assertNothingLeft("li/try");
    }

    @Test
    void theProgramReadsWhatItIsGiven() throws Exception {
        Path input = Files.write(folder.resolve("input"), "given".getBytes(UTF_8));
        assertThat(exit(lock("li/in", "echo held=$CONSUL_LOCK_HELD; cat"))).isZero();
        assertThat(said()).isEqualTo("held=true\n");
        Launcher.Result passed =
                Launcher.run(
                        List.of(
                                "/bin/sh",
                                "-c",
                                "%s lock -http-addr=%s -pass-stdin -shell=false li/in cat < %s"
                                        .formatted(Launcher.registry(), agent.http(), input)),
                        java.util.Map.of(),
                        "");
        assertThat(passed.out()).as(passed.all()).isEqualTo("given");
    }
}
