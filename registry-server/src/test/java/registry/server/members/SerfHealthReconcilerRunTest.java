package registry.server.members;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static registry.common.identity.MembershipView.State.ALIVE;
import static registry.common.identity.MembershipView.State.FAILED;
import static registry.common.identity.MembershipView.State.LEFT;
import static registry.server.TestServer.RECONNECT_TIMEOUT;

import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.read.ListAppender;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.UUID;
import org.junit.jupiter.api.Assertions;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.slf4j.LoggerFactory;
import registry.api.ApiException;
import registry.api.CatalogDeregistration;
import registry.api.CatalogRegistration;
import registry.api.HealthCheck;
import registry.api.Node;
import registry.common.acl.DefaultPolicy;
import registry.common.identity.FailureTimeouts;
import registry.common.identity.MembershipView;
import registry.common.identity.MembershipView.ProbeResult;
import registry.common.os.HeapMonitor;
import registry.server.TestServer.FakeMembers;
import registry.server.acl.AclOp;
import registry.server.acl.NodeToken;
import registry.server.catalog.CatalogEndpoint;
import registry.server.catalog.CatalogTable;
import registry.server.catalog.IndexKeys;
import registry.server.catalog.RegistrationValidator;
import registry.server.catalog.SerfHealth;
import registry.server.config.AclConfig;
import registry.server.fsm.Fsm;
import registry.server.raft.LocalConsensus;
import registry.server.state.Op;
import registry.server.state.StateStore;
import registry.server.state.StateWatches;
import registry.server.state.Tx;

/**
 * Calls the reconciler one run at a time, to test its deadlines and the state that it keeps between runs.
 * {@link SerfHealthReconcilerTest} tests it as a task of a server.
 */
class SerfHealthReconcilerRunTest {
    private static final Duration SECOND = Duration.ofSeconds(1);

    private final InlineClock clock = new InlineClock();
    private final FakeMembers gossip = new FakeMembers();
    private final StateStore store = new StateStore(new StateWatches(_ -> {}));
    private final CatalogEndpoint catalog = new CatalogEndpoint(this::apply, new RegistrationValidator("dc1", _ -> ""));

    private SerfHealthReconciler reconciler;
    private long term = 1;
    private boolean hasQuorum = true;

    /** The writes of other clients, each of which follows the next write. */
    private final Queue<Runnable> concurrentWrites = new ArrayDeque<>();

    @BeforeEach
    void startTermWithLiveMember() {
        startTerm(FailureTimeouts.DEFAULT, RECONNECT_TIMEOUT);
    }

    private void startTerm(FailureTimeouts timeouts, Duration reconnectTimeout) {
        var fsm = new Fsm(store, clock, () -> {}, () -> {}, Assertions::fail, HeapMonitor.ofProcess());
        var acl = AclConfig.enabledWith(DefaultPolicy.DENY).withTrustedMembers(true);
        var consensus = new LocalConsensus(fsm);
        consensus.setClusterId("ours");
        var members = new CatalogMembers(gossip, store, consensus, acl, "n1", timeouts, clock);
        reconciler = new SerfHealthReconciler(store, catalog, members, "n1", reconnectTimeout, timeouts, clock);
        member("n2", 2, ALIVE);
        runAfter(Duration.ofDays(1));
    }

    @ParameterizedTest
    @CsvSource({"1999, passing, 1", "2000, critical, 0"})
    void probesFailedMemberOnlyAtTheStartOfATerm(int millis, String expected, int probes) {
        gossip.respondToProbes("n2", ProbeResult.RUNNING);
        member("n2", 2, FAILED);
        runAfter(Duration.ofMillis(millis));

        assertThat(health("n2")).isEqualTo(expected);
        assertThat(gossip.probes("n2")).isEqualTo(probes);
    }

    @ParameterizedTest
    @CsvSource({
        "5, NOT_FOUND, 6", "5, AGENT_DOWN, 10", "5, OTHER_CLUSTER, 60",
        "35, NOT_FOUND, 36", "35, AGENT_DOWN, 40", "120, OTHER_CLUSTER, 175"
    })
    void unknownNodeFailsWhenItsProbesTimeOut(int pause, ProbeResult result, int timeout) {
        startTerm(new FailureTimeouts(Duration.ofSeconds(pause)), RECONNECT_TIMEOUT);
        gossip.respondToProbes("n2", result);
        gossip.forget("n2");
        runEverySecond(timeout + 1);
        assertThat(health("n2")).isEqualTo("passing");

        runAfter(SECOND);
        assertThat(health("n2")).isEqualTo("critical");
    }

