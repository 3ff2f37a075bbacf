package registry.server.snapshot;

import registry.server.state.Deterministic;

/**
 * A part of an archive that waits for the other parts.
 *
 * @param time when it arrived, as {@link registry.server.state.State#time}
 */
@Deterministic
record RestoreChunk(String restore, int part, byte[] bytes, long time) {
    String key() {
        return "%s/%08d".formatted(restore, part);
    }
}
