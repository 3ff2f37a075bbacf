package registry.server.authmethod;

import com.fasterxml.jackson.annotation.JsonInclude;
import java.time.Duration;
import org.jspecify.annotations.Nullable;
import registry.server.state.Deterministic;

/**
 * An auth method, which defines a trusted JWT issuer. A client with a JWT from that issuer can log in to obtain an ACL
 * token.
 *
 * @param name the name, which is unique regardless of case
 * @param type always {@link #JWT}
 * @param maxTokenTtl the lifetime of the tokens that logins create, or null if they do not expire
 * @param tokenLocality {@code local}, {@code global}, or empty for local
 */
@Deterministic
public record AuthMethod(
        String name,
        String type,
        @JsonInclude(JsonInclude.Include.NON_EMPTY) String displayName,
        @JsonInclude(JsonInclude.Include.NON_EMPTY) String description,
        @JsonInclude(JsonInclude.Include.NON_NULL) @Nullable Duration maxTokenTtl,
        @JsonInclude(JsonInclude.Include.NON_EMPTY) String tokenLocality,
        JwtConfig config,
        long createIndex,
        long modifyIndex) {
    static final String JWT = "jwt";

    boolean createsGlobalTokens() {
        return tokenLocality.equals("global");
    }

    AuthMethod withNameAndType(String newName, String newType) {
        return new AuthMethod(
                newName,
                newType,
                displayName,
                description,
                maxTokenTtl,
                tokenLocality,
                config,
                createIndex,
                modifyIndex);
    }

    AuthMethod withIndexes(long created, long modified) {
        return new AuthMethod(
                name, type, displayName, description, maxTokenTtl, tokenLocality, config, created, modified);
    }
}
