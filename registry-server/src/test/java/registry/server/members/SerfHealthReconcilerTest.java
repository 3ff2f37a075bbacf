package registry.server.members;

import static org.assertj.core.api.Assertions.assertThat;
import static registry.testsupport.Waits.awaitWakeUp;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.common.identity.MembershipView;
import registry.common.identity.MembershipView.ProbeResult;
import registry.server.TestServer;
import registry.server.acl.AclTables;

class SerfHealthReconcilerTest {
    private static final String NODE_ID = "11111111-2222-3333-4444-555555555501";

    @AutoClose
    private final TestServer test = new TestServer();

    @BeforeEach
    void registerServer() {
        test.members.put("n1", "127.0.0.1", 8300, MembershipView.State.ALIVE);
        awaitWakeUp().until(() -> health("n1").contains("\"passing\""));
    }

    private String health(String node) {
        return test.text("GET /v1/health/node/", node);
    }

    /**
     * Deposes the leader and waits until no task of its term is running. Such a task would act on changes that are
     * meant for the next term. The leader loop fails blocked queries after its last task has returned.
     */
    private void deposeAndAwaitEndOfTasks() {
        test.put("unchanged", "");
        var blocked = test.startBlockingQuery("GET /v1/kv/", "unchanged", test.consensus.index());
        assertThat(blocked).isNotDone();
        test.consensus.depose();
        awaitWakeUp().until(blocked::isCompletedExceptionally);
    }

    @Test
    void registersServerWithSerfHealthAndConsulService() {
        assertThat(health("n1"))
                .contains(
                        "\"CheckID\":\"serfHealth\",\"Name\":\"Serf Health Status\",\"Status\":\"passing\"",
                        "\"Output\":\"Agent alive and reachable\"");
        assertThat(test.text("GET /v1/catalog/node/", "n1"))
                .contains(
                        "\"consul\":{\"ID\":\"consul\",\"Service\":\"consul\",\"Tags\":[],\"Address\":\"\",\"Meta\":{\"non_voter\":\"false\",\"raft_version\":\"3\",\"read_replica\":\"false\",\"serf_protocol_current\":\"2\",\"serf_protocol_max\":\"5\",\"serf_protocol_min\":\"1\",\"version\":\"1.9.8\"},\"Port\":8300");
    }

    @Test
    void marksFailedMemberCriticalUntilItRecovers() {
        test.members.put("n2", "10.0.0.2", 0, MembershipView.State.ALIVE);
        awaitWakeUp().until(() -> health("n2").contains("\"passing\""));
        test.members.put("n2", "10.0.0.2", 0, MembershipView.State.FAILED);
        awaitWakeUp().until(() -> health("n2").contains("\"Status\":\"critical\""));
        assertThat(health("n2")).contains("\"Output\":\"Agent not live or unreachable\"");
        test.members.put("n2", "10.0.0.2", 0, MembershipView.State.ALIVE);
        awaitWakeUp().until(() -> health("n2").contains("\"passing\""));
        assertThat(test.text("GET /v1/catalog/services", "")).isEqualTo("{\"consul\":[]}");
    }

    @Test
    void deregistersConsulServiceOfServerThatBecameClient() {
        test.register("""
                {"Node":"n3","Address":"10.0.0.3","Service":{"Service":"consul"}}\
                """);
        test.members.put("n3", "10.0.0.3", 0, MembershipView.State.ALIVE);
        test.members.put("n2", "10.0.0.2", 8300, MembershipView.State.ALIVE);
        awaitWakeUp()
                .until(() -> test.text("GET /v1/catalog/service/", "consul").contains("\"n2\""));

        test.members.put("n2", "10.0.0.2", 0, MembershipView.State.ALIVE);

        awaitWakeUp()
                .until(() -> !test.text("GET /v1/catalog/service/", "consul").contains("\"n2\""));
        assertThat(test.text("GET /v1/catalog/service/", "consul")).contains("\"n1\"", "\"n3\"");
    }

