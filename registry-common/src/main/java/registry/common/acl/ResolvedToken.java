package registry.common.acl;

import com.fasterxml.jackson.annotation.JsonInclude;
import java.time.Instant;
import java.util.List;

/**
 * The effective policies of a token, as agents receive them from the servers.
 *
 * @param policies the rule text of each policy
 * @param expirationTime the expiration time in RFC 3339 format, or an empty string if the token does not expire
 */
public record ResolvedToken(
        String accessorId,
        List<String> policies,
        DefaultPolicy defaultPolicy,
        @JsonInclude(JsonInclude.Include.NON_EMPTY) String expirationTime) {
    /** Parses an expiration time. Returns {@link Instant#MAX} for an empty string. */
    public static Instant expiresAt(String expirationTime) {
        return expirationTime.isEmpty() ? Instant.MAX : Instant.parse(expirationTime);
    }

    /**
     * Returns the compiled policies. Compiling is expensive, but is skipped while the result for any token with the
     * same policies is still referenced.
     */
    public CompiledPolicy rules() {
        return CompiledPolicy.of(this);
    }
}
