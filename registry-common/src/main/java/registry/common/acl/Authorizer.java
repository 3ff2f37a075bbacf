package registry.common.acl;

import registry.api.ApiException;

/**
 * The permission checks for one ACL token.
 *
 * @param accessor the token's accessor ID, used in errors and logs
 * @param rules the token's effective policy. Tokens with equal policies can share cached responses.
 * @param isUnrestricted whether ACLs do not apply to the caller, as for {@link #ALLOW_ALL}. This is false for a token,
 *     even if its rules allow everything.
 */
public record Authorizer(String accessor, CompiledPolicy rules, boolean isUnrestricted) {
    /** The accessor ID of the anonymous token, which is used for requests without a token. */
    public static final String ANONYMOUS = "00000000-0000-0000-0000-000000000002";

    /** The secret ID of the anonymous token. */
    public static final String ANONYMOUS_SECRET = "anonymous";

    /** The accessor ID that is reported for any unrecognized token while the default policy is {@code warn}. */
    public static final String UNKNOWN_ACCESSOR = "unknown token";

    /** An authorizer that allows everything. It is used, for example, when ACLs are disabled. */
    public static final Authorizer ALLOW_ALL = new Authorizer(ANONYMOUS, CompiledPolicy.ALL, true);

    /** Creates the authorizer of a token. */
    public Authorizer(String accessor, CompiledPolicy rules) {
        this(accessor, rules, false);
    }

    /** See {@link CompiledPolicy#allows}. */
    public boolean allows(Permission permission) {
        return rules.allows(permission);
    }

    /**
     * Denies the request unless the token has the given permission.
     *
     * @throws ApiException {@code FORBIDDEN} if the permission is missing. The error message names the permission.
     */
    public void require(Permission permission) {
        require(permission, permission.name());
    }

    /**
     * Requires a permission on an object that the request refers to indirectly, for example by ID.
     *
     * @param requestedName the name or ID in the request. If the caller may not read the object, the error message
     *     shows this value instead of the object's name.
     * @throws ApiException {@code FORBIDDEN} if the permission is missing
     */
    public void require(Permission permission, String requestedName) {
        if (!allows(permission)) {
            boolean mayReadName = rules.grants(Permission.read(permission.resource(), permission.name()));
            throw recordDenial(permission, mayReadName ? permission.name() : requestedName, false);
        }
    }

    /**
     * Requires at least one of two permissions.
     *
     * @param requestedName see {@link #require(Permission, String)}
     * @throws ApiException {@code FORBIDDEN} if both are missing; the message names the first
     */
    public void requireEither(Permission permission, Permission other, String requestedName) {
        if (!rules.grants(permission) && !rules.grants(other)) {
            require(permission, requestedName);
        }
    }

    /**
     * Requires a permission on every name that has {@code permission.name()} as a prefix.
     *
     * @throws ApiException {@code FORBIDDEN} if the permission is missing for any such name
     */
    public void requirePrefix(Permission permission) {
        requirePrefix(permission, permission.name());
    }

    /**
     * Requires a permission on every name that has {@code permission.name()} as a prefix.
     *
     * @param requestedName the name that the error message shows instead of the prefix
     * @throws ApiException {@code FORBIDDEN} if the permission is missing for any such name
     */
    public void requirePrefix(Permission permission, String requestedName) {
        if (!rules.allowsPrefix(permission)) {
            throw recordDenial(permission, requestedName, true);
        }
    }

    private ApiException recordDenial(Permission missing, String name, boolean prefix) {
        AclDenials.recordDenied(accessor, missing, prefix);
        String permission = new Permission(missing.resource(), missing.access(), name)
                + (prefix ? " for the entire " + missing.resource() + "_prefix" : "");
        String text = accessor.equals(ANONYMOUS)
                ? "anonymous token lacks permission %s. The anonymous token is used implicitly when a request does not specify a token."
                        .formatted(permission)
                : "token with AccessorID '%s' lacks permission %s".formatted(accessor, permission);
        return new ApiException(ApiException.Kind.FORBIDDEN, "Permission denied: " + text);
    }
}
