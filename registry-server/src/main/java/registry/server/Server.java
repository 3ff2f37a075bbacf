package registry.server;

import java.io.IOException;
import java.io.OutputStream;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.api.CatalogDeregistration;
import registry.api.HealthCheck;
import registry.api.PreparedQuery;
import registry.common.acl.Authorizer;
import registry.common.acl.CompiledPolicy;
import registry.common.acl.DefaultPolicy;
import registry.common.identity.MembershipView;
import registry.common.os.HeapMonitor;
import registry.common.task.Clock;
import registry.rpc.ApiResponse;
import registry.rpc.Credential;
import registry.rpc.Freshness;
import registry.rpc.RequestLimits;
import registry.rpc.RouteFlag;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.rpc.WriteContext;
import registry.server.acl.AclFeature;
import registry.server.acl.AclTables;
import registry.server.acl.PrimaryDatacenter;
import registry.server.catalog.CatalogOp;
import registry.server.catalog.CatalogTable;
import registry.server.config.ServerConfig;
import registry.server.dedup.RetryFence;
import registry.server.feature.EndpointSpec;
import registry.server.feature.Feature;
import registry.server.feature.ServerContext;
import registry.server.fsm.Features;
import registry.server.fsm.Fsm;
import registry.server.fsm.GuardedOp;
import registry.server.fsm.LogProposer;
import registry.server.health.summary.ClusterFindings;
import registry.server.kv.KvOp;
import registry.server.leader.LeaderLoop;
import registry.server.leader.MemoryAdmissionControl;
import registry.server.leader.RepeatedTagsLimit;
import registry.server.preparedquery.QueryTable;
import registry.server.raft.Consensus;
import registry.server.raft.StateMachine;
import registry.server.rpc.BlockingQueries;
import registry.server.rpc.EndpointRegistry;
import registry.server.rpc.FieldLimits;
import registry.server.rpc.Proposer;
import registry.server.rpc.TokenResolver;
import registry.server.snapshot.RestoreOp;
import registry.server.snapshot.SnapshotFeature;
import registry.server.state.Op;
import registry.server.state.OwnerLookups;
import registry.server.state.State;
import registry.server.state.StateStore;
import registry.server.state.StateWatches;

/**
 * The core of a server agent. It handles requests, and wires together the state machine, the consensus layer and the
 * {@link Features}.
 */
public final class Server implements ServerClient, AutoCloseable {

    /** The HTTP status of a transaction that was rolled back. */
    private static final int CONFLICT = 409;

    private static final int MAX_AUTHORIZATION_ATTEMPTS = 16;

    private final StateStore store;
    private final Consensus consensus;
    private final BlockingQueries blockingReads;
    private final LeaderLoop leader;
    private final ServerContext context;
    private final EndpointRegistry handlers;
    private final AccessControl access;
    private final RestoreGate restoreGate;

    private final RetryFence retryFence;
    private final boolean allowsAnonymous;

    /**
     * Creates and starts a server.
     *
     * @param consensus creates and starts consensus for the given state machine
     * @param members the gossip members, whose changes wake the leader tasks
     * @param halt stops the process immediately with a message
     */
    public Server(
            ServerConfig config,
            Function<StateMachine, Consensus> consensus,
            MembershipView members,
            Clock clock,
            Consumer<String> halt) {
        this(
                config,
                config.acl().enabled() ? AclFeature.tokenResolver(config, members, clock) : TokenResolver.OFF,
                consensus,
                members,
                clock,
                halt);
    }

    Server(
            ServerConfig config,
            TokenResolver tokens,
            Function<StateMachine, Consensus> consensus,
            MembershipView members,
            Clock clock,
            Consumer<String> halt) {
        store = new StateStore(new StateWatches(BlockingQueries::wake));
        var responseCache = BlockingQueries.newCache();
        HeapMonitor heap = HeapMonitor.ofProcess();
        leader = new LeaderLoop(clock);
        var fsm = new Fsm(store, clock, leader::wake, responseCache::clear, halt, heap);
        this.consensus = consensus.apply(fsm);
        var log = new LogProposer(this.consensus, fsm, clock);
        var admission = new MemoryAdmissionControl(
                log.gatedByFeatureLevel(store),
                store,
                this.consensus,
                config.nodeId(),
                heap,
                fsm::stateBytes,
                fsm::applicationBytes,
                Features.tables());
        Proposer proposer = wakingLeaderTasks(admission);
        retryFence = new RetryFence(store::current, log::propose);
        allowsAnonymous = !config.acl().enabled() || config.acl().defaultPolicy() != DefaultPolicy.DENY;
        context = new ServerContext(
                config,
                store,
                this.consensus,
                members,
                this,
                FieldLimits.enforcedOn(
                        new RepeatedTagsLimit(reportingClientWrites(proposer, this::isClientWrite), store)),
                reportingClientWrites(proposer, op -> op instanceof RestoreOp.Commit),
                log::inTerm,
                admission,
                fsm::time,
                clock,
                Fsm.TABLES,
                new ServerContext.Components());
        handlers = new EndpointRegistry(new RequestLimits(config.limits()));
        for (EndpointSpec<?> endpoint : Features.endpoints()) {
            endpoint.register(handlers, context);
        }
        access = new AccessControl(tokens, handlers, this.consensus);
        blockingReads = new BlockingQueries(store, this.consensus, handlers::plan, responseCache, access);
        restoreGate = new RestoreGate(store, this.consensus, members);
        members.onChange(leader::wake);
        leader.start(fsm::leadingTerm, Features.leaderTasks(context), blockingReads::leadershipLost);
        for (Feature feature : Features.ALL) {
            feature.start(context);
        }
    }

