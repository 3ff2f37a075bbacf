package registry.common.os;

import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalInt;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Starts and kills the commands that users configure. A command runs in a new {@link ProcessSession}, so that its
 * orphans can be killed too.
 *
 * <p>A command does not start while a killed run with the same <em>key</em> has {@link Survivors}. The key is the
 * command line, without any parts that change from run to run.
 */
public final class Subprocesses {
    private static final Logger log = LoggerFactory.getLogger(Subprocesses.class);
    private static final File DEV_NULL = new File("/dev/null");

    /** How long to wait for the output pipe to close after the process has exited or was killed. */
    private static final Duration OUTPUT_DRAIN_TIMEOUT = Duration.ofSeconds(1);

    /**
     * How long the background processes of a command may run after it has exited. They may be flushing its output, and
     * a daemon leaves the session only after its parent has exited.
     */
    private static final Duration BACKGROUND_EXIT_TIMEOUT = Duration.ofSeconds(1);

    private static final Duration MIN_POLL_INTERVAL = Duration.ofMillis(20);
    private static final Duration MAX_POLL_INTERVAL = Duration.ofSeconds(1);

    private static final int MAX_WARNED_COMMANDS = 1_000;

    /** The hash codes of the keys of the commands whose killed background processes have been logged. */
    private static final Set<Integer> WARNED_COMMANDS = ConcurrentHashMap.newKeySet();

    /** Static, because processes outlive the check or configuration that started them. */
    private static final Survivors SURVIVORS = new Survivors();

    private Subprocesses() {}

    /**
     * Runs a command, and collects its stdout and stderr in {@code output}. A timeout or an interrupt kills the
     * command. Its background processes are killed in any case, as by {@link #killBackgroundProcesses}.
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
        ChildProcess process = ChildProcess.startInNewSession(command.redirectErrorStream(true));
        return supervise(key, process, output, () -> {
            boolean hasExited = process.waitFor(timeout);
            if (hasExited) {
                killBackgroundProcesses(key, process);
            }
            return hasExited;
        });
    }

    /**
     * Runs a command like {@link #run}, but also waits for its background processes, which count toward the timeout.
     * Their exit status is unknown.
     */
    public static OptionalInt runWithBackgroundProcesses(
            List<String> key, ProcessBuilder command, Duration timeout, OutputTail output)
            throws IOException, InterruptedException {
        SURVIVORS.requireNone(key, timeout);
        ChildProcess process = ChildProcess.startInNewSession(command.redirectErrorStream(true));
        long deadlineNanos = System.nanoTime() + timeout.toNanos();
        return supervise(
                key,
                process,
                output,
                () -> process.waitFor(timeout) && awaitOrKillSession(key, process, deadlineNanos));
    }

    private interface Completion {
        /** Waits for a command, and returns false if it has timed out. */
        boolean await() throws InterruptedException;
    }

    private static OptionalInt supervise(
            List<String> key, ChildProcess process, OutputTail output, Completion completion)
            throws IOException, InterruptedException {
        InputStream pipe = process.getInputStream();
        try {
            CountDownLatch end = output.startReading(pipe);
            boolean isComplete = completion.await();
            if (!isComplete) {
                kill(key, process);
            }
            awaitOutput(end, pipe);
            return isComplete ? OptionalInt.of(process.exitValue()) : OptionalInt.empty();
        } catch (InterruptedException | RuntimeException | Error e) {
            kill(key, process);
            throw e;
        }
    }

    /** Waits up to a second for the end of a pipe of an exited or killed command. */
    public static void awaitOutput(CountDownLatch end, InputStream pipe) throws IOException, InterruptedException {
        if (!end.await(OUTPUT_DRAIN_TIMEOUT.toNanos(), TimeUnit.NANOSECONDS)) {
            // A daemon, or a process that cannot be killed, still holds the pipe open.
            pipe.close();
        }
    }

