package registry.server.fsm;

import java.util.List;
import registry.api.ApiException;
import registry.server.state.Op;
import registry.server.state.OwnerLookups;
import registry.server.state.TableDef;
import registry.server.state.Tx;

/**
 * A wrapper that applies a command only if the {@link OwnerLookups} of its authorization still hold. It encloses the
 * wrapper for deduplication, so that a failed guard is not stored as the outcome of the write.
 */
public record GuardedOp(List<OwnerLookups.Lookup> lookups, Op<?> op) implements Op<Object> {
    /** The error of a failed guard. The leader reacts by authorizing the write again. */
    public static final ApiException OWNER_CHANGED =
            ApiException.rejected("the write was not applied, because other requests kept changing the owners "
                    + "of its objects; try again");

    /** The tables whose rows have owners. */
    public static final List<TableDef<?>> TABLES =
            Fsm.TABLES.stream().filter(def -> def.owner() != null).toList();

    /** Guards a command with the lookups of the current thread's write, if there are any. */
    static Op<?> wrap(Op<?> op) {
        List<OwnerLookups.Lookup> lookups = OwnerLookups.current();
        return lookups.isEmpty() ? op : new GuardedOp(lookups, op);
    }

    @Override
    public Object apply(Tx tx) {
        for (OwnerLookups.Lookup lookup : lookups) {
            if (TABLES.stream().noneMatch(def -> def.name().equals(lookup.table()) && lookup.holdsIn(tx, def))) {
                throw OWNER_CHANGED;
            }
        }
        return op.apply(tx);
    }
}