    @ParameterizedTest
    @CsvSource({"NOT_FOUND, 36", "AGENT_DOWN, 40", "OTHER_CLUSTER, 90", "RUNNING, 90"})
    void shortReconnectTimeoutDoesNotPreemptProbes(ProbeResult result, int timeout) {
        startTerm(new FailureTimeouts(Duration.ofSeconds(35)), SECOND);
        gossip.respondToProbes("n2", result);
        gossip.forget("n2");
        runEverySecond(timeout);
        assertThat(health("n2")).isEqualTo("passing");

        runEverySecond(3);
        assertThat(health("n2")).isEqualTo("absent");
    }

    @Test
    void toleratedPauseGivesMemberOfAnotherClusterLongerToFollowRestore() {
        startTerm(new FailureTimeouts(Duration.ofSeconds(35)), RECONNECT_TIMEOUT);
        gossip.put("n2", "10.0.0.2", 0, ALIVE, id(2), Map.of(MembershipView.CLUSTER_ID, "theirs"));
        runEverySecond(90);
        assertThat(health("n2")).isEqualTo("passing");

        runAfter(SECOND);
        assertThat(health("n2")).isEqualTo("absent");
    }

    @Test
    void newTermRestartsTheTimeoutsOfAnUnknownNode() {
        gossip.forget("n2");
        runEverySecond(5);
        term++;
        runEverySecond(7);
        assertThat(health("n2")).isEqualTo("passing");

        runAfter(RECONNECT_TIMEOUT.minusSeconds(7));
        assertThat(health("n2")).isEqualTo("critical");
        runAfter(SECOND);
        assertThat(health("n2")).isEqualTo("absent");
    }

    @ParameterizedTest
    @CsvSource({"1, false, absent", "2, false, critical", "1, true, critical"})
    void deregistersForgottenMemberOnlyIfItFailedInThisTermAndIsUnprotected(
            long nextTerm, boolean isProtected, String expected) {
        member("n2", 2, FAILED);
        runAfter(Duration.ofMinutes(1));
        term = nextTerm;
        if (isProtected) {
            protect("n2");
        }
        gossip.forget("n2");
        runAfter(SECOND);

        assertThat(health("n2")).isEqualTo(expected);
    }

    @ParameterizedTest
    @CsvSource({"FAILED", "LEFT"})
    void keepsExternalNodeThatTakesTheNameOfDepartedMemberDuringARun(MembershipView.State state) {
        member("n3", 3, ALIVE);
        runAfter(Duration.ofMinutes(1));
        // The run has listed both members when it deregisters n2.
        member("n2", 2, LEFT);
        member("n3", 3, state);
        concurrentWrites.add(() -> {
            catalog.remove(new CatalogDeregistration("", "n3", "", ""));
            var external = new Node("", "n3", "10.0.0.3", "dc1", null, null, null, 0, 0);
            catalog.add(CatalogRegistration.on(external, null, List.of(), false));
        });

        runAfter(SECOND);

        assertThat(CatalogTable.node(store.current(), "n3")).isNotNull();
        assertThat(health("n3")).isEqualTo("absent");
    }

    @Test
    void keepsForgottenNodeThatRegistersAgain() {
        member("n2", 2, FAILED);
        runAfter(Duration.ofMinutes(1));
        gossip.forget("n2");
        runAfter(SECOND);
        register("n2", id(2));
        runAfter(SECOND);

        assertThat(health("n2")).isEqualTo("passing");
    }

    @Test
    void renamesNodeBeforeItsForgottenNameIsDeregistered() {
        member("n2", 2, FAILED);
        runAfter(Duration.ofMinutes(1));
        long index = store.current().index();
        gossip.forget("n2");
        member("n3", 2, ALIVE);
        runAfter(SECOND);

        assertThat(health("n3")).isEqualTo("passing");
        assertThat(store.current().index()).isEqualTo(index + 1);
    }

    @ParameterizedTest
    @CsvSource({"3, ALIVE", "2, FAILED"})
    void otherMemberDoesNotHideAFailure(int nodeId, MembershipView.State state) {
        member("n2", 2, FAILED);
        member("n3", nodeId, state);
        runAfter(Duration.ofMinutes(1));

        assertThat(health("n2")).isEqualTo("critical");
    }

    @Test
    void memberWithTheIdOfAProtectedNodeDoesNotRetireAnotherNode() {
        member("n3", 3, ALIVE);
        runAfter(SECOND);
        protect("n3");
        member("n2", 3, ALIVE);
        runEverySecond(3);

        assertThat(health("n2")).isEqualTo("passing");
    }

    @Test
    void failedRunLeavesNoRegistrationForTheNextRun() {
        hasQuorum = false;
        member("a", 3, ALIVE);
        assertThatThrownBy(() -> runAfter(SECOND)).isInstanceOf(ApiException.class);
        // This deregistration fails before the registrations are proposed.
        member("n2", 2, LEFT);
        assertThatThrownBy(() -> runAfter(SECOND)).isInstanceOf(ApiException.class);

        hasQuorum = true;
        gossip.forget("a");
        runAfter(SECOND);

        assertThat(health("a")).isEqualTo("absent");
    }

