package registry.server.state;

import java.io.IOException;
import java.io.InputStream;
import java.time.Instant;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.pcollections.PMap;
import org.pcollections.PSortedMap;
import org.pcollections.TreePMap;
import registry.api.KvPair;

/**
 * One command's changes on top of a state, until they become the next one. Used by one thread, then
 * thrown away.
 */
public final class Tx implements StateView {
    /** A row that a command has put or removed. */
    public record Change<R>(TableDef<R> table, R row) {}

    private static final long ROW_BYTES = 500;

    private final State before;
    private final List<TableDef<?>> known;
    private final Consumer<Tx> consequences;
    private final long time;
    private final @Nullable Instant wallClock;
    private long index;
    private final Set<String> paths = new LinkedHashSet<>();
    private final List<Change<?>> deletions = new ArrayList<>();
    private final List<Change<?>> placed = new ArrayList<>();
    private PMap<TableDef<?>, Table<?>> tables;
    private PSortedMap<String, Long> indexes;

    /** How far above its position in the log the command's index is, beside the base. */
    private long raised;

    private boolean replaced;
    private long replacedBytes;

    /**
     * @param index of the command, above {@code before}'s
     * @param time of the command; an earlier one than {@code before}'s counts as the same
     */
    public Tx(State before, long index, long time) {
        this(before, index, time, null, List.of(), tx -> {});
    }

    /**
     * @param wallClock of the leader that wrote the command; null when it is not known
     * @param known all tables there are, those without rows too
     * @param consequences what changes bring about beyond their own rows; applying them twice does
     *     no harm
     */
    public Tx(
            State before,
            long index,
            long time,
            @Nullable Instant wallClock,
            List<TableDef<?>> known,
            Consumer<Tx> consequences) {
        this.before = before;
        this.wallClock = wallClock;
        this.consequences = consequences;
        this.known = List.copyOf(known);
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
     * The wall clock of the leader that wrote the command, to be shown to people: it may go back.
     * Null for an op that is in no log of this cluster.
     */
    public @Nullable Instant wallClock() {
        return wallClock;
    }

    @Override
    public PMap<TableDef<?>, Table<?>> tables() {
        return tables;
    }

    @Override
    public PSortedMap<String, Long> indexes() {
        return indexes;
    }

    public <R> void put(TableDef<R> def, R row) {
        Table<R> table = table(def);
        replacedBytes += bytesOf(table.get(def.key().apply(row)));
        tables = tables.plus(def, table.plus(row));
        placed.add(new Change<>(def, row));
    }

    public <R> void delete(TableDef<R> def, String key) {
        Table<R> table = table(def);
        R row = table.get(key);
        if (row != null) {
            replacedBytes += bytesOf(row);
            tables = tables.plus(def, table.minus(key));
            deletions.add(new Change<>(def, row));
        }
    }

    /** Roughly: only values of keys are large. */
    private static long bytesOf(@Nullable Object row) {
        return switch (row) {
            case null -> 0;
            case KvPair pair when pair.value() != null -> ROW_BYTES + pair.value().length;
            default -> ROW_BYTES;
        };
    }

    /** Memory of the rows that the command has replaced or deleted. */
    long replacedBytes() {
        return replacedBytes;
    }

    /** The scope has changed: its index becomes the command's, its watchers wake. */
    public void bumpIndex(String scope) {
        setIndex(scope, index);
        wake(scope);
    }

    /** Sets a scope's index without waking anybody. */
    public void setIndex(String scope, long to) {
        if (index(scope) != to) {
            indexes = indexes.plus(scope, to);
        }
    }

    /** Forgets a scope's index with its last row, and wakes its watchers. */
    public void drop(String scope) {
        indexes = indexes.minus(scope);
        wake(scope);
    }

    /** Wakes the queries that watch a prefix of {@code path}. */
    public void wake(String path) {
        paths.add(path);
    }

    /**
     * Replaces the rows of every table that can be restored by those of another history. The
     * command's index rises above all indexes that either history has reported, and every scope
     * gets it: all queries wake, no index goes back, and none is equal to an earlier one.
     *
     * @param other written by {@link StateCodec}; read to its end
     * @throws IOException when it has another form; nothing has changed then
     */
    public void restore(InputStream other) throws IOException {
        List<TableDef<?>> carried = known.stream().filter(TableDef::isCarried).toList();
        State read = new StateCodec(carried).read(other);
        raised = Math.max(0, read.index() + 1 - index);
        index += raised;
        var into = new TableDef.RestoreOffset(index, time - read.time());
        SortedMap<String, Long> moved = new TreeMap<>();
        read.indexes().keySet().forEach(scope -> moved.put(scope, index));
        indexes.keySet().stream()
                .filter(scope -> scope.indexOf('/') < 0)
                .forEach(scope -> moved.put(scope, index));
        for (TableDef<?> def : carried) {
            tables = tables.plus(def, carried(read, def, into));
            def.scopes().forEach(scope -> moved.put(scope, index));
        }
        indexes = TreePMap.fromSortedMap(moved);
        replaced = true;
    }

    private <R> Table<R> carried(State from, TableDef<R> def, TableDef.RestoreOffset into) {
        TableDef.RestoreMapper<R> carrier = Objects.requireNonNull(def.carrier());
        var rows = new TreeMap<String, R>(def.order());
        from.table(def)
                .rows()
                .forEach((key, row) -> rows.put(key, carrier.carry(row, get(def, key), into)));
        return Table.of(def, rows);
    }

    /** Whatever follows from the changes so far is done. */
    public void settle() {
        consequences.accept(this);
    }

    /** Takes back all that the command has changed: what is left are its index and its time. */
    public void undo() {
        tables = before.tables();
        indexes = before.indexes();
        index -= raised;
        raised = 0;
        replaced = false;
        replacedBytes = 0;
        paths.clear();
        deletions.clear();
        placed.clear();
    }

    /** Whether whatever anybody watches has changed. */
    boolean isReplaced() {
        return replaced;
    }

    public List<Change<?>> deletions() {
        return deletions;
    }

    /** What the command has added or replaced, in order; some of it may be gone again. */
    public List<Change<?>> placed() {
        return placed;
    }

    /** What the command has changed, for {@link StateWatches}. */
    Set<String> paths() {
        return paths;
    }

    public State after() {
        return new State(before.base() + raised, index, time, tables, indexes);
    }
}
