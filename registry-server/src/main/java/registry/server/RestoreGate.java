package registry.server;

import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Semaphore;
import org.jspecify.annotations.Nullable;
import registry.api.AclGrants;
import registry.api.AclToken;
import registry.api.ApiException;
import registry.api.ErrorTexts;
import registry.api.HealthSummary;
import registry.api.HealthSummary.Advice;
import registry.api.HealthSummary.Problem;
import registry.api.HealthSummary.Subject;
import registry.api.HealthSummary.Symptom;
import registry.common.acl.Authorizer;
import registry.common.identity.MembershipView;
import registry.common.task.Clock;
import registry.common.task.Loop;
import registry.rpc.ApiResponse;
import registry.rpc.Freshness;
import registry.rpc.RpcRoute;
import registry.rpc.ServerRequest;
import registry.server.acl.AclEndpoint;
import registry.server.acl.AclTables;
import registry.server.catalog.CatalogTable;
import registry.server.catalog.Instance;
import registry.server.health.summary.HealthSummaryEndpoint;
import registry.server.kv.KvTable;
import registry.server.members.AgentNodeEndpoint;
import registry.server.members.ClusterMembers;
import registry.server.members.SerfHealthReconciler;
import registry.server.operator.StatusEndpoint;
import registry.server.preparedquery.QueryTable;
import registry.server.raft.Consensus;
import registry.server.session.SessionTable;
import registry.server.snapshot.SnapshotEndpoint;
import registry.server.state.State;
import registry.server.state.StateStore;

/**
 * The gate that keeps an empty cluster from serving in place of a migrated one.
 *
 * <p>The gate is closed while the cluster {@linkplain #holdsData holds no data}, and any of its servers has Consul's
 * state on disk without having imported it. Such a server announces {@link SerfHealthReconciler#AWAITS_RESTORE} from
 * the moment that it becomes a gossip member, so a new host knows about it before the two can elect a leader. After a
 * restart, Raft can be faster than gossip, so the copy in the catalog counts too.
 *
 * <p>A closed gate passes only the requests that manage the servers or restore a snapshot. The others fail with
 * {@code NO_LEADER}, which makes clients keep their last results.
 *
 * <p>This class is thread-safe.
 */
final class RestoreGate {
    static final String REASON = "the servers have not imported Consul's data";

    private static final String CONSUL = "consul";

    private static final Advice RESTORE = new Advice(
            "Restore Consul's snapshot. With ACLs, use the token in acl.tokens.initial_management or, "
                    + "in a secondary datacenter, a management token of the primary",
            "registry snapshot restore FILE");

    private static final Advice START_EMPTY = new Advice(
            "To start empty instead, move the directory \"raft\" out of data_dir on every server, "
                    + "and restart the servers",
            "");

    private static final String EXPLANATION =
            "%s. %s: %s. %s".formatted(REASON, RESTORE.text(), RESTORE.command(), START_EMPTY.text());

    private static final Set<RpcRoute> OPEN_ROUTES = Set.of(
            SnapshotEndpoint.CHECK_HEAPS,
            SnapshotEndpoint.STAGE,
            SnapshotEndpoint.COMMIT,
            SnapshotEndpoint.DROP,
            StatusEndpoint.LEADER,
            StatusEndpoint.PEERS,
            AgentNodeEndpoint.LEAVE,
            AgentNodeEndpoint.FORCE_LEAVE,
            AclEndpoint.GRANT);

    private static final List<String> OPEN_PATH_PREFIXES =
            List.of("/v1/operator/raft/", "/v1/operator/autopilot/", "/v1/acl/replication");

    /** The watch path that every commit touches. */
    private static final List<String> ANY_CHANGE = List.of("");

    /** A method that serves a request. */
    interface Handler {
        ApiResponse handle(ServerRequest request) throws InterruptedException;
    }

    private final StateStore store;
    private final Consensus consensus;
    private final MembershipView members;

    /** The loop that waits for data while this server has not imported its Consul state, or null otherwise. */
    private volatile @Nullable Loop watcher;

    RestoreGate(StateStore store, Consensus consensus, MembershipView members) {
        this.store = store;
        this.consensus = consensus;
        this.members = members;
    }

    /** Implements {@link Server#awaitRestore}. */
    void awaitRestore(Runnable onData) {
        var loop = new Loop("restore-gate", Clock.PLATFORM, _ -> {
            awaitData();
            watcher = null;
            onData.run();
            return Loop.UNTIL_WOKEN;
        });
        watcher = loop;
        loop.start();
    }

