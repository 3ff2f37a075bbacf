package registry.rpc.acl;

import registry.api.ApiException;

/**
 * The permission checks for one ACL token.
 *
 * @param accessor the token's accessor ID, used in errors and logs
 * @param rules the token's effective policy. Tokens with equal policies can share cached responses.
 */
public record Authorizer(String accessor, CompiledPolicy rules) {
    /** The accessor ID of the anonymous token, which is used for requests without a token. */
    public static final String ANONYMOUS = "00000000-0000-0000-0000-000000000002";

    /** The accessor ID of every unknown secret while the default policy is {@code warn}. */
    public static final String UNKNOWN_ACCESSOR = "unknown token";

    /** The authorizer that is used when ACLs are disabled. */
    public static final Authorizer ALLOW_ALL = new Authorizer(ANONYMOUS, CompiledPolicy.ALL);

    public boolean allows(Permission right) {
        return rules.allow(right);
    }

    /**
     * Requires a permission.
     *
     * @throws ApiException {@code FORBIDDEN} if the permission is missing; the message names it
     */
    public void require(Permission right) {
        require(right, right.name());
    }

    /**
     * Requires a permission on an object whose name was looked up from the request.
     *
     * @param requestedName the name or ID in the request. The error message uses it if the caller
     *     may not read the object's name.
     * @throws ApiException {@code FORBIDDEN} if the permission is missing
     */
    public void require(Permission right, String asked) {
        if (!allows(right)) {
            boolean known = rules.grant(Permission.read(right.resource(), right.name()));
            throw lacks(right, known ? right.name() : asked, false);
        }
    }

    /**
     * Requires at least one of two permissions.
     *
     * @param requestedName see {@link #require(Permission, String)}
     * @throws ApiException {@code FORBIDDEN} if both are missing; the message names the first
     */
    public void requireEither(Permission right, Permission other, String asked) {
        if (!rules.grant(right) && !rules.grant(other)) {
            require(right, asked);
        }
    }

    /**
     * Requires a permission for all names that start with the permission's name.
     *
     * @throws ApiException {@code FORBIDDEN} if the permission is missing for any such name
     */
    public void requireBelow(Permission right) {
        requireBelow(right, right.name());
    }

    /**
     * Requires a permission for all names that start with the permission's name.
     *
     * @param requestedName the name to use in the error message
     * @throws ApiException {@code FORBIDDEN} if the permission is missing for any such name
     */
    public void requireBelow(Permission right, String asked) {
        if (!rules.allowBelow(right)) {
            throw lacks(right, asked, true);
        }
    }

    private ApiException lacks(Permission missing, String name, boolean below) {
        AclDenials.note(accessor, missing, below, true);
        var right = new Permission(missing.resource(), missing.access(), name);
        String text =
                accessor.equals(ANONYMOUS)
                        ? "anonymous token lacks permission %s. The anonymous token is used implicitly when a request does not specify a token."
                                .formatted(right)
                        : "token with AccessorID '%s' lacks permission %s"
                                .formatted(accessor, right);
        return new ApiException(ApiException.Kind.FORBIDDEN, "Permission denied: " + text);
    }
}