    /**
     * Returns a proposer that wakes the leader tasks whenever the catalog may have to be reconciled with gossip. This
     * is the case after an agent has created or replaced its node, after a snapshot restore, and after a node or its
     * serfHealth check has been deregistered.
     */
    private Proposer wakingLeaderTasks(Proposer log) {
        return new Proposer() {
            @Override
            public <R> R propose(Op<R> op) {
                boolean isNewAgentNode = op instanceof CatalogOp.Register register
                        && (register.createsAgentNode(store.current()) || register.changesAgentId(store.current()));
                R result = log.propose(op);
                if (isNewAgentNode
                        || op instanceof RestoreOp.Commit
                        || (op instanceof CatalogOp.Deregister(CatalogDeregistration target)
                                && target.serviceId().isEmpty()
                                && (target.checkId().isEmpty()
                                        || target.checkId().equals(HealthCheck.SERF_HEALTH)))) {
                    leader.wake();
                }
                return result;
            }
        };
    }

    /** Returns a proposer that calls {@link Consensus#beforeClientWrite} for matching commands. */
    private Proposer reportingClientWrites(Proposer log, Predicate<Op<?>> isClientWrite) {
        return new Proposer() {
            @Override
            public <R> R propose(Op<R> op) {
                if (isClientWrite.test(op)) {
                    consensus.beforeClientWrite();
                }
                return log.propose(op);
            }
        };
    }

    /** Returns false for the commands that an agent's anti-entropy repeats in any cluster. */
    private boolean isClientWrite(Op<?> op) {
        return switch (op) {
            case CatalogOp.Register register -> !register.byAgent();
            case CatalogOp.Deregister(CatalogDeregistration target) ->
                CatalogTable.check(store.current(), target.node(), HealthCheck.SERF_HEALTH) == null;
            default -> true;
        };
    }

    /** Starts ACL replication from the primary datacenter. Call this before the first request. */
    public void startAclReplication(PrimaryDatacenter primary) {
        AclFeature.startReplication(context, primary);
    }

    /**
     * Closes the {@link RestoreGate}, because this server has not imported its Consul state. Call this at most once,
     * before the first request of a client.
     *
     * @param onData runs on another thread as soon as the cluster has been restored or holds data. It may block.
     */
    public void awaitRestore(Runnable onData) {
        restoreGate.awaitRestore(onData);
    }

    /**
     * Writes a snapshot archive that contains every write acknowledged before this call. Works on a follower too, and
     * needs no token, because the data comes from this process.
     *
     * @param timeout how long to wait for a leader to confirm that the local state is up to date
     * @throws IOException if the timeout expires, the cluster is waiting for a restore, or writing fails
     */
    public void writeSnapshot(OutputStream out, Duration timeout) throws IOException, InterruptedException {
        requireOpenGate();
        SnapshotFeature.writeLocal(context, out, timeout);
        // The local state may have been outdated at the first check.
        requireOpenGate();
    }

    private void requireOpenGate() throws IOException {
        if (restoreGate.isClosed()) {
            throw new IOException(RestoreGate.REASON);
        }
    }

    /** Ends all lock-delays. Only {@code test-cluster} uses this method; no route leads to it. */
    public void clearLockDelays() {
        context.internalProposer().propose(new KvOp.ClearLockDelays());
    }

    /**
     * Looks up a prepared query in the local state, as {@link QueryTable#resolve} does. The result includes the stored
     * token, so no route may return it.
     */
    public @Nullable PreparedQuery preparedQuery(String idOrName) {
        return QueryTable.resolve(store.current(), idOrName);
    }

    EndpointRegistry handlers() {
        return handlers;
    }

    @Override
    public ApiResponse call(ServerRequest request) throws InterruptedException {
        return restoreGate.call(request, this::dispatch);
    }

    private ApiResponse dispatch(ServerRequest request) throws InterruptedException {
        return switch (request.route().kind()) {
            case QUERY -> blockingReads.read(request);
            case LEADER_QUERY -> leaderQuery(request);
            case WRITE -> write(request);
        };
    }

