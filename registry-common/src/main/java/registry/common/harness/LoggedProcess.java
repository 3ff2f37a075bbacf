package registry.common.harness;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.ProcessBuilder.Redirect;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.common.os.ChildProcess;
import registry.common.os.ProcessStat;
import registry.common.os.Signal;

/**
 * A child process that can be signaled and started again. The output of all runs is appended to one log file. The
 * process is killed when this JVM exits. Only one thread may call {@link #start} at a time, and the other methods are
 * thread-safe.
 */
public final class LoggedProcess {
    private static final Duration FREEZE_TIMEOUT = Duration.ofSeconds(20);
    private static final int TAIL_LINES = 60;

    private final Path log;
    private volatile @Nullable Process process;

    /** Creates the empty log file, and starts nothing. */
    public LoggedProcess(Path log) throws IOException {
        this.log = Files.createFile(log);
    }

    /**
     * Starts a new run of the process.
     *
     * @throws IllegalStateException if the previous run has not exited
     */
    public Process start(ProcessBuilder command) throws IOException {
        if (isAlive()) {
            throw new IllegalStateException("process " + current().pid() + " is already running");
        }
        Process started =
                ChildProcess.start(command.redirectErrorStream(true).redirectOutput(Redirect.appendTo(log.toFile())));
        process = started;
        CleanupReaper.killOnExit(started);
        return started;
    }

    /**
     * Returns the most recent run.
     *
     * @throws IllegalStateException if the process has never been started
     */
    public Process current() {
        Process current = process;
        if (current == null) {
            throw new IllegalStateException("the process has not been started");
        }
        return current;
    }

    public boolean isAlive() {
        return process != null && current().isAlive();
    }

    /** Returns whether the process was started and is no longer running. */
    public boolean hasExited() {
        return process != null && !current().isAlive();
    }

    /** Returns whether the process is suspended by SIGSTOP. */
    public boolean isFrozen() {
        return isAlive() && isSuspended(Path.of("/proc/" + current().pid()));
    }

    /**
     * Sends a {@link Signal} by name, such as {@code HUP}. For {@code STOP}, blocks until all threads have stopped. The
     * kernel stops them one by one, so some may still run when kill(2) returns.
     *
     * @throws IOException if the process is not running
     */
    public void signal(String name) throws IOException, InterruptedException {
        String pid = Long.toString(current().pid());
        if (!isAlive() || !Signal.valueOf(name).send(current().pid())) {
            throw new IOException("failed to send SIG%s to process %s".formatted(name, pid));
        }
        long deadlineNanos = System.nanoTime() + FREEZE_TIMEOUT.toNanos();
        while (name.equals("STOP") && !areAllThreadsSuspended(pid)) {
            if (System.nanoTime() - deadlineNanos > 0) {
                throw new IOException("timed out waiting for process " + pid + " to stop");
            }
            Thread.sleep(1);
        }
    }

    private static boolean areAllThreadsSuspended(String pid) throws IOException {
        try (Stream<Path> threads = Files.list(Path.of("/proc", pid, "task"))) {
            return threads.allMatch(LoggedProcess::isSuspended);
        }
    }

    private static boolean isSuspended(Path task) {
        return ProcessStat.in(task).filter(ProcessStat::isSuspended).isPresent();
    }

    /** Returns the combined standard output and standard error of all runs. */
    public String log() {
        try {
            return new String(Files.readAllBytes(log), UTF_8);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Returns the last lines of the {@link #log}, for use in a failure message. */
    public String logTail() {
        List<String> lines = log().lines().toList();
        List<String> tail = lines.subList(Math.max(0, lines.size() - TAIL_LINES), lines.size());
        return "--- last lines of " + log + ":\n" + String.join("\n", tail);
    }
}
