package registry.common.task;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.ApiException;

/**
 * A long-lived background task, written as a {@link Step} that is called repeatedly. The step runs after
 * {@link #start}, after {@link #wake} or {@link #execute}, and when the delay that it last returned has elapsed.
 *
 * <p>Steps and events never overlap, and each one sees the writes of the previous one. State that only they use
 * therefore needs no lock. An idle loop has no thread. All methods are thread-safe, and only {@link #close} blocks.
 *
 * <p>A step should throw its failures instead of logging them. The loop logs a failure unless it repeats the previous
 * one, and retries after {@link #RETRY_DELAY}. It ignores failures after {@link #close}, which are caused by the
 * shutdown.
 */
public final class Loop implements Executor, AutoCloseable {
    /** The result of a step that has nothing to do until the loop is woken. */
    public static final Duration UNTIL_WOKEN = ChronoUnit.FOREVER.getDuration();

    /** The delay after a step has failed or its thread could not be started. A wake-up ends it early. */
    public static final Duration RETRY_DELAY = Duration.ofSeconds(1);

    /** How long {@link #close} waits for an interrupted step, which a hung disk can block. */
    private static final Duration INTERRUPT_TIMEOUT = Duration.ofSeconds(1);

    private static final Logger log = LoggerFactory.getLogger(Loop.class);

    /** One round of a background task. */
    public interface Step {
        /**
         * Does the work that is due. May block, but must end when its thread is interrupted.
         *
         * @param nowNanos the value of {@link Clock#nanos} at the start of this step
         * @return the delay from the end of this step to the next one, or {@link #UNTIL_WOKEN}
         */
        Duration run(long nowNanos) throws Exception;
    }

    private enum State {
        NEW,
        IDLE,
        RUNNING
    }

    private final String name;
    private final Clock clock;
    private final Step step;

    @GuardedBy("this")
    private final Queue<Runnable> events = new ArrayDeque<>();

    @GuardedBy("this")
    private State state = State.NEW;

    @GuardedBy("this")
    private boolean woken;

    @GuardedBy("this")
    private Clock.@Nullable Timer timer;

    /** The thread that is running a step or an event. */
    @GuardedBy("this")
    private @Nullable Thread thread;

    private volatile boolean closed;
    private @Nullable String lastFailure;

    /**
     * Creates a loop without starting it.
     *
     * @param name the name of the task in logs and thread dumps
     */
    public Loop(String name, Clock clock, Step step) {
        this.name = name;
        this.clock = clock;
        this.step = step;
    }

    /** Runs the first step in the background. Does nothing if the loop has already started. */
    public synchronized void start() {
        if (state == State.NEW) {
            state = State.IDLE;
            wake();
        }
    }

    /** Requests a step that starts after this call. Several requests can share one step. */
    public synchronized void wake() {
        woken = true;
        if (state == State.IDLE && !closed) {
            cancelTimer();
            try {
                clock.start(name, this::run);
                state = State.RUNNING;
            } catch (OutOfMemoryError noThread) {
                timer = clock.after(RETRY_DELAY, this::wake);
                logFailure(noThread);
            }
        }
    }

    /**
     * Queues an event and wakes the loop. Events run in order, before the next step. The queue is unbounded, and the
     * events that have not run when the loop is closed are dropped.
     */
    @Override
    public synchronized void execute(Runnable event) {
        if (!closed) {
            events.add(event);
            wake();
        }
    }

    /**
     * Stops the loop. Interrupts a running step and waits up to a second for it to end. No step starts after this call.
     * A step may close its own loop.
     */
    @Override
    public synchronized void close() {
        closed = true;
        events.clear();
        cancelTimer();
        if (thread == null || thread == Thread.currentThread()) {
            return;
        }
        thread.interrupt();
        long deadline = System.nanoTime() + INTERRUPT_TIMEOUT.toNanos();
        try {
            while (thread != null && deadline - System.nanoTime() > 0) {
                TimeUnit.NANOSECONDS.timedWait(this, deadline - System.nanoTime());
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private void run() {
        Duration delay = RETRY_DELAY;
        try {
            // Later events wait for the next round, so that a flood cannot starve the step.
            for (int queued = beginRound(); queued > 0; queued--) {
                runNextEvent();
            }
            if (!closed) {
                delay = step.run(clock.nanos());
                lastFailure = null;
            }
        } catch (Exception e) {
            logFailure(e);
        } finally {
            endRound(delay);
        }
    }

    /** Returns the number of queued events. */
    private synchronized int beginRound() {
        thread = Thread.currentThread();
        woken = false;
        return events.size();
    }

    private void runNextEvent() {
        Runnable event;
        synchronized (this) {
            event = events.poll();
        }
        try {
            if (event != null) {
                event.run();
            }
        } catch (RuntimeException e) {
            logFailure(e);
        }
    }

    private synchronized void endRound(Duration delay) {
        thread = null;
        state = State.IDLE;
        if (closed) {
            notifyAll();
        } else if (woken) {
            wake();
        } else if (!delay.equals(UNTIL_WOKEN)) {
            timer = clock.after(delay, this::wake);
        }
    }

    @GuardedBy("this")
    private void cancelTimer() {
        if (timer != null) {
            timer.cancel();
            timer = null;
        }
    }

    private void logFailure(Throwable e) {
        String failure = e instanceof ApiException api ? api.text() : e.toString();
        if (closed || failure.equals(lastFailure)) {
            return;
        }
        lastFailure = failure;
        boolean isBug =
                e instanceof RuntimeException && !(e instanceof ApiException || e instanceof UncheckedIOException);
        if (isBug) {
            log.error("background task failed unexpectedly: task={}", name, e);
        } else {
            log.warn("background task failed, will retry: task={} error=\"{}\"", name, failure);
        }
    }
}
