package registry.server.feature;

import java.util.function.BiPredicate;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import registry.common.acl.Authorizer;
import registry.rpc.ServerRequest;
import registry.server.state.State;
import registry.server.state.TableDef;

/**
 * The declaration of a table.
 *
 * @param aclFilter selects the rows that a query may show to a caller with restricted permissions. If it is null, the
 *     table appears empty to such a caller. Routes with the {@code UNFILTERED} flag bypass this filter and see all
 *     rows.
 * @param memory limits the table's growth when the heap fills up
 */
public record TableSpec<R>(TableDef<R> table, @Nullable RowFilter<R> aclFilter, MemoryAccounting<R> memory) {
    /** A factory that creates the ACL predicate for each query. */
    @FunctionalInterface
    public interface RowFilter<R> {
        /**
         * Returns a predicate that accepts the rows that the caller may see.
         *
         * @param state the unfiltered state
         */
        Predicate<R> visibleTo(Authorizer caller, State state, ServerRequest request);
    }

    /** Declares a table in which a caller sees only the rows that {@code canRead} accepts. */
    public static <R> TableSpec<R> filtered(
            TableDef<R> table, BiPredicate<Authorizer, R> canRead, MemoryAccounting<R> memory) {
        return new TableSpec<>(table, (caller, _, _) -> row -> canRead.test(caller, row), memory);
    }

    /**
     * Declares a table that appears empty to callers with restricted permissions, except on routes with the
     * {@code UNFILTERED} flag.
     */
    public static <R> TableSpec<R> hidden(TableDef<R> table, MemoryAccounting<R> memory) {
        return new TableSpec<>(table, null, memory);
    }
}
