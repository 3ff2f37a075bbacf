package registry.server.acl;

import registry.server.state.Deterministic;

/**
 * The token that a node's agent has made itself, as the cluster has come to know it first.
 *
 * @param digest of its secret, see {@link StateTokenResolver#digest}
 */
@Deterministic
public record NodeToken(String node, String digest) {}
