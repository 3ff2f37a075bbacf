package registry.server.kv;

import registry.server.state.Deterministic;

/**
 * Remains of a deletion, kept for a while so that the index of a prefix does not go back.
 *
 * @param key the deleted key, or the prefix of a deleted tree
 * @param time of the deletion, as {@link registry.server.state.State#time}
 */
@Deterministic
public record Tombstone(String key, long index, long time) {}
