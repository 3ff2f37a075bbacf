package registry.server.snapshot;

import java.io.IOException;
import java.io.OutputStream;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.ApiException;
import registry.api.compat.RequestBodyDecoder;
import registry.common.acl.Authorizer;
import registry.common.acl.Permission;
import registry.common.acl.Resource;
import registry.rpc.ApiResponse;
import registry.rpc.ServerRequest;
import registry.rpc.WriteContext;
import registry.server.config.AclConfig;
import registry.server.feature.HeapAdmission;
import registry.server.raft.Consensus;
import registry.server.rpc.Proposer;
import registry.server.rpc.ReadPlan;
import registry.server.rpc.ServerRoute;
import registry.server.state.State;
import registry.server.state.StateStore;
import registry.server.state.TableDef;

/**
 * The endpoints that save and restore snapshots. Saving does not block writes: the archive is generated from an
 * immutable state while the client reads it.
 *
 * @param rejectsAclData whether to reject the snapshot of another cluster with ACLs, whose data this server would
 *     expose because of a missing setting
 */
public record SnapshotEndpoint(
        Proposer proposer,
        HeapAdmission heapAdmission,
        Consensus consensus,
        List<TableDef<?>> tables,
        String datacenter,
        String node,
        boolean rejectsAclData) {
    private static final Logger log = LoggerFactory.getLogger(SnapshotEndpoint.class);
    private static final Duration READ_INDEX_RETRY_DELAY = Duration.ofMillis(250);

    /**
     * The permission that all snapshot operations require. It is {@code acl:write} because an archive contains the
     * secrets of all tokens.
     */
    private static final Permission ACL_WRITE = Permission.write(Resource.ACL, "");

    public static final ServerRoute<SnapshotEndpoint> SAVE = ServerRoute.unfilteredQuery(
            "Snapshot.Save",
            ServerRoute.Check.needs(ACL_WRITE),
            (endpoint, _) -> ReadPlan.now((state, _) -> endpoint.archive(state)));

    /** The heap that a restore needs for its archive and the restored state. */
    public record HeapRequest(long bytes) {}

    public static final ServerRoute<SnapshotEndpoint> CHECK_HEAPS =
            ServerRoute.write("PUT", "Snapshot.CheckHeaps", SnapshotEndpoint::checkHeaps);

    public static final ServerRoute<SnapshotEndpoint> STAGE = step("Snapshot.Stage", RestoreOp.Stage.class);

    public static final ServerRoute<SnapshotEndpoint> COMMIT = step("Snapshot.Commit", RestoreOp.Commit.class);

    public static final ServerRoute<SnapshotEndpoint> DROP = step("Snapshot.Drop", RestoreOp.Drop.class);

    public static final List<ServerRoute<SnapshotEndpoint>> ROUTES = List.of(SAVE, CHECK_HEAPS, STAGE, COMMIT, DROP);

    /**
     * Writes an archive of this server's own state, without checking any permission. No route may lead to this method.
     */
    void writeLocal(StateStore store, OutputStream out, Duration timeout) throws IOException, InterruptedException {
        long deadlineNanos = System.nanoTime() + timeout.toNanos();
        while (true) {
            Optional<String> clusterId = consensus.clusterId();
            Exception failure = null;
            try {
                consensus.readIndex().get(timeout.toNanos(), TimeUnit.NANOSECONDS);
                State state = store.current();
                // A server can join a cluster, or abandon a provisional one, while it waits.
                if (clusterId.isPresent() && clusterId.equals(consensus.clusterId())) {
                    archive(state, clusterId.get()).writeTo(out);
                    return;
                }
            } catch (ExecutionException | TimeoutException e) {
                failure = e;
            }
            if (System.nanoTime() - deadlineNanos >= 0) {
                throw new IOException("no leader has confirmed that this server's data is up to date", failure);
            }
            Thread.sleep(READ_INDEX_RETRY_DELAY);
        }
    }

    private ApiResponse archive(State state) {
        return archive(state, consensus.clusterId().orElse(""));
    }

    private ApiResponse archive(State state, String clusterId) {
        long term = consensus.term();
        var info = new ArchiveInfo(
                term + "-" + state.index() + "-" + System.currentTimeMillis(),
                state.index(),
                term,
                SnapshotArchive.VERSION,
                datacenter,
                node,
                clusterId);
        return ApiResponse.empty(200)
                .withContentType("application/x-gzip")
                .withContent(out -> SnapshotArchive.write(info, state, tables, out));
    }

    private ApiResponse checkHeaps(State state, Authorizer caller, ServerRequest request) {
        caller.require(ACL_WRITE);
        long bytes = RequestBodyDecoder.readInternal(request.body(), HeapRequest.class)
                .bytes();
        // The first chunk of the new restore frees the chunks of an unfinished one.
        heapAdmission.checkRestore(bytes - RestoreTable.stagedBytes(state));
        return ApiResponse.json(request, true);
    }

    private static ServerRoute<SnapshotEndpoint> step(String name, Class<? extends RestoreOp> type) {
        return ServerRoute.write("PUT", name, (endpoint, state, caller, request) -> {
            caller.require(ACL_WRITE);
            RestoreOp step = RequestBodyDecoder.readInternal(request.body(), type);
            return ApiResponse.json(request, endpoint.proposeStep(state, step));
        });
    }

    /**
     * Proposes one step of a restore. If the step uploads the first chunk of a new restore, any unfinished earlier
     * restore is discarded first.
     */
    private boolean proposeStep(State state, RestoreOp step) {
        RestoreChunk other = RestoreTable.last(state);
        if (step instanceof RestoreOp.Stage(String restore, int part, var _)
                && part == 0
                && other != null
                && !other.restore().equals(restore)) {
            WriteContext.prepare(() -> proposer.propose(new RestoreOp.Drop(other.restore())));
            log.info("discarded unfinished snapshot restore because a new one started: restore={}", other.restore());
        }
        if (rejectsAclData && step instanceof RestoreOp.Commit commit && isFromOtherClusterWithAcls(state, commit)) {
            throw ApiException.rejected(
                    "failed to restore snapshot: %s. Make the change on every server, and restart the servers",
                    AclConfig.omissionError("the snapshot is from a cluster with ACLs"));
        }
        return proposer.propose(step);
    }

    /** This cluster's own snapshots are exempt, because its leader already serves its data without ACLs. */
    private boolean isFromOtherClusterWithAcls(State state, RestoreOp.Commit commit) {
        try {
            ArchiveInfo info = SnapshotArchive.readInfo(RestoreTable.archive(state, commit.restore()));
            return !consensus.clusterId().equals(Optional.of(info.clusterId()))
                    && SnapshotArchive.usesAcls(RestoreTable.archive(state, commit.restore()));
        } catch (IOException e) {
            // The command rejects an invalid or incomplete archive, or returns the result of an earlier attempt.
            return false;
        }
    }
}
