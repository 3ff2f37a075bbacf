package registry.server.acl;

import registry.api.AclToken;
import registry.server.state.Deterministic;

/**
 * A token and until when it is valid.
 *
 * @param deadline as {@link registry.server.state.State#time}; 0 when it does not expire
 */
@Deterministic
public record StoredToken(AclToken token, long deadline) {
    boolean isExpired(long time) {
        return deadline > 0 && deadline <= time;
    }
}
