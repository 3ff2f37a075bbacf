package registry.server.members;

import static org.assertj.core.api.Assertions.assertThat;
import static registry.common.identity.MembershipView.State.ALIVE;
import static registry.common.identity.MembershipView.State.FAILED;
import static registry.common.identity.MembershipView.State.LEFT;

import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.UUID;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Assertions;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.api.ApiException;
import registry.api.CatalogRegistration;
import registry.api.HealthCheck;
import registry.api.Node;
import registry.api.NodeService;
import registry.api.Session;
import registry.api.json.Json;
import registry.common.acl.Authorizer;
import registry.common.acl.DefaultPolicy;
import registry.common.identity.MembershipView;
import registry.common.identity.MembershipView.ProbeResult;
import registry.common.os.HeapMonitor;
import registry.rpc.Credential;
import registry.rpc.ServerRequest;
import registry.server.TestRoutes;
import registry.server.TestServer;
import registry.server.TestServer.FakeMembers;
import registry.server.acl.AclOp;
import registry.server.acl.NodeToken;
import registry.server.catalog.CatalogTable;
import registry.server.catalog.IndexKeys;
import registry.server.config.AclConfig;
import registry.server.config.ServerConfig;
import registry.server.feature.LeaderTask;
import registry.server.feature.ServerContext;
import registry.server.fsm.Fsm;
import registry.server.raft.LocalConsensus;
import registry.server.session.SessionRow;
import registry.server.session.SessionTable;
import registry.server.state.Op;
import registry.server.state.StateStore;
import registry.server.state.StateWatches;
import registry.server.state.Tx;

/**
 * Tests which of two names with one node ID gets the catalog node. The second name is a copy or a renamed agent. Both
 * the leader's reconciler and the agents' anti-entropy try to register each name.
 */
class SharedNodeIdTest {
    private static final String ID = new UUID(1, 0xabc).toString();
    private static final Agent ORIGINAL = new Agent("db", "10.0.0.2");

    private record Agent(String name, String address) {}

    @Test
    void originalKeepsItsNodeUntilItFailsAndNamesNeverAlternate() {
        long first = Long.getLong("registry.seed", 1);
        for (long seed = first; seed < first + 200; seed++) {
            var random = new Random(seed * 0x9E3779B97F4A7C15L);
            var site = new Site(/* isProtected= */ random.nextBoolean());
            // The leader reconciles the members in the order of their names.
            List<Agent> copies = List.of(new Agent("a", "10.0.0.3"), new Agent("z", "10.0.0.4"));
            List<String> trace = new ArrayList<>();
            long index = site.index();
            for (int step = 0; step < 20; step++) {
                trace.add(act(site, random, copies.get(random.nextInt(2))));
                site.reconcile(1);
                assertThat(site.index())
                        .as("writes with seed %d: %s", seed, trace)
                        .isEqualTo(index);
            }

            site.gossip.respondToProbes(ORIGINAL.name(), ProbeResult.NOT_FOUND);
            site.list(ORIGINAL, random.nextBoolean() ? FAILED : null);
            copies.forEach(copy -> site.list(copy, ALIVE));
            site.reconcile(10);
            copies.forEach(site::sync);
            assertThat(site.owner()).as("owner with seed %d: %s", seed, trace).isIn("a", "z");
            assertThat(site.sessions())
                    .as("sessions with seed %d: %s", seed, trace)
                    .isEmpty();

            site.reconcile(1);
            index = site.index();
            site.list(ORIGINAL, ALIVE);
            site.reconcile(3);
            assertThat(site.sync(ORIGINAL)).isFalse();
            assertThat(site.index())
                    .as("writes after the return with seed %d: %s", seed, trace)
                    .isEqualTo(index);
        }
    }

