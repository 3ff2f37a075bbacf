package registry.server.kv;

import registry.server.state.Deterministic;

/**
 * The record of a deletion, which is kept temporarily so that the deletion advances the index of each prefix that
 * contained the key.
 *
 * @param key the deleted key, or the prefix of a deleted tree
 * @param time the {@linkplain registry.server.state.State#time cluster time} of the deletion, in milliseconds
 */
@Deterministic
public record Tombstone(String key, long index, long time) {}
