package registry.server.snapshot;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.SequenceInputStream;
import java.util.Collections;
import java.util.List;
import org.jspecify.annotations.Nullable;
import registry.server.state.Deterministic;
import registry.server.state.StateView;
import registry.server.state.TableDef;
import registry.server.state.Tx;

/**
 * A restore on its way: its archive comes through the log in pieces, one restore at a time, and
 * takes the place of the state in a single command. Until then nothing has changed; after it
 * nothing of the old is left.
 */
@Deterministic
public final class RestoreTable {
    /** The pieces that have come so far. No user's snapshot holds them. */
    public static final TableDef<RestoreChunk> PARTS =
            TableDef.of("restore-parts", RestoreChunk.class, RestoreChunk::key, List.of());

    /** A restore without a new part for this long is abandoned. */
    private static final long PATIENCE_MILLIS = 60_000;

    /** Of a row, besides its content. */
    private static final long ROW_BYTES = 250;

    private RestoreTable() {}

    /** The restore that has been given up at {@code time}; null when there is none. */
    public static @Nullable String abandoned(StateView state, long time) {
        RestoreChunk last = last(state);
        return last != null && last.time() + PATIENCE_MILLIS <= time ? last.restore() : null;
    }

    static @Nullable RestoreChunk last(StateView state) {
        var parts = state.table(PARTS).rows();
        return parts.isEmpty() ? null : parts.get(parts.lastKey());
    }

    static InputStream archive(StateView state, String restore) {
        return new SequenceInputStream(
                Collections.enumeration(
                        state.table(PARTS).below(restore + "/").stream()
                                .map(part -> new ByteArrayInputStream(part.bytes()))
                                .toList()));
    }

    /** About how many bytes its rows take in the heap while they become the state. */
    public static long heapBytes(StateView state, String restore) {
        try {
            return SnapshotArchive.inspect(archive(state, restore)).tables().stream()
                    .mapToLong(table -> table.bytes() + ROW_BYTES * table.rows())
                    .sum();
        } catch (IOException e) {
            // The restore will fail for that.
            return 0;
        }
    }

    static boolean drop(Tx tx, String restore) {
        List<RestoreChunk> parts = tx.table(PARTS).below(restore + "/");
        parts.forEach(part -> tx.delete(PARTS, part.key()));
        return !parts.isEmpty();
    }
}
