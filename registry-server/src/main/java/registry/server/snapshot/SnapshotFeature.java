package registry.server.snapshot;

import java.io.IOException;
import java.io.OutputStream;
import java.time.Duration;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.server.feature.CommandType;
import registry.server.feature.EndpointSpec;
import registry.server.feature.Feature;
import registry.server.feature.LeaderTask;
import registry.server.feature.MemoryAccounting;
import registry.server.feature.ServerContext;
import registry.server.feature.TableSpec;
import registry.server.state.ResultType;

/** The feature that saves and restores snapshot archives. */
public final class SnapshotFeature implements Feature {
    private static final Logger log = LoggerFactory.getLogger(SnapshotFeature.class);
    private static final Duration CLEANUP_INTERVAL = Duration.ofSeconds(30);

    @Override
    public List<TableSpec<?>> tables() {
        return List.of(TableSpec.hidden(RestoreTable.PARTS, MemoryAccounting.untilFull()));
    }

    @Override
    public List<CommandType<?>> commands() {
        return List.of(
                CommandType.of(15, RestoreOp.Stage.class, ResultType.BOOLEAN),
                CommandType.of(16, RestoreOp.Commit.class, ResultType.BOOLEAN),
                CommandType.of(17, RestoreOp.Drop.class, ResultType.BOOLEAN));
    }

    @Override
    public List<EndpointSpec<?>> endpoints() {
        return List.of(new EndpointSpec<>(SnapshotEndpoint.ROUTES, SnapshotFeature::endpoint));
    }

    private static SnapshotEndpoint endpoint(ServerContext server) {
        return new SnapshotEndpoint(
                server.internalProposer(),
                server.heapAdmission(),
                server.consensus(),
                server.tables(),
                server.config().datacenter(),
                server.config().nodeName(),
                server.config().acl().omitted() && !server.config().devMode());
    }

    /** Implements {@code Server.writeSnapshot}. */
    public static void writeLocal(ServerContext server, OutputStream out, Duration timeout)
            throws IOException, InterruptedException {
        endpoint(server).writeLocal(server.store(), out, timeout);
    }

    @Override
    public List<LeaderTask> leaderTasks(ServerContext server) {
        return List.of(new LeaderTask("restores", _ -> dropAbandonedRestore(server)));
    }

    /** Deletes the chunks of a restore whose upload has stopped. */
    private static Duration dropAbandonedRestore(ServerContext server) {
        String id = RestoreTable.abandoned(
                server.store().current(), server.clusterTime().getAsLong());
        if (id != null) {
            server.internalProposer().propose(new RestoreOp.Drop(id));
            log.info("discarded abandoned snapshot restore: restore={}", id);
        }
        return CLEANUP_INTERVAL;
    }
}
