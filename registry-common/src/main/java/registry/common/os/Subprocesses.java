package registry.common.os;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalInt;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Starts and kills the commands that users configure. If {@code setsid} is available, a command runs in a new session,
 * so that its whole process group can be killed.
 *
 * <p>A command does not start while a killed run with the same <em>key</em> has {@link Survivors}. The key is the
 * command line, without any parts that change from run to run.
 */
public final class Subprocesses {
    private static final Logger log = LoggerFactory.getLogger(Subprocesses.class);
    private static final File DEV_NULL = new File("/dev/null");

    /**
     * Whether {@code setsid} from util-linux is available. Without it, a timeout kills the command's descendants but
     * misses orphaned processes.
     */
    private static final boolean HAS_SETSID = Files.isExecutable(Path.of("/usr/bin/setsid"));

    /** How long to wait for the output pipe to close after the process has exited or was killed. */
    private static final Duration OUTPUT_DRAIN_TIMEOUT = Duration.ofSeconds(1);

    /** Static, because processes outlive the check or configuration that started them. */
    private static final Survivors SURVIVORS = new Survivors();

    private Subprocesses() {}

    /**
     * Runs a command, and collects its stdout and stderr in {@code output}. A timeout or an interrupt kills the
     * command.
     *
     * <p>If an earlier run could not be killed, first waits until it exits or has run for {@code timeout}. That run may
     * be healthy, because editing a check also kills its command.
     *
     * @return the exit status, or empty after a timeout
     * @throws IOException for the same reasons as {@link #start}
     */
    public static OptionalInt run(List<String> key, ProcessBuilder command, Duration timeout, OutputTail output)
            throws IOException, InterruptedException {
        SURVIVORS.requireNone(key, timeout);
        Process process = DiskIo.call(command.redirectErrorStream(true)::start);
        long startNanos = System.nanoTime();
        Thread reader = output.startReading(process.getInputStream());
        try {
            if (!process.waitFor(timeout)) {
                kill(key, process, startNanos);
                reader.join(OUTPUT_DRAIN_TIMEOUT);
                return OptionalInt.empty();
            }
            if (!reader.join(OUTPUT_DRAIN_TIMEOUT)) {
                // A child process still holds the output pipe open.
                kill(key, process, startNanos);
            }
            return OptionalInt.of(process.exitValue());
        } catch (InterruptedException e) {
            kill(key, process, startNanos);
            throw e;
        }
    }

    /**
     * Starts a command. If an earlier run was just killed, first waits up to a second for its exit.
     *
     * @throws StillRunningException if an earlier run could not be killed
     * @throws IOException if the command cannot be started for another reason
     */
    public static Process start(List<String> key, ProcessBuilder command) throws IOException, InterruptedException {
        SURVIVORS.requireNone(key, Duration.ZERO);
        return DiskIo.call(command::start);
    }

    /**
     * Prepares a command that has no input and whose orphans {@link #kill} can find.
     *
     * @throws IOException if {@link #requireExecutable} fails
     */
    public static ProcessBuilder inNewGroup(List<String> args) throws IOException {
        DiskIo.run(() -> requireExecutable(args.getFirst()));
        List<String> command = new ArrayList<>();
        if (HAS_SETSID) {
            command.add("/usr/bin/setsid");
        }
        command.addAll(args);
        return HostEnvironment.restore(new ProcessBuilder(command)).redirectInput(DEV_NULL);
    }

    /**
     * Verifies that an executable exists, searching {@code PATH} if the name contains no slash. Checking in advance
     * gives a precise error if the executable cannot be run. Otherwise, {@code setsid} would report only a generic
     * failure.
     *
     * @throws IOException with Go's message if the file does not exist or is not executable
     */
    public static void requireExecutable(String executable) throws IOException {
        if (executable.contains("/")) {
            Path path = Path.of(executable);
            if (!Files.exists(path)) {
                throw new IOException("fork/exec " + executable + ": no such file or directory");
            }
            if (Files.isDirectory(path) || !Files.isExecutable(path)) {
                throw new IOException("fork/exec " + executable + ": permission denied");
            }
            return;
        }
        String path = System.getenv("PATH");
        for (String dir : (path == null ? "" : path).split(":")) {
            Path candidate = Path.of(dir.isEmpty() ? "." : dir, executable);
            if (Files.isRegularFile(candidate) && Files.isExecutable(candidate)) {
                return;
            }
        }
        throw new IOException("exec: \"" + executable + "\": executable file not found in $PATH");
    }

    /**
     * Kills the process, its descendants and the session that it leads, without waiting for them. If the process has
     * already exited, kills only its group, and ignores any surviving daemons.
     */
    public static void kill(List<String> key, Process process) {
        kill(key, process, System.nanoTime());
    }

    private static void kill(List<String> key, Process process, long startNanos) {
        if (!process.isAlive()) {
            killGroup(process);
            return;
        }
        List<ProcessHandle> others = new ArrayList<>(process.descendants().toList());
        killGroup(process);
        ProcessHandle.allProcesses()
                .filter(other -> ProcessStat.of(other.pid())
                        .filter(stat -> stat.session() == process.pid())
                        .isPresent())
                .forEach(others::add);
        others.forEach(ProcessHandle::destroyForcibly);
        SURVIVORS.add(key, process, others, startNanos);
    }

    private static void killGroup(Process process) {
        if (HAS_SETSID) {
            try {
                new ProcessBuilder("/bin/sh", "-c", "kill -9 -" + process.pid())
                        .redirectErrorStream(true)
                        .redirectOutput(DEV_NULL)
                        .start();
            } catch (IOException e) {
                log.warn("failed to kill process group of command: error=\"{}\"", e.getMessage());
            }
        }
        process.destroyForcibly();
    }
}
