package registry.server.kv;

import registry.server.state.Deterministic;

/**
 * The record of a deletion, which is kept temporarily so that the index of a prefix does not
 * decrease.
 *
 * @param key the deleted key, or the prefix of a deleted tree
 * @param time the {@linkplain registry.server.state.State#time cluster time} of the deletion, in
 *     milliseconds
 */
@Deterministic
public record Tombstone(String key, long index, long time) {}