    private ApiResponse leaderQuery(ServerRequest request) throws InterruptedException {
        State state = store.current();
        ApiResponse response = handlers.handle(state, access.resolve(state, request.credential()), request);
        // Check leadership after running the handler, so that a more specific error such as "ACL
        // support disabled" takes precedence over "No cluster leader".
        if (!consensus.isReadyLeader()) {
            throw ApiException.noLeader();
        }
        return response;
    }

    /** Handles a write, and starts over whenever its authorization turns out to be outdated. */
    @SuppressWarnings("ReferenceEquality") // The state machine returns the constant itself.
    private ApiResponse write(ServerRequest request) throws InterruptedException {
        retryFence.rejectReusedId();
        for (int attempt = 0; attempt < MAX_AUTHORIZATION_ATTEMPTS; attempt++) {
            try {
                // Each attempt numbers its commands from the start, as a retry by the client does.
                return WriteContext.as(WriteContext.id(), () -> authorizeAndWrite(request));
            } catch (ApiException e) {
                if (e != GuardedOp.OWNER_CHANGED) {
                    throw e;
                }
            }
        }
        retryFence.confirm(GuardedOp.OWNER_CHANGED, true);
        throw GuardedOp.OWNER_CHANGED;
    }

    private ApiResponse authorizeAndWrite(ServerRequest request) throws InterruptedException {
        // Any other server may lack the policy or the row that would make the write valid, for example after a restart.
        boolean isStateCurrent = consensus.isReadyLeader();
        State state = store.current();
        boolean mayUseLog = false;
        ApiResponse response;
        try {
            Credential credential = request.route().has(RouteFlag.ANONYMOUS) ? Credential.NONE : request.credential();
            Authorizer caller = access.resolve(state, credential);
            mayUseLog = allowsAnonymous || !caller.accessor().equals(Authorizer.ANONYMOUS);
            response = handleWrite(state, caller, request);
        } catch (ApiException e) {
            if (!isStateCurrent && mayDependOnState(e)) {
                throw ApiException.noLeader();
            }
            if (e.kind().isRejection() && !request.route().has(RouteFlag.RENEWAL)) {
                retryFence.confirm(e, mayUseLog);
            }
            throw e;
        }
        if (response.status() == CONFLICT) {
            if (!isStateCurrent) {
                throw ApiException.noLeader();
            }
            retryFence.confirm(ApiException.rejected("the transaction was rolled back"), mayUseLog);
        }
        return response;
    }

    private static boolean mayDependOnState(ApiException error) {
        return switch (error.kind()) {
            case FORBIDDEN, NOT_FOUND, REFUSED, NAME_RESERVED -> true;
            default -> false;
        };
    }

    private ApiResponse handleWrite(State state, Authorizer caller, ServerRequest request) throws InterruptedException {
        if (caller.rules().equals(CompiledPolicy.ALL)) {
            return handlers.handle(state, caller, request);
        }
        return OwnerLookups.recording(state, GuardedOp.TABLES, view -> handlers.handle(view, caller, request));
    }

    @Override
    public @Nullable ApiResponse tryQuery(ServerRequest request) {
        return restoreGate.isClosed() ? null : blockingReads.readNow(request);
    }

    @Override
    public Optional<String> leaderAddress() {
        return consensus.leaderAddress();
    }

    @Override
    public List<String> peers() {
        return consensus.peers().stream()
                .filter(Consensus.Peer::voter)
                .map(Consensus.Peer::address)
                .filter(address -> !address.isEmpty())
                .toList();
    }

    @Override
    public Optional<String> clusterProblem() {
        return ClusterFindings.withoutState(
                consensus.statuses(), allowsAnonymous, context.clock().now());
    }

    @Override
    public Freshness freshness() {
        return Freshness.of(consensus.lastContactMillis());
    }

    /**
     * Returns whether the local state is current and has the entries that the leader creates on its own: this server's
     * live node, its {@code consul} service and, with ACLs, the initial tokens.
     */
    public boolean isInitialized() {
        State state = store.current();
        String node = context.config().nodeName();
        return freshness() == Freshness.CURRENT
                && CatalogTable.instance(state, node, "consul") != null
                && !CatalogTable.hasFailed(state, node)
                && (!context.config().acl().enabled() || AclTables.isInitialized(state, ""));
    }

    @Override
    public void abandonBlockedReads() {
        blockingReads.abandonBlockedReads();
    }

    /** See {@link BlockingQueries#canServe}. */
    public boolean canServe(ServerRequest query) {
        return blockingReads.canServe(query);
    }

    public int blockingQueryCount() {
        return blockingReads.waitingCount();
    }

    public Consensus consensus() {
        return consensus;
    }

    /** Stops the server. Pending blocking queries fail with an error. */
    @Override
    public void close() {
        restoreGate.stop();
        leader.close();
        for (Feature feature : Features.ALL) {
            feature.stop(context);
        }
        consensus.close();
        blockingReads.close();
    }
}
