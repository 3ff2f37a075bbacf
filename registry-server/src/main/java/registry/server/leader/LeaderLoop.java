package registry.server.leader;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.LongSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.ApiException;
import registry.common.task.Clock;
import registry.common.task.Loop;
import registry.server.feature.LeaderTask;

/**
 * Runs the leader tasks, one at a time, while this server is the leader. All tasks run at the start of a term and after
 * {@link #wake}. Each task also runs when the delay that it returned has elapsed, or one second after it failed.
 */
public final class LeaderLoop implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(LeaderLoop.class);

    private final Clock clock;
    private final Loop loop;
    private final AtomicBoolean woken = new AtomicBoolean(true);
    private volatile boolean closed;

    private LongSupplier leadingTerm = () -> 0;
    private List<ScheduledTask> tasks = List.of();
    private Runnable leadershipLost = () -> {};
    private long lastTerm;

    private static final class ScheduledTask {
        final LeaderTask task;
        Clock.Timer timer = () -> {};
        boolean isDue;

        ScheduledTask(LeaderTask task) {
            this.task = task;
        }
    }

    /** Creates a loop that can be woken before its tasks exist. */
    public LeaderLoop(Clock clock) {
        this.clock = clock;
        this.loop = new Loop("leader", clock, _ -> step());
    }

    /**
     * Starts the loop. Must be called at most once.
     *
     * @param leadingTerm supplies the current term, or 0 if this server is not the leader
     * @param leadershipLost called when this server has, or may have, lost leadership
     */
    public void start(LongSupplier leadingTerm, List<LeaderTask> tasks, Runnable leadershipLost) {
        this.leadingTerm = leadingTerm;
        this.tasks = tasks.stream().map(ScheduledTask::new).toList();
        this.leadershipLost = leadershipLost;
        loop.start();
    }

    /** Reports that the Raft role or the members may have changed. Does not block. */
    public void wake() {
        woken.set(true);
        loop.wake();
    }

    private Duration step() {
        boolean changed = woken.getAndSet(false);
        long term = leadingTerm.getAsLong();
        boolean isNewTerm = term != lastTerm;
        // A follower calls leadershipLost after every wake-up, because this server may have gained
        // and lost leadership between two steps.
        if ((lastTerm != 0 && isNewTerm) || (changed && term == 0)) {
            leadershipLost.run();
        }
        lastTerm = term;
        for (ScheduledTask each : tasks) {
            if (term != 0 && !closed && (changed || isNewTerm || each.isDue)) {
                each.isDue = false;
                each.timer.cancel();
                each.timer = clock.after(run(each.task, term), () -> loop.execute(() -> each.isDue = true));
            }
        }
        return Loop.UNTIL_WOKEN;
    }

    /** Runs a task and returns its delay. A failed task does not hold up the other tasks. */
    private Duration run(LeaderTask task, long term) {
        try {
            return task.run().apply(term);
        } catch (RuntimeException e) {
            if (closed) {
                throw e;
            } else if (e instanceof ApiException error) {
                log.warn("leader task failed, will retry: task={} error=\"{}\"", task.name(), error.text());
            } else {
                log.error("leader task failed unexpectedly: task={}", task.name(), e);
            }
            return Loop.RETRY_DELAY;
        }
    }

    @Override
    public void close() {
        closed = true;
        loop.close();
    }
}