    @Test
    void deregistersMemberThatLeft() {
        test.members.put("n2", "10.0.0.2", 0, MembershipView.State.ALIVE);
        awaitWakeUp().until(() -> health("n2").contains("\"passing\""));
        test.members.put("n2", "10.0.0.2", 0, MembershipView.State.LEFT);
        awaitWakeUp().until(() -> test.text("GET /v1/catalog/node/", "n2").equals("null"));
        test.members.put("n1", "127.0.0.1", 8300, MembershipView.State.LEFT);
        test.members.put("n3", "10.0.0.3", 0, MembershipView.State.ALIVE);
        awaitWakeUp().until(() -> health("n3").contains("\"passing\""));
        assertThat(test.text("GET /v1/catalog/node/", "n1")).isNotEqualTo("null");
    }

    @Test
    void preservesTaggedAddressesAndMetadata() {
        test.register("""
                {"Node":"n2","Address":"10.0.0.2","TaggedAddresses":{"lan":"10.0.0.2"},
                 "NodeMeta":{"os":"linux"}}\
                """);
        test.members.put("n2", "10.0.0.2", 0, MembershipView.State.ALIVE);
        awaitWakeUp().until(() -> health("n2").contains("\"passing\""));
        test.members.put("n2", "10.0.0.99", 0, MembershipView.State.ALIVE);
        awaitWakeUp().until(() -> test.text("GET /v1/catalog/node/", "n2").contains("10.0.0.99"));
        assertThat(test.text("GET /v1/catalog/node/", "n2"))
                .contains("\"TaggedAddresses\":{\"lan\":\"10.0.0.2\"},\"Meta\":{\"os\":\"linux\"}");
    }

    @Test
    void proposesNothingForUnchangedMember() {
        long index = test.consensus.index();
        test.members.put("n1", "127.0.0.1", 8300, MembershipView.State.ALIVE);
        test.members.put("n2", "10.0.0.2", 0, MembershipView.State.ALIVE);
        awaitWakeUp().until(() -> health("n2").contains("\"passing\""));
        assertThat(test.consensus.index()).isEqualTo(index + 1);
    }

    /** Starts a new Raft term in which node n2 is passing in the catalog but unknown to gossip. */
    private void restartWithoutMember(ProbeResult probeResult) {
        test.members.put("n2", "10.0.0.2", 0, MembershipView.State.ALIVE, NODE_ID);
        awaitWakeUp().until(() -> health("n2").contains("\"passing\""));
        deposeAndAwaitEndOfTasks();
        test.members.forget("n2");
        test.members.respondToProbes("n2", probeResult);
        test.consensus.elect();
        awaitWakeUp().until(() -> test.members.probes("n2") > 0);
    }

    /** Advances the clock and waits until the leader has started another probe of n2. */
    private void advanceClockAndAwaitProbe(int seconds) {
        int before = test.members.probes("n2");
        advanceClock(Duration.ofSeconds(seconds));
        awaitWakeUp().until(() -> test.members.probes("n2") > before);
    }

    @ParameterizedTest
    @CsvSource({"NOT_FOUND, 6", "AGENT_DOWN, 10", "OTHER_CLUSTER, 60"})
    void unknownNodeTurnsCriticalWhenProbesTimeOutAndIsRemovedLater(ProbeResult result, int timeout) {
        restartWithoutMember(result);
        advanceClockAndAwaitProbe(timeout - 1);
        assertThat(health("n2")).contains("\"passing\"");

        advanceClockAndAwaitProbe(1);

        awaitWakeUp().until(() -> health("n2").contains("\"critical\""));
        advanceClock(TestServer.RECONNECT_TIMEOUT);
        awaitWakeUp().until(() -> test.text("GET /v1/catalog/node/", "n2").equals("null"));
    }

    @Test
    void unknownNodeStaysPassingWhileItResponds() {
        restartWithoutMember(ProbeResult.RUNNING);
        advanceClockAndAwaitProbe(600);
        test.members.respondToProbes("n2", ProbeResult.NOT_FOUND);
        advanceClockAndAwaitProbe(600);
        test.members.respondToProbes("n2", ProbeResult.RUNNING);
        advanceClockAndAwaitProbe(600);
        advanceClockAndAwaitProbe(600);
        assertThat(health("n2")).contains("\"passing\"");
    }

