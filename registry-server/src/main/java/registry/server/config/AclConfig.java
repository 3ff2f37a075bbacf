package registry.server.config;

import registry.common.acl.DefaultPolicy;

/**
 * The ACL configuration of a server.
 *
 * @param initialManagement the secret of the initial management token, or "" for none
 * @param trustsMembers whether gossip members are authenticated. If so, each member may act on behalf of its own node.
 * @param keyListPolicy whether reading all keys under a prefix requires {@code key:list}
 */
public record AclConfig(
        boolean enabled,
        DefaultPolicy defaultPolicy,
        String initialManagement,
        boolean trustsMembers,
        boolean keyListPolicy) {
    public static final AclConfig OFF = new AclConfig(false, DefaultPolicy.ALLOW, "", false, false);

    /** Returns a configuration with ACLs enabled and all other options off. */
    public static AclConfig enabledWith(DefaultPolicy defaultPolicy) {
        return new AclConfig(true, defaultPolicy, "", false, false);
    }

    public AclConfig withInitialManagement(String secret) {
        return new AclConfig(enabled, defaultPolicy, secret, trustsMembers, keyListPolicy);
    }

    public AclConfig withTrustedMembers(boolean trusted) {
        return new AclConfig(enabled, defaultPolicy, initialManagement, trusted, keyListPolicy);
    }
}
