package registry.server.config;

import registry.rpc.acl.DefaultPolicy;

/**
 * Access control of a server.
 *
 * @param initialManagement secret of a token that may do everything, any text; empty for none
 * @param trustsMembers whether gossip members are who they say, so that each may act for its node
 * @param keyListPolicy whether a read of all keys below a prefix needs key:list
 */
public record AclConfig(
        boolean enabled,
        DefaultPolicy defaultPolicy,
        String initialManagement,
        boolean trustsMembers,
        boolean keyListPolicy) {
    public static final AclConfig OFF = new AclConfig(false, DefaultPolicy.ALLOW, "", false, false);

    /** The same without a token that may do everything: another datacenter has it. */
    public AclConfig withoutManagement() {
        return new AclConfig(enabled, defaultPolicy, "", trustsMembers, keyListPolicy);
    }

    /** The same for members that are who they say, or not. */
    public AclConfig trusting(boolean members) {
        return new AclConfig(enabled, defaultPolicy, initialManagement, members, keyListPolicy);
    }
}
