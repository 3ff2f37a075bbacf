package registry.server.session;

import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.common.task.Clock;
import registry.server.state.StateStore;

/**
 * Tracks when the leader should propose the expiration of each session. This class is thread-safe.
 *
 * <p>A session's deadline in the replicated state is measured from the time at which the last renewal was proposed. The
 * client, however, measures the TTL from the time at which it receives the response, and a slow disk can delay the
 * response by more than the TTL. The leader therefore does not expire a session while a renewal is in progress, and
 * restarts the session's timer when the renewal completes.
 *
 * <p>The timers do not need to be replicated. They can only delay an expiration, and a new leader restarts the TTL of
 * every session.
 */
public final class SessionTimers {
    /**
     * The timer of one session.
     *
     * @param renewals the number of renewals in progress
     * @param deadline the earliest time at which the session may expire, in cluster time
     *     ({@link registry.server.state.State#time})
     */
    private record Timer(int renewals, long deadline) {
        Timer plus(Timer other) {
            return new Timer(renewals + other.renewals, Math.max(deadline, other.deadline));
        }
    }

    private final StateStore store;
    private final LongSupplier time;
    private final Clock clock;
    private final Map<String, Timer> timers = new ConcurrentHashMap<>();

    /** @param time supplies the leader's current {@link registry.server.state.State#time} */
    public SessionTimers(StateStore store, LongSupplier time, Clock clock) {
        this.store = store;
        this.time = time;
        this.clock = clock;
    }

    /**
     * Runs an action that creates or renews a session, and returns its result. The session is not reported as due while
     * the action runs. Its timer restarts when the action ends, even if the action fails.
     */
    <T> T renewing(String id, Supplier<T> renewal) {
        long startNanos = clock.nanos();
        timers.merge(id, new Timer(1, 0), Timer::plus);
        try {
            return renewal.get();
        } finally {
            SessionRow row = session(id);
            long deadline = row == null ? 0 : deadlineAfterRenewal(row, startNanos);
            timers.merge(id, new Timer(-1, deadline), Timer::plus);
            removeIfUnused(id);
        }
    }

    private long deadlineAfterRenewal(SessionRow row, long startNanos) {
        // The supplied time stands still during a leadership transfer, and catches up if that fails.
        long elapsedMillis = (clock.nanos() - startNanos) / 1_000_000;
        return Math.max(time.getAsLong() + row.graceMillis(), row.deadline() + elapsedMillis);
    }

    /** Returns whether the session exists in the state store. */
    boolean exists(String id) {
        return session(id) != null;
    }

    /** Returns the IDs of the sessions that should expire now. */
    public List<String> due() {
        timers.keySet().forEach(this::removeIfUnused);
        long now = time.getAsLong();
        return sessionsWithTtl()
                .filter(row -> deadline(row) <= now)
                .map(row -> row.session().id())
                .toList();
    }

    /** Returns the earliest deadline, or empty if no session has a TTL. */
    public OptionalLong nextDeadline() {
        return sessionsWithTtl().mapToLong(this::deadline).min();
    }

    private Stream<SessionRow> sessionsWithTtl() {
        return store.current().table(SessionTable.SESSIONS).rows().values().stream()
                .filter(row -> row.graceMillis() > 0);
    }

    private long deadline(SessionRow row) {
        Timer timer = timers.get(row.session().id());
        if (timer == null) {
            return row.deadline();
        }
        return timer.renewals() > 0 ? Long.MAX_VALUE : Math.max(row.deadline(), timer.deadline());
    }

    private @Nullable SessionRow session(String id) {
        return store.current().get(SessionTable.SESSIONS, id);
    }

    private void removeIfUnused(String id) {
        timers.computeIfPresent(id, (_, timer) -> timer.renewals() == 0 && !exists(id) ? null : timer);
    }
}
