package registry.agent.local;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;
import registry.common.task.Clock;

/**
 * The state and the timer of the full syncs of {@link CatalogSync}, whose loop owns this object.
 *
 * <pre>
 *               start              beginRead
 * NOT_STARTED --------&gt; WAITING -------------&gt; READING
 *                               &lt;-------------
 *                                   endRead
 * </pre>
 *
 * <p>The first full sync is due at {@link #start}, and each later one at the earliest of these times. If that time
 * passes during a read, the sync is due when the read ends.
 *
 * <ul>
 *   <li>Four to five minutes after the previous read began.
 *   <li>A time that {@link #requestWithin} has set since then.
 *   <li>One second after the {@linkplain #onCatalogChanged catalog changed}. Each write of this agent restarts this
 *       delay, up to a total of five seconds.
 * </ul>
 */
final class FullSyncSchedule {
    private static final Duration INTERVAL = Duration.ofMinutes(4);
    private static final Duration JITTER = Duration.ofMinutes(1);
    static final Duration MAX_INTERVAL = INTERVAL.plus(JITTER);

    private static final Duration DEBOUNCE_DELAY = Duration.ofSeconds(1);
    private static final Duration MAX_DEBOUNCE_DELAY = Duration.ofSeconds(5);

    private enum State {
        NOT_STARTED,
        WAITING,
        READING
    }

    private final Clock clock;
    private final RandomGenerator random;
    private final List<CatalogWrite> writesDuringRead = new ArrayList<>();

    private State state = State.NOT_STARTED;
    private long deadlineNanos;
    private long lastWriteNanos;

    /** When the catalog was first seen to have changed since the last read began, or null. */
    private @Nullable Long catalogChangedNanos;

    private Clock.Timer timer = () -> {};
    private long timerNanos;

    FullSyncSchedule(Clock clock, RandomGenerator random) {
        this.clock = clock;
        this.random = random;
        this.lastWriteNanos = clock.nanos();
        this.timerNanos = lastWriteNanos;
    }

    void start() {
        if (state == State.NOT_STARTED) {
            state = State.WAITING;
        }
        deadlineNanos = clock.nanos();
    }

    boolean isStarted() {
        return state != State.NOT_STARTED;
    }

    boolean isDue(long now) {
        return state == State.WAITING && dueNanos() - now <= 0;
    }

    void beginRead(long now) {
        state = State.READING;
        deadlineNanos = now + INTERVAL.toNanos() + random.nextLong(JITTER.toNanos());
        catalogChangedNanos = null;
    }

    /** Ends a successful or failed read, and returns the writes that were acknowledged during it. */
    List<CatalogWrite> endRead() {
        state = State.WAITING;
        List<CatalogWrite> writes = List.copyOf(writesDuringRead);
        writesDuringRead.clear();
        return writes;
    }

    void requestWithin(Duration delay) {
        deadlineNanos = earlier(deadlineNanos, clock.nanos() + delay.toNanos());
    }

    void onCatalogChanged() {
        if (catalogChangedNanos == null) {
            catalogChangedNanos = clock.nanos();
        }
    }

    void onWritten(CatalogWrite write) {
        if (state == State.READING) {
            writesDuringRead.add(write);
        }
        lastWriteNanos = clock.nanos();
    }

    /**
     * Ensures that {@code wake} runs no later than when the next full sync is due. Returning the delay from the loop's
     * step would instead replace the timer, and wake the timer thread, twice for each registration.
     */
    void wakeWhenDue(long now, Runnable wake) {
        if (state != State.WAITING) {
            return;
        }
        long dueNanos = dueNanos();
        if (timerNanos - now <= 0 || dueNanos - timerNanos < 0) {
            timer.cancel();
            timerNanos = dueNanos;
            timer = clock.after(Duration.ofNanos(dueNanos - now), wake);
        }
    }

    private long dueNanos() {
        if (catalogChangedNanos == null) {
            return deadlineNanos;
        }
        long debounce = Math.clamp(
                lastWriteNanos - catalogChangedNanos + DEBOUNCE_DELAY.toNanos(),
                DEBOUNCE_DELAY.toNanos(),
                MAX_DEBOUNCE_DELAY.toNanos());
        return earlier(deadlineNanos, catalogChangedNanos + debounce);
    }

    private static long earlier(long nanos, long otherNanos) {
        return nanos - otherNanos <= 0 ? nanos : otherNanos;
    }
}
