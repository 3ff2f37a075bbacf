package registry.server.raft;

import com.alipay.sofa.jraft.core.Scheduler;
import com.alipay.sofa.jraft.core.TimerManager;
import com.alipay.sofa.jraft.util.SPI;
import com.alipay.sofa.jraft.util.timer.DefaultTimer;
import com.alipay.sofa.jraft.util.timer.RaftTimerFactory;
import com.alipay.sofa.jraft.util.timer.Timeout;
import com.alipay.sofa.jraft.util.timer.Timer;
import com.alipay.sofa.jraft.util.timer.TimerTask;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;

/**
 * All of Raft's timers on three threads, one of which sends the heartbeats. The engine's own would
 * be four wheels that tick every millisecond and a pool of six threads. Those of elections have
 * {@link ElectionBackoff}: a leader that looks for its quorum later acknowledges nothing more for
 * it, and answers no more reads. For the same reason its look may be put off while the quorum is
 * silent for a moment only: the engine would depose it at once.
 */
@SPI(name = "registry", priority = 100)
public final class RaftTimers implements RaftTimerFactory {
    private static final Timer POOL =
            new DefaultTimer(2, "raft-timer-") {
                /** The pool outlives every node of the process. */
                @Override
                public Set<Timeout> stop() {
                    return Set.of();
                }
            };

    private static final Scheduler HEARTBEATS = new Heartbeats();

    private static final String BEFORE_NODE = "Timer-";

    private static final Map<String, ElectionBackoff> PATIENCE = new ConcurrentHashMap<>();

    /** By the name of the node: whether a leader is to look for its quorum now. */
    private static final Map<String, BooleanSupplier> LOOKS = new ConcurrentHashMap<>();

    /**
     * Delays the quorum checks of the node {@code name} for as long as the function returns true.
     * To be called before the node is created.
     */
    static void lookForQuorum(String name, BooleanSupplier isTime) {
        LOOKS.put(name, isTime);
    }

    /** The node has ended. */
    static void forget(String name) {
        LOOKS.remove(name);
        PATIENCE.remove(name);
    }

    /**
     * How busy the machines seem to the node {@code name}: all times after which it misses others
     * are this many times as long as planned.
     */
    static int factor(String name) {
        return patience(name).factor(System.nanoTime());
    }

    /** Some node has missed the leader. */
    static void termBegins(String name) {
        patience(name).begins(System.nanoTime());
    }

    private static ElectionBackoff patience(String name) {
        return PATIENCE.computeIfAbsent(node(name), first -> new ElectionBackoff());
    }

    /** The engine calls its timers {@code JRaft-VoteTimer-NODE} and the like. */
    private static String node(String name) {
        int before = name.indexOf(BEFORE_NODE);
        return before < 0 ? name : name.substring(before + BEFORE_NODE.length());
    }

    @Override
    public Timer getElectionTimer(boolean shared, String name) {
        return new BackoffTimer(patience(name), false, () -> true);
    }

    @Override
    public Timer getVoteTimer(boolean shared, String name) {
        return new BackoffTimer(patience(name), true, () -> true);
    }

    @Override
    public Timer getStepDownTimer(boolean shared, String name) {
        String node = node(name);
        return new BackoffTimer(
                patience(name),
                false,
                () -> {
                    BooleanSupplier isTime = LOOKS.get(node);
                    return isTime == null || isTime.getAsBoolean();
                });
    }

    @Override
    public Timer getSnapshotTimer(boolean shared, String name) {
        return POOL;
    }

    @Override
    public Scheduler getRaftScheduler(boolean shared, int workers, String name) {
        return HEARTBEATS;
    }

    @Override
    public Timer createTimer(String name) {
        return POOL;
    }

    @Override
    public Scheduler createScheduler(int workers, String name) {
        return HEARTBEATS;
    }

    /**
     * @param runsWhenElectionFails whether an election has ended without a leader when it runs
     * @param isTime false puts off what is due by another delay
     */
    private record BackoffTimer(
            ElectionBackoff backoff, boolean runsWhenElectionFails, BooleanSupplier isTime)
            implements Timer {
        /** Like one that is running, a timeout that was put off can't be cancelled. */
        @Override
        public Timeout newTimeout(TimerTask task, long delay, TimeUnit unit) {
            long begun = System.nanoTime();
            long wait = unit.toNanos(delay) * backoff.factor(begun);
            return POOL.newTimeout(
                    timeout -> {
                        long now = System.nanoTime();
                        backoff.ran(now - begun - wait, now);
                        if (runsWhenElectionFails) {
                            backoff.failed(now);
                        }
                        if (isTime.getAsBoolean()) {
                            task.run(timeout);
                        } else {
                            newTimeout(task, delay, unit);
                        }
                    },
                    wait,
                    TimeUnit.NANOSECONDS);
        }

        @Override
        public Set<Timeout> stop() {
            return Set.of();
        }
    }

    private static final class Heartbeats extends TimerManager {
        Heartbeats() {
            super(1, "raft-heartbeat-");
        }

        /** Up to a quarter earlier or later, so that those to several followers go together. */
        @Override
        public ScheduledFuture<?> schedule(Runnable command, long delay, TimeUnit unit) {
            long nanos = unit.toNanos(delay);
            long grid = Math.max(1, Long.highestOneBit(nanos) / 2);
            long late = Math.floorMod(System.nanoTime() + nanos + grid / 2, grid) - grid / 2;
            return super.schedule(command, nanos - late, TimeUnit.NANOSECONDS);
        }

        @Override
        public void shutdown() {}
    }
}
