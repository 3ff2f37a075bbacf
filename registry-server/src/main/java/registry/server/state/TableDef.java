package registry.server.state;

import java.util.Comparator;
import java.util.List;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * What a table is: how its rows are keyed, ordered and grouped. Compared by identity; features keep
 * theirs in constants.
 *
 * @param name its name in snapshots
 * @param type of its rows, which snapshots contain as JSON
 * @param order of its primary keys
 * @param carrier null for a table that belongs to this cluster: snapshots for users do not contain
 *     it, and restores leave it
 * @param scopes have an index after every restore
 */
public record TableDef<R>(
        String name,
        Class<R> type,
        Comparator<String> order,
        Function<R, String> key,
        List<SecondaryIndex<R>> groupings,
        @Nullable RestoreMapper<R> carrier,
        List<String> scopes) {
    /** A secondary index. It groups rows by {@code key}; a row with a null key is in no group. */
    public record SecondaryIndex<R>(Function<R, @Nullable String> key) {}

    /**
     * Adjusts restored rows to the present history.
     *
     * @param index above all indexes of both histories; the restored rows get it
     * @param timeShift added to a time of the restored state gives the same moment by {@link
     *     State#time} here
     */
    public record RestoreOffset(long index, long timeShift) {}

    /** How a row of another history looks in this one. */
    @FunctionalInterface
    public interface RestoreMapper<R> {
        /**
         * @param here the row of this history that it takes the place of
         */
        R carry(R row, @Nullable R here, RestoreOffset into);
    }

    /** A table by key in the order of its characters. */
    public static <R> TableDef<R> of(
            String name,
            Class<R> type,
            Function<R, String> key,
            List<SecondaryIndex<R>> groupings) {
        return new TableDef<>(name, type, String::compareTo, key, groupings, null, List.of());
    }

    public TableDef<R> orderedBy(Comparator<String> other) {
        return new TableDef<>(name, type, other, key, groupings, carrier, scopes);
    }

    /**
     * The table as one that snapshots for users contain and a restore replaces.
     *
     * @param reported scopes whose index deleted rows report
     */
    public TableDef<R> carriedBy(RestoreMapper<R> how, String... reported) {
        return new TableDef<>(name, type, order, key, groupings, how, List.of(reported));
    }

    /** Whether users' snapshots hold the table. */
    public boolean isCarried() {
        return carrier != null;
    }

    @Override
    public boolean equals(@Nullable Object other) {
        return this == other;
    }

    @Override
    public int hashCode() {
        return name.hashCode();
    }
}
