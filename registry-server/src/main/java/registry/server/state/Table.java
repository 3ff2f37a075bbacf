package registry.server.state;

import java.util.AbstractCollection;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.function.ToLongFunction;
import org.jspecify.annotations.Nullable;
import org.pcollections.PSortedMap;
import org.pcollections.TreePMap;

/**
 * The rows of one table at one moment, by primary key and by each grouping. They never change; a
 * table with hidden rows remembers whether one of them was asked for.
 */
public final class Table<R> {
    private final TableDef<R> def;
    private final PSortedMap<String, R> rows;
    private final List<PSortedMap<String, PSortedMap<String, R>>> groups;
    private final @Nullable Predicate<R> visible;

    /** Whether a row was asked for that is not shown. */
    private volatile boolean hiding;

    private record Largest(String prefix, long number) {}

    private volatile @Nullable Largest largest;

    private Table(
            TableDef<R> def,
            PSortedMap<String, R> rows,
            List<PSortedMap<String, PSortedMap<String, R>>> groups,
            @Nullable Predicate<R> visible) {
        this.def = def;
        this.rows = rows;
        this.groups = groups;
        this.visible = visible;
    }

    /** This table for reading, without the rows that {@code shown} does not take. */
    public Table<R> only(Predicate<R> shown) {
        return new Table<>(def, rows, groups, shown);
    }

    /** Whether what was read of it lacks rows that others see. */
    boolean hasHidden() {
        return hiding;
    }

    /** Returns whether the reader sees the row, and notes when not. */
    private boolean checkShown(R row) {
        if (visible == null || visible.test(row)) {
            return true;
        }
        hiding = true;
        return false;
    }

    private PSortedMap<String, R> shown(PSortedMap<String, R> some) {
        if (visible == null || some.values().stream().allMatch(this::checkShown)) {
            return some;
        }
        var shown = new TreeMap<String, R>(def.order());
        some.forEach((key, row) -> {
            if (checkShown(row)) {
                shown.put(key, row);
            }
        });
        return TreePMap.fromSortedMap(shown);
    }

    static <R> Table<R> empty(TableDef<R> def) {
        return of(def, new TreeMap<>(def.order()));
    }

    static <R> Table<R> of(TableDef<R> def, SortedMap<String, R> rows) {
        List<PSortedMap<String, PSortedMap<String, R>>> groups = new ArrayList<>();
        for (TableDef.SecondaryIndex<R> grouping : def.groupings()) {
            groups.add(grouped(def, grouping, rows));
        }
        return new Table<>(def, TreePMap.fromSortedMap(rows), List.copyOf(groups), null);
    }

    private static <R> PSortedMap<String, PSortedMap<String, R>> grouped(
            TableDef<R> def, TableDef.SecondaryIndex<R> grouping, SortedMap<String, R> rows) {
        var groups = new TreeMap<String, TreeMap<String, R>>();
        rows.forEach((key, row) -> {
            String group = grouping.key().apply(row);
            if (group != null) {
                groups.computeIfAbsent(group, first -> new TreeMap<>(def.order())).put(key, row);
            }
        });
        var grouped = new TreeMap<String, PSortedMap<String, R>>();
        groups.forEach((name, members) -> grouped.put(name, TreePMap.fromSortedMap(members)));
        return TreePMap.fromSortedMap(grouped);
    }

    public @Nullable R get(String key) {
        R row = rows.get(key);
        return row == null || checkShown(row) ? row : null;
    }

    /** All rows by primary key, in the table's order. */
    public PSortedMap<String, R> rows() {
        return shown(rows);
    }

    /**
     * The rows whose primary key begins with {@code prefix}, in the table's order, as a new list.
     */
    public List<R> below(String prefix) {
        return viewBelow(prefix).stream().toList();
    }

