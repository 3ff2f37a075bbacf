package registry.server.upgrade;

import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.TreeMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.server.feature.CommandType;
import registry.server.feature.Feature;
import registry.server.feature.LeaderTask;
import registry.server.feature.MemoryAccounting;
import registry.server.feature.ServerContext;
import registry.server.feature.TableSpec;
import registry.server.raft.Consensus;
import registry.server.rpc.Proposer;
import registry.server.state.FeatureLevels;
import registry.server.state.ResultType;
import registry.server.state.State;

/**
 * The feature that records the feature level of each server in the replicated state. If a server is unreachable,
 * {@link FeatureLevelGate} uses its recorded level.
 */
public final class UpgradeFeature implements Feature {
    private static final Logger log = LoggerFactory.getLogger(UpgradeFeature.class);
    private static final Duration RECORD_INTERVAL = Duration.ofSeconds(1);

    @Override
    public List<TableSpec<?>> tables() {
        return List.of(TableSpec.hidden(ServerLevelTable.LEVELS, MemoryAccounting.exempt()));
    }

    @Override
    public List<CommandType<?>> commands() {
        return List.of(
                CommandType.of(23, FeatureLevelOp.Raise.class, ResultType.BOOLEAN),
                CommandType.of(24, FeatureLevelOp.RecordServers.class, ResultType.BOOLEAN));
    }

    @Override
    public List<LeaderTask> leaderTasks(ServerContext server) {
        return List.of(new LeaderTask("feature-levels", _ -> {
            recordLevels(server.store().current(), server.consensus(), server.internalProposer());
            return RECORD_INTERVAL;
        }));
    }

    /**
     * Stores the feature levels of the voters and learners in the replicated state. Servers at the base level are
     * omitted. Proposes nothing if the stored levels are up to date.
     */
    static void recordLevels(State state, Consensus consensus, Proposer proposer) {
        List<Consensus.PeerLevel> servers = consensus.featureLevels();
        List<ServerLevelTable.Row> rows = servers.stream()
                .map(server -> new ServerLevelTable.Row(server.raftId(), ServerLevelTable.levelOf(state, server)))
                .filter(row -> row.level() > FeatureLevels.BASE)
                .sorted(Comparator.comparing(ServerLevelTable.Row::raftId))
                .toList();
        if (!rows.equals(List.copyOf(state.table(ServerLevelTable.LEVELS).rows().values()))) {
            proposer.propose(new FeatureLevelOp.RecordServers(rows));
            var byNode = new TreeMap<String, Integer>();
            servers.forEach(server -> byNode.put(server.peer().node(), ServerLevelTable.levelOf(state, server)));
            log.info("recorded feature levels of servers: levels={}", byNode);
        }
    }
}