    /** Performs one random event, none of which is a failure of the original. */
    private static String act(Site site, Random random, Agent copy) {
        return switch (random.nextInt(7)) {
            case 0 -> {
                site.sync(copy);
                yield copy.name() + " syncs";
            }
            case 1 -> {
                MembershipView.State state = random.nextBoolean() ? FAILED : LEFT;
                site.list(copy, state);
                yield copy.name() + " is " + state;
            }
            case 2 -> {
                site.list(ORIGINAL, null);
                site.elect();
                yield "a leader that has not heard of the original is elected";
            }
            case 3 -> {
                site.list(ORIGINAL, FAILED);
                site.elect();
                yield "a leader that was partitioned from the original is elected";
            }
            case 4 -> {
                site.list(ORIGINAL, random.nextBoolean() ? ALIVE : null);
                site.elect();
                site.gossip.respondToProbes(
                        ORIGINAL.name(), random.nextBoolean() ? ProbeResult.AGENT_DOWN : ProbeResult.NOT_FOUND);
                site.reconcile(4);
                site.sync(copy);
                site.gossip.respondToProbes(ORIGINAL.name(), ProbeResult.RUNNING);
                site.reconcile(2);
                yield "the original restarts or pauses during an election";
            }
            default -> {
                site.list(copy, ALIVE);
                yield copy.name() + " is alive";
            }
        };
    }

    @ParameterizedTest(name = "{0}")
    @CsvSource({
        // Situation, new name, its address, old name in gossip, resulting owner
        "old name is still listed or has another port, new, 10.0.0.2, ALIVE, db",
        "old name is leaving, new, 10.0.0.2, LEAVING, db",
        "renamed in place, new, 10.0.0.2, FAILED, new",
        "renamed while the leader restarted, new, 10.0.0.2, , new",
        "only the case changes, DB, 10.0.0.9, , DB",
        "copy, new, 10.0.0.9, ALIVE, db",
        "copy is heard of first, new, 10.0.0.9, , db",
        "leader is renamed and moved, leader, 10.0.0.9, , leader"
    })
    void secondNameGetsTheNodeOnlyIfTheFirstCannotBeRunning(
            String situation, String name, String address, MembershipView.@Nullable State oldState, String owner) {
        for (boolean isByAgent : List.of(false, true)) {
            var site = new Site(/* isProtected= */ false);
            var second = new Agent(name, address);
            site.list(ORIGINAL, oldState);
            site.list(second, ALIVE);

            if (isByAgent) {
                assertThat(site.sync(second)).isEqualTo(owner.equals(name));
            } else {
                site.reconcile(1);
            }

            assertThat(site.owner())
                    .as("%s, by agent: %b", situation, isByAgent)
                    .isEqualTo(owner);
            assertThat(CatalogTable.instance(site.store.current(), owner, "web"))
                    .isNotNull();
            assertThat(site.sessions()).hasSize(1);
        }
    }

