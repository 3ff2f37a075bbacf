package registry.server.state;

import java.io.IOException;
import java.io.InputStream;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.LongStream;
import org.jspecify.annotations.Nullable;
import org.pcollections.PMap;
import org.pcollections.PSortedMap;
import org.pcollections.TreePMap;
import registry.api.KvPair;

/**
 * A transaction that holds the changes of one command on top of an immutable {@link State}. It is discarded after the
 * command. This class is not thread-safe.
 */
public final class Tx implements StateView {

    /** A row that the command has written or deleted. */
    public record Change<R>(TableDef<R> table, R row) {}

    private static final long ROW_BYTES = 500;

    private final State before;
    private final @Nullable Schema schema;
    private final Consumer<Tx> cascade;
    private final long time;
    private final @Nullable Instant wallClock;
    private long index;
    private int featureLevel;
    private final Set<String> paths = new LinkedHashSet<>();
    private final List<Change<?>> deletions = new ArrayList<>();
    private final List<Change<?>> placed = new ArrayList<>();
    private final List<Change<?>> overwritten = new ArrayList<>();
    private PMap<TableDef<?>, Table<?>> tables;
    private PSortedMap<String, Long> indexes;

    /** The amount by which {@link #restore} raised {@code index}, or 0 for all other commands. */
    private long indexIncrease;

    private boolean replaced;
    private long replacedBytes;

    /**
     * Creates a transaction outside the state machine, for a read-only evaluation, a dry run or an import. The
     * transaction does not check writes against a schema and does not apply cascading deletes.
     */
    public Tx(State before, long index, long time) {
        this(before, index, time, null, null, tx -> {});
    }

    /**
     * Creates a transaction.
     *
     * @param index the index of the command. It must be greater than the index of {@code before} if the transaction
     *     will be committed.
     * @param time the time of the command in milliseconds. The transaction uses the later of this value and the time of
     *     {@code before}.
     * @param wallClock the wall clock of the leader that proposed the command, or null if it is unknown
     * @param schema the tables that the command may write to, or null to allow any table
     * @param cascade applies cascading changes; must be idempotent
     */
    public Tx(
            State before,
            long index,
            long time,
            @Nullable Instant wallClock,
            @Nullable Schema schema,
            Consumer<Tx> cascade) {
        this.before = before;
        this.wallClock = wallClock;
        this.cascade = cascade;
        this.schema = schema;
        this.featureLevel = before.featureLevel();
        this.index = index;
        this.time = Math.max(time, before.time());
        this.tables = before.tables();
        this.indexes = before.indexes();
    }

    public long index() {
        return index;
    }

    @Override
    public long time() {
        return time;
    }

    /**
     * Returns the wall-clock time at which the leader proposed the command. Returns null during an import, a dry run or
     * a read-only transaction. This time can go backward, so use it only for display.
     */
    public @Nullable Instant wallClock() {
        return wallClock;
    }

    /** Returns the state without this transaction's changes. */
    public State before() {
        return before;
    }

    @Override
    public PMap<TableDef<?>, Table<?>> tables() {
        return tables;
    }

    @Override
    public PSortedMap<String, Long> indexes() {
        return indexes;
    }

    /** Returns the feature level that the state requires after this command. */
    public int featureLevel() {
        return featureLevel;
    }

    /** Raises the feature level that the state requires. A lower level has no effect. */
    public void raiseFeatureLevel(int level) {
        featureLevel = Math.max(featureLevel, level);
    }

    /**
     * Inserts a row, or replaces the row with the same key. The exceptions below are thrown only if the transaction has
     * a schema.
     *
     * @throws IllegalStateException if no feature declares the table
     * @throws UndeclaredFeatureLevelException if the table or the row needs a higher feature level than the state has
     */
    public <R> void put(TableDef<R> def, R row) {
        if (schema != null) {
            checkWritable(schema, def, row);
        }
        Table<R> table = table(def);
        R old = table.get(def.key().apply(row));
        if (old != null) {
            replacedBytes += bytesOf(old);
            overwritten.add(new Change<>(def, old));
        }
        tables = tables.plus(def, table.plus(row));
        placed.add(new Change<>(def, row));
    }

    private void checkWritable(Schema declared, TableDef<?> def, Object row) {
        if (!declared.tables().contains(def)) {
            throw new IllegalStateException(
                    "table \"%s\" is not declared: add it to Feature.tables()".formatted(def.name()));
        }
        if (featureLevel < declared.featureLevel()) {
            int needed = Math.max(def.featureLevel(), FeatureLevels.usedBy(row));
            if (needed > featureLevel) {
                throw new UndeclaredFeatureLevelException(def.name(), needed);
            }
        }
    }

    /** Deletes the row with the given key, if there is one. */
    public <R> void delete(TableDef<R> def, String key) {
        Table<R> table = table(def);
        R row = table.get(key);
        if (row != null) {
            replacedBytes += bytesOf(row);
            tables = tables.plus(def, table.minus(key));
            deletions.add(new Change<>(def, row));
        }
    }

    /**
     * Estimates the memory that a row uses, in bytes. The estimate is a fixed size, plus the length of the value if the
     * row is a KV pair.
     */
    private static long bytesOf(Object row) {
        return switch (row) {
            case KvPair pair when pair.value() != null -> ROW_BYTES + pair.value().length;
            default -> ROW_BYTES;
        };
    }

