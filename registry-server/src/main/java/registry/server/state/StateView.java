package registry.server.state;

import org.jspecify.annotations.Nullable;
import org.pcollections.PMap;
import org.pcollections.PSortedMap;

/** Read access to a {@link State}, or to a state with the uncommitted changes of a {@link Tx}. */
public interface StateView {
    PMap<TableDef<?>, Table<?>> tables();

    PSortedMap<String, Long> indexes();

    /** Returns the cluster time in milliseconds; see {@link State#time}. */
    long time();

    // Each table is stored under its own definition, so the row types match.
    @SuppressWarnings("unchecked")
    default <R> Table<R> table(TableDef<R> def) {
        Table<?> table = tables().get(def);
        return table == null ? Table.empty(def) : (Table<R>) table;
    }

    default <R> @Nullable R get(TableDef<R> def, String key) {
        return table(def).get(key);
    }

    /**
     * Returns the index of the last change in a scope, such as a table or a service. Returns 0 if the scope has never
     * changed or its index was dropped.
     */
    default long index(String scope) {
        return indexes().getOrDefault(scope, 0L);
    }
}
