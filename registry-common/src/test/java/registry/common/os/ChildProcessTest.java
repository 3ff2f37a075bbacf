package registry.common.os;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.lang.ProcessBuilder.Redirect;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class ChildProcessTest {
    @TempDir
    private Path directory;

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void childInheritsNoDescriptorWhileAnotherThreadOpensSockets(boolean usesCloseFrom) throws Exception {
        assumeTrue(PosixSpawn.HAS_CLOSE_FROM || !usesCloseFrom);
        var isDone = new AtomicBoolean();
        var opener = new FutureTask<Void>(() -> {
            while (!isDone.get()) {
                var sockets = new ArrayList<SocketChannel>();
                for (int i = 0; i < 40; i++) {
                    sockets.add(SocketChannel.open());
                }
                for (SocketChannel socket : sockets) {
                    socket.close();
                }
            }
            return null;
        });
        Thread.ofPlatform().start(opener);
        try {
            for (int i = 0; i < 50; i++) {
                assertThat(descriptorsOfChild(usesCloseFrom)).isEqualTo("0\n1\n2\n");
            }
        } finally {
            isDone.set(true);
            opener.get();
        }
    }

    private static String descriptorsOfChild(boolean usesCloseFrom) throws IOException {
        var child = PosixSpawn.start(sh("ls /proc/$$/fd; true"), /* isSessionLeader= */ false, usesCloseFrom);
        try (var _ = child.stdin();
                var _ = child.stderr()) {
            return read(child.stdout());
        } finally {
            PosixSpawn.reap(child.pid());
        }
    }

    /** The limit on open files is below twice the size of any descriptor table. */
    @Test
    void worksWithLowLimitIgnoredSignalsAndUndecodableVariable() throws Exception {
        String script = """
                ulimit -n 100
                export LATIN=$(printf 'a\\351')
                exec env --ignore-signal=CHLD,HUP "$0" --enable-native-access=ALL-UNNAMED -Xint -cp "$1" "$2"
                """;
        String java = System.getProperty("java.home") + "/bin/java";
        String classPath = System.getProperty("java.class.path");
        var command = new ProcessBuilder("sh", "-c", script, java, classPath, Parent.class.getName());

        assertThat(output(ChildProcess.start(command.redirectErrorStream(true))))
                .isEqualTo("0\n1\n2\n 61 e9\nsurvived\nstatus 7\n");
    }

    static final class Parent {
        static void main() throws Exception {
            IO.print(descriptorsOfChild(/* usesCloseFrom= */ false));
            var command = sh("printf %s $LATIN | od -An -tx1; kill -HUP $$; echo survived; exit 7");
            IO.println("status " + ChildProcess.start(command.inheritIO()).waitFor());
        }
    }

    @ParameterizedTest
    @CsvSource({"exit 0, 0", "exit 255, 255", "kill -KILL $$, 137", "kill -PIPE $$, 141"})
    void reportsExitStatusAndLeavesNoZombie(String script, int status) throws Exception {
        Process process = ChildProcess.start(sh(script));

        assertThat(process.waitFor()).isEqualTo(status);
        assertThat(process.toHandle().isAlive()).isFalse();
    }

    @Test
    void runsUntilDestroyed() throws Exception {
        Process process = ChildProcess.start(new ProcessBuilder("sleep", "600"));
        assertThat(process.waitFor(Duration.ofMillis(1))).isFalse();
        assertThatThrownBy(process::exitValue).isInstanceOf(IllegalThreadStateException.class);
        var handleExit = process.toHandle().onExit();

        process.destroy();

        assertThat(process.onExit().get().exitValue()).isEqualTo(143);
        await().until(handleExit::isDone);
    }

    @Test
    void connectsEachStreamToItsOwnPipe() throws Exception {
        Process process = ChildProcess.start(sh("cat; echo error >&2"));
        try (OutputStream stdin = process.getOutputStream()) {
            stdin.write("input".getBytes(UTF_8));
        }

        assertThat(output(process)).isEqualTo("input");
        assertThat(read(process.getErrorStream())).isEqualTo("error\n");
    }

    @Test
    void redirectsStreamsToFiles() throws Exception {
        File input = Files.writeString(directory.resolve("input"), "new").toFile();
        File replaced =
                Files.writeString(directory.resolve("replaced"), "older").toFile();
        File appended =
                Files.writeString(directory.resolve("appended"), "older").toFile();
        var command = sh("cat; printf new >&2").redirectInput(input).redirectOutput(replaced);

        ChildProcess.start(command.redirectError(Redirect.appendTo(appended))).waitFor();

        assertThat(replaced).hasContent("new");
        assertThat(appended).hasContent("oldernew");
    }

    @Test
    void childHasOwnSessionOnlyOnRequest() throws Exception {
        var command = new ProcessBuilder("cut", "-d", " ", "-f6", "/proc/self/stat");
        long ownSession = ProcessStat.in(Path.of("/proc/self")).orElseThrow().session();

        Process leader = ChildProcess.startInNewSession(command);

        assertThat(output(leader)).isEqualTo(leader.pid() + "\n");
        assertThat(output(ChildProcess.start(command))).isEqualTo(ownSession + "\n");
    }

    /** The JVM blocks SIGQUIT in its threads. */
    @Test
    void childHasNoBlockedSignal() throws Exception {
        Process process = ChildProcess.start(new ProcessBuilder("grep", "^SigBlk", "/proc/self/status"));

        assertThat(output(process)).matches("SigBlk:\\s0+\n");
    }

    @Test
    void runsScriptWithoutInterpreterLine() throws Exception {
        String script = script("printf '%s|' \"$0\" \"$@\"");

        assertThat(output(ChildProcess.start(new ProcessBuilder(script, "a b", "", "$c"))))
                .isEqualTo(script + "|a b||$c|");
    }

    @Test
    void failedStartReportsReasonAndClosesPipes() throws Exception {
        String script = script("#!/absent\n");
        List<Path> before = openPipes();

        assertThatThrownBy(() -> ChildProcess.start(new ProcessBuilder(script)))
                .hasMessage("fork/exec " + script + ": no such file or directory");
        assertThatThrownBy(() -> ChildProcess.start(new ProcessBuilder("absent-program")))
                .hasMessage("exec: \"absent-program\": executable file not found in $PATH");
        assertThatThrownBy(() -> ChildProcess.start(new ProcessBuilder("echo", "a\0b")))
                .isInstanceOf(IOException.class);
        assertThatThrownBy(() -> ChildProcess.start(new ProcessBuilder("echo\0b")))
                .isInstanceOf(IOException.class);
        assertThat(openPipes()).isSubsetOf(before);
    }

    private static List<Path> openPipes() {
        var pipes = new ArrayList<Path>();
        for (File descriptor : new File("/proc/self/fd").listFiles()) {
            try {
                pipes.add(Files.readSymbolicLink(descriptor.toPath()));
            } catch (IOException e) {
                // The descriptor has been closed since.
            }
        }
        return pipes.stream()
                .filter(path -> path.toString().startsWith("pipe:"))
                .toList();
    }

    private String script(String text) throws IOException {
        Path file = Files.writeString(directory.resolve("script"), text);
        assertThat(file.toFile().setExecutable(true)).isTrue();
        return file.toString();
    }

    private static ProcessBuilder sh(String script) {
        return new ProcessBuilder("sh", "-c", script);
    }

    private static String output(Process process) throws IOException {
        return read(process.getInputStream());
    }

    private static String read(InputStream pipe) throws IOException {
        try (pipe) {
            return new String(pipe.readAllBytes(), UTF_8);
        }
    }
}
