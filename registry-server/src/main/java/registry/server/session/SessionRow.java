package registry.server.session;

import registry.api.Session;
import registry.server.state.Deterministic;

/**
 * A session with its expiration deadline.
 *
 * @param graceMillis the time from a renewal until the session expires, or 0 if it has no TTL
 * @param deadline the {@linkplain registry.server.state.State#time cluster time} before which the session cannot
 *     expire, or 0 if it has no TTL. Renewals do not change it; see {@link SessionTimers}.
 */
@Deterministic
public record SessionRow(Session session, long graceMillis, long deadline) {
    boolean isDue(long time) {
        return graceMillis > 0 && deadline <= time;
    }

    SessionRow renewed(long time) {
        return graceMillis == 0 ? this : new SessionRow(session, graceMillis, time + graceMillis);
    }
}
