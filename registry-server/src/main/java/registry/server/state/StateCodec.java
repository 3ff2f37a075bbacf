package registry.server.state;

import java.io.BufferedOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import org.pcollections.HashTreePMap;
import org.pcollections.TreePMap;
import registry.api.HealthCheck;
import registry.api.json.Json;

/**
 * A codec that writes a {@link State} to a stream and reads it back. The stream contains, in this order:
 *
 * <ol>
 *   <li>a magic number;
 *   <li>the feature level that the state requires;
 *   <li>the {@code base}, {@code index} and {@code time} of the state;
 *   <li>every table that has rows;
 *   <li>the index of each scope.
 * </ol>
 *
 * <p>The format has no checksum. The caller must add one.
 */
public final class StateCodec {
    private static final int MAGIC = 0x52475354; // "RGST" in ASCII.

    private static final int BASE_INDEX_TIME_BYTES = 3 * Long.BYTES;
    private static final int MAX_ROW_BYTES = 64 << 20;

    private final List<TableDef<?>> tables;

    public StateCodec(List<TableDef<?>> tables) {
        this.tables = List.copyOf(tables);
    }

    /**
     * Writes a state row by row. The state is immutable, so other threads can keep applying commands while it is
     * written. Does not close {@code stream}.
     */
    public void write(State state, OutputStream stream) throws IOException {
        var out = new DataOutputStream(new BufferedOutputStream(stream, 1 << 16));
        out.writeInt(MAGIC);
        out.writeInt(state.featureLevel());
        out.writeLong(state.base());
        out.writeLong(state.index());
        out.writeLong(state.time());
        // Empty tables are omitted, so that an unused new table does not prevent an older build
        // from reading the snapshot.
        List<TableDef<?>> used = tables.stream()
                .filter(def -> !state.table(def).rows().isEmpty())
                .toList();
        out.writeInt(used.size());
        for (TableDef<?> def : used) {
            writeTable(state, def, out);
        }
        out.writeInt(state.indexes().size());
        for (Map.Entry<String, Long> scope : state.indexes().entrySet()) {
            writeBytes(scope.getKey().getBytes(StandardCharsets.UTF_8), out);
            out.writeLong(scope.getValue());
        }
        out.flush();
    }

    private static <R> void writeTable(State state, TableDef<R> def, DataOutputStream out) throws IOException {
        out.writeUTF(def.name());
        var rows = state.table(def).rows();
        out.writeInt(rows.size());
        for (R row : rows.values()) {
            writeBytes(Json.write(row), out);
        }
    }

    private static void writeBytes(byte[] bytes, DataOutputStream out) throws IOException {
        out.writeInt(bytes.length);
        out.write(bytes);
    }

    /**
     * Reads a state that was written by {@link #write}. Any bytes that follow the state remain in the stream. Unknown
     * fields in a row are ignored.
     *
     * @param stream the stream to read, which should be buffered
     * @throws IOException if the data is invalid or contains an unknown table
     */
    public State read(InputStream stream) throws IOException {
        return read(stream, Integer.MAX_VALUE);
    }

    /**
     * Reads a state like {@link #read(InputStream)}, but rejects a state whose feature level is too high.
     *
     * @throws FeatureLevelException if the state requires a higher level than {@code maxFeatureLevel}
     */
    public State read(InputStream stream, int maxFeatureLevel) throws IOException {
        var in = new DataInputStream(stream);
        int featureLevel = readFeatureLevel(in, maxFeatureLevel);
        long base = in.readLong();
        long index = in.readLong();
        long time = in.readLong();
        var read = new HashMap<TableDef<?>, Table<?>>();
        for (int remaining = in.readInt(); remaining > 0; remaining--) {
            TableDef<?> def = table(in.readUTF());
            read.put(def, readTable(def, in, in.readInt()));
        }
        SortedMap<String, Long> indexes = new TreeMap<>();
        for (int remaining = in.readInt(); remaining > 0; remaining--) {
            indexes.put(new String(readBytes(in), StandardCharsets.UTF_8), in.readLong());
        }
        return new State(base, index, time, featureLevel, HashTreePMap.from(read), TreePMap.fromSortedMap(indexes));
    }

    /**
     * Returns a state that has only the rows of this codec's tables. Skips all other tables, and the indexes.
     *
     * @throws IOException if the data is invalid
     */
    public State readPartial(InputStream stream) throws IOException {
        var in = new DataInputStream(stream);
        int featureLevel = readFeatureLevel(in);
        var read = new HashMap<TableDef<?>, Table<?>>();
        scanTables(in, (name, rows) -> {
            for (TableDef<?> def : tables) {
                if (def.name().equals(name)) {
                    read.put(def, readTable(def, in, rows));
                    return 0;
                }
            }
            return skipRows(in, rows);
        });
        return new State(0, 0, 0, featureLevel, HashTreePMap.from(read), TreePMap.empty());
    }

    private TableDef<?> table(String name) throws IOException {
        return tables.stream()
                .filter(known -> known.name().equals(name))
                .findFirst()
                .orElseThrow(() -> new IOException("unknown table \"" + name + "\""));
    }

