package registry.cli.lock;

import static java.nio.charset.StandardCharsets.US_ASCII;

import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.time.Duration;
import java.util.List;
import registry.common.os.ChildProcess;

/**
 * A shell that stops a job if this process dies first, as after SIGKILL. The shell reads from a pipe, which the kernel
 * closes when this process exits. It then sends SIGTERM to the job and its descendants, and SIGKILL after a grace
 * period.
 *
 * <p>The job has no process group of its own that could be signaled, because it would lose access to the terminal.
 */
final class JobWatchdog implements AutoCloseable {
    /** Lists the descendants with {@code children} files, which proc_tid_children(5) describes. */
    private static final String SCRIPT = """
            trap '' HUP INT QUIT TERM
            tree() {
                for pid; do
                    [ -d /proc/$pid ] && echo $pid && tree $(cat /proc/$pid/task/*/children)
                done
            }
            seconds=$1
            read -r job || exit
            read -r _
            pids=$(tree $job)
            kill -TERM $pids
            while [ -n "$pids" ] && [ $((seconds -= 1)) -ge 0 ]; do
                sleep 1
                pids=$(tree $pids | sort -u)
            done
            kill -KILL $pids
            """;

    private final Process shell;

    /** Starts the shell in a session of its own, so that it outlives a signal to this process group. */
    JobWatchdog(Duration gracePeriod) throws IOException {
        List<String> command = List.of("/bin/sh", "-c", SCRIPT, "watchdog", Long.toString(gracePeriod.toSeconds()));
        shell = ChildProcess.startInNewSession(
                new ProcessBuilder(command).redirectOutput(Redirect.DISCARD).redirectError(Redirect.DISCARD));
    }

    /** Starts the job. Call this method at most once. */
    ChildProcess start(ProcessBuilder builder) throws IOException {
        ChildProcess job = ChildProcess.start(builder);
        try {
            shell.getOutputStream().write((job.pid() + "\n").getBytes(US_ASCII));
        } catch (IOException e) {
            // Only a signal can have ended the shell. The job is still monitored by this process.
        }
        return job;
    }

    /** Stops watching. The job's remaining processes keep running. */
    @Override
    public void close() {
        shell.destroyForcibly();
    }
}
