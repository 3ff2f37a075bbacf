package registry.server.state;

import java.util.AbstractCollection;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.function.ToLongFunction;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.pcollections.PSortedMap;
import org.pcollections.TreePMap;
import registry.api.json.Strings;

/**
 * The immutable rows of one table. Rows can be looked up by primary key or through a secondary index. A
 * {@linkplain #filtered filtered} view also records whether a read has skipped a hidden row.
 */
public final class Table<R> {
    private final TableDef<R> def;
    private final PSortedMap<String, R> rows;
    private final List<PSortedMap<String, PSortedMap<String, R>>> groups;
    private final @Nullable Predicate<R> visible;
    private final @Nullable OwnerLookups recorder;

    /** Whether the filter of this view has hidden at least one row from a reader. */
    private volatile boolean skippedHiddenRow;

    private record CachedMax(String prefix, long number) {}

    private volatile @Nullable CachedMax largest;

    private Table(
            TableDef<R> def,
            PSortedMap<String, R> rows,
            List<PSortedMap<String, PSortedMap<String, R>>> groups,
            @Nullable Predicate<R> visible,
            @Nullable OwnerLookups recorder) {
        this.recorder = recorder;
        this.def = def;
        this.rows = rows;
        this.groups = groups;
        this.visible = visible;
    }

    /**
     * Returns a view of this table that hides the rows that do not match {@code isVisible}. The predicate replaces any
     * filter that this table already has.
     */
    public Table<R> filtered(Predicate<R> isVisible) {
        return new Table<>(def, rows, groups, isVisible, recorder);
    }

    /** Returns a view of this table that reports each call of {@link #get} and {@link #group}. */
    Table<R> recordedBy(OwnerLookups lookups) {
        return new Table<>(def, rows, groups, visible, lookups);
    }

    /** Returns whether a read of this view has skipped a hidden row. */
    boolean hasHidden() {
        return skippedHiddenRow;
    }

    /** Returns whether a row is visible. If it is not, records that a hidden row was skipped. */
    private boolean checkVisible(R row) {
        if (visible == null || visible.test(row)) {
            return true;
        }
        skippedHiddenRow = true;
        return false;
    }

    private PSortedMap<String, R> visibleRows(PSortedMap<String, R> candidates) {
        if (visible == null || candidates.values().stream().allMatch(this::checkVisible)) {
            return candidates;
        }
        var shown = new TreeMap<String, R>(def.order());
        candidates.forEach((key, row) -> {
            if (checkVisible(row)) {
                shown.put(key, row);
            }
        });
        return TreePMap.fromSortedMap(shown);
    }

    static <R> Table<R> empty(TableDef<R> def) {
        List<PSortedMap<String, PSortedMap<String, R>>> groups =
                Collections.nCopies(def.secondaryIndexes().size(), TreePMap.empty());
        return new Table<>(def, TreePMap.empty(def.order()), groups, null, null);
    }

    static <R> Table<R> of(TableDef<R> def, SortedMap<String, R> rows) {
        List<PSortedMap<String, PSortedMap<String, R>>> groups = new ArrayList<>();
        for (TableDef.SecondaryIndex<R> index : def.secondaryIndexes()) {
            groups.add(grouped(def, index, rows));
        }
        return new Table<>(def, TreePMap.fromSortedMap(rows), List.copyOf(groups), null, null);
    }

    private static <R> PSortedMap<String, PSortedMap<String, R>> grouped(
            TableDef<R> def, TableDef.SecondaryIndex<R> index, SortedMap<String, R> rows) {
        var groups = new TreeMap<String, TreeMap<String, R>>();
        rows.forEach((key, row) -> {
            String group = index.key().apply(row);
            if (group != null) {
                groups.computeIfAbsent(group, first -> new TreeMap<>(def.order()))
                        .put(key, row);
            }
        });
        var grouped = new TreeMap<String, PSortedMap<String, R>>();
        groups.forEach((name, members) -> grouped.put(name, TreePMap.fromSortedMap(members)));
        return TreePMap.fromSortedMap(grouped);
    }

    public @Nullable R get(String key) {
        if (recorder != null) {
            recorder.record(def, OwnerLookups.PRIMARY_KEY, key);
        }
        R row = rows.get(key);
        return row == null || checkVisible(row) ? row : null;
    }

    /** Returns the rows by primary key, in the table's order. A filtered view omits its hidden rows. */
    public PSortedMap<String, R> rows() {
        return visibleRows(rows);
    }

    /** Returns a new list of the rows whose primary key starts with {@code prefix}, in the table's order. */
    public List<R> below(String prefix) {
        return viewBelow(prefix).stream().toList();
    }

    /** Returns the rows whose primary key is a prefix of {@code key}, including the key itself. */
    public List<R> above(String key) {
        List<R> found = new ArrayList<>();
        // Looking up every prefix would take quadratic time, and clients choose the key's length.
        Map.Entry<String, R> row = rows.floorEntry(key);
        while (row != null) {
            if (key.startsWith(row.getKey())) {
                found.add(row.getValue());
                row = rows.lowerEntry(row.getKey());
            } else {
                row = rows.floorEntry(Strings.commonPrefix(key, row.getKey()));
            }
        }
        return found.stream().filter(this::checkVisible).toList();
    }

