package registry.server.acl;

import registry.server.state.Deterministic;

/**
 * The binding between a node and its node token. An agent generates its own node token, and the
 * node is bound to the first token that the agent announces in gossip.
 *
 * @param digest the digest of the token's secret; see {@link StateTokenResolver#digest}
 */
@Deterministic
public record NodeToken(String node, String digest) {}
