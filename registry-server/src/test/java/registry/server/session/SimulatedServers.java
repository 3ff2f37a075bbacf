package registry.server.session;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.junit.jupiter.api.Assertions;
import registry.api.ApiException;
import registry.api.CatalogRegistration;
import registry.api.json.Json;
import registry.common.acl.Authorizer;
import registry.common.os.HeapMonitor;
import registry.common.task.VirtualClock;
import registry.rpc.Credential;
import registry.rpc.RequestLimits;
import registry.rpc.ServerRequest;
import registry.server.catalog.CatalogOp;
import registry.server.config.ServerConfig;
import registry.server.feature.LeaderTask;
import registry.server.feature.ServerContext;
import registry.server.fsm.Fsm;
import registry.server.fsm.LogProposer;
import registry.server.raft.StubConsensus;
import registry.server.rpc.EndpointRegistry;
import registry.server.snapshot.ArchiveInfo;
import registry.server.snapshot.RestoreOp;
import registry.server.snapshot.SnapshotArchive;
import registry.server.state.Op;
import registry.server.state.StateStore;
import registry.server.state.StateWatches;

/**
 * Three servers that run the real {@link SessionFeature} and state machine on a model of Raft, in virtual time and on
 * the test's thread.
 */
final class SimulatedServers {
    /** The time for which a session of {@link #create} lasts without a renewal. */
    static final Duration GRACE = Duration.ofSeconds(20);

    private static final ServerConfig CONFIG = ServerConfig.of(Path.of("unused"), builder -> builder.nodeName = "s");

    final VirtualClock clock = new VirtualClock();
    final List<Server> all = List.of(new Server(), new Server(), new Server());
    Server leader = all.getFirst();

    /** Runs once, when a quorum has confirmed the next read index, but before its caller continues. */
    Runnable afterConfirmation = () -> {};

    /** Runs once, when the leader has next decided to expire sessions, but before it proposes the command. */
    Runnable afterDecision = () -> {};

    /** Receives the IDs in each proposed expiration. */
    Consumer<List<String>> onDecision = _ -> {};

    /** Runs after the leader has applied a command. */
    Consumer<Op<?>> onCommit = _ -> {};

    private final List<byte[]> committed = new ArrayList<>();
    private final List<Entry> uncommitted = new ArrayList<>();
    private boolean isStalled;

    private record Entry(byte[] command, Op<?> op) {}

    SimulatedServers() {
        elect(leader, /* commitsPending= */ true);
        registerNode("x");
        leader.runTask();
    }

    /** Registers the only node, or changes the capitalization of its name. */
    void registerNode(String name) {
        byte[] node = Json.write(Map.of("Node", name, "Address", "a"));
        leader.propose(new CatalogOp.Register(Json.read(node, CatalogRegistration.class), false));
    }

    /** Makes proposals time out. They stay in the leader's log. */
    void stallDisks() {
        isStalled = true;
    }

    /** Ends a stall, commits the leader's log, and returns the result of its last command. */
    Object resumeDisks() {
        isStalled = false;
        Object result = true;
        while (!uncommitted.isEmpty()) {
            Entry entry = uncommitted.removeFirst();
            committed.add(entry.command);
            result = leader.catchUp();
            onCommit.accept(entry.op);
        }
        return result;
    }

    /**
     * Starts a new term. The previous leader does not notice until it {@linkplain Server#follow follows}.
     *
     * @param commitsPending whether the new leader has the commands that the previous one had not committed
     */
    void elect(Server winner, boolean commitsPending) {
        if (!commitsPending) {
            uncommitted.clear();
        }
        resumeDisks();
        long term = leader.term + 1;
        winner.stopLeading();
        winner.catchUp();
        winner.term = term;
        leader = winner;
        winner.startLeading();
    }

    String create() {
        byte[] body = "{\"Node\":\"x\",\"NodeChecks\":[],\"TTL\":\"10s\"}".getBytes(UTF_8);
        var request = ServerRequest.of(SessionEndpoint.CREATE, Credential.NONE).withBody(body);
        return Json.tree(leader.handle(Authorizer.ALLOW_ALL, request))
                .path("ID")
                .asString();
    }

    /** Returns the IDs of the sessions in the committed state. */
    Set<String> sessions() {
        return leader.store.current().table(SessionTable.SESSIONS).rows().keySet();
    }