    /**
     * Returns a lazy view of the rows whose primary key starts with {@code prefix}. The view copies no rows, which
     * saves memory when many clients read a large table concurrently.
     *
     * <p>On a filtered table, both {@code size} and {@code isEmpty} visit every row with the prefix. They do not stop
     * early, because {@code hasHidden} reports only the hidden rows that a read has visited.
     */
    public Collection<R> viewBelow(String prefix) {
        PSortedMap<String, R> from = prefix.isEmpty() ? rows : rows.tailMap(prefix, true);
        return new AbstractCollection<>() {
            @Override
            public Iterator<R> iterator() {
                return from.entrySet().stream()
                        .takeWhile(row -> row.getKey().startsWith(prefix))
                        .map(Map.Entry::getValue)
                        .filter(Table.this::checkVisible)
                        .iterator();
            }

            @Override
            public boolean isEmpty() {
                return visible == null ? !iterator().hasNext() : size() == 0;
            }

            @Override
            public int size() {
                int size = 0;
                for (R _ : this) {
                    size++;
                }
                return size;
            }
        };
    }

    /**
     * Applies {@code number} to each row whose key starts with {@code prefix} and returns the largest value, or 0 if
     * there is no such row. The result for the most recent prefix is cached, because thousands of queries may watch the
     * same prefix.
     *
     * @param number extracts a value from a row. Every call must pass the same function, because the cache is keyed
     *     only by the prefix.
     */
    public long largest(String prefix, ToLongFunction<R> number) {
        CachedMax last = largest;
        if (last == null || !last.prefix.equals(prefix)) {
            long found = 0;
            for (R row : viewBelow(prefix)) {
                found = Math.max(found, number.applyAsLong(row));
            }
            last = new CachedMax(prefix, found);
            largest = last;
        }
        return last.number;
    }

    /**
     * Returns the rows whose secondary index value is {@code group}, keyed by primary key. The map is empty if there
     * are none.
     */
    public PSortedMap<String, R> group(TableDef.SecondaryIndex<R> index, String group) {
        if (recorder != null) {
            recorder.record(def, def.secondaryIndexes().indexOf(index), group);
        }
        PSortedMap<String, R> members = all(index).get(group);
        return members == null ? TreePMap.empty(def.order()) : visibleRows(members);
    }

    public PSortedMap<String, PSortedMap<String, R>> groups(TableDef.SecondaryIndex<R> index) {
        PSortedMap<String, PSortedMap<String, R>> all = all(index);
        if (visible == null) {
            return all;
        }
        var shown = new TreeMap<String, PSortedMap<String, R>>();
        all.forEach((name, members) -> {
            PSortedMap<String, R> remaining = visibleRows(members);
            if (!remaining.isEmpty()) {
                shown.put(name, remaining);
            }
        });
        return TreePMap.fromSortedMap(shown);
    }

    /** Returns a lazy stream of the rows whose secondary index value starts with {@code prefix}. */
    public Stream<R> inGroupsBelow(TableDef.SecondaryIndex<R> index, String prefix) {
        return all(index).tailMap(prefix, true).entrySet().stream()
                .takeWhile(group -> group.getKey().startsWith(prefix))
                .flatMap(group -> group.getValue().values().stream())
                .filter(this::checkVisible);
    }

    private PSortedMap<String, PSortedMap<String, R>> all(TableDef.SecondaryIndex<R> index) {
        return groups.get(def.secondaryIndexes().indexOf(index));
    }

    /** Returns a copy of this table with the row added, replacing any row with the same key. */
    Table<R> plus(R row) {
        return withRow(def.key().apply(row), row);
    }

    Table<R> minus(String key) {
        return withRow(key, null);
    }

    private Table<R> withRow(String key, @Nullable R row) {
        R old = rows.get(key);
        List<PSortedMap<String, PSortedMap<String, R>>> changed = new ArrayList<>(groups.size());
        for (int i = 0; i < groups.size(); i++) {
            TableDef.SecondaryIndex<R> index = def.secondaryIndexes().get(i);
            String from = old == null ? null : index.key().apply(old);
            String to = row == null ? null : index.key().apply(row);
            var all = groups.get(i);
            if (from != null && !from.equals(to)) {
                all = minus(all, from, key);
            }
            changed.add(row == null || to == null ? all : plus(all, to, key, row));
        }
        return new Table<>(def, row == null ? rows.minus(key) : rows.plus(key, row), changed, visible, recorder);
    }

    private PSortedMap<String, PSortedMap<String, R>> plus(
            PSortedMap<String, PSortedMap<String, R>> all, String group, String key, R row) {
        PSortedMap<String, R> members = all.get(group);
        PSortedMap<String, R> before = members == null ? TreePMap.empty(def.order()) : members;
        return all.plus(group, before.plus(key, row));
    }

    /**
     * Removes a row from a group. A group that becomes empty is removed too, so that empty groups do not accumulate.
     */
    private static <R> PSortedMap<String, PSortedMap<String, R>> minus(
            PSortedMap<String, PSortedMap<String, R>> all, String group, String key) {
        PSortedMap<String, R> members = all.get(group);
        if (members == null) {
            return all;
        }
        PSortedMap<String, R> remaining = members.minus(key);
        return remaining.isEmpty() ? all.minus(group) : all.plus(group, remaining);
    }
}
