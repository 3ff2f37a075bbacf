package registry.rpc.acl;

import registry.api.ApiException;

/**
 * Says what the holder of a token may do.
 *
 * @param accessor the AccessorID of the token, for errors and logs
 * @param rules by which answers are shared: tokens with equal rules see the same
 */
public record Authorizer(String accessor, CompiledPolicy rules) {
    /** The accessor of requests without a token. */
    public static final String ANONYMOUS = "00000000-0000-0000-0000-000000000002";

    /** The accessor ID of every unknown secret while the default policy is {@code warn}. */
    public static final String UNKNOWN_ACCESSOR = "unknown token";

    /** Decides while access control is off. */
    public static final Authorizer ALLOW_ALL = new Authorizer(ANONYMOUS, CompiledPolicy.ALL);

    public boolean allows(Permission right) {
        return rules.allow(right);
    }

    /**
     * @throws ApiException FORBIDDEN when the right is missing; the text names it
     */
    public void require(Permission right) {
        require(right, right.name());
    }

    /**
     * Requires a right on something that was looked up.
     *
     * @param asked how the request names it: the text says that in place of a name that the caller
     *     may not read
     * @throws ApiException as {@link #require(Permission)}
     */
    public void require(Permission right, String asked) {
        if (!allows(right)) {
            boolean known = rules.grant(Permission.read(right.resource(), right.name()));
            throw lacks(right, known ? right.name() : asked, false);
        }
    }

    /**
     * @param asked as for {@link #require(Permission, String)}
     * @throws ApiException FORBIDDEN when both rights are missing; the text names the first
     */
    public void requireEither(Permission right, Permission other, String asked) {
        if (!rules.grant(right) && !rules.grant(other)) {
            require(right, asked);
        }
    }

    /**
     * @throws ApiException FORBIDDEN unless the right is granted on every name that begins with the
     *     right's
     */
    public void requireBelow(Permission right) {
        requireBelow(right, right.name());
    }

    /**
     * @param asked as for {@link #require(Permission, String)}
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
