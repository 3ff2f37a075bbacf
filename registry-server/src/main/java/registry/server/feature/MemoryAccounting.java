package registry.server.feature;

import java.util.function.ToLongFunction;
import org.jspecify.annotations.Nullable;

/**
 * The way in which memory admission control limits a table.
 *
 * @param rejectsNewRowsWhenFull whether the table gets no new rows while the heap of a server is
 *     three quarters full
 * @param rowBytes estimates the memory of a row of application data, whose growth is limited once
 *     the heap is five eighths full; null for other tables
 */
public record MemoryAccounting<R>(
        boolean rejectsNewRowsWhenFull, @Nullable ToLongFunction<R> rowBytes) {
    /** The estimated memory of a row apart from its variable content. */
    public static final int ROW_OVERHEAD_BYTES = 500;

    /** For a table that bounds its own size, or whose rows accompany those of a limited table. */
    public static <R> MemoryAccounting<R> exempt() {
        return new MemoryAccounting<>(false, null);
    }

    /** For a table that may grow until the heap is full. Its rows can then grow only a little. */
    public static <R> MemoryAccounting<R> untilFull() {
        return new MemoryAccounting<>(true, null);
    }

    /** For application data, which stops growing early to leave room for the catalog. */
    public static <R> MemoryAccounting<R> applicationData(ToLongFunction<R> rowBytes) {
        return new MemoryAccounting<>(true, rowBytes);
    }

    /** Returns a copy that admits new rows into a full heap, within a small allowance. */
    public MemoryAccounting<R> admittingRowsWhenFull() {
        return new MemoryAccounting<>(false, rowBytes);
    }
}