    /** Returns the estimated size, in bytes, of the rows that the command has replaced or deleted. */
    long replacedBytes() {
        return replacedBytes;
    }

    /** Sets a scope's index to this command's index, and wakes the blocking queries on that scope. */
    public void bumpIndex(String scope) {
        setIndex(scope, index);
        wake(scope);
    }

    /**
     * Sets the index of a scope. Unlike {@link #bumpIndex}, this method does not wake the blocking queries that watch
     * the scope.
     */
    public void setIndex(String scope, long to) {
        if (index(scope) != to) {
            indexes = indexes.plus(scope, to);
        }
    }

    /** Removes the index of a scope that is no longer used, and wakes its blocking queries. */
    public void drop(String scope) {
        indexes = indexes.minus(scope);
        wake(scope);
    }

    /**
     * Records that {@code path} has changed. The queries that watch a prefix of the path are woken after this
     * transaction has been committed.
     */
    public void wake(String path) {
        paths.add(path);
    }

    /**
     * Replaces the rows of every restorable table with the rows of a snapshot.
     *
     * <p>The command takes a range of indexes above those of both states: one for each distinct value of
     * {@code orderedIndexes}, and at least one. The last becomes the command's index. Adding an offset to the old
     * values instead would double the index at each restore. The blocking query index of every scope in the restored
     * state is set to the command's index, so clients never see an index repeat or decrease. All blocking queries are
     * woken.
     *
     * @param other a state written by {@link StateCodec}
     * @param orderedIndexes returns the indexes in the snapshot whose order must be kept
     * @throws IOException if the snapshot is invalid or needs a higher feature level than the current state has. The
     *     transaction is unchanged in that case.
     */
    public void restore(InputStream other, Function<State, LongStream> orderedIndexes) throws IOException {
        // Omit tables above the state's feature level. Older servers do not know these tables and
        // would not advance their indexes.
        List<TableDef<?>> restorable = Objects.requireNonNull(schema).tables().stream()
                .filter(TableDef::isRestorable)
                .filter(def -> def.featureLevel() <= featureLevel)
                .toList();
        State read = new StateCodec(restorable).read(other, featureLevel);
        long[] ranked = orderedIndexes.apply(read).sorted().distinct().toArray();
        long first = Math.max(index, read.index() + 1);
        indexIncrease = first + Math.max(0, ranked.length - 1) - index;
        index += indexIncrease;
        var offset =
                new TableDef.RestoreOffset(index, time - read.time(), old -> first + Arrays.binarySearch(ranked, old));
        SortedMap<String, Long> newIndexes = new TreeMap<>();
        read.indexes().keySet().forEach(scope -> newIndexes.put(scope, index));
        indexes.keySet().stream()
                .filter(scope -> !isScopeOfOneObject(scope))
                .forEach(scope -> newIndexes.put(scope, index));
        for (TableDef<?> def : restorable) {
            tables = tables.plus(def, restoreTable(read, def, offset));
            def.scopes().forEach(scope -> newIndexes.put(scope, index));
        }
        indexes = TreePMap.fromSortedMap(newIndexes);
        replaced = true;
    }

    /** Returns whether a scope belongs to a named object, as {@code service/web} does, and not to a whole table. */
    private static boolean isScopeOfOneObject(String scope) {
        return scope.indexOf('/') >= 0;
    }

    private <R> Table<R> restoreTable(State from, TableDef<R> def, TableDef.RestoreOffset offset) {
        TableDef.RestoreMapper<R> mapper = Objects.requireNonNull(def.restoreMapper());
        var rows = new TreeMap<>(from.table(def).rows());
        rows.replaceAll((key, row) -> mapper.map(row, get(def, key), offset));
        return Table.of(def, rows);
    }

    /**
     * Applies the side effects of the changes made so far. For example, deleting a node also invalidates its sessions.
     */
    public void applyCascades() {
        cascade.accept(this);
    }

    /** Discards all changes. The command still advances the index and the time of the state. */
    public void undo() {
        tables = before.tables();
        indexes = before.indexes();
        featureLevel = before.featureLevel();
        index -= indexIncrease;
        indexIncrease = 0;
        replaced = false;
        replacedBytes = 0;
        paths.clear();
        deletions.clear();
        placed.clear();
        overwritten.clear();
    }

    /** Returns whether a restore has replaced the state. A restore wakes all blocking queries. */
    public boolean isReplaced() {
        return replaced;
    }

    public List<Change<?>> deletions() {
        return deletions;
    }

    /**
     * Returns every row that was passed to {@code put}, in the order of the calls. The list includes rows that the
     * command later replaced or deleted.
     */
    public List<Change<?>> placed() {
        return placed;
    }

    /** Returns every row that a call of {@code put} has replaced. */
    public List<Change<?>> overwritten() {
        return overwritten;
    }

    /**
     * Returns the paths that this transaction has changed. After the commit, {@link StateWatches} wakes the blocking
     * queries that watch them.
     */
    Set<String> paths() {
        return paths;
    }

    public State after() {
        return new State(before.base() + indexIncrease, index, time, featureLevel, tables, indexes);
    }
}
