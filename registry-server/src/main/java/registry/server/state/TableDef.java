package registry.server.state;

import java.util.Comparator;
import java.util.List;
import java.util.function.Function;
import java.util.function.LongUnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * The definition of a table: how its rows are keyed, ordered and indexed. Definitions are constants and are compared by
 * identity. A feature must declare a table before a command can write to it.
 *
 * @param name the table's name in snapshots
 * @param type the type of the rows. Snapshots store each row as JSON.
 * @param order the order of the primary keys
 * @param key returns a row's primary key
 * @param restoreMapper converts the rows of a snapshot archive during a restore. It is null if the table is local to
 *     this cluster. Snapshot archives omit such a table, and a restore leaves it unchanged.
 * @param scopes the names of the blocking query indexes that every restore advances for this table
 * @param featureLevel the {@linkplain FeatureLevels feature level} that introduced the table
 * @param owner see {@link #ownedBy}; null if the rows have no owners
 */
public record TableDef<R>(
        String name,
        Class<R> type,
        Comparator<String> order,
        Function<R, String> key,
        List<SecondaryIndex<R>> secondaryIndexes,
        @Nullable RestoreMapper<R> restoreMapper,
        List<String> scopes,
        int featureLevel,
        @Nullable Function<R, String> owner) {
    /** A secondary index. It groups rows by {@code key}; a row with a null key is in no group. */
    public record SecondaryIndex<R>(Function<R, @Nullable String> key) {}

    /**
     * The values needed to convert the indexes and times in restored rows to those of this cluster.
     *
     * @param index the new index of the restored rows. It is higher than every index in the snapshot and in the current
     *     state.
     * @param timeShift the number of milliseconds to add to a time in the snapshot to convert it to the
     *     {@link State#time} of this cluster
     * @param renumber converts one of the {@linkplain Tx#restore ordered indexes} of the snapshot to its new value,
     *     which is at most {@code index}
     */
    public record RestoreOffset(long index, long timeShift, LongUnaryOperator renumber) {}

    /** Converts a row of a snapshot archive to a row of this cluster. */
    @FunctionalInterface
    public interface RestoreMapper<R> {

        /**
         * Returns the row to store in place of {@code row}, which comes from the restored snapshot.
         *
         * @param current the existing row with the same key, or null
         */
        R map(R row, @Nullable R current, RestoreOffset offset);
    }

    /** Defines a table whose keys are in the order of {@link String#compareTo}. */
    public static <R> TableDef<R> of(
            String name, Class<R> type, Function<R, String> key, List<SecondaryIndex<R>> secondaryIndexes) {
        return new TableDef<>(
                name, type, String::compareTo, key, secondaryIndexes, null, List.of(), FeatureLevels.BASE, null);
    }

    public TableDef<R> orderedBy(Comparator<String> other) {
        return new TableDef<>(name, type, other, key, secondaryIndexes, restoreMapper, scopes, featureLevel, owner);
    }

    /** Returns a copy of this definition that requires the given feature level. */
    public TableDef<R> sinceLevel(int level) {
        return new TableDef<>(name, type, order, key, secondaryIndexes, restoreMapper, scopes, level, owner);
    }

    /**
     * Returns a copy of this definition for a table in which the permission to change a row depends on the row's
     * content; see {@link OwnerLookups}.
     *
     * @param ownerOf returns the content that authorization depends on. The result is stored in the Raft log, so a
     *     later version must return the same string for the same row.
     */
    public TableDef<R> ownedBy(Function<R, String> ownerOf) {
        return new TableDef<>(name, type, order, key, secondaryIndexes, restoreMapper, scopes, featureLevel, ownerOf);
    }

    /**
     * Returns a copy of this definition that marks the table as restorable. Snapshot archives contain such a table, and
     * a restore replaces its rows.
     *
     * @param advancedScopes the names of the blocking query indexes that every restore advances for this table
     */
    public TableDef<R> restoredBy(RestoreMapper<R> mapper, String... advancedScopes) {
        return new TableDef<>(
                name, type, order, key, secondaryIndexes, mapper, List.of(advancedScopes), featureLevel, owner);
    }

    /** Returns whether snapshot archives contain this table. */
    public boolean isRestorable() {
        return restoreMapper != null;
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
