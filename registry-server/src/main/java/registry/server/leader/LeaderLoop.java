package registry.server.leader;

import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.ApiException;
import registry.server.feature.LeaderTask;

/**
 * The thread that runs the leader tasks while this server is the leader. All tasks run at the start
 * of a term, and whenever the Raft role or the members may have changed. Each task also runs when
 * the delay that it returned has elapsed, or one second after it failed.
 */
public final class LeaderLoop implements AutoCloseable {

    private static final Logger log = LoggerFactory.getLogger(LeaderLoop.class);
    private static final Duration RETRY_DELAY = Duration.ofSeconds(1);

    /** How long {@link #close} waits for a running task before interrupting it. */
    private static final Duration SHUTDOWN_TIMEOUT = Duration.ofSeconds(1);

    private final LongSupplier leadingTerm;
    private final Semaphore signals;
    private final List<LeaderTask> tasks;
    private final Runnable leadershipLost;
    private final Thread thread;
    private volatile boolean closed;

    /**
     * Creates the loop without starting it.
     *
     * @param leadingTerm supplies the current term, or 0 if this server is not the leader
     * @param signals receives a permit whenever the Raft role or the members may have changed
     * @param leadershipLost called when this server has, or may have, lost leadership
     */
    public LeaderLoop(
            LongSupplier leadingTerm,
            Semaphore signals,
            List<LeaderTask> tasks,
            Runnable leadershipLost) {
        this.leadingTerm = leadingTerm;
        this.signals = signals;
        this.tasks = List.copyOf(tasks);
        this.leadershipLost = leadershipLost;
        this.thread = Thread.ofVirtual().name("leader").unstarted(this::loop);
    }

    public void start() {
        thread.start();
    }

    private void loop() {
        try {
            long lastTerm = 0;
            long[] nextRunNanos = new long[tasks.size()];
            boolean changed = true;
            while (!closed) {
                long term = leadingTerm.getAsLong();
                // A follower calls leadershipLost after every signal, because this server may have
                // gained and lost leadership between two iterations of this loop.
                if (lastTerm != 0 && term != lastTerm || changed && term == 0) {
                    leadershipLost.run();
                }
                boolean isNewTerm = term != lastTerm;
                lastTerm = term;
                for (int i = 0; term != 0 && i < nextRunNanos.length; i++) {
                    if (changed || isNewTerm || System.nanoTime() - nextRunNanos[i] >= 0) {
                        nextRunNanos[i] = System.nanoTime() + run(tasks.get(i), term).toNanos();
                    }
                }
                changed = await(term == 0 ? Long.MAX_VALUE : nanosUntilNextRun(nextRunNanos));
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private static Duration run(LeaderTask task, long term) {
        try {
            return task.run().apply(term);
        } catch (ApiException e) {
            log.warn("leader task failed, will retry: task={} error=\"{}\"", task.name(), e.text());
        } catch (RuntimeException e) {
            log.error("leader task failed unexpectedly: task={}", task.name(), e);
        }
        return RETRY_DELAY;
    }

    private static long nanosUntilNextRun(long[] nextRunNanos) {
        long now = System.nanoTime();
        return Arrays.stream(nextRunNanos)
                .map(deadline -> Math.max(0, deadline - now))
                .min()
                .orElse(Long.MAX_VALUE);
    }

    /** Waits for a signal and returns whether one arrived. Multiple signals are coalesced. */
    private boolean await(long nanos) throws InterruptedException {
        boolean signaled = signals.tryAcquire(nanos, TimeUnit.NANOSECONDS);
        signals.drainPermits();
        return signaled;
    }

    @Override
    public void close() {
        closed = true;
        signals.release();
        try {
            if (!thread.join(SHUTDOWN_TIMEOUT)) {
                thread.interrupt();
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
