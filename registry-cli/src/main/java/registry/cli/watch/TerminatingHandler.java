package registry.cli.watch;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.ReentrantLock;
import org.jspecify.annotations.Nullable;
import registry.agent.watch.ScriptWatchHandler;
import registry.agent.watch.WatchHandler;
import registry.common.os.Libc;
import registry.common.os.ProcessTrees;
import tools.jackson.databind.JsonNode;

/** A handler that runs a command, and terminates it when this process exits. */
final class TerminatingHandler implements WatchHandler {
    private static final Duration KILL_GRACE_PERIOD = Duration.ofSeconds(5);

    /**
     * Held while a command starts or ends. The shutdown hook never releases it, so that the watch neither reports the
     * terminated command as failed nor starts another.
     */
    private final ReentrantLock lock = new ReentrantLock();

    private final ScriptWatchHandler script;
    private volatile List<ProcessHandle> running = List.of();

    /** Creates a handler with the {@code command} and {@code timeout} of {@link ScriptWatchHandler}. */
    TerminatingHandler(List<String> command, @Nullable Duration timeout) {
        Libc.preload();
        script = new ScriptWatchHandler(command, /* output= */ null, timeout, this::recordProcessAndUnlock);
        Runtime.getRuntime().addShutdownHook(new Thread(this::terminate));
    }

    @Override
    public boolean handle(long index, JsonNode result) throws IOException, InterruptedException {
        lock.lock();
        try {
            return script.handle(index, result);
        } finally {
            if (!lock.isHeldByCurrentThread()) {
                lock.lock();
            }
            running = List.of();
            lock.unlock();
        }
    }

    private void recordProcessAndUnlock(ProcessHandle process) {
        running = List.of(process);
        lock.unlock();
    }

    private void terminate() {
        try {
            // A start can hang on an unresponsive file system.
            if (lock.tryLock(KILL_GRACE_PERIOD.toMillis(), TimeUnit.MILLISECONDS)) {
                ProcessTrees.terminate(running, KILL_GRACE_PERIOD);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
