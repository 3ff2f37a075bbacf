package registry.server.feature;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.ToLongFunction;
import registry.server.state.StateView;
import registry.server.state.TableDef;
import registry.server.state.Tx;

/** The size estimates for the tables with the policy {@link MemoryAccounting#applicationData}. Thread-safe. */
public final class ApplicationData {
    private final Map<TableDef<?>, ToLongFunction<Object>> rowBytes = new HashMap<>();

    public ApplicationData(List<TableSpec<?>> tables) {
        tables.forEach(this::add);
    }

    private <R> void add(TableSpec<R> spec) {
        ToLongFunction<R> bytes = spec.memory().rowBytes();
        if (bytes != null) {
            rowBytes.put(
                    spec.table(), row -> bytes.applyAsLong(spec.table().type().cast(row)));
        }
    }

    /** Returns the size of all application data, in bytes. Visits every row. */
    public long totalBytes(StateView state) {
        return rowBytes.entrySet().stream()
                .mapToLong(table -> state.table(table.getKey()).rows().values().stream()
                        .mapToLong(table.getValue())
                        .sum())
                .sum();
    }

    /** Returns the number of bytes that a transaction adds, which is negative if it removes more. */
    public long growthBytes(Tx tx) {
        return bytes(tx.placed()) - bytes(tx.overwritten()) - bytes(tx.deletions());
    }

    private long bytes(List<Tx.Change<?>> changes) {
        long total = 0;
        for (Tx.Change<?> change : changes) {
            ToLongFunction<Object> bytes = rowBytes.get(change.table());
            total += bytes == null ? 0 : bytes.applyAsLong(change.row());
        }
        return total;
    }
}
