package registry.server.fsm;

import java.util.List;
import registry.api.HealthCheck;
import registry.api.Node;
import registry.server.acl.AclTables;
import registry.server.catalog.CatalogTable;
import registry.server.kv.KvWriteExecutor;
import registry.server.preparedquery.QueryTable;
import registry.server.session.SessionRow;
import registry.server.session.SessionTable;
import registry.server.state.Tx;

/**
 * The side effects that are applied atomically with a command:
 *
 * <ul>
 *   <li>A check that becomes critical or is removed invalidates the sessions bound to it.
 *   <li>A removed node invalidates its sessions and loses its token binding.
 *   <li>An invalidated session releases its locks and deletes its prepared queries. If the
 *       session's behavior is {@code delete}, the locked keys are deleted.
 * </ul>
 */
final class CascadingDeletes {
    private CascadingDeletes() {}

    static void apply(Tx tx) {
        if (tx.table(SessionTable.SESSIONS).rows().isEmpty() && tx.deletions().isEmpty()) {
            return;
        }
        for (Tx.Change<?> placed : List.copyOf(tx.placed())) {
            if (placed.table() == CatalogTable.CHECKS) {
                HealthCheck check = (HealthCheck) placed.row();
                if (check.status().equals(HealthCheck.CRITICAL)) {
                    SessionTable.invalidateForCheck(tx, check);
                }
            }
        }
        for (Tx.Change<?> deletion : List.copyOf(tx.deletions())) {
            if (deletion.table() == CatalogTable.CHECKS) {
                SessionTable.invalidateForCheck(tx, (HealthCheck) deletion.row());
            } else if (deletion.table() == CatalogTable.NODES) {
                String node = ((Node) deletion.row()).node();
                SessionTable.invalidateForNode(tx, node);
                AclTables.unbindNode(tx, node);
            }
        }
        // Read the deletions again, because the loops above may have invalidated sessions.
        for (Tx.Change<?> deletion : List.copyOf(tx.deletions())) {
            if (deletion.row() instanceof SessionRow invalidated) {
                new KvWriteExecutor(tx).releaseLocks(invalidated.session());
                QueryTable.deleteForSession(tx, invalidated.session().id());
            }
        }
    }
}
