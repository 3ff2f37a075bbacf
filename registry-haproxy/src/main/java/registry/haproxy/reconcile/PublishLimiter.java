package registry.haproxy.reconcile;

import java.time.Duration;
import java.util.function.LongSupplier;
import registry.common.task.Clock;

/**
 * The rate limit for publishing: a burst of about 20 reloads, and then one per minute. Reloads are limited because each
 * leaves an old worker running for as long as it has connections.
 *
 * <p>A change is charged in advance for its reload, and the changes that follow before that reload starts are free.
 * Reloads for other reasons therefore cost nothing. Not thread-safe.
 */
final class PublishLimiter {
    private static final long RELOAD_INTERVAL_NANOS = Duration.ofMinutes(1).toNanos();
    private static final int MAX_BURST = 20;

    /** The bound on validations while no reload starts, for example because HAProxy is down. */
    private static final int MAX_CHANGES_PER_RELOAD = 5;

    private final LongSupplier reloadRequests;
    private final Clock clock;
    private long debtUntil;
    private long reloadRequestsAtCharge;
    private int freeChanges;

    PublishLimiter(LongSupplier reloadRequests, Clock clock) {
        this.reloadRequests = reloadRequests;
        this.clock = clock;
        debtUntil = clock.nanos();
    }

    /** Counts a change that needs a reload, unless it can share that of an earlier change. */
    void chargeReload() {
        long requests = reloadRequests.getAsLong();
        if (freeChanges == 0 || requests != reloadRequestsAtCharge) {
            charge();
            reloadRequestsAtCharge = requests;
            freeChanges = MAX_CHANGES_PER_RELOAD;
        }
        freeChanges--;
    }

    /** Counts a change as one whole reload. */
    void charge() {
        debtUntil = Math.max(debtUntil, clock.nanos()) + RELOAD_INTERVAL_NANOS;
    }

    /** Returns the time until the next change is allowed, which is negative if it has passed. */
    Duration delay() {
        return Duration.ofNanos(debtUntil - clock.nanos() - MAX_BURST * RELOAD_INTERVAL_NANOS);
    }
}