    /**
     * A server that was partitioned may still list the other members as failed or left. If it becomes the leader, it
     * must probe such a member before it changes the member's entry in the catalog.
     */
    @ParameterizedTest
    @EnumSource(names = {"FAILED", "LEFT"})
    void newLeaderIgnoresOutdatedRecordOfMemberThatResponds(MembershipView.State outdated) {
        test.members.put("n2", "10.0.0.2", 0, MembershipView.State.ALIVE, NODE_ID);
        awaitWakeUp().until(() -> health("n2").contains("\"passing\""));
        deposeAndAwaitEndOfTasks();
        test.members.put("n2", "10.0.0.2", 0, outdated, NODE_ID);
        test.members.respondToProbes("n2", ProbeResult.RUNNING);

        test.consensus.elect();

        awaitWakeUp().until(() -> test.members.probes("n2") > 0);
        advanceClockAndAwaitProbe(60);
        assertThat(health("n2")).contains("\"passing\"");
        test.members.respondToProbes("n2", ProbeResult.NOT_FOUND);
        advanceClockAndAwaitProbe(1);
        awaitWakeUp().until(() -> !health("n2").contains("\"passing\""));
    }

    /**
     * An agent can register without being a gossip member, for example after {@code force-leave -prune}. Its failure
     * must still be detected.
     */
    @Test
    void nodeThatItsAgentRegistersOutsideOfGossipTurnsCriticalWhenAgentDies() {
        test.registerAsAgent("""
                {"Node":"n2","Address":"10.0.0.2","ID":"%s","Service":{"ID":"web","Service":"web"}}\
                """.formatted(NODE_ID));
        awaitWakeUp().until(() -> test.members.probes("n2") > 0);

        advanceClockAndAwaitProbe(6);

        awaitWakeUp().until(() -> test.text("GET /v1/health/service/", "web").contains("\"critical\""));
    }

    @Test
    void externalNodeWithIdGetsNoSerfHealth() {
        test.register("{\"Node\":\"n2\",\"Address\":\"10.0.0.2\",\"ID\":\"%s\"}".formatted(NODE_ID));
        assertThat(health("n2")).isEqualTo("[]");
    }

    @Test
    void deregistersFailedMemberThatGossipReaps() {
        test.members.put("n2", "10.0.0.2", 0, MembershipView.State.ALIVE);
        awaitWakeUp().until(() -> health("n2").contains("\"passing\""));
        test.members.put("n2", "10.0.0.2", 0, MembershipView.State.FAILED);
        awaitWakeUp().until(() -> health("n2").contains("\"critical\""));
        test.members.forget("n2");
        awaitWakeUp().until(() -> test.text("GET /v1/catalog/node/", "n2").equals("null"));
    }

    @ParameterizedTest
    @ValueSource(strings = {"FAILED", "LEFT", "reaped"})
    void keepsExternalNodeThatTakesTheNameOfFailedMember(String gossipState) {
        test.members.put("n2", "10.0.0.2", 0, MembershipView.State.ALIVE, NODE_ID);
        awaitWakeUp().until(() -> health("n2").contains("\"passing\""));
        test.members.put("n2", "10.0.0.2", 0, MembershipView.State.FAILED, NODE_ID);
        awaitWakeUp().until(() -> health("n2").contains("\"critical\""));

        test.deregister("{\"Node\":\"n2\"}");
        test.register("""
                {"Node":"n2","Address":"10.0.0.2","Service":{"Service":"db"}}\
                """);
        if (gossipState.equals("reaped")) {
            test.members.forget("n2");
        } else {
            test.members.put("n2", "10.0.0.2", 0, MembershipView.State.valueOf(gossipState), NODE_ID);
        }
        // The second registration shows that the run that made the first one has finished.
        for (String node : List.of("n3", "n4")) {
            test.members.put(node, "10.0.0.3", 0, MembershipView.State.ALIVE);
            awaitWakeUp().until(() -> health(node).contains("\"passing\""));
        }

        assertThat(test.text("GET /v1/catalog/service/", "db")).contains("\"n2\"");
    }