    private void awaitData() throws InterruptedException {
        var wakeups = new Semaphore(0);
        try {
            store.watches().register(ANY_CHANGE, wakeups);
            while (!holdsData(store.current())) {
                wakeups.acquire();
                store.watches().register(ANY_CHANGE, wakeups);
            }
        } finally {
            store.watches().deregister(ANY_CHANGE, wakeups);
        }
    }

    void stop() {
        Loop loop = watcher;
        if (loop != null) {
            loop.close();
        }
    }

    boolean isClosed() {
        State state = store.current();
        return !holdsData(state)
                && (watcher != null
                        || members.all().stream().anyMatch(this::announcesWait)
                        || CatalogTable.instancesOf(state, CONSUL).stream().anyMatch(RestoreGate::awaitsRestore));
    }

    private static boolean awaitsRestore(Instance server) {
        Map<String, String> meta = server.service().meta();
        return meta != null && meta.containsKey(SerfHealthReconciler.AWAITS_RESTORE);
    }

    private boolean announcesWait(MembershipView.Peer member) {
        return member.server()
                && member.state() != MembershipView.State.LEFT
                && member.metadata().containsKey(SerfHealthReconciler.AWAITS_RESTORE)
                && !new ClusterMembers(consensus).isForeign(member);
    }

    /**
     * Returns whether the state has been restored, or has anything that cannot enter it through a closed gate. A
     * restore sets the index of every table, even of an empty one.
     */
    private static boolean holdsData(State state) {
        return state.index(KvTable.PAIRS.name()) > 0
                || state.index(SessionTable.SESSIONS.name()) > 0
                || state.index(QueryTable.QUERIES.name()) > 0
                || state.table(CatalogTable.INSTANCES).rows().values().stream()
                        .anyMatch(instance -> !instance.id().equals(CONSUL))
                || state.table(CatalogTable.NODES).rows().values().stream()
                        .anyMatch(node -> !CatalogTable.hasSerfHealth(state, node.node()))
                || AclTables.tokens(state).stream().anyMatch(token -> isCreatedByClient(state, token));
    }

    /** Returns false for the tokens that a leader creates or replicates on its own. */
    private static boolean isCreatedByClient(State state, AclToken token) {
        return !token.accessorId().equals(Authorizer.ANONYMOUS)
                && !AclTables.isReplicated(state, token)
                && token.grants().policies().stream().map(AclGrants.Link::id).noneMatch(AclTables.MANAGEMENT::equals);
    }

    /**
     * Passes a request to the handler, unless the gate is closed for it.
     *
     * @throws ApiException NO_LEADER if the gate is closed for the request
     */
    ApiResponse call(ServerRequest request, Handler handler) throws InterruptedException {
        if (!isClosed()) {
            return handler.handle(request);
        }
        RpcRoute route = request.route();
        if (route.equals(HealthSummaryEndpoint.SUMMARY) && isClusterWaiting()) {
            return ApiResponse.json(request, summary());
        }
        if (route.path().equals("/v1/acl/bootstrap") && isClusterWaiting()) {
            // Clients of this route would otherwise keep waiting for an election.
            throw ApiException.rejected("cannot bootstrap ACLs: %s", EXPLANATION);
        }
        if (!OPEN_ROUTES.contains(route) && OPEN_PATH_PREFIXES.stream().noneMatch(route.path()::startsWith)) {
            throw rejection();
        }
        try {
            return handler.handle(request);
        } catch (ApiException e) {
            // The token may be part of Consul's data.
            throw ErrorTexts.reportsUnknownToken(e.text()) ? rejection() : e;
        }
    }

    /**
     * Returns whether the cluster is known to be empty. A server that has not caught up must not advise a restore,
     * which could overwrite the data of a running cluster.
     */
    private boolean isClusterWaiting() {
        return Freshness.of(consensus.lastContactMillis()) == Freshness.CURRENT && isClosed();
    }

    private ApiException rejection() {
        return isClusterWaiting()
                ? new ApiException(ApiException.Kind.NO_LEADER, ErrorTexts.NO_LEADER + ": " + EXPLANATION)
                : ApiException.noLeader();
    }

    private static HealthSummary summary() {
        return HealthSummary.withoutLeader(Problem.of(
                        HealthSummary.Kind.NO_LEADER,
                        HealthSummary.State.DOWN,
                        "",
                        "The servers are waiting for a restore",
                        REASON)
                .withAdvice(List.of(RESTORE, START_EMPTY))
                .withId("servers")
                .withSymptoms(List.of(Symptom.outage(Subject.SERVERS, ""))));
    }
}
