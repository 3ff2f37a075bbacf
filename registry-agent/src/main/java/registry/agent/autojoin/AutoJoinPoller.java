package registry.agent.autojoin;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.function.BooleanSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.common.task.Clock;
import registry.common.task.Loop;

/**
 * The latest addresses of one {@link AutoJoinEntry}. Lookups run in the background on their own schedule, because a
 * whole cloud account shares the quota of its API:
 *
 * <ol>
 *   <li>The first four delays are 1, 2, 4 and 8 seconds, because hosts often start together.
 *   <li>Later delays are the retry interval, which also limits the first ones.
 *   <li>While the agent is settled, a lookup is skipped unless the last one is five minutes old. The early lookups are
 *       skipped only after a success, because a server may have bootstrapped alone for lack of addresses.
 * </ol>
 *
 * <p>A failed lookup keeps the previous addresses. This class is thread-safe.
 */
public final class AutoJoinPoller implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(AutoJoinPoller.class);
    private static final int EARLY_RETRIES = 4;
    private static final Duration MIN_INTERVAL = Duration.ofSeconds(1);
    private static final Duration SETTLED_INTERVAL = Duration.ofMinutes(5);

    /** The time for which a result is trusted. A cloud can give an address to another host. */
    private static final Duration RESULT_TTL = Duration.ofSeconds(30);

    private final AutoJoinEntry entry;
    private final Duration interval;
    private final BooleanSupplier isSettled;
    private final Runnable onLookup;
    private final Clock clock;
    private final Loop loop;

    private volatile List<String> addresses = List.of();
    private volatile boolean isFirstLookupPending = true;
    private volatile long lastSuccessNanos;
    private long round;
    private long lastLookupNanos;

    /**
     * Creates a poller without starting it.
     *
     * @param interval the retry interval, which is raised to at least one second
     * @param isSettled whether the agent can do without new addresses
     * @param onLookup called after every lookup; must not block
     */
    public AutoJoinPoller(
            AutoJoinEntry entry, Duration interval, BooleanSupplier isSettled, Runnable onLookup, Clock clock) {
        this.entry = entry;
        this.interval = interval.compareTo(MIN_INTERVAL) < 0 ? MIN_INTERVAL : interval;
        this.isSettled = isSettled;
        this.onLookup = onLookup;
        this.clock = clock;
        loop = new Loop("auto-join", clock, this::step);
    }

    public void start() {
        loop.start();
    }

    /** Returns the {@link AutoJoinEntry#name}. */
    public String name() {
        return entry.name();
    }

    /** Returns the last result of {@link AutoJoinEntry#lookUp}, or an empty list. */
    public List<String> addresses() {
        return addresses;
    }

    /** Returns whether a lookup has found the {@link #addresses} within the last 30 seconds. */
    public boolean isFresh() {
        return !addresses.isEmpty() && clock.nanos() - lastSuccessNanos < RESULT_TTL.toNanos();
    }

    /** Returns whether the first lookup has neither finished nor timed out. */
    public boolean isFirstLookupPending() {
        return isFirstLookupPending;
    }

    private Duration step(long now) throws InterruptedException {
        if ((round <= EARLY_RETRIES && addresses.isEmpty())
                || !isSettled.getAsBoolean()
                || now - lastLookupNanos >= SETTLED_INTERVAL.toNanos()) {
            lastLookupNanos = now;
            refresh();
            isFirstLookupPending = false;
            onLookup.run();
        }
        Duration delay = round < EARLY_RETRIES ? MIN_INTERVAL.multipliedBy(1L << round) : interval;
        round++;
        return delay.compareTo(interval) < 0 ? delay : interval;
    }

    private void refresh() throws InterruptedException {
        try {
            List<String> found = entry.lookUp(System.getenv());
            lastSuccessNanos = clock.nanos();
            if (!found.equals(addresses)) {
                addresses = found;
                log.info("discovered join addresses: entry=\"{}\" addresses={}", entry, String.join(",", found));
            }
        } catch (IOException e) {
            log.warn("failed to look up join addresses: entry=\"{}\" error=\"{}\"", entry, e.getMessage());
        }
    }

    /** Stops polling, and cancels a running lookup. */
    @Override
    public void close() {
        loop.close();
    }
}
