package registry.server.feature;

import java.util.function.ToLongFunction;
import org.jspecify.annotations.Nullable;

/**
 * The policy that memory admission control applies to a table.
 *
 * @param rejectsNewRowsWhenFull whether new rows are rejected while the heap of any server is at least three quarters
 *     full
 * @param rowBytes a function that estimates the size of a row in bytes. It is null if the table does not hold
 *     application data. The growth of application data is limited once any heap in the cluster is five eighths full.
 */
public record MemoryAccounting<R>(
        boolean rejectsNewRowsWhenFull, @Nullable ToLongFunction<R> rowBytes) {
    /** The estimated memory use of a row, excluding its variable-length content. */
    public static final int ROW_OVERHEAD_BYTES = 500;

    /**
     * Returns the policy for a table that needs no limit. Use it if the table bounds its own size, or grows only when a
     * limited table grows.
     */
    public static <R> MemoryAccounting<R> exempt() {
        return new MemoryAccounting<>(false, null);
    }

    /**
     * Returns the policy for a table that may grow until the heap is three quarters full. Above that threshold, new
     * rows are rejected, and updates share a fixed budget for further growth.
     */
    public static <R> MemoryAccounting<R> untilFull() {
        return new MemoryAccounting<>(true, null);
    }

    /**
     * Returns the policy for application data. As the heap fills up, tables with this policy stop growing before other
     * tables do. This leaves room for the catalog.
     */
    public static <R> MemoryAccounting<R> applicationData(ToLongFunction<R> rowBytes) {
        return new MemoryAccounting<>(true, rowBytes);
    }

    /**
     * Returns a copy of this policy that accepts new rows even when the heap is three quarters full. If the table holds
     * application data, the separate growth limit for that data still applies.
     */
    public MemoryAccounting<R> admittingRowsWhenFull() {
        return new MemoryAccounting<>(false, rowBytes);
    }
}
