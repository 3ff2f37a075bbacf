package registry.server.snapshot;

import registry.server.state.Deterministic;

/**
 * A staged chunk of a snapshot archive.
 *
 * @param restore the ID of the restore
 * @param part the zero-based position of the chunk
 * @param time the value of {@link registry.server.state.State#time} when the chunk was staged
 */
@Deterministic
public record RestoreChunk(String restore, int part, byte[] bytes, long time) {
    String key() {
        return keyPrefix(restore) + "%08d".formatted(part);
    }

    static String keyPrefix(String restore) {
        return restore + "/";
    }
}