    private void advanceClock(Duration time) {
        test.nanos.addAndGet(time.toNanos());
        test.members.put("n4", "10.0.0.4", 0, MembershipView.State.LEAVING);
    }

    @Test
    void reconcilesOnlyOnLeader() {
        deposeAndAwaitEndOfTasks();
        long index = test.consensus.index();
        test.members.put("n2", "10.0.0.2", 0, MembershipView.State.ALIVE);
        assertThat(test.consensus.index()).isEqualTo(index);
        test.consensus.elect();
        awaitWakeUp().until(() -> health("n2").contains("\"passing\""));
    }

    @Test
    void rejectedMemberDoesNotBlockOthers() {
        test.members.put("n2", "", 0, MembershipView.State.ALIVE);
        test.members.put("n3", "10.0.0.3", 0, MembershipView.State.ALIVE);
        awaitWakeUp().until(() -> health("n3").contains("\"passing\""));
        assertThat(test.text("GET /v1/catalog/node/", "n2")).isEqualTo("null");
    }

    /** A separate deregistration could delete the node that the new agent has just registered. */
    @Test
    void replacesFailedNodeWithOneCommand() {
        test.members.put("n2", "10.0.0.2", 0, MembershipView.State.ALIVE, NODE_ID);
        awaitWakeUp().until(() -> health("n2").contains("\"passing\""));
        test.members.put("n2", "10.0.0.2", 0, MembershipView.State.FAILED, NODE_ID);
        awaitWakeUp().until(() -> health("n2").contains("\"critical\""));
        long index = test.consensus.index();

        String fresh = "11111111-2222-3333-4444-555555555599";
        test.members.put("n2", "10.0.0.2", 0, MembershipView.State.ALIVE, fresh);

        awaitWakeUp().until(() -> test.text("GET /v1/catalog/node/", "n2").contains(fresh));
        assertThat(test.consensus.index()).isEqualTo(index + 1);
    }

    /** Gossip lists the newcomer as soon as the node's agent has been silent for two seconds. */
    @Test
    void agentAtAnotherAddressReplacesPassingNodeOnlyWhenProbesTimeOut() {
        test.members.put("n2", "10.0.0.2", 0, MembershipView.State.ALIVE, NODE_ID);
        awaitWakeUp().until(() -> health("n2").contains("\"passing\""));
        String fresh = "11111111-2222-3333-4444-555555555599";
        test.members.put("n2", "10.0.0.9", 0, MembershipView.State.ALIVE, fresh);
        awaitWakeUp().until(() -> test.members.probes("n2") > 0);
        advanceClockAndAwaitProbe(5);
        assertThat(test.text("GET /v1/catalog/node/", "n2")).contains(NODE_ID);
        assertThat(health("n2")).contains("\"passing\"");

        advanceClockAndAwaitProbe(1);

        awaitWakeUp().until(() -> test.text("GET /v1/catalog/node/", "n2").contains(fresh));
    }

    /**
     * A stale node ID in the catalog must be replaced with the member's ID. IDs become stale if hosts are reinstalled
     * and an earlier snapshot is then restored. The members inherit no services.
     */
    @Test
    void replacesStaleNodeIdWithMemberId() {
        String first = "11111111-2222-3333-4444-555555555502";
        String second = "11111111-2222-3333-4444-555555555503";
        for (String each : new String[] {"n2 " + first, "n3 " + second}) {
            test.register("""
                    {"Node":"%s","Address":"10.0.0.2","ID":"%s","Checks":[{"CheckID":"serfHealth","Status":"passing"}],
                     "Service":{"ID":"web","Service":"web"}}\
                    """.formatted((Object[]) each.split(" ")));
        }
        // One member has a new ID. The other has an ID that previously belonged to a node with a different name.
        String fresh = "11111111-2222-3333-4444-555555555599";
        test.members.put("n2", "10.0.0.2", 0, MembershipView.State.ALIVE, fresh);
        awaitWakeUp().until(() -> test.text("GET /v1/catalog/node/", "n2").contains(fresh));
        test.members.put("n3", "10.0.0.2", 0, MembershipView.State.ALIVE, first);
        awaitWakeUp().until(() -> test.text("GET /v1/catalog/node/", "n3").contains(first));
        for (String node : new String[] {"n2", "n3"}) {
            awaitWakeUp().until(() -> health(node).contains("\"passing\""));
            assertThat(test.text("GET /v1/catalog/node/", node)).doesNotContain("\"web\"");
        }
    }

