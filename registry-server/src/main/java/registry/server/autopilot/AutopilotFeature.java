package registry.server.autopilot;

import java.util.List;
import registry.server.feature.CommandType;
import registry.server.feature.Feature;
import registry.server.feature.LeaderTask;
import registry.server.feature.MemoryAccounting;
import registry.server.feature.ServerContext;
import registry.server.feature.TableSpec;
import registry.server.state.ResultType;

/** The feature that stores the Autopilot configuration and monitors server health. */
public final class AutopilotFeature implements Feature {

    @Override
    public List<TableSpec<?>> tables() {
        return List.of(TableSpec.hidden(AutopilotTable.CONFIG, MemoryAccounting.exempt()));
    }

    @Override
    public List<CommandType<?>> commands() {
        return List.of(CommandType.of(19, AutopilotTable.Write.class, ResultType.BOOLEAN));
    }

    @Override
    public List<LeaderTask> leaderTasks(ServerContext server) {
        return List.of(new LeaderTask("autopilot", healthMonitor(server)::run));
    }

    /** Returns the server's shared health monitor. */
    public static AutopilotHealthMonitor healthMonitor(ServerContext server) {
        return server.components()
                .get(
                        AutopilotHealthMonitor.class,
                        () -> new AutopilotHealthMonitor(
                                server.store(),
                                server.consensus(),
                                server.members(),
                                server.config().options().autopilot(),
                                server.clock()));
    }
}
