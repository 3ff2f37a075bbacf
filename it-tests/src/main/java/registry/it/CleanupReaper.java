package registry.it;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.lang.ProcessBuilder.Redirect;
import java.nio.file.Files;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/**
 * A helper process that runs the registered cleanup commands in reverse order when this JVM exits.
 * The commands also run if the JVM is killed. Tests use it to clean up processes, mounts and
 * network namespaces after an aborted run. This class is thread-safe.
 */
public final class CleanupReaper {
    /**
     * The reaper's script. It reads commands from standard input, which is closed when this JVM
     * exits. It then runs them in reverse order. To survive Ctrl-C, the script runs in a separate
     * session and ignores termination signals.
     */
    private static final String SCRIPT =
            """
            trap '' INT TERM HUP
            PATH=/usr/sbin:/sbin:/usr/bin:/bin
            todo=$(tac)
            eval "$todo"
            """;

    private static @Nullable OutputStream commands;

    private CleanupReaper() {}

    /**
     * Registers a one-line shell command to run on exit. The command runs even if the resource has
     * already been released, so it must be idempotent.
     */
    static synchronized void runOnExit(String line) {
        try {
            if (commands == null) {
                commands =
                        new ProcessBuilder("setsid", "sh", "-c", SCRIPT)
                                .redirectOutput(Redirect.DISCARD)
                                .redirectError(Redirect.DISCARD)
                                .start()
                                .getOutputStream();
            }
            commands.write((line + "\n").getBytes(UTF_8));
            commands.flush();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Kills the process when this JVM exits, unless another process has reused the PID. */
    public static void killOnExit(Process process) {
        runOnExit(
                "[ \"$(%s)\" = %s ] && kill -9 %d"
                        .formatted(
                                "sed 's/.*) //' /proc/%d/stat | cut -d' ' -f20"
                                        .formatted(process.pid()),
                                startTime(process.pid()),
                                process.pid()));
    }

    /** Deletes the file or directory when this JVM exits. The path must be unique to this JVM. */
    static void deleteOnExit(Path path) {
        runOnExit("rm -rf --one-file-system '" + path + "'");
    }

    /**
     * Returns the start time of a process in clock ticks since boot, or {@code "-"} if the process
     * has exited.
     */
    static String startTime(long pid) {
        try {
            String stat = Files.readString(Path.of("/proc/" + pid + "/stat"));
            return stat.substring(stat.lastIndexOf(')') + 2).split(" ", -1)[19];
        } catch (IOException e) {
            return "-";
        }
    }
}
