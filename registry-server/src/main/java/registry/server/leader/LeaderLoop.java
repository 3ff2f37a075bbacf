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
 * of a term and after each signal. Each task also runs when the delay that it returned has elapsed,
 * or one second after it failed.
 */
public final class LeaderLoop implements AutoCloseable {

    private static final Logger log = LoggerFactory.getLogger(LeaderLoop.class);
    private static final Duration RETRY = Duration.ofSeconds(1);

    /** How long {@link #close} waits for a running task before interrupting it. */
    private static final Duration PATIENCE = Duration.ofSeconds(1);

    private final LongSupplier leadingTerm;
    private final Semaphore signals;
    private final List<LeaderTask> duties;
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
            List<LeaderTask> duties,
            Runnable leadershipLost) {
        this.leadingTerm = leadingTerm;
        this.signals = signals;
        this.duties = List.copyOf(duties);
        this.leadershipLost = leadershipLost;
        this.thread = Thread.ofVirtual().name("leader").unstarted(this::loop);
    }

    public void start() {
        thread.start();
    }

    private void loop() {
        try {
            long led = 0;
            long[] due = new long[duties.size()];
            boolean changed = true;
            while (!closed) {
                long term = leadingTerm.getAsLong();
                // A signal on a follower may be the only trace of a term that was too short for
                // this loop to observe.
                if (led != 0 && term != led || changed && term == 0) {
                    leadershipLost.run();
                }
                boolean fresh = term != led;
                led = term;
                for (int i = 0; term != 0 && i < due.length; i++) {
                    if (changed || fresh || System.nanoTime() - due[i] >= 0) {
                        due[i] = System.nanoTime() + run(duties.get(i), term).toNanos();
                    }
                }
                changed = await(term == 0 ? Long.MAX_VALUE : untilFirst(due));
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private static Duration run(LeaderTask duty, long term) {
        try {
            return duty.run().apply(term);
        } catch (ApiException e) {
            log.warn("leader task failed, will retry: task={} error=\"{}\"", duty.name(), e.text());
        } catch (RuntimeException e) {
            log.error("leader task failed unexpectedly: task={}", duty.name(), e);
        }
        return RETRY;
    }

    private static long untilFirst(long[] due) {
        long now = System.nanoTime();
        return Arrays.stream(due).map(at -> Math.max(0, at - now)).min().orElse(Long.MAX_VALUE);
    }

    /** Waits for a signal and returns whether one arrived. Multiple signals are coalesced. */
    private boolean await(long nanos) throws InterruptedException {
        boolean signalled = signals.tryAcquire(nanos, TimeUnit.NANOSECONDS);
        signals.drainPermits();
        return signalled;
    }

    @Override
    public void close() {
        closed = true;
        signals.release();
        try {
            if (!thread.join(PATIENCE)) {
                thread.interrupt();
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
