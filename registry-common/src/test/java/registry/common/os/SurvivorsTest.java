package registry.common.os;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import registry.testsupport.RequiresPrograms;

/** Records processes without killing them, which has the same effect as a failed kill. */
@RequiresPrograms("python3")
class SurvivorsTest {
    private static final List<String> KEY = List.of("probe", "a");

    private final Survivors survivors = new Survivors();
    private final List<Process> started = new ArrayList<>();

    @AfterEach
    void killProcesses() {
        started.forEach(process -> ProcessTrees.kill(process.toHandle()));
    }

    @Test
    void blocksOnlyTheSameKeyUntilEveryRunHasExited() throws Exception {
        List<Process> runs = List.of(start("cat"), start("cat"));
        runs.forEach(run -> survivors.add(KEY, run, List.of(), System.nanoTime()));

        survivors.requireNone(List.of("probe", "b"), Duration.ZERO);
        for (Process run : runs) {
            assertBlockedBy(run.pid());
            run.destroyForcibly().waitFor();
        }
        survivors.requireNone(KEY, Duration.ZERO);
    }

    @Test
    void waitsForRunOnlyIfItIsYoungerThanCallersTimeout() throws Exception {
        long anHourAgo = System.nanoTime() - Duration.ofHours(1).toNanos();
        Process run = start("cat");
        survivors.add(KEY, run, List.of(), anHourAgo);

        assertThatThrownBy(() -> survivors.requireNone(KEY, Duration.ofMinutes(59)))
                .isInstanceOf(StillRunningException.class);

        CompletableFuture.delayedExecutor(200, TimeUnit.MILLISECONDS).execute(run::destroyForcibly);
        survivors.requireNone(KEY, Duration.ofHours(2));
        assertThat(run.isAlive()).isFalse();
    }

    @Test
    void descendantBlocksUntilItIsZombie() throws Exception {
        String script = "import os; print(os.spawnlp(os.P_NOWAIT, 'cat', 'cat')); input()";
        Process parent = start("python3", "-uc", script);
        long pid = Long.parseLong(parent.inputReader().readLine());
        ProcessHandle descendant = ProcessHandle.of(pid).orElseThrow();
        addDescendant(descendant);
        assertBlockedBy(pid);

        descendant.destroyForcibly();
        awaitMainThreadExit(descendant);

        survivors.requireNone(KEY, Duration.ZERO);
    }

    @Test
    void processBlocksWhileAnyOfItsThreadsRuns() throws Exception {
        String script = """
                import ctypes, threading
                threading.Thread(target=input).start()
                ctypes.CDLL(None).pthread_exit(0)
                """;
        ProcessHandle process = start("python3", "-c", script).toHandle();
        awaitMainThreadExit(process);

        addDescendant(process);

        assertBlockedBy(process.pid());
    }

    @Test
    void nameOfProcessCannotImitateZombie() throws Exception {
        Process process = start("sh", "-c", "printf 'a) Z \\377' >/proc/$$/comm; echo; read x");
        process.inputReader().readLine();

        addDescendant(process.toHandle());

        assertBlockedBy(process.pid());
    }

    private Process start(String... command) throws IOException {
        started.add(new ProcessBuilder(command).start());
        return started.getLast();
    }

    private void addDescendant(ProcessHandle descendant) throws IOException {
        survivors.add(KEY, start("true").onExit().join(), List.of(descendant), System.nanoTime());
    }

    private static void awaitMainThreadExit(ProcessHandle process) {
        await().until(() -> ProcessStat.of(process.pid()).orElseThrow().state().equals("Z"));
    }

    private void assertBlockedBy(long pid) {
        assertThatThrownBy(() -> survivors.requireNone(KEY, Duration.ZERO))
                .isInstanceOf(StillRunningException.class)
                .hasMessageEndingWith("pid=" + pid);
    }
}
