package registry.server;

import java.time.Duration;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Semaphore;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.api.CatalogDeregistration;
import registry.api.HealthCheck;
import registry.common.os.HeapMonitor;
import registry.rpc.ApiResponse;
import registry.rpc.Credential;
import registry.rpc.Freshness;
import registry.rpc.RequestLimits;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.rpc.TokenContext;
import registry.rpc.acl.Authorizer;
import registry.rpc.acl.DefaultPolicy;
import registry.rpc.membership.MembershipView;
import registry.server.acl.AclEndpoint;
import registry.server.acl.AclReplicator;
import registry.server.acl.PrimaryDatacenter;
import registry.server.acl.StateTokenResolver;
import registry.server.autopilot.ServerHealthMonitor;
import registry.server.catalog.CatalogEndpoint;
import registry.server.catalog.CatalogOp;
import registry.server.catalog.RegistrationValidator;
import registry.server.config.ServerConfig;
import registry.server.dedup.RetryFence;
import registry.server.fsm.Fsm;
import registry.server.fsm.LogProposer;
import registry.server.health.HealthEndpoint;
import registry.server.health.UiEndpoint;
import registry.server.health.summary.HealthSummaryEndpoint;
import registry.server.kv.KvEndpoint;
import registry.server.leader.CatalogMembers;
import registry.server.leader.LeaderLoop;
import registry.server.leader.LeaderLoop.LeaderTask;
import registry.server.leader.LeaderTasks;
import registry.server.leader.MemoryAdmissionControl;
import registry.server.leader.NodeTokenBinder;
import registry.server.leader.RepeatedTagsLimit;
import registry.server.leader.SerfHealthReconciler;
import registry.server.operator.OperatorEndpoint;
import registry.server.operator.StatusEndpoint;
import registry.server.preparedquery.QueryEndpoint;
import registry.server.raft.Consensus;
import registry.server.raft.StateMachine;
import registry.server.rpc.BlockingQueries;
import registry.server.rpc.EndpointRegistry;
import registry.server.rpc.FieldLimits;
import registry.server.rpc.Proposer;
import registry.server.rpc.TokenResolver;
import registry.server.session.SessionEndpoint;
import registry.server.session.SessionTimers;
import registry.server.snapshot.RestoreOp;
import registry.server.snapshot.SnapshotEndpoint;
import registry.server.state.State;
import registry.server.state.StateStore;
import registry.server.state.StateWatches;
import registry.server.txn.TxnEndpoint;

/** One server: wires state, consensus, endpoints and the leader's duties, and answers for them. */
public final class Server implements ServerClient, AutoCloseable {
    /** How long deleted keys are remembered for blocking queries. */
    private static final Duration TOMBSTONE_TTL = Duration.ofMinutes(15);

    /** The HTTP status of a transaction that was rolled back. */
    private static final int CONFLICT = 409;

    private final StateStore store;
    private final Consensus consensus;
    private final BlockingQueries blockingReads;
    private final LeaderLoop leader;
    private final HealthSummaryEndpoint judgements;
    private final EndpointRegistry handlers;
    private final AccessControl access;

    /** Proposes the commands of the leader's duties, of restores and of ACL replication. */
    private final Proposer proposer;

    private final RetryFence retryFence;
    private final boolean allowsAnonymous;

    private final SessionTimers sessionTimers;

    /** Proposes the commands of new requests, which must be within the {@link FieldLimits}. */
    private final Proposer requestProposer;

    /** Null in a datacenter with tokens of its own. */
    private volatile @Nullable AclReplicator copier;

    /** Wakes the leader's duties. */
    private final Semaphore signals = new Semaphore(0);

    /**
     * @param consensus creates and starts the consensus, given the state machine
     * @param members the gossip members; the leader reacts to their changes
     * @param halt stops the process at once, with a message
     */
    public Server(
            ServerConfig config,
            Function<StateMachine, Consensus> consensus,
            MembershipView members,
            LongSupplier nanoTime,
            Consumer<String> halt) {
        this(
                config,
                config.acl().enabled() ? tokens(config, members) : TokenResolver.OFF,
                consensus,
                members,
                nanoTime,
                halt);
    }