    /** ACLs are disabled, so only the node token distinguishes the two installations. */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void reinstalledAgentWithTheSameNodeIdInheritsNothing(boolean hasFailed) {
        announce("10.0.0.2", MembershipView.State.ALIVE, "first");
        awaitWakeUp().until(() -> AclTables.boundTo(test.state(), "n2") != null);
        test.register("""
                {"Node":"n2","SkipNodeUpdate":true,"Service":{"Service":"web"}}\
                """);
        test.write("PUT /v1/session/create", "", Map.of("Node", "n2", "NodeChecks", List.of()));
        if (hasFailed) {
            announce("10.0.0.2", MembershipView.State.FAILED, "first");
            awaitWakeUp().until(() -> health("n2").contains("\"critical\""));
        }

        announce("10.0.0.2", MembershipView.State.ALIVE, "second");

        awaitWakeUp().until(() -> test.text("GET /v1/catalog/service/", "web").equals("[]"));
        awaitWakeUp().until(() -> health("n2").contains("\"passing\""));
        assertThat(test.text("GET /v1/session/node/", "n2")).isEqualTo("[]");
    }

    @Test
    void withoutAclsGossipMovesAndRenamesNodeThatHasNodeToken() {
        announce("10.0.0.2", MembershipView.State.ALIVE, "first");
        awaitWakeUp().until(() -> AclTables.boundTo(test.state(), "n2") != null);

        announce("10.0.0.9", MembershipView.State.ALIVE, "first");
        awaitWakeUp().until(() -> test.text("GET /v1/catalog/node/", "n2").contains("10.0.0.9"));

        test.members.forget("n2");
        test.members.put(
                "n3", "10.0.0.9", 0, MembershipView.State.ALIVE, NODE_ID, Map.of(MembershipView.NODE_TOKEN, "first"));
        awaitWakeUp().until(() -> health("n3").contains("\"passing\""));
        assertThat(test.text("GET /v1/catalog/node/", "n2")).isEqualTo("null");
    }

    /** Gossip marks the old name as failed in the same step in which it learns the new one. */
    @Test
    void renamesRestartedNodeWithoutMarkingItCritical() {
        test.members.put("n2", "10.0.0.2", 0, MembershipView.State.ALIVE, NODE_ID);
        awaitWakeUp().until(() -> health("n2").contains("\"passing\""));
        test.write("PUT /v1/session/create", "", Map.of("Node", "n2", "NodeChecks", List.of("serfHealth")));

        synchronized (test.members) {
            // At the start of a term, the leader would wait for a probe.
            advanceClock(Duration.ofMinutes(1));
            test.members.put("n2", "10.0.0.2", 0, MembershipView.State.FAILED, NODE_ID);
            test.members.put("n3", "10.0.0.2", 0, MembershipView.State.ALIVE, NODE_ID);
        }

        awaitWakeUp().until(() -> !health("n2").contains("\"passing\""));
        test.members.put("n5", "10.0.0.5", 0, MembershipView.State.ALIVE);
        awaitWakeUp().until(() -> health("n5").contains("\"passing\""));
        assertThat(health("n3")).contains("\"passing\"");
        assertThat(test.list("GET /v1/session/list", "", "Node")).containsExactly("n3");
    }

    private void announce(String address, MembershipView.State state, String tokenDigest) {
        test.members.put("n2", address, 0, state, NODE_ID, Map.of(MembershipView.NODE_TOKEN, tokenDigest));
    }
}