    private static <R> Table<R> readTable(TableDef<R> def, DataInputStream in, int count) throws IOException {
        var rows = new TreeMap<String, R>(def.order());
        var interned = new HashMap<Object, Object>();
        try {
            for (int remaining = count; remaining > 0; remaining--) {
                R row = Json.read(readBytes(in), def.type());
                if (row instanceof HealthCheck check) {
                    row = def.type().cast(shareServiceFields(check, interned));
                }
                rows.put(def.key().apply(row), row);
            }
            return Table.of(def, rows);
        } catch (RuntimeException e) {
            // A row is not valid JSON for this type, or lacks a field that its keys are derived from.
            throw new IOException("table " + def.name() + ": " + e.getMessage(), e);
        }
    }

    /**
     * Interns the service ID, service name and service tags of a check. Before the snapshot was written, all checks of
     * a service shared these values. Without interning, each loaded check would have its own copy, and the state might
     * no longer fit in the heap.
     */
    @SuppressWarnings("unchecked")
    private static HealthCheck shareServiceFields(HealthCheck check, Map<Object, Object> shared) {
        return check.with(c -> {
            c.serviceId = (String) shared.computeIfAbsent(c.serviceId, value -> value);
            c.serviceName = (String) shared.computeIfAbsent(c.serviceName, value -> value);
            c.serviceTags = (List<String>) shared.computeIfAbsent(c.serviceTags, value -> value);
        });
    }

    public record Size(String table, int rows, long bytes) {}

    /**
     * Returns the size of each table in an encoded state, without keeping any rows in memory.
     *
     * @throws IOException if the data is invalid
     */
    public static List<Size> sizes(InputStream stream) throws IOException {
        var in = new DataInputStream(stream);
        readFeatureLevel(in);
        return scanTables(in, (_, rows) -> skipRows(in, rows));
    }

    /**
     * Decodes every row of an encoded state, and returns the size of each table. Holds only one row in memory at a
     * time.
     *
     * @throws IOException if {@link #read(InputStream, int)} would reject the data
     */
    public List<Size> verify(InputStream stream, int maxFeatureLevel) throws IOException {
        var in = new DataInputStream(stream);
        readFeatureLevel(in, maxFeatureLevel);
        return scanTables(in, (name, rows) -> verifyRows(table(name), in, rows));
    }

    private static <R> long verifyRows(TableDef<R> def, DataInputStream in, int rows) throws IOException {
        long bytes = 0;
        for (int number = 1; number <= rows; number++) {
            try {
                byte[] encoded = readBytes(in);
                bytes += encoded.length;
                R row = Json.read(encoded, def.type());
                // Building a table derives the row's primary and secondary keys.
                var single = new TreeMap<String, R>(def.order());
                single.put(def.key().apply(row), row);
                Table.of(def, single);
            } catch (RuntimeException e) {
                throw new IOException("table %s, row %d: %s".formatted(def.name(), number, e.getMessage()), e);
            }
        }
        return bytes;
    }

    /** Returns the feature level of an encoded state. Reads the whole state, but keeps no rows. */
    public static int featureLevel(InputStream stream) throws IOException {
        var in = new DataInputStream(stream);
        int level = readFeatureLevel(in);
        scanTables(in, (_, rows) -> skipRows(in, rows));
        return level;
    }

    private interface RowReader {
        /** Reads all rows of a table, and returns their size in bytes. */
        long read(String table, int rows) throws IOException;
    }

    /** Reads the rest of a state, after its feature level. */
    private static List<Size> scanTables(DataInputStream in, RowReader rowReader) throws IOException {
        in.readNBytes(BASE_INDEX_TIME_BYTES);
        var sizes = new ArrayList<Size>();
        for (int remaining = in.readInt(); remaining > 0; remaining--) {
            String name = in.readUTF();
            int rows = in.readInt();
            sizes.add(new Size(name, rows, rowReader.read(name, rows)));
        }
        for (int remaining = in.readInt(); remaining > 0; remaining--) {
            readBytes(in);
            in.readLong();
        }
        return sizes;
    }

    private static long skipRows(DataInputStream in, int rows) throws IOException {
        long bytes = 0;
        for (int row = 0; row < rows; row++) {
            bytes += readBytes(in).length;
        }
        return bytes;
    }

    private static int readFeatureLevel(DataInputStream in, int maxFeatureLevel) throws IOException {
        int featureLevel = readFeatureLevel(in);
        if (featureLevel > maxFeatureLevel) {
            throw new FeatureLevelException(featureLevel, maxFeatureLevel);
        }
        return featureLevel;
    }

    /** Reads the beginning of a state and returns the feature level that the state requires. */
    private static int readFeatureLevel(DataInputStream in) throws IOException {
        if (in.readInt() != MAGIC) {
            throw new IOException("not a state snapshot: invalid magic number");
        }
        int featureLevel = in.readInt();
        if (featureLevel < FeatureLevels.BASE) {
            throw new IOException("the snapshot header contains an invalid feature level: " + featureLevel);
        }
        return featureLevel;
    }

    private static byte[] readBytes(DataInputStream in) throws IOException {
        int length = in.readInt();
        if (length < 0 || length > MAX_ROW_BYTES) {
            throw new IOException("invalid row length: " + length + " bytes");
        }
        byte[] bytes = in.readNBytes(length);
        if (bytes.length != length) {
            throw new IOException("the snapshot is truncated");
        }
        return bytes;
    }
}
