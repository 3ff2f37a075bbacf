package registry.server.upgrade;

import java.util.List;
import registry.server.state.Op;
import registry.server.state.Tx;

/** The commands that maintain feature levels. Every build understands them. */
public sealed interface FeatureLevelOp extends Op<Boolean> {
    /**
     * A command that raises the feature level of the state. A server that does not support the new level halts instead
     * of applying this command.
     */
    record Raise(int level) implements FeatureLevelOp {
        @Override
        public Boolean apply(Tx tx) {
            tx.raiseFeatureLevel(level);
            return true;
        }
    }

    /** A command that replaces the recorded feature levels of all servers. */
    record RecordServers(List<ServerLevelTable.Row> servers) implements FeatureLevelOp {
        @Override
        public Boolean apply(Tx tx) {
            tx.table(ServerLevelTable.LEVELS)
                    .rows()
                    .keySet()
                    .forEach(raftId -> tx.delete(ServerLevelTable.LEVELS, raftId));
            servers.forEach(row -> tx.put(ServerLevelTable.LEVELS, row));
            return true;
        }
    }
}
