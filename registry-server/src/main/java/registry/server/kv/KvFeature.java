package registry.server.kv;

import java.time.Duration;
import java.util.List;
import registry.api.KvPair;
import registry.common.acl.Authorizer;
import registry.common.acl.Permission;
import registry.common.acl.Resource;
import registry.server.feature.CommandType;
import registry.server.feature.EndpointSpec;
import registry.server.feature.Feature;
import registry.server.feature.LeaderTask;
import registry.server.feature.MemoryAccounting;
import registry.server.feature.ServerContext;
import registry.server.feature.TableSpec;
import registry.server.state.ResultType;

/** The key/value store, including locks, lock-delays and tombstones. */
public final class KvFeature implements Feature {

    /** The time for which a deletion is remembered for blocking queries. */
    private static final Duration TOMBSTONE_TTL = Duration.ofMinutes(15);

    private static final Duration REAP_INTERVAL = Duration.ofSeconds(30);

    @Override
    public List<TableSpec<?>> tables() {
        return List.of(
                TableSpec.filtered(
                        KvTable.PAIRS,
                        (caller, pair) -> canRead(caller, pair.key()),
                        MemoryAccounting.applicationData(KvFeature::estimateBytes)),
                TableSpec.filtered(KvTable.TOMBSTONES, KvFeature::mayCoverReadableKey, MemoryAccounting.exempt()),
                TableSpec.hidden(KvTable.DELAYS, MemoryAccounting.exempt()));
    }

    @Override
    public List<CommandType<?>> commands() {
        return List.of(
                CommandType.of(3, KvOp.Write.class, ResultType.BOOLEAN),
                CommandType.of(4, KvOp.Reap.class, ResultType.INTEGER),
                CommandType.of(41, KvOp.StartLockDelays.class, ResultType.INTEGER),
                CommandType.of(49, KvOp.ClearLockDelays.class, ResultType.INTEGER));
    }

    @Override
    public List<EndpointSpec<?>> endpoints() {
        return List.of(new EndpointSpec<>(
                KvEndpoint.ROUTES,
                server -> new KvEndpoint(
                        server.requestProposer(), server.config().acl().keyListPolicy())));
    }

    @Override
    public List<LeaderTask> leaderTasks(ServerContext server) {
        return List.of(new LeaderTask("tombstones", _ -> reapTombstones(server)));
    }

    private static boolean canRead(Authorizer caller, String key) {
        return caller.allows(Permission.read(Resource.KEY, key));
    }

    /** A tombstone may stand for a whole tree, of which the caller can read only a part. */
    private static boolean mayCoverReadableKey(Authorizer caller, Tombstone tombstone) {
        Permission read = Permission.read(Resource.KEY, tombstone.key());
        // In warn mode, allows() records a denial, so it comes last.
        return caller.rules().grantsAnyWithPrefix(read) || caller.allows(read);
    }

    private static long estimateBytes(KvPair pair) {
        byte[] value = pair.value();
        return (long) MemoryAccounting.ROW_OVERHEAD_BYTES + pair.key().length() + (value == null ? 0 : value.length);
    }

    /** Removes all expired tombstones and lock-delays with one command, and returns the delay until the next run. */
    private static Duration reapTombstones(ServerContext server) {
        long now = server.clusterTime().getAsLong();
        if (KvTable.hasExpired(server.store().current(), now, TOMBSTONE_TTL.toMillis())) {
            server.internalProposer().propose(new KvOp.Reap(TOMBSTONE_TTL.toMillis()));
        }
        return REAP_INTERVAL;
    }
}
