package registry.common.os;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;

/**
 * A process that was started with {@link PosixSpawn}, in place of {@link ProcessBuilder#start}. See
 * docs/internals/adr/0010-process-launch.md. It inherits only its standard streams, and no blocked signal.
 *
 * <p>Unlike the JDK's process, it leaves its pipes open when it exits or is destroyed, so its background processes can
 * still use them. This class is thread-safe.
 */
public final class ChildProcess extends Process {
    private final PosixSpawn.Child child;
    private final long startNanos;
    private final Optional<ProcessHandle> handle;
    private final CountDownLatch exited = new CountDownLatch(1);
    private volatile int exitStatus;

    private ChildProcess(PosixSpawn.Child child, long startNanos) {
        this.child = child;
        this.startNanos = startNanos;
        handle = ProcessHandle.of(child.pid());
    }

    /**
     * Starts a command in this process's directory and process group, so that it shares the terminal.
     *
     * @throws IOException with Go's message if the command cannot be executed
     */
    public static ChildProcess start(ProcessBuilder command) throws IOException {
        return start(command, /* isSessionLeader= */ false);
    }

    /** Starts a command like {@link #start(ProcessBuilder)}, but as the leader of a new {@link ProcessSession}. */
    public static ChildProcess startInNewSession(ProcessBuilder command) throws IOException {
        return start(command, /* isSessionLeader= */ true);
    }

    private static ChildProcess start(ProcessBuilder command, boolean isSessionLeader) throws IOException {
        if (command.directory() != null) {
            throw new IllegalArgumentException("a child cannot have its own working directory");
        }
        long startNanos = System.nanoTime();
        var started = new CompletableFuture<ChildProcess>();
        // Both native calls block, and would pin the carrier of a virtual thread.
        boolean hasThread = DiskIo.EXECUTOR.tryExecute(() -> {
            try {
                PosixSpawn.Child child = PosixSpawn.start(command, isSessionLeader, PosixSpawn.HAS_CLOSE_FROM);
                var process = new ChildProcess(child, startNanos);
                started.complete(process);
                process.exitStatus = PosixSpawn.reap(child.pid());
                process.exited.countDown();
            } catch (Throwable e) {
                started.completeExceptionally(e);
            }
        });
        if (!hasThread) {
            // Waiting for a thread would leave a check with its previous result.
            throw new ThreadLimitException();
        }
        try {
            return started.join();
        } catch (CompletionException e) {
            if (e.getCause() instanceof IOException cause) {
                throw cause;
            }
            throw e;
        }
    }

    /** Returns the {@link System#nanoTime} just before the process started. */
    long startNanos() {
        return startNanos;
    }

    /** Returns empty if {@code /proc} hides the process, as {@code hidepid} does with {@code sudo}. */
    public Optional<ProcessHandle> handle() {
        return handle;
    }

    @Override
    public ProcessHandle toHandle() {
        return handle.orElseThrow(() -> new UnsupportedOperationException("/proc hides process " + pid()));
    }

    @Override
    public long pid() {
        return child.pid();
    }

    @Override
    public OutputStream getOutputStream() {
        return child.stdin();
    }

    @Override
    public InputStream getInputStream() {
        return child.stdout();
    }

    @Override
    public InputStream getErrorStream() {
        return child.stderr();
    }

    @Override
    public boolean isAlive() {
        return exited.getCount() > 0;
    }

    @Override
    public int waitFor() throws InterruptedException {
        // As in the JDK, a pending interrupt does not hide the status of a process that has exited.
        if (isAlive()) {
            exited.await();
        }
        return exitStatus;
    }

    @Override
    public boolean waitFor(long timeout, TimeUnit unit) throws InterruptedException {
        return !isAlive() || exited.await(timeout, unit);
    }

    @Override
    public int exitValue() {
        if (isAlive()) {
            throw new IllegalThreadStateException("process " + pid() + " has not exited");
        }
        return exitStatus;
    }

    @Override
    public void destroy() {
        send(Signal.TERM);
    }

    @Override
    public Process destroyForcibly() {
        send(Signal.KILL);
        return this;
    }

    private void send(Signal signal) {
        if (isAlive()) {
            signal.send(pid());
        }
    }
}
