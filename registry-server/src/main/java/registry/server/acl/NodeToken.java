package registry.server.acl;

import registry.server.state.Deterministic;

/**
 * The binding of a node to the first self-generated token that its agent announced.
 *
 * @param digest the digest of the token's secret; see {@link StateTokenResolver#digest}
 */
@Deterministic
public record NodeToken(String node, String digest) {}
