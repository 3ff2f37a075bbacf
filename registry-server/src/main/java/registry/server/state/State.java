package registry.server.state;

import org.pcollections.HashTreePMap;
import org.pcollections.PMap;
import org.pcollections.PSortedMap;
import org.pcollections.TreePMap;

/**
 * All replicated data at one moment. Immutable: everything read from one state is consistent.
 *
 * @param base added to a log position to make an index
 * @param index {@code base} + the log position of the last applied command
 * @param time milliseconds since the cluster was bootstrapped, counted by its leaders; never goes
 *     back and does not depend on wall clocks
 * @param featureLevel the {@linkplain FeatureLevels feature level} that a server must support to
 *     hold this state; it never decreases
 * @param indexes index of the last change, per scope; a scope is removed with its last row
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

    /** Whether a row that was read of it was not shown; see {@link Table#only}. */
    public boolean hasHidden() {
        return tables.values().stream().anyMatch(Table::hasHidden);
    }

    public State withFeatureLevel(int level) {
        return new State(base, index, time, level, tables, indexes);
    }
}
