package registry.common.limit;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.jspecify.annotations.Nullable;
import registry.common.task.SchedulerThreads;

/**
 * Prevents one client from monopolizing the virtual thread scheduler.
 *
 * <p>The JDK does not preempt virtual threads, and a carrier thread keeps polling the same queue until that queue is
 * empty. A client that submits tasks faster than they complete therefore starves all other virtual threads. This class
 * delays the tasks of such a client:
 *
 * <ol>
 *   <li>Initially, a client's tasks start immediately.
 *   <li>The client is paused when it has {@link #BATCH_SIZE} runnable threads. A periodic check also pauses the client
 *       if it has at least as many runnable threads as there are carriers. While the client is paused, its new tasks
 *       are queued.
 *   <li>When the client has fewer runnable threads than there are carriers, the next batch of its queued tasks starts.
 *   <li>If a batch was slow, the next batch is smaller. This limits the delay for other threads, which may have to wait
 *       until a whole batch has run.
 * </ol>
 *
 * <p>Threads that are waiting, for example for a Raft write or in a blocking query, are not runnable and are not
 * counted. Tasks are delayed but never rejected, so callers must limit the number of tasks that they submit. This class
 * is thread-safe.
 */
public final class FairScheduler {
    /** The process-wide scheduler for incoming HTTP and RPC requests. */
    public static final FairScheduler REQUESTS =
            new FairScheduler(Math.max(2, SchedulerThreads.CPUS), TimeUnit.SECONDS.toNanos(5));

    static final int BATCH_SIZE = 32;

    private static final long TARGET_BATCH_NANOS = TimeUnit.MILLISECONDS.toNanos(20);
    private static final long CHECK_INTERVAL_NANOS = TimeUnit.MILLISECONDS.toNanos(100);
    private static final long PAUSED_CHECK_INTERVAL_NANOS = TimeUnit.MILLISECONDS.toNanos(1);

    private final int carriers;
    private final long maxPauseNanos;

    /** The clients that have had a runnable thread or a new task since {@link #check} last ran. */
    @GuardedBy("this")
    private final Map<Object, Client> clients = new HashMap<>();

    /**
     * The thread that runs the periodic checks, started on first use. It is a platform thread because a virtual thread
     * could be starved.
     */
    @GuardedBy("this")
    private @Nullable Thread checker;

    /**
     * Creates a scheduler.
     *
     * @param carriers the number of carrier threads of the virtual thread scheduler
     * @param maxPauseNanos the maximum time that a paused client waits for its next batch. After this time, the next
     *     batch starts even if the previous batch is still running. A thread that is stuck in file I/O appears
     *     runnable, so without this limit it could keep its client paused forever.
     */
    FairScheduler(int carriers, long maxPauseNanos) {
        this.carriers = carriers;
        this.maxPauseNanos = maxPauseNanos;
    }

    /**
     * Starts a task on a new virtual thread, or queues the task if the client is paused. Does not block.
     *
     * @param client identifies the client; see {@link ClientKey#key}
     * @param threads an executor that runs each task on a new virtual thread. If the executor has been shut down, the
     *     task is dropped.
     */
    public void execute(Object client, Executor threads, Runnable task) {
        submit(client, new NewThread(threads, task));
    }

    /**
     * Schedules the wake-up of a parked thread. If the client is paused, the wake-up is queued like a new task.
     * Otherwise it runs immediately. Does not block.
     *
     * @param client identifies the client; see {@link ClientKey#key}
     * @param wakeUp an action that unparks {@code thread}; must not block or throw
     */
    public void resume(Object client, Thread thread, Runnable wakeUp) {
        submit(client, new ParkedThread(thread, wakeUp));
    }

    private void submit(Object client, Task task) {
        if (admit(ClientKey.key(client), task)) {
            task.start();
        }
    }

