package registry.server.fsm;

import java.util.List;
import registry.api.HealthCheck;
import registry.api.Node;
import registry.server.acl.AclTables;
import registry.server.catalog.CatalogTable;
import registry.server.kv.KvChanges;
import registry.server.preparedquery.QueryTable;
import registry.server.session.SessionRow;
import registry.server.session.SessionTable;
import registry.server.state.Tx;

/**
 * What a command brings about beyond its own rows, in the same step: with a node or a check go the
 * sessions bound to it, with a node also its agent's token, with a session its locks and the
 * prepared queries bound to it.
 */
final class CascadingDeletes {
    private CascadingDeletes() {}

    static void follow(Tx tx) {
        if (tx.table(SessionTable.SESSIONS).rows().isEmpty() && tx.deletions().isEmpty()) {
            return;
        }
        for (Tx.Change<?> placed : List.copyOf(tx.placed())) {
            if (placed.table() == CatalogTable.CHECKS) {
                HealthCheck check = (HealthCheck) placed.row();
                if (check.status().equals(HealthCheck.CRITICAL)) {
                    SessionTable.checkLost(tx, check);
                }
            }
        }
        for (Tx.Change<?> deletion : List.copyOf(tx.deletions())) {
            if (deletion.table() == CatalogTable.CHECKS) {
                SessionTable.checkLost(tx, (HealthCheck) deletion.row());
            } else if (deletion.table() == CatalogTable.NODES) {
                String node = ((Node) deletion.row()).node();
                SessionTable.nodeGone(tx, node);
                AclTables.unbindNode(tx, node);
            }
        }
        // The sessions that have ended are complete only now.
        for (Tx.Change<?> deletion : List.copyOf(tx.deletions())) {
            if (deletion.row() instanceof SessionRow ended) {
                new KvChanges(tx).releaseLocks(ended.session());
                QueryTable.sessionEnded(tx, ended.session().id());
            }
        }
    }
}
