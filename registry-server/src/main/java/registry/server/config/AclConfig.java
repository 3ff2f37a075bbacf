package registry.server.config;

import registry.common.acl.DefaultPolicy;

/**
 * The ACL configuration of a server.
 *
 * @param omitted whether ACLs are disabled only because the configuration does not set {@code acl.enabled}
 * @param initialManagement the secret of the initial management token, or "" for none
 * @param trustsMembers whether gossip members are authenticated. If so, each member may act on behalf of its own node.
 * @param keyListPolicy whether reading all keys under a prefix requires {@code key:list}
 */
public record AclConfig(
        boolean enabled,
        boolean omitted,
        DefaultPolicy defaultPolicy,
        String initialManagement,
        boolean trustsMembers,
        boolean keyListPolicy) {
    public static final AclConfig OFF = new AclConfig(false, false, DefaultPolicy.ALLOW, "", false, false);

    /** Returns a configuration with ACLs enabled and all other options off. */
    public static AclConfig enabledWith(DefaultPolicy defaultPolicy) {
        return new AclConfig(true, false, defaultPolicy, "", false, false);
    }

    /** Returns the error of a server that must not run with {@link #omitted} ACLs, for the given reason. */
    public static String omissionError(String reason) {
        return "acl.enabled is not set, but " + reason + ". Set acl.enabled = true and acl.default_policy. "
                + "To let every client of this server read and write all data, set acl.enabled = false";
    }

    public AclConfig withInitialManagement(String secret) {
        return new AclConfig(enabled, omitted, defaultPolicy, secret, trustsMembers, keyListPolicy);
    }

    public AclConfig withTrustedMembers(boolean trusted) {
        return new AclConfig(enabled, omitted, defaultPolicy, initialManagement, trusted, keyListPolicy);
    }
}
