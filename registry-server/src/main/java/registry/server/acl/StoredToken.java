package registry.server.acl;

import registry.api.AclToken;
import registry.server.state.Deterministic;

/**
 * A token with its expiration deadline.
 *
 * @param deadline the expiration time, in milliseconds of cluster time ({@link registry.server.state.State#time}), or 0
 *     if the token never expires
 */
@Deterministic
public record StoredToken(AclToken token, long deadline) {
    boolean isExpired(long time) {
        return deadline > 0 && deadline <= time;
    }
}
