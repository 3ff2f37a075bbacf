package registry.server.leader;

import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.api.HealthCheck;
import registry.api.NodeService;
import registry.server.catalog.CatalogOp;
import registry.server.catalog.CatalogTable;
import registry.server.catalog.Instance;
import registry.server.rpc.Proposer;
import registry.server.state.Op;
import registry.server.state.State;
import registry.server.state.StateStore;
import registry.server.state.StateView;
import registry.server.state.Tx;
import registry.server.txn.TxnOp;

/**
 * A proposer that limits the repeated tag length of each service instance. This is the total length of the instance's
 * tags, multiplied by the number of its checks.
 *
 * <p>Snapshots and responses repeat the tags of an instance in each of its checks, which can make the output very
 * large. {@link MemoryAdmissionControl} does not detect this growth, because the checks share one copy of the tags in
 * memory. An instance that already exceeds the limit can still be updated, as long as the update does not increase its
 * repeated tag length.
 */
public record RepeatedTagsLimit(Proposer next, StateStore store) implements Proposer {
    private static final long MAX_LENGTH = 1 << 20;

    /** The number of characters that JSON adds to each tag: two quotes and a comma. */
    private static final int TAG_OVERHEAD = 3;

    @Override
    public <R> R propose(Op<R> op) {
        if (mayAddTagsOrChecks(op)) {
            check(op, store.current());
        }
        return next.propose(op);
    }

    private static boolean mayAddTagsOrChecks(Op<?> op) {
        if (op instanceof CatalogOp.Register register) {
            NodeService service = register.registration().service();
            return !register.registration().checks().isEmpty()
                    || (service != null && !service.tags().isEmpty());
        }
        return op instanceof TxnOp txn
                && txn.txn().ops().stream().anyMatch(step -> step.service() != null || step.check() != null);
    }

    private static void check(Op<?> op, State before) {
        var trial = new Tx(before, before.index() + 1, before.time());
        try {
            op.apply(trial);
        } catch (ApiException e) {
            // Let the command through. The state machine reports the error when it applies the command.
            return;
        }
        for (Instance instance : changedInstances(trial)) {
            long length = repeatedLength(trial, instance);
            Instance old = before.get(CatalogTable.INSTANCES, instance.key());
            if (length > MAX_LENGTH && length > repeatedLength(before, old)) {
                throw ApiException.badRequest(
                        "Invalid service \"%s\": the length of its tags in JSON, multiplied by the"
                                + " number of its checks, is too large (%d > %d characters); use fewer tags or checks",
                        instance.service().id(), length, MAX_LENGTH);
            }
        }
    }

    private static Set<Instance> changedInstances(Tx trial) {
        Set<Instance> changed = Collections.newSetFromMap(new IdentityHashMap<>());
        for (Tx.Change<?> change : trial.placed()) {
            Instance instance = switch (change.row()) {
                case Instance placed -> placed;
                case HealthCheck check -> CatalogTable.instance(trial, check.node(), check.serviceId());
                default -> null;
            };
            if (instance != null) {
                changed.add(instance);
            }
        }
        return changed;
    }

    private static long repeatedLength(StateView state, @Nullable Instance instance) {
        if (instance == null) {
            return 0;
        }
        long tagsLength = instance.service().tags().stream()
                .mapToLong(tag -> tag.length() + TAG_OVERHEAD)
                .sum();
        return tagsLength * CatalogTable.instanceChecks(state, instance).size();
    }
}