    Server(
            ServerConfig config,
            TokenResolver tokens,
            Function<StateMachine, Consensus> consensus,
            MembershipView members,
            LongSupplier nanoTime,
            Consumer<String> halt) {
        store = new StateStore(new StateWatches(BlockingQueries::wake));
        var answers = BlockingQueries.cache();
        HeapMonitor heap = HeapMonitor.ofProcess();
        var fsm = new Fsm(store, nanoTime, signals::release, answers::clear, halt, heap);
        this.consensus = consensus.apply(fsm);
        var log = new LogProposer(this.consensus, fsm, System::currentTimeMillis);
        proposer = waking(new MemoryAdmissionControl(log, store, this.consensus, heap));
        requestProposer = FieldLimits.enforcedOn(new RepeatedTagsLimit(proposer, store));
        handlers = new EndpointRegistry(new RequestLimits(config.limits()));
        sessionTimers = new SessionTimers(store, fsm::time);
        retryFence = new RetryFence(store::current, log::propose);
        allowsAnonymous =
                !config.acl().enabled() || config.acl().defaultPolicy() != DefaultPolicy.DENY;
        var rules = new RegistrationValidator(config.datacenter(), config.typeOf());
        handlers.add(CatalogEndpoint.ROUTES, new CatalogEndpoint(requestProposer, rules));
        handlers.add(
                SnapshotEndpoint.ROUTES,
                new SnapshotEndpoint(
                        proposer,
                        this.consensus,
                        Fsm.TABLES,
                        config.datacenter(),
                        config.nodeName()));
        var autopilot =
                new ServerHealthMonitor(
                        store,
                        this.consensus,
                        members,
                        config.options().autopilot(),
                        InstantSource.system());
        var operator =
                new OperatorEndpoint(
                        requestProposer, this.consensus, members, autopilot, config.datacenter());
        handlers.add(OperatorEndpoint.ROUTES, operator);
        judgements =
                new HealthSummaryEndpoint(
                        store,
                        this.consensus,
                        members,
                        autopilot,
                        () -> copier == null ? List.of() : copier.findings(),
                        InstantSource.system());
        handlers.add(HealthSummaryEndpoint.ROUTES, judgements);
        registerOthers(config, members, rules);
        access = new AccessControl(tokens, handlers, this.consensus);
        blockingReads = new BlockingQueries(store, this.consensus, handlers::plan, answers, access);
        var catalogMembers =
                new CatalogMembers(
                        members, store, this.consensus, config.acl().enabled(), nanoTime);
        var reconciler =
                new SerfHealthReconciler(
                        store,
                        new CatalogEndpoint(proposer, rules),
                        catalogMembers,
                        config.nodeName(),
                        config.reconnectTimeout(),
                        nanoTime);
        var due = new LeaderTasks(store, proposer, fsm::time);
        var duties =
                new ArrayList<>(
                        List.of(
                                new LeaderTask(
                                        "members",
                                        term -> catalogMembers.limitDelay(reconciler.run(term))),
                                new LeaderTask(
                                        "tombstones", _ -> due.reapTombstones(TOMBSTONE_TTL)),
                                due.endSessions(sessionTimers),
                                new LeaderTask("restores", _ -> due.reapRestores()),
                                new LeaderTask("autopilot", autopilot::run)));
        if (config.acl().enabled()) {
            String management = config.acl().initialManagement();
            duties.add(new LeaderTask("tokens", _ -> due.keepTokens(management)));
            if (config.acl().trustsMembers()) {
                duties.add(
                        new LeaderTask(
                                "nodes", new NodeTokenBinder(store, proposer, members)::run));
            }
        }
        leader = new LeaderLoop(fsm::leadingTerm, signals, duties, blockingReads::leadershipLost);
        members.onChange(signals::release);
        leader.start();
        judgements.start();
    }

    /** The endpoints that nothing else here needs. */
    private void registerOthers(
            ServerConfig config, MembershipView members, RegistrationValidator rules) {
        boolean listsKeys = config.acl().keyListPolicy();
        handlers.add(KvEndpoint.ROUTES, new KvEndpoint(requestProposer, listsKeys));
        handlers.add(HealthEndpoint.ROUTES, new HealthEndpoint());
        handlers.add(
                SessionEndpoint.ROUTES,
                new SessionEndpoint(
                        requestProposer, sessionTimers, config.options().sessionTtlMin()));
        handlers.add(
                QueryEndpoint.ROUTES,
                new QueryEndpoint(requestProposer, consensus, config.datacenter()));
        handlers.add(
                TxnEndpoint.ROUTES,
                new TxnEndpoint(
                        requestProposer,
                        consensus,
                        rules,
                        new RequestLimits(config.limits()),
                        listsKeys));
        handlers.add(
                AclEndpoint.ROUTES,
                new AclEndpoint(
                        requestProposer,
                        config.acl(),
                        tokens(config, members),
                        config.dataDir(),
                        consensus,
                        () -> copier));
        handlers.add(UiEndpoint.ROUTES, new UiEndpoint());
        handlers.add(StatusEndpoint.ROUTES, new StatusEndpoint(this));
    }

