package registry.server.state;

import org.pcollections.HashTreePMap;
import org.pcollections.PMap;
import org.pcollections.PSortedMap;
import org.pcollections.TreePMap;

/**
 * An immutable, consistent view of all replicated data at one point in the Raft log.
 *
 * @param base the offset that is added to a log position to get an index
 * @param index {@code base} plus the log position of the last applied command
 * @param time the cluster time: milliseconds since the cluster was bootstrapped, as counted by its leaders. It never
 *     decreases and does not depend on wall clocks.
 * @param featureLevel the {@linkplain FeatureLevels feature level} that a server must support to hold this state; it
 *     never decreases
 * @param indexes the index of the last change in each scope, such as a table or a service
 */
public record State(
        long base,
        long index,
        long time,
        int featureLevel,
        PMap<TableDef<?>, Table<?>> tables,
        PSortedMap<String, Long> indexes)
        implements StateView {
    public static State empty() {
        return new State(0, 0, 0, FeatureLevels.BASE, HashTreePMap.empty(), TreePMap.empty());
    }

    /**
     * Returns whether any table of this state has hidden a row from a reader. Only a {@linkplain Table#filtered
     * filtered} table hides rows, typically because the caller's ACL token may not read them.
     */
    public boolean hasHidden() {
        return tables.values().stream().anyMatch(Table::hasHidden);
    }

    public State withFeatureLevel(int level) {
        return new State(base, index, time, level, tables, indexes);
    }
}
