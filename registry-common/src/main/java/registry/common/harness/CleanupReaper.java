package registry.common.harness;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.ProcessBuilder.Redirect;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;
import registry.common.os.ChildProcess;
import registry.common.os.ProcessStat;

/**
 * A helper process that runs the registered cleanup commands in reverse order when this JVM exits. The commands also
 * run if the JVM is killed. Tests use it to clean up processes, mounts and network namespaces after an aborted run.
 * This class is thread-safe.
 */
public final class CleanupReaper {
    /**
     * The reaper's script. It reads commands from standard input, which is closed when this JVM exits. It then runs
     * them in reverse order. To survive Ctrl-C, the script runs in a separate session and ignores termination signals.
     */
    private static final String SCRIPT = """
            trap '' INT TERM HUP
            PATH=/usr/sbin:/sbin:/usr/bin:/bin:$PATH
            todo=$(tac)
            eval "$todo"
            """;

    private static @Nullable Process reaper;

    private CleanupReaper() {}

    /**
     * Registers a one-line shell command to run on exit. The command runs even if the resource has already been
     * released, so it must be idempotent.
     */
    public static synchronized void runOnExit(String line) {
        if (line.contains("\n")) {
            throw new IllegalArgumentException("a cleanup command must be a single line: " + line);
        }
        try {
            if (reaper == null) {
                reaper = ChildProcess.startInNewSession(new ProcessBuilder("sh", "-c", SCRIPT)
                        .redirectOutput(Redirect.DISCARD)
                        .redirectError(Redirect.DISCARD));
            }
            reaper.getOutputStream().write((line + "\n").getBytes(UTF_8));
            reaper.getOutputStream().flush();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Runs the registered commands now, and blocks until they have finished. */
    public static synchronized void runNow() throws IOException, InterruptedException {
        if (reaper != null) {
            reaper.getOutputStream().close();
            reaper.waitFor();
            reaper = null;
        }
    }

    /** Runs the registered commands and exits with status 0. Other threads cannot register commands in between. */
    public static synchronized void runNowAndExit() throws IOException, InterruptedException {
        runNow();
        System.exit(0);
    }

    /**
     * Kills all processes that have an environment variable when this JVM exits. This includes descendants that have
     * inherited the variable.
     */
    public static void killAllOnExit(String variable, String value) {
        runOnExit(("while pids=$(grep -Fxzls %s /proc/[0-9]*/environ | cut -d / -f 3) && [ \"$pids\" ]; "
                        + "do kill -9 $pids; sleep 0.02; done")
                .formatted(quote(variable + "=" + value)));
    }

    /** Kills the process when this JVM exits, unless another process has reused the PID. */
    public static void killOnExit(Process process) {
        runOnExit("[ \"$(%s)\" = %s ] && kill -9 %d"
                .formatted(
                        "sed 's/.*) //' /proc/%d/stat | cut -d' ' -f20".formatted(process.pid()),
                        startTime(process.pid()),
                        process.pid()));
    }

    /** Deletes the file or directory when this JVM exits. The path must be unique to this JVM. */
    public static void deleteOnExit(Path path) {
        runOnExit("rm -rf --one-file-system " + quote(path.toString()));
    }

    private static String quote(String word) {
        return "'" + word.replace("'", "'\\''") + "'";
    }

    /** Returns the start time of a process in clock ticks since boot, or {@code "-"} if the process has exited. */
    public static String startTime(long pid) {
        return ProcessStat.of(pid).map(ProcessStat::startTime).orElse("-");
    }
}
