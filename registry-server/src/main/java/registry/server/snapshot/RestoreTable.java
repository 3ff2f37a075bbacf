package registry.server.snapshot;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.SequenceInputStream;
import java.util.Collections;
import java.util.List;
import org.jspecify.annotations.Nullable;
import registry.api.KvPair;
import registry.server.kv.KvTable;
import registry.server.state.Deterministic;
import registry.server.state.StateCodec;
import registry.server.state.StateView;
import registry.server.state.TableDef;
import registry.server.state.Tx;

/**
 * The staging table for snapshot restores. The archive is replicated through the Raft log in chunks, one restore at a
 * time. A single command then replaces the state atomically, so an incomplete restore changes nothing.
 */
@Deterministic
public final class RestoreTable {
    /**
     * The uploaded chunks of a snapshot archive that is waiting to be restored. Snapshot archives do not contain this
     * table.
     */
    public static final TableDef<RestoreChunk> PARTS =
            TableDef.of("restore-parts", RestoreChunk.class, RestoreChunk::key, List.of());

    /** The time without a new chunk after which a restore is considered abandoned. */
    private static final long UPLOAD_TIMEOUT_MILLIS = 60_000;

    /**
     * The heap that a restored key needs in addition to its encoded size, including the temporary copies that a restore
     * makes.
     */
    private static final long KEY_OVERHEAD_BYTES = 300;

    /** Like {@link #KEY_OVERHEAD_BYTES}, for rows that have more fields and secondary indexes. */
    private static final long ROW_OVERHEAD_BYTES = 1000;

    /** The value of {@code -XX:G1HeapRegionSize} in the launcher. */
    private static final long HEAP_REGION_BYTES = 2 << 20;

    private static final long ARRAY_HEADER_BYTES = 16;

    private RestoreTable() {}

    /** Returns the ID of the staged restore if its upload has timed out by {@code time}, or null otherwise. */
    public static @Nullable String abandoned(StateView state, long time) {
        RestoreChunk last = last(state);
        return last != null && last.time() + UPLOAD_TIMEOUT_MILLIS <= time ? last.restore() : null;
    }

    static @Nullable RestoreChunk last(StateView state) {
        var parts = state.table(PARTS).rows();
        return parts.isEmpty() ? null : parts.get(parts.lastKey());
    }

    static List<RestoreChunk> chunks(StateView state, String restore) {
        return state.table(PARTS).below(RestoreChunk.keyPrefix(restore));
    }

    static InputStream archive(StateView state, String restore) {
        return new SequenceInputStream(Collections.enumeration(chunks(state, restore).stream()
                .map(part -> new ByteArrayInputStream(part.bytes()))
                .toList()));
    }

    /**
     * Estimates the heap that the rows of a staged archive need once restored, in bytes. Returns 0 if the archive is
     * invalid.
     */
    public static long heapBytes(StateView state, String restore) {
        try {
            return heapBytes(SnapshotArchive.inspect(archive(state, restore)));
        } catch (IOException e) {
            // Ignore the error here. It is reported when the restore is committed.
            return 0;
        }
    }

    static long heapBytes(SnapshotArchive.Contents archive) {
        long bytes = 0;
        for (StateCodec.Size table : archive.tables()) {
            boolean holdsKeys =
                    table.table().equals(KvTable.PAIRS.name()) || table.table().equals(KvTable.TOMBSTONES.name());
            bytes += table.bytes() + table.rows() * (holdsKeys ? KEY_OVERHEAD_BYTES : ROW_OVERHEAD_BYTES);
        }
        return bytes;
    }

    /**
     * Estimates the heap that is lost at the ends of regions, because a value cannot span two of them. It is up to a
     * third of the size of large values, and no measurement includes it. The estimate for restored rows covers it,
     * because encoded values are a third larger.
     */
    public static long paddingBytes(StateView state) {
        long bytes = 0;
        for (KvPair pair : state.table(KvTable.PAIRS).rows().values()) {
            byte[] value = pair.value();
            long size = ARRAY_HEADER_BYTES + (value == null ? 0 : value.length);
            if (size <= HEAP_REGION_BYTES / 2) {
                bytes += HEAP_REGION_BYTES % size / (HEAP_REGION_BYTES / size);
            }
        }
        return bytes;
    }

    static long stagedBytes(StateView state) {
        return state.table(PARTS).rows().values().stream()
                .mapToLong(part -> part.bytes().length)
                .sum();
    }

    static boolean drop(Tx tx, String restore) {
        List<RestoreChunk> parts = chunks(tx, restore);
        parts.forEach(part -> tx.delete(PARTS, part.key()));
        return !parts.isEmpty();
    }
}
