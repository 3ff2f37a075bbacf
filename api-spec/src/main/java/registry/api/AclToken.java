package registry.api;

import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.annotation.JsonUnwrapped;
import java.util.List;
import registry.api.json.SinceLevel;

/**
 * An ACL token. A request that presents the secret ID has the token's permissions.
 *
 * @param accessorId the public identifier, which does not reveal the secret
 * @param secretId the secret. Token lists show it only to callers that have {@code acl:write}. The
 *     secret is a UUID if the token was created through the API, and can be any string otherwise.
 * @param local whether the token is valid only in the datacenter that created it
 * @param authMethod the name of the auth method if the token was created by a login, or an empty
 *     string otherwise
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

    /** Returns a copy with the given auth method. */
    public AclToken withAuthMethod(String method) {
        return new AclToken(
                accessorId,
                secretId,
                description,
                roles,
                grants,
                local,
                method,
                expirationTime,
                createTime,
                hash,
                createIndex,
                modifyIndex);
    }

    /** Returns a copy with the given accessor ID, secret ID, expiration time and creation time. */
    public AclToken with(String accessor, String secret, String expires, String created) {
        return new AclToken(
                accessor,
                secret,
                description,
                roles,
                grants,
                local,
                authMethod,
                expires,
                created,
                hash,
                createIndex,
                modifyIndex);
    }

    @Override
    public AclToken withHashAndIndexes(String newHash, long created, long modified) {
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
                newHash,
                created,
                modified);
    }
}
