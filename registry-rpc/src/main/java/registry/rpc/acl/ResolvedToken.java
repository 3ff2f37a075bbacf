package registry.rpc.acl;

import com.fasterxml.jackson.annotation.JsonInclude;
import java.time.Instant;
import java.util.List;

/**
 * What a token is given, in a form that agents ask the servers for.
 *
 * @param expirationTime as {@link registry.api.AclToken} has it
 */
public record ResolvedToken(
        String accessorId,
        List<String> policies,
        DefaultPolicy defaultPolicy,
        @JsonInclude(JsonInclude.Include.NON_EMPTY) String expirationTime) {
    /** For agents without servers, which would delete the token. */
    public boolean hasExpired() {
        return !expirationTime.isEmpty() && Instant.now().isAfter(Instant.parse(expirationTime));
    }

    /** The rules that it amounts to; takes some time. */
    public CompiledPolicy rules() {
        return CompiledPolicy.of(this);
    }
}