    byte[] saveSnapshot() {
        var out = new ByteArrayOutputStream();
        var info = new ArchiveInfo("id", 1, 1, SnapshotArchive.VERSION, "dc1", "s", "");
        try {
            SnapshotArchive.write(info, leader.store.current(), Fsm.TABLES, out);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        return out.toByteArray();
    }

    void restore(byte[] snapshot) {
        leader.propose(new RestoreOp.Stage("restore", 0, snapshot));
        leader.propose(new RestoreOp.Commit("restore", 1));
    }

    /** One server, with its view of Raft. */
    final class Server extends StubConsensus {
        private final StateStore store = new StateStore(new StateWatches(_ -> {}));
        private final Fsm fsm = new Fsm(store, clock, () -> {}, () -> {}, Assertions::fail, HeapMonitor.ofProcess());
        private final LogProposer proposer = new LogProposer(this, fsm, clock);
        private final EndpointRegistry handlers = new EndpointRegistry(new RequestLimits(CONFIG.limits()));
        private final ServerContext context = new ServerContext(
                CONFIG,
                store,
                this,
                /* members= */ null,
                /* client= */ null,
                proposer.checkedBy(this::beforeProposal),
                proposer.checkedBy(this::beforeProposal),
                only -> proposer.inTerm(only).checkedBy(this::beforeProposal),
                /* heapAdmission= */ null,
                fsm::time,
                clock,
                Fsm.TABLES,
                new ServerContext.Components());
        private final LeaderTask task =
                new SessionFeature().leaderTasks(context).getFirst();
        private Op<?> proposed;
        private long term;
        private int applied;

        Server() {
            new SessionFeature().endpoints().forEach(endpoint -> endpoint.register(handlers, context));
        }

        /** Stops leading without learning of a new term, as at the start of a leadership transfer. */
        void stopLeading() {
            fsm.onLeadershipLost();
        }

        /** Starts leading in this server's term, as after an election or a failed transfer. */
        void startLeading() {
            fsm.onLeadershipAcquired(term);
        }

        /** Learns of the current leader. */
        void follow() {
            if (this != leader) {
                stopLeading();
                term = leader.term;
                catchUp();
            }
        }

        /** Runs the leader task if this server believes that it leads. Returns whether the task succeeded. */
        boolean runTask() {
            return isReadyLeader()
                    && succeeds(() -> assertThat(task.run().apply(term)).isPositive());
        }

        boolean renew(String id) {
            return succeeds(() -> renewAs(Authorizer.ALLOW_ALL, id));
        }

        void renewAs(Authorizer caller, String id) {
            handle(caller, ServerRequest.of(SessionEndpoint.RENEW, Credential.NONE, id));
        }

        Duration sinceRenewal(String id) {
            return SessionFeature.timers(context).sinceRenewal(id);
        }

        void propose(Op<?> op) {
            context.internalProposer().propose(op);
        }

        private byte[] handle(Authorizer caller, ServerRequest request) {
            try {
                return handlers.handle(store.current(), caller, request).body();
            } catch (InterruptedException e) {
                throw new AssertionError(e);
            }
        }

        private void beforeProposal(Op<?> op) {
            if (op instanceof SessionOp.Expire(List<String> ids)) {
                if (this == leader) {
                    onDecision.accept(ids);
                }
                Runnable action = afterDecision;
                afterDecision = () -> {};
                action.run();
            }
            proposed = op;
        }

        private Object catchUp() {
            Object result = true;
            while (applied < committed.size()) {
                result = fsm.apply(applied + 1, committed.get(applied));
                applied++;
            }
            return result;
        }

        @Override
        public CompletableFuture<Object> propose(byte[] command, long onlyTerm) {
            if (!isReadyLeader() || (onlyTerm != ANY_TERM && onlyTerm != term)) {
                return CompletableFuture.failedFuture(ApiException.noLeader());
            }
            if (this == leader) {
                uncommitted.add(new Entry(command, proposed));
                if (!isStalled) {
                    return CompletableFuture.completedFuture(resumeDisks());
                }
            }
            return CompletableFuture.failedFuture(new ApiException(ApiException.Kind.UNKNOWN, "timed out"));
        }

        /** Succeeds on the leader and on a follower that can reach it, but not on a leader that has been replaced. */
        @Override
        public CompletableFuture<Void> readIndex() {
            if (term != leader.term || !leader.isReadyLeader()) {
                return CompletableFuture.failedFuture(ApiException.noLeader());
            }
            catchUp();
            Runnable action = afterConfirmation;
            afterConfirmation = () -> {};
            action.run();
            return CompletableFuture.completedFuture(null);
        }

        @Override
        public boolean isReadyLeader() {
            return fsm.leadingTerm() != 0;
        }

        @Override
        public long term() {
            return term;
        }
    }

    static boolean succeeds(Runnable request) {
        try {
            request.run();
            return true;
        } catch (ApiException e) {
            return false;
        }
    }
}
