package registry.agent.http.listener;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.ArrayDeque;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Queue;
import java.util.SequencedMap;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * A queue that runs the I/O tasks of one selector in round-robin order by client. A client with thousands of ready
 * connections gets as many turns as a client with one. This class is thread-safe.
 */
final class RoundRobinQueue {
    /** How long the queue keeps running tasks before it lets the selector poll for newly ready connections. */
    private static final long POLL_INTERVAL_NANOS = TimeUnit.MILLISECONDS.toNanos(2);

    private final Executor selector;

    /** The pending tasks by client. The next task to run is taken from the first client. */
    @GuardedBy("this")
    private final SequencedMap<Object, Queue<Runnable>> pending = new LinkedHashMap<>();

    @GuardedBy("this")
    private boolean scheduled;

    /**
     * Creates an empty queue.
     *
     * @param selector an executor that runs tasks on the selector's thread when the selector is not polling
     */
    RoundRobinQueue(Executor selector) {
        this.selector = selector;
    }

    /** Queues a task to run on the selector thread. The task must not block. */
    void add(Object client, Runnable task) {
        synchronized (this) {
            pending.computeIfAbsent(client, _ -> new ArrayDeque<>()).add(task);
            if (scheduled) {
                return;
            }
            scheduled = true;
        }
        selector.execute(this::runTasks);
    }

    private void runTasks() {
        long start = System.nanoTime();
        boolean drained = false;
        try {
            do {
                Runnable task = next();
                if (task == null) {
                    drained = true;
                    return;
                }
                task.run();
            } while (System.nanoTime() - start < POLL_INTERVAL_NANOS);
        } finally {
            if (!drained) {
                selector.execute(this::runTasks);
            }
        }
    }

    private synchronized @Nullable Runnable next() {
        Map.Entry<Object, Queue<Runnable>> client = pending.pollFirstEntry();
        if (client == null) {
            scheduled = false;
            return null;
        }
        Runnable task = client.getValue().remove();
        if (!client.getValue().isEmpty()) {
            pending.put(client.getKey(), client.getValue());
        }
        return task;
    }
}