    /**
     * Registers a task and returns whether the caller should start it now. If the client is paused, the task is queued
     * and this method returns false.
     */
    private synchronized boolean admit(Object key, Task task) {
        if (clients.isEmpty()) {
            wakeChecker();
        }
        Client client = clients.computeIfAbsent(key, _ -> new Client());
        if (!client.paused && client.started.size() >= BATCH_SIZE && client.pruneAndCountRunnable() >= BATCH_SIZE) {
            client.pause();
            wakeChecker();
        }
        (client.paused ? client.queued : client.started).add(task);
        return !client.paused;
    }

    private synchronized void wakeChecker() {
        if (checker == null) {
            checker = Thread.ofPlatform().name("fair-scheduler").daemon().start(this::runChecks);
        }
        LockSupport.unpark(checker);
    }

    private void runChecks() {
        while (true) {
            // Park until a client submits a task. Then sleep for one interval before checking, so
            // that the task has time to complete.
            while (isIdle()) {
                LockSupport.park();
            }
            LockSupport.parkNanos(isAnyPaused() ? PAUSED_CHECK_INTERVAL_NANOS : CHECK_INTERVAL_NANOS);
            check().forEach(Task::start);
        }
    }

    private synchronized boolean isIdle() {
        return clients.isEmpty();
    }

    private synchronized boolean isAnyPaused() {
        return clients.values().stream().anyMatch(client -> client.paused);
    }

    /**
     * Runs the periodic check. Pauses each client that has at least as many runnable threads as there are carrier
     * threads. For all other clients, admits the next batch of queued tasks. Returns the admitted tasks, which the
     * caller must start.
     */
    private synchronized List<Task> check() {
        var admitted = new ArrayList<Task>();
        for (Client client : clients.values()) {
            if (client.paused && System.nanoTime() - client.pausedAtNanos > maxPauseNanos) {
                client.started.clear();
            }
            if (client.pruneAndCountRunnable() < carriers) {
                client.admitBatch(admitted);
            } else if (!client.paused) {
                client.pause();
            }
        }
        clients.values().removeIf(client -> client.started.isEmpty());
        return admitted;
    }

    private final class Client {
        private final List<Task> started = new ArrayList<>();
        private final Queue<Task> queued = new ArrayDeque<>();
        private int batchSize = BATCH_SIZE;
        private boolean paused;
        private long pausedAtNanos;

        int pruneAndCountRunnable() {
            started.removeIf(task -> !task.isRunnable());
            return started.size();
        }

        void pause() {
            paused = true;
            pausedAtNanos = System.nanoTime();
        }

        void admitBatch(List<Task> admitted) {
            boolean wasSlow = paused && System.nanoTime() - pausedAtNanos > TARGET_BATCH_NANOS;
            batchSize = Math.min(BATCH_SIZE, wasSlow ? Math.max(carriers, batchSize / 4) : 2 * batchSize);
            while (started.size() < batchSize && !queued.isEmpty()) {
                Task task = queued.remove();
                started.add(task);
                admitted.add(task);
            }
            paused = false;
            if (!queued.isEmpty()) {
                pause();
            }
        }
    }

    private interface Task {
        void start();

        boolean isRunnable();
    }

    private record ParkedThread(Thread thread, Runnable wakeUp) implements Task {
        @Override
        public void start() {
            wakeUp.run();
        }

        @Override
        public boolean isRunnable() {
            return thread.getState() == Thread.State.RUNNABLE;
        }
    }

    private static final class NewThread implements Task, Runnable {
        private final Executor threads;
        private final Runnable work;

        /** The virtual thread that runs the task, or null if the task has not started running yet. */
        private volatile @Nullable Thread thread;

        private volatile boolean dropped;

        NewThread(Executor threads, Runnable work) {
            this.threads = threads;
            this.work = work;
        }

        @Override
        public void start() {
            try {
                threads.execute(this);
            } catch (RejectedExecutionException shutDown) {
                dropped = true;
            }
        }

        @Override
        public void run() {
            thread = Thread.currentThread();
            work.run();
        }

        @Override
        public boolean isRunnable() {
            Thread running = thread;
            return running == null ? !dropped : running.getState() == Thread.State.RUNNABLE;
        }
    }
}
