package registry.server.session;

import registry.api.Session;
import registry.server.state.Deterministic;

/**
 * A session and until when it lives.
 *
 * @param graceMillis from a renewal until it ends; 0 when it has no TTL
 * @param deadline when it ends unless it is renewed, as {@link registry.server.state.State#time}; 0
 *     when it has no TTL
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
