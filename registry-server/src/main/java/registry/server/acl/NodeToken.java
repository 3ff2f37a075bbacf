package registry.server.acl;

import registry.server.state.Deterministic;

/**
 * The binding between a node and its node token. Each agent generates its own node token and announces the token's
 * digest in gossip. A node is bound to the first token that is announced for it.
 *
 * @param digest the digest of the token's secret; see {@link StateTokenResolver#digest}
 */
@Deterministic
public record NodeToken(String node, String digest) {}
