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
 * A timer factory that runs all JRaft timers on three threads, one of which sends heartbeats.
 * JRaft's default uses four timer wheels that tick every millisecond and a pool of six threads.
 *
 * <p>The election, vote and step-down timers are scaled by {@link ElectionBackoff}. The leader's
 * quorum check can also be postponed, because JRaft would step down after even a brief loss of
 * contact. Both delays are safe: a leader without a quorum cannot commit writes or serve consistent
 * reads.
 */
@SPI(name = "registry", priority = 100)
public final class RaftTimers implements RaftTimerFactory {
    private static final Timer POOL =
            new DefaultTimer(2, "raft-timer-") {
                /** Does nothing, because the pool is shared by all nodes in the process. */
                @Override
                public Set<Timeout> stop() {
                    return Set.of();
                }
            };

    private static final Scheduler HEARTBEATS = new Heartbeats();

    private static final String BEFORE_NODE = "Timer-";

    private static final Map<String, ElectionBackoff> PATIENCE = new ConcurrentHashMap<>();

    /** The conditions under which a leader's quorum check may run, by node name. */
    private static final Map<String, BooleanSupplier> LOOKS = new ConcurrentHashMap<>();

    /**
     * Registers a condition that postpones a node's quorum check for as long as it returns false.
     * Call this before the node starts.
     */
    static void lookForQuorum(String name, BooleanSupplier isTime) {
        LOOKS.put(name, isTime);
    }

    /** Removes the state of a node that has stopped. */
    static void forget(String name) {
        LOOKS.remove(name);
        PATIENCE.remove(name);
    }

    /** Returns the node's current multiplier for election and step-down timeouts. */
    static int factor(String name) {
        return patience(name).factor(System.nanoTime());
    }

    /** Records that the node has entered a new term. */
    static void termBegins(String name) {
        patience(name).begins(System.nanoTime());
    }

    private static ElectionBackoff patience(String name) {
        return PATIENCE.computeIfAbsent(node(name), first -> new ElectionBackoff());
    }

    /**
     * Extracts the node name from a timer name such as {@code JRaft-VoteTimer-NODE}. Returns any
     * other name unchanged.
     */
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
     * A timer whose delays are scaled by the election backoff.
     *
     * @param firesOnFailedElection whether an expiry means that an election ended without a leader
     * @param shouldRun a condition that postpones the task by another delay if it returns false
     */
    private record BackoffTimer(
            ElectionBackoff backoff, boolean runsWhenElectionFails, BooleanSupplier isTime)
            implements Timer {
        /**
         * Schedules a task. Once the task has been postponed, the returned handle can no longer
         * cancel it.
         */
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

        /**
         * Schedules a command up to 25% earlier or later than requested, so that heartbeats to
         * several followers are sent together.
         */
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
