package registry.agent.check;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.awaitWakeUp;

import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class ScriptCheckTest {
    @TempDir
    Path dir;

    @ParameterizedTest
    @CsvSource({"0,passing", "1,warning", "2,critical", "127,critical"})
    void exitStatusDeterminesResult(int exit, String status) throws Exception {
        assertThat(sh("exit " + exit).status()).hasToString(status);
    }

    @ParameterizedTest
    @CsvSource({
        "exit 0, ''",
        "exit 1, exit status 1",
        "no-such-program >/dev/null 2>&1, exit status 127",
        "printf down; exit 2, down",
        "printf down >&2; exit 1, down",
        "printf %1s; exit 2, ' '"
    })
    void reportsExitStatusOnlyForFailureWithoutOutput(String script, String output) throws Exception {
        assertThat(sh(script).output()).isEqualTo(output);
    }

    @Test
    void capturesStdoutAndStderrInOrder() throws Exception {
        assertThat(sh("echo one; echo two >&2; echo three")).isEqualTo(CheckResult.passing("one\ntwo\nthree\n"));
    }

    @Test
    void keepsTailOfLongOutput() throws Exception {
        var check = ScriptCheck.run(List.of("sh", "-c", "printf 'ab%098dz' 0"), Duration.ofSeconds(5), 10);

        assertThat(check.output()).isEqualTo("Captured 10 of 101 bytes\n...\n000000000z");
    }

    @Test
    void missingExecutableIsCritical() throws Exception {
        assertThat(script("/nonexistent"))
                .isEqualTo(CheckResult.critical("fork/exec /nonexistent: no such file or directory"));
        assertThat(script("no-such-program-at-all").output())
                .isEqualTo("exec: \"no-such-program-at-all\": executable file not found in $PATH");
    }

    @Test
    void nonExecutableFileIsCritical() throws Exception {
        Path file = Files.createFile(
                dir.resolve("check"),
                PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------")));

        assertThat(script(file.toString()))
                .isEqualTo(CheckResult.critical("fork/exec " + file + ": permission denied"));
    }

    @Test
    void scriptGetsNoInput() throws Exception {
        assertThat(sh("cat; echo read")).isEqualTo(CheckResult.passing("read\n"));
    }

    @Test
    void hungScriptIsKilledWithItsChildren() throws Exception {
        Path pids = dir.resolve("pids");
        // The script records three PIDs: an orphaned process, a direct child, and itself.
        String script = "(sleep 600 & echo $! >>"
                + pids
                + "); sleep 600 & echo $! >>"
                + pids
                + "; echo $$ >>"
                + pids
                + "; echo waiting; wait";
        List<String> command = List.of("/bin/sh", "-c", script);
        var timedOut = CheckResult.critical("Timed out (1s) running check\n\nwaiting\n");

        // Retry, because on a slow host the timeout can expire before the script reaches "wait".
        await().untilAsserted(() -> {
            Files.deleteIfExists(pids);
            assertThat(ScriptCheck.run(command, Duration.ofSeconds(1), 4096)).isEqualTo(timedOut);
        });
        assertThat(Files.readAllLines(pids)).hasSize(3);
        await().until(() -> Files.readAllLines(pids).stream().noneMatch(ScriptCheckTest::isAlive));
    }

    @Test
    void usesExitStatusWhenBackgroundChildKeepsRunning() throws Exception {
        assertThat(sh("echo done; sleep 5 & exit 1")).isEqualTo(CheckResult.warning("done\n"));
    }

    @Test
    void stoppedCheckKillsItsScript() throws Exception {
        Path pids = dir.resolve("pids");
        Thread running = Thread.ofVirtual().start(() -> {
            try {
                sh("echo $$ >" + pids + "; sleep 600");
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
        });
        await().until(() -> Files.exists(pids) && Files.size(pids) > 1);

        running.interrupt();

        awaitWakeUp()
                .until(() ->
                        !running.isAlive() && !isAlive(Files.readString(pids).strip()));
    }

    private static boolean isAlive(String pid) {
        // A zombie that has not been reaped yet counts as dead.
        return ProcessHandle.of(Long.parseLong(pid))
                .map(process -> process.isAlive() && !isZombie(pid))
                .orElse(false);
    }

    private static boolean isZombie(String pid) {
        try {
            return Files.readString(Path.of("/proc", pid, "stat")).contains(") Z ");
        } catch (java.io.IOException e) {
            return true;
        }
    }

    private static CheckResult sh(String script) throws InterruptedException {
        return script("/bin/sh", "-c", script);
    }

    private static CheckResult script(String... args) throws InterruptedException {
        return ScriptCheck.run(List.of(args), Duration.ofSeconds(5), 4096);
    }
}