    @Test
    void leaderRenamesMovedNodeSoonAfterItsOldNameFails() {
        var site = new Site(/* isProtected= */ false);
        site.list(ORIGINAL, FAILED);
        site.list(new Agent("new", "10.0.0.9"), ALIVE);

        assertThat(site.reconcile(1)).isLessThanOrEqualTo(Duration.ofSeconds(1));
        site.reconcile(1);

        assertThat(site.owner()).isEqualTo("new");
        assertThat(CatalogTable.instance(site.store.current(), "new", "web")).isNotNull();
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void failedOriginalThatReturnsBeforeTheTakeoverKeepsItsNode(boolean isProtected) {
        var site = new Site(isProtected);
        var copy = new Agent("z", "10.0.0.9");
        site.list(ORIGINAL, FAILED);
        site.reconcile(1);
        site.list(ORIGINAL, ALIVE);
        site.list(copy, ALIVE);

        assertThat(site.sync(copy)).isFalse();
        site.reconcile(1);

        assertThat(site.owner()).isEqualTo("db");
    }

    @Test
    void firstAgentOfImportedNodeMayHaveAnotherNameAndAddress() {
        var site = new Site(/* isProtected= */ false);
        site.list(ORIGINAL, null);
        site.apply(new AwaitAgent("db"));

        assertThat(site.sync(new Agent("new", "10.0.0.9"))).isTrue();
    }

    /** A leader whose catalog has the original's node, with a service and a session. */
    private static final class Site {
        final FakeMembers gossip = new FakeMembers();
        final StateStore store = new StateStore(new StateWatches(_ -> {}));
        private final InlineClock clock = new InlineClock();
        private final ServerContext server;
        private LeaderTask reconciler;
        private long term;

        Site(boolean isProtected) {
            var config = ServerConfig.of(Path.of("unused"), builder -> {
                builder.nodeName = "leader";
                builder.reconnectTimeout = TestServer.RECONNECT_TIMEOUT;
                builder.acl = isProtected
                        ? AclConfig.enabledWith(DefaultPolicy.DENY).withTrustedMembers(true)
                        : AclConfig.OFF;
            });
            var fsm = new Fsm(store, clock, () -> {}, () -> {}, Assertions::fail, HeapMonitor.ofProcess());
            server = new ServerContext(
                    config,
                    store,
                    new LocalConsensus(fsm),
                    gossip,
                    /* client= */ null,
                    this::apply,
                    this::apply,
                    /* termProposer= */ null,
                    /* heapAdmission= */ null,
                    clock::millis,
                    clock,
                    Fsm.TABLES,
                    new ServerContext.Components());
            list(ORIGINAL, ALIVE);
            gossip.respondToProbes(ORIGINAL.name(), ProbeResult.RUNNING);
            elect();
            reconcile(5);
            sync(ORIGINAL);
            apply(new AclOp.BindNode(new NodeToken(ORIGINAL.name(), "digest")));
            var session =
                    new Session("s", "", "db", 0, Session.RELEASE, "", List.of(HealthCheck.SERF_HEALTH), null, 1, 1);
            apply(new PutSession(session));
        }

        void elect() {
            reconciler = new MemberHealthFeature().leaderTasks(server).getFirst();
            term++;
        }

        /** Runs the reconciler once per second, and returns the delay that its last run requested. */
        Duration reconcile(int runs) {
            Duration delay = Duration.ZERO;
            for (int i = 0; i < runs; i++) {
                clock.sleep(Duration.ofSeconds(1));
                delay = reconciler.run().apply(term);
            }
            return delay;
        }

        /** Sets an agent's state in the leader's member table, or removes it if the state is null. */
        void list(Agent agent, MembershipView.@Nullable State state) {
            if (state == null) {
                gossip.forget(agent.name());
            } else {
                gossip.put(agent.name(), agent.address(), 8300, state, ID);
            }
        }

        /** Registers a service as anti-entropy does, and returns whether the leader accepted it. */
        boolean sync(Agent agent) {
            var node = new Node(ID, agent.name(), agent.address(), "dc1", null, null, null, 0, 0);
            NodeService service = NodeService.of("web", "web", List.of(), null, 80);
            ServerRequest request = ServerRequest.of(
                            TestRoutes.named(AgentNodeEndpoint.REGISTER.name()), Credential.NONE)
                    .withBody(Json.write(CatalogRegistration.on(node, service, List.of(), false)));
            try {
                new AgentNodeEndpoint(server).register(store.current(), Authorizer.ALLOW_ALL, request);
                return true;
            } catch (ApiException e) {
                assertThat(e.kind()).isEqualTo(ApiException.Kind.NAME_RESERVED);
                return false;
            }
        }

        long index() {
            return store.current().index();
        }

        String owner() {
            return CatalogTable.nodeById(store.current(), ID).node();
        }

        List<SessionRow> sessions() {
            return List.copyOf(
                    store.current().table(SessionTable.SESSIONS).rows().values());
        }

        <R> R apply(Op<R> op) {
            // Only the first application reports the result, and only the second one invalidates sessions.
            R result = op.apply(new Tx(store.current(), index() + 1, 0));
            store.replace(Fsm.after(store.current(), index() + 1, 0, op));
            return result;
        }
    }

    private record PutSession(Session session) implements Op<Boolean> {
        @Override
        public Boolean apply(Tx tx) {
            tx.put(SessionTable.SESSIONS, new SessionRow(session, 0, 0));
            return true;
        }
    }

    private record AwaitAgent(String node) implements Op<Boolean> {
        @Override
        public Boolean apply(Tx tx) {
            tx.bumpIndex(IndexKeys.awaited(node));
            return true;
        }
    }
}