    /**
     * Starts a command. If an earlier run was just killed, first waits up to a second for its exit.
     *
     * @throws StillRunningException if an earlier run could not be killed
     * @throws IOException if the command cannot be started for another reason
     */
    public static ChildProcess start(List<String> key, ProcessBuilder command)
            throws IOException, InterruptedException {
        SURVIVORS.requireNone(key, Duration.ZERO);
        return ChildProcess.startInNewSession(command);
    }

    /**
     * Prepares a command that has no input, and the original environment and limits.
     *
     * @throws IOException if the executable is already known to be unusable
     */
    public static ProcessBuilder prepare(List<String> args) throws IOException {
        ProcessBuilder command = HostEnvironment.restore(new ProcessBuilder(args));
        if (!command.command().equals(args)) {
            // The shell that restores the limit would report only a generic failure.
            DiskIo.run(() -> requireExecutable(args.getFirst()));
        }
        return command.redirectInput(DEV_NULL);
    }

    /**
     * Verifies that an executable exists, searching {@code PATH} if the name contains no slash.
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
     * Waits up to a second for the session of an exited command to become empty, and then kills its remaining members.
     * Logs a warning the first time that this happens to a command. The end of the output does not show that they are
     * gone, because they may have redirected it.
     */
    public static void killBackgroundProcesses(List<String> key, ChildProcess exited) throws InterruptedException {
        awaitOrKillSession(key, exited, System.nanoTime() + BACKGROUND_EXIT_TIMEOUT.toNanos());
    }

    /** Returns false if background processes were still running at the deadline, and have been killed. */
    private static boolean awaitOrKillSession(List<String> key, ChildProcess exited, long deadlineNanos)
            throws InterruptedException {
        if (awaitSession(exited, deadlineNanos)) {
            return true;
        }
        var session = new ProcessSession(exited.pid());
        if (WARNED_COMMANDS.size() < MAX_WARNED_COMMANDS && WARNED_COMMANDS.add(key.hashCode())) {
            // Arguments may contain secrets.
            List<String> executables = session.members().stream()
                    .flatMap(member -> member.info().command().stream())
                    .distinct()
                    .toList();
            log.warn(
                    "killed the background processes of a command that has exited. To keep one running, start it with "
                            + "\"setsid COMMAND >/dev/null 2>&1 &\": command={} killed={}",
                    key.getFirst(),
                    String.join(",", executables));
        }
        session.kill();
        return false;
    }

    /** Waits until no process of an exited command's session is running. Returns false at the deadline. */
    private static boolean awaitSession(ChildProcess exited, long deadlineNanos) throws InterruptedException {
        var session = new ProcessSession(exited.pid());
        long startNanos = System.nanoTime();
        while (session.isRunning(exited.startNanos())) {
            long nowNanos = System.nanoTime();
            if (nowNanos - deadlineNanos >= 0) {
                return false;
            }
            // Each poll scans all processes, so a long wait polls less often.
            TimeUnit.NANOSECONDS.sleep(
                    Math.clamp((nowNanos - startNanos) / 10, MIN_POLL_INTERVAL.toNanos(), MAX_POLL_INTERVAL.toNanos()));
        }
        return true;
    }

    /**
     * Kills the process, its descendants and the session that it leads, without waiting for them. If the process has
     * already exited, kills only its session, and ignores any survivors.
     */
    public static void kill(List<String> key, ChildProcess process) {
        var session = new ProcessSession(process.pid());
        if (!process.isAlive()) {
            session.kill();
            return;
        }
        List<ProcessHandle> others = new ArrayList<>();
        try {
            process.handle().ifPresent(leader -> leader.descendants().forEach(others::add));
        } catch (RuntimeException e) {
            // This happens at the limit of open files. The signal to the process group needs none.
            log.warn(
                    "failed to list the child processes of a command: pid={} error=\"{}\"",
                    process.pid(),
                    e.toString());
        }
        process.destroyForcibly();
        others.addAll(session.kill());
        others.forEach(ProcessHandle::destroyForcibly);
        SURVIVORS.add(key, process, others, process.startNanos());
    }
}
