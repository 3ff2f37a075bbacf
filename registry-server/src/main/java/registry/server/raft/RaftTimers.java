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
 * A timer factory that runs all JRaft timers on three threads, one of which sends heartbeats. JRaft's default uses four
 * timer wheels that tick every millisecond, and a pool of three threads per CPU (at most 20).
 *
 * <p>The election, vote and step-down timers are scaled by {@link ElectionBackoff}. The leader's quorum check can also
 * be postponed, because JRaft would step down after even a brief loss of contact. Both delays are safe: a leader
 * without a quorum cannot commit writes or serve consistent reads.
 */
@SPI(name = "registry", priority = 100)
public final class RaftTimers implements RaftTimerFactory {
    private static final Timer POOL = new DefaultTimer(2, "raft-timer-") {
        // Does nothing, because the pool is shared by all nodes in the process.
        @Override
        public Set<Timeout> stop() {
            return Set.of();
        }
    };

    private static final Scheduler HEARTBEATS = new HeartbeatScheduler();

    private static final String NODE_NAME_PREFIX = "Timer-";

    private record Registration(ElectionBackoff backoff, BooleanSupplier shouldCheckQuorum, Runnable onElectionTimer) {
        static final Registration NONE = new Registration(ElectionBackoff.NONE, () -> true, () -> {});
    }

    /** The running nodes by JRaft node ID. JRaft creates this factory itself, and passes it only a timer's name. */
    private static final Map<String, Registration> NODES = new ConcurrentHashMap<>();

    /**
     * Sets up the timers of a node that is about to start.
     *
     * @param shouldCheckQuorum postpones the quorum check while it is false. That check makes a leader step down if it
     *     has lost contact with a quorum.
     * @param onElectionTimer runs on a follower once per election timeout, before JRaft checks for a silent leader
     */
    static void register(
            String name, int electionTimeoutMillis, BooleanSupplier shouldCheckQuorum, Runnable onElectionTimer) {
        NODES.put(
                name, new Registration(new ElectionBackoff(electionTimeoutMillis), shouldCheckQuorum, onElectionTimer));
    }

    /** Removes the state of a node that has stopped. */
    static void unregister(String name) {
        NODES.remove(name);
    }

    /** Returns the node's current multiplier for election and step-down timeouts. */
    static int factor(String name) {
        return backoffFor(name).factor(System.nanoTime());
    }

    /** Records that the node has entered a new term. */
    static void onTermStarted(String name) {
        backoffFor(name).onTermStarted(System.nanoTime());
    }

    private static ElectionBackoff backoffFor(String name) {
        return registration(name).backoff();
    }

    private static Registration registration(String name) {
        return NODES.getOrDefault(nodeName(name), Registration.NONE);
    }

    /**
     * Extracts the node name from a timer name such as {@code JRaft-VoteTimer-NODE}. Returns any other name unchanged.
     */
    private static String nodeName(String name) {
        int prefixIndex = name.indexOf(NODE_NAME_PREFIX);
        return prefixIndex < 0 ? name : name.substring(prefixIndex + NODE_NAME_PREFIX.length());
    }

    @Override
    public Timer getElectionTimer(boolean shared, String name) {
        return new BackoffTimer(backoffFor(name), false, () -> {
            registration(name).onElectionTimer().run();
            return true;
        });
    }

    @Override
    public Timer getVoteTimer(boolean shared, String name) {
        return new BackoffTimer(backoffFor(name), true, () -> true);
    }

    @Override
    public Timer getStepDownTimer(boolean shared, String name) {
        return new BackoffTimer(
                backoffFor(name),
                false,
                () -> registration(name).shouldCheckQuorum().getAsBoolean());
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
     * A timer whose delays are multiplied by the election backoff factor.
     *
     * @param firesOnFailedElection whether this timer fires only when an election has ended without a leader
     * @param shouldRun a condition that is checked when the timer fires. If it is false, the timer is restarted instead
     *     of running the task.
     */
    private record BackoffTimer(ElectionBackoff backoff, boolean firesOnFailedElection, BooleanSupplier shouldRun)
            implements Timer {
        /**
         * Schedules a task. If {@code shouldRun} is false when the timer fires, the task is scheduled again. The
         * returned handle cannot cancel the rescheduled task.
         */
        @Override
        public Timeout newTimeout(TimerTask task, long delay, TimeUnit unit) {
            long startNanos = System.nanoTime();
            long delayNanos = unit.toNanos(delay) * backoff.factor(startNanos);
            return POOL.newTimeout(
                    timeout -> {
                        long now = System.nanoTime();
                        backoff.onTimerFired(now - startNanos - delayNanos, now);
                        if (firesOnFailedElection) {
                            backoff.onElectionFailed(now);
                        }
                        if (shouldRun.getAsBoolean()) {
                            task.run(timeout);
                        } else {
                            newTimeout(task, delay, unit);
                        }
                    },
                    delayNanos,
                    TimeUnit.NANOSECONDS);
        }

        @Override
        public Set<Timeout> stop() {
            return Set.of();
        }
    }

    private static final class HeartbeatScheduler extends TimerManager {
        private static final long RETRY_DELAY_MILLIS = 100;

        HeartbeatScheduler() {
            super(1, "raft-heartbeat-");
            // Start the thread now. A failure to start it would interrupt a new leader's setup.
            var _ = super.schedule(() -> {}, 0, TimeUnit.NANOSECONDS);
        }

        /**
         * Schedules a command, and adjusts its delay by up to 25% to align it with other commands. As a result,
         * heartbeats to several followers are sent together.
         */
        @Override
        public ScheduledFuture<?> schedule(Runnable command, long delay, TimeUnit unit) {
            long nanos = unit.toNanos(delay);
            long grid = Math.max(1, Long.highestOneBit(nanos) / 2);
            long offsetNanos = Math.floorMod(System.nanoTime() + nanos + grid / 2, grid) - grid / 2;
            return super.schedule(() -> runOrRetry(command), nanos - offsetNanos, TimeUnit.NANOSECONDS);
        }

        /**
         * JRaft passes each heartbeat to a pool of its own, and schedules the next only after the response. One lost
         * task would end a follower's heartbeats.
         */
        private void runOrRetry(Runnable command) {
            try {
                command.run();
            } catch (OutOfMemoryError noThread) {
                var _ = schedule(command, RETRY_DELAY_MILLIS, TimeUnit.MILLISECONDS);
            }
        }

        @Override
        public void shutdown() {}
    }
}