    /**
     * The same rows, looked up each time that somebody iterates: many readers of a large table need
     * no copies of it. {@code size} and {@code isEmpty} iterate, too, and so find out whether rows
     * are hidden.
     */
    public Collection<R> viewBelow(String prefix) {
        PSortedMap<String, R> from = prefix.isEmpty() ? rows : rows.tailMap(prefix, true);
        return new AbstractCollection<>() {
            @Override
            public Iterator<R> iterator() {
                return from.entrySet().stream()
                        .takeWhile(row -> row.getKey().startsWith(prefix))
                        .map(Map.Entry::getValue)
                        .filter(Table.this::checkShown)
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
     * The largest number of a row below {@code prefix}; 0 without rows. The last result is kept:
     * thousands may wait for the same rows.
     *
     * @param number the same function in each call
     */
    public long largest(String prefix, ToLongFunction<R> number) {
        Largest last = largest;
        if (last == null || !last.prefix.equals(prefix)) {
            long found = 0;
            for (R row : viewBelow(prefix)) {
                found = Math.max(found, number.applyAsLong(row));
            }
            last = new Largest(prefix, found);
            largest = last;
        }
        return last.number;
    }

    /** The rows of one group by primary key; empty when there are none. */
    public PSortedMap<String, R> group(TableDef.SecondaryIndex<R> grouping, String group) {
        PSortedMap<String, R> members = all(grouping).get(group);
        return members == null ? TreePMap.empty(def.order()) : shown(members);
    }

    public PSortedMap<String, PSortedMap<String, R>> groups(TableDef.SecondaryIndex<R> grouping) {
        PSortedMap<String, PSortedMap<String, R>> all = all(grouping);
        if (visible == null) {
            return all;
        }
        var shown = new TreeMap<String, PSortedMap<String, R>>();
        all.forEach((name, members) -> {
            PSortedMap<String, R> left = shown(members);
            if (!left.isEmpty()) {
                shown.put(name, left);
            }
        });
        return TreePMap.fromSortedMap(shown);
    }

    private PSortedMap<String, PSortedMap<String, R>> all(TableDef.SecondaryIndex<R> grouping) {
        return groups.get(def.groupings().indexOf(grouping));
    }

    /** The table with the row in the place of any other of its key. */
    Table<R> plus(R row) {
        return changed(def.key().apply(row), row);
    }

    Table<R> minus(String key) {
        return changed(key, null);
    }

    private Table<R> changed(String key, @Nullable R row) {
        R old = rows.get(key);
        List<PSortedMap<String, PSortedMap<String, R>>> changed = new ArrayList<>(groups.size());
        for (int i = 0; i < groups.size(); i++) {
            TableDef.SecondaryIndex<R> grouping = def.groupings().get(i);
            String from = old == null ? null : grouping.key().apply(old);
            String to = row == null ? null : grouping.key().apply(row);
            var all = groups.get(i);
            if (from != null && !from.equals(to)) {
                all = minus(all, from, key);
            }
            changed.add(row == null || to == null ? all : plus(all, to, key, row));
        }
        return new Table<>(
                def, row == null ? rows.minus(key) : rows.plus(key, row), changed, visible);
    }

    private PSortedMap<String, PSortedMap<String, R>> plus(
            PSortedMap<String, PSortedMap<String, R>> all, String group, String key, R row) {
        PSortedMap<String, R> members = all.get(group);
        PSortedMap<String, R> before = members == null ? TreePMap.empty(def.order()) : members;
        return all.plus(group, before.plus(key, row));
    }

    /** A group goes with its last row, so that names once seen do not pile up. */
    private static <R> PSortedMap<String, PSortedMap<String, R>> minus(
            PSortedMap<String, PSortedMap<String, R>> all, String group, String key) {
        PSortedMap<String, R> members = all.get(group);
        if (members == null) {
            return all;
        }
        PSortedMap<String, R> left = members.minus(key);
        return left.isEmpty() ? all.minus(group) : all.plus(group, left);
    }
}
