package registry.server.state;

import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Function;
import org.pcollections.PMap;

/**
 * The lookups on which the authorization of one write depends.
 *
 * <p>An endpoint authorizes a write against the current state, but other commands may be applied before its own, and
 * may give an ID another owner. This class records every lookup by key or by secondary index that the endpoint makes in
 * a table {@linkplain TableDef#ownedBy with owners}, including lookups that find nothing. The command carries the
 * lookups, and the state machine applies it only if they still find the same owners.
 *
 * <p>This class is not thread-safe.
 */
public final class OwnerLookups {
    private static final ScopedValue<OwnerLookups> CURRENT = ScopedValue.newInstance();

    /** The value of {@link Lookup#index} for a lookup by primary key. */
    static final int PRIMARY_KEY = -1;

    /**
     * A lookup and its result, as stored in the Raft log.
     *
     * @param index the position of the secondary index in the table's definition, or -1 for the primary key
     * @param owners the distinct owners of the rows that were found, in sorted order
     */
    public record Lookup(String table, int index, String key, List<String> owners) {
        /** Returns whether the lookup finds the same owners in {@code state}. */
        public boolean holdsIn(StateView state, TableDef<?> def) {
            return owners.equals(ownersIn(state, def, index, key));
        }
    }

    private record Target(TableDef<?> def, int index, String key) {}

    private final State state;
    private final Map<Target, Lookup> lookups = new LinkedHashMap<>();

    private OwnerLookups(State state) {
        this.state = state;
    }

    /** An operation that reads the state and may propose commands. */
    @FunctionalInterface
    public interface Write<T, X extends Throwable> {
        T run(State state) throws X;
    }

    /**
     * Runs a write on a view of {@code state} that records its lookups.
     *
     * @param owned the tables with owners
     */
    public static <T, X extends Throwable> T recording(State state, List<TableDef<?>> owned, Write<T, X> write)
            throws X {
        var recorder = new OwnerLookups(state);
        PMap<TableDef<?>, Table<?>> tables = state.tables();
        for (TableDef<?> def : owned) {
            tables = tables.plus(def, state.table(def).recordedBy(recorder));
        }
        var view = new State(state.base(), state.index(), state.time(), state.featureLevel(), tables, state.indexes());
        return ScopedValue.where(CURRENT, recorder).call(() -> write.run(view));
    }

    /** Returns the lookups of the current thread's write, or an empty list outside of a write. */
    public static List<Lookup> current() {
        return CURRENT.isBound() ? List.copyOf(CURRENT.get().lookups.values()) : List.of();
    }

    void record(TableDef<?> def, int index, String key) {
        lookups.computeIfAbsent(
                new Target(def, index, key), _ -> new Lookup(def.name(), index, key, ownersIn(state, def, index, key)));
    }

    private static <R> List<String> ownersIn(StateView state, TableDef<R> def, int index, String key) {
        Function<R, String> owner = Objects.requireNonNull(def.owner(), def.name());
        Table<R> table = state.table(def);
        if (index == PRIMARY_KEY) {
            R row = table.get(key);
            return row == null ? List.of() : List.of(owner.apply(row));
        }
        Collection<R> rows = table.group(def.secondaryIndexes().get(index), key).values();
        return rows.stream().map(owner).distinct().sorted().toList();
    }
}