    /**
     * Agents make the tokens of their nodes themselves. If anybody can join the gossip, only that
     * of this process gives a right.
     */
    private static StateTokenResolver tokens(ServerConfig config, MembershipView members) {
        return new StateTokenResolver(
                config.datacenter(),
                config.acl().defaultPolicy(),
                digest ->
                        members.all().stream()
                                .filter(peer -> peer.state() != MembershipView.State.LEFT)
                                .filter(peer ->
                                        digest.equals(
                                                peer.facts().get(StateTokenResolver.NODE_FACT)))
                                .map(peer ->
                                        new StateTokenResolver.Claim(
                                                peer.name(),
                                                peer.id(),
                                                config.acl().trustsMembers()
                                                        || peer.name().equals(config.nodeName())))
                                .toList());
    }

    /** Wakes the leader's duties after a command that may make the catalog disagree with gossip. */
    private Proposer waking(Proposer log) {
        return op -> {
            boolean createsAgentNode =
                    op instanceof CatalogOp.Register register
                            && register.createsAgentNode(store.current());
            Object result = log.propose(op);
            if (createsAgentNode
                    || op instanceof RestoreOp.Commit
                    || op instanceof CatalogOp.Deregister(CatalogDeregistration target)
                            && target.serviceId().isEmpty()
                            && (target.checkId().isEmpty()
                                    || target.checkId().equals(HealthCheck.SERF_HEALTH))) {
                signals.release();
            }
            return result;
        };
    }

    /** Takes over the tokens of another datacenter. To be called before anybody asks. */
    public void follow(PrimaryDatacenter primary) {
        copier = new AclReplicator(primary, store, proposer, consensus::isReadyLeader);
    }

    /** Returns a client whose requests this server handles locally, with every permission. */
    public ServerClient privilegedClient() {
        return request -> call(request.with(Credential.ServerAuthority.INSTANCE));
    }

    EndpointRegistry handlers() {
        return handlers;
    }

    @Override
    public ApiResponse call(ServerRequest request) throws InterruptedException {
        return switch (request.route().kind()) {
            case QUERY -> blockingReads.read(request);
            case LEADER_QUERY -> leaderQuery(request);
            case WRITE -> write(request);
        };
    }

    private ApiResponse leaderQuery(ServerRequest request) throws InterruptedException {
        State state = store.current();
        ApiResponse response =
                handlers.handle(state, access.resolve(state, request.credential()), request);
        // Checked last, so that errors that need no leader, such as "ACL support disabled", win.
        if (!consensus.isReadyLeader()) {
            throw ApiException.noLeader();
        }
        return response;
    }

    private ApiResponse write(ServerRequest request) throws InterruptedException {
        State state = store.current();
        boolean mayUseLog = false;
        ApiResponse answer;
        try {
            Authorizer caller = access.resolve(state, request.credential());
            mayUseLog = allowsAnonymous || !caller.accessor().equals(Authorizer.ANONYMOUS);
            answer =
                    TokenContext.as(request.token(), () -> handlers.handle(state, caller, request));
        } catch (ApiException e) {
            if (e.kind().isRejection()) {
                retryFence.confirm(e, mayUseLog);
            }
            throw e;
        }
        if (answer.status() == CONFLICT) {
            retryFence.confirm(ApiException.refused("the transaction was rolled back"), mayUseLog);
        }
        return answer;
    }

    @Override
    public @Nullable ApiResponse tryQuery(ServerRequest request) {
        return blockingReads.readNow(request);
    }

    @Override
    public String leader() {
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
    public Freshness freshness() {
        return Freshness.of(consensus.lastContactMillis());
    }

    @Override
    public void abandonBlockedReads() {
        blockingReads.abandonBlockedReads();
    }

    public Consensus consensus() {
        return consensus;
    }

    /** Stops cleanly; held questions are answered with an error. */
    @Override
    public void close() {
        if (copier != null) {
            copier.close();
        }
        leader.close();
        judgements.close();
        consensus.close();
        blockingReads.close();
    }
}
