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
 * The staging table for snapshot restores. The archive is replicated through the Raft log in
 * chunks, one restore at a time. A single command then replaces the state atomically, so an
 * incomplete restore changes nothing.
 */
@Deterministic
public final class RestoreTable {
    /**
     * The uploaded chunks of a snapshot archive that is waiting to be restored. Snapshot archives
     * do not contain this table.
     */
    public static final TableDef<RestoreChunk> PARTS =
            TableDef.of("restore-parts", RestoreChunk.class, RestoreChunk::key, List.of());

    /** The time without a new chunk after which a restore is considered abandoned. */
    private static final long UPLOAD_TIMEOUT_MILLIS = 60_000;

    /**
     * The estimated heap overhead of one restored row, which is added to the row's encoded size.
     */
    private static final long ROW_OVERHEAD_BYTES = 250;

    private RestoreTable() {}

    /**
     * Returns the ID of the staged restore if its upload has timed out by {@code time}, or null
     * otherwise.
     */
    public static @Nullable String abandoned(StateView state, long time) {
        RestoreChunk last = last(state);
        return last != null && last.time() + UPLOAD_TIMEOUT_MILLIS <= time ? last.restore() : null;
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

    /**
     * Estimates the heap that the rows of a staged archive need once restored, in bytes. Returns 0
     * if the archive is invalid.
     */
    public static long heapBytes(StateView state, String restore) {
        try {
            return SnapshotArchive.inspect(archive(state, restore)).tables().stream()
                    .mapToLong(table -> table.bytes() + ROW_OVERHEAD_BYTES * table.rows())
                    .sum();
        } catch (IOException e) {
            // Ignore the error here. It is reported when the restore is committed.
            return 0;
        }
    }

    static boolean drop(Tx tx, String restore) {
        List<RestoreChunk> parts = tx.table(PARTS).below(restore + "/");
        parts.forEach(part -> tx.delete(PARTS, part.key()));
        return !parts.isEmpty();
    }
}