    @Test
    void nodeWithoutIdIsProbedOnlyAfterAMinute() {
        register("agentless", "");
        register("agent", id(3));
        runEverySecond(60);
        assertThat(gossip.probes("agentless")).isZero();
        assertThat(health("agent")).isEqualTo("critical");

        runAfter(SECOND);
        assertThat(gossip.probes("agentless")).isOne();
    }

    @Test
    void nodeWithoutIdHasNoGracePeriodInANewTerm() {
        register("agentless", "");
        term++;
        runAfter(SECOND);

        assertThat(gossip.probes("agentless")).isOne();
    }

    @Test
    void importedNodeIsLeftAloneForTenMinutes() {
        register("imported", id(3));
        var tx = new Tx(store.current(), store.current().index() + 1, 0);
        tx.bumpIndex(IndexKeys.awaited("imported"));
        store.commit(tx);
        runEverySecond(600);
        assertThat(health("imported")).isEqualTo("passing");

        runAfter(SECOND);
        assertThat(health("imported")).isEqualTo("absent");
    }

    @Test
    void consulServiceFollowsTheRpcPort() {
        for (int port : List.of(8300, 9300)) {
            gossip.put("n2", "10.0.0.2", port, ALIVE, id(2));
            runAfter(SECOND);

            assertThat(CatalogTable.instance(store.current(), "n2", "consul")
                            .service()
                            .port())
                    .isEqualTo(port);
        }
    }

    @Test
    void warnsOfMemberWithNameOfExternalNodeOrIdOfLiveNode() {
        var external = new Node("", "external", "10.0.0.3", "dc1", null, null, null, 0, 0);
        catalog.add(CatalogRegistration.on(external, null, List.of(), false));
        member("external", 3, ALIVE);
        member("copy", 2, ALIVE);

        assertThat(warningsOfRunAfter(SECOND))
                .anyMatch(warning -> warning.matches(".*node=external .*an external node.*"))
                .anyMatch(warning -> warning.matches(".*node=copy .*belongs to node n2.*"));
    }

    @ParameterizedTest
    @CsvSource({"4, 10.0.0.2, registry force-leave guarded", "3, 10.0.0.9, at a different address"})
    void warnsOfMemberThatContradictsProtectedNodeOnceConfirmed(int nodeId, String address, String advice) {
        register("guarded", id(3));
        protect("guarded");
        gossip.put("guarded", address, 0, ALIVE, id(nodeId));

        assertThat(warningsOfRunAfter(SECOND)).noneMatch(warning -> warning.contains("node=guarded"));
        assertThat(warningsOfRunAfter(CatalogMembers.CONFIRMATION_DELAY))
                .anyMatch(warning -> warning.contains("node=guarded") && warning.contains(advice));
    }

    private List<String> warningsOfRunAfter(Duration delay) {
        var log = (Logger) LoggerFactory.getLogger(CatalogMembers.class);
        var events = new ListAppender<ILoggingEvent>();
        events.start();
        log.addAppender(events);
        try {
            runAfter(delay);
        } finally {
            log.detachAppender(events);
        }
        return events.list.stream().map(ILoggingEvent::getFormattedMessage).toList();
    }

    private void runAfter(Duration delay) {
        clock.sleep(delay);
        reconciler.run(term);
    }

    private void runEverySecond(int runs) {
        for (int i = 0; i < runs; i++) {
            runAfter(SECOND);
        }
    }

    private static String id(int number) {
        return new UUID(1, number).toString();
    }

    private void member(String name, int nodeId, MembershipView.State state) {
        gossip.put(name, "10.0.0.2", 0, state, id(nodeId));
    }

    private void register(String name, String id) {
        var node = new Node(id, name, "10.0.0.2", "dc1", null, null, null, 0, 0);
        catalog.add(CatalogRegistration.on(node, null, List.of(SerfHealth.passing(name)), false));
    }

    private void protect(String name) {
        apply(new AclOp.BindNode(new NodeToken(name, "digest")));
    }

    private String health(String name) {
        HealthCheck check = CatalogTable.check(store.current(), name, HealthCheck.SERF_HEALTH);
        return check == null ? "absent" : check.status();
    }

    private <R> R apply(Op<R> op) {
        if (!hasQuorum) {
            throw ApiException.noLeader();
        }
        var tx = new Tx(store.current(), store.current().index() + 1, 0);
        R result = op.apply(tx);
        store.commit(tx);
        if (!concurrentWrites.isEmpty()) {
            concurrentWrites.remove().run();
        }
        return result;
    }
}
