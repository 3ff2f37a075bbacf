package registry.api;

import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.annotation.JsonUnwrapped;
import java.util.List;
import java.util.function.Consumer;
import registry.api.json.SinceLevel;

/**
 * An ACL token. A request that presents the secret ID has the token's permissions.
 *
 * @param accessorId the public identifier, which does not reveal the secret
 * @param secretId the secret. Token lists show it only to callers that have {@code acl:write}. The secret is a UUID if
 *     the token was created through the API, and can be any string otherwise.
 * @param local whether the token is valid only in the datacenter that created it
 * @param authMethod the name of the auth method if the token was created by a login, or an empty string otherwise
 * @param expirationTime an RFC 3339 time, or an empty string if the token does not expire
 */
public record AclToken(
        String accessorId,
        @JsonInclude(JsonInclude.Include.NON_EMPTY) String secretId,
        String description,
        @JsonInclude(JsonInclude.Include.NON_EMPTY) List<AclGrants.Link> roles,
        @JsonUnwrapped AclGrants grants,
        boolean local,

        @SinceLevel(AclToken.AUTH_METHOD_LEVEL) @JsonInclude(JsonInclude.Include.NON_EMPTY)
        String authMethod,

        @JsonInclude(JsonInclude.Include.NON_EMPTY) String expirationTime,
        String createTime,
        String hash,
        long createIndex,
        long modifyIndex)
        implements AclObject<AclToken> {
    /** The feature level that introduced auth methods. */
    public static final int AUTH_METHOD_LEVEL = 2;

    @Override
    public AclToken withHashAndIndexes(String newHash, long created, long modified) {
        return with(t -> {
            t.hash = newHash;
            t.createIndex = created;
            t.modifyIndex = modified;
        });
    }

    /** Creates a token by applying {@code initializer} to a builder with default values. */
    public static AclToken of(Consumer<Builder> initializer) {
        var builder = new Builder();
        initializer.accept(builder);
        return builder.build();
    }

    /** Returns a copy of this token after applying {@code changes} to its fields. */
    public AclToken with(Consumer<Builder> changes) {
        var builder = new Builder(this);
        changes.accept(builder);
        return builder.build();
    }

    /** The mutable fields of a token that is being built. */
    public static final class Builder {
        public String accessorId = "";
        public String secretId = "";
        public String description = "";
        public List<AclGrants.Link> roles = List.of();
        public AclGrants grants = AclGrants.NONE;
        public boolean local;
        public String authMethod = "";
        public String expirationTime = "";
        public String createTime = "";
        public String hash = "";
        public long createIndex;
        public long modifyIndex;

        private Builder() {}

        private Builder(AclToken token) {
            accessorId = token.accessorId;
            secretId = token.secretId;
            description = token.description;
            roles = token.roles;
            grants = token.grants;
            local = token.local;
            authMethod = token.authMethod;
            expirationTime = token.expirationTime;
            createTime = token.createTime;
            hash = token.hash;
            createIndex = token.createIndex;
            modifyIndex = token.modifyIndex;
        }

        private AclToken build() {
            return new AclToken(
                    accessorId,
                    secretId,
                    description,
                    roles,
                    grants,
                    local,
                    authMethod,
                    expirationTime,
                    createTime,
                    hash,
                    createIndex,
                    modifyIndex);
        }
    }
}
