package registry.server.upgrade;

import java.util.List;
import registry.server.raft.Consensus;
import registry.server.state.Deterministic;
import registry.server.state.FeatureLevels;
import registry.server.state.StateView;
import registry.server.state.TableDef;

/**
 * The table that stores the last feature level reported by each voter and learner. A new leader uses it to look up the
 * level of a server that is down. A server without a row has the base level.
 */
@Deterministic
final class ServerLevelTable {
    record Row(String raftId, int level) {}

    static final TableDef<Row> LEVELS = TableDef.of("server-levels", Row.class, Row::raftId, List.of());

    private ServerLevelTable() {}

    /**
     * Returns the feature level that a server supports. If the server is not connected, returns its recorded level, or
     * the base level if none is recorded.
     */
    static int levelOf(StateView state, Consensus.PeerLevel server) {
        Row recorded = state.get(LEVELS, server.raftId());
        return server.level().orElse(recorded == null ? FeatureLevels.BASE : recorded.level());
    }
}
