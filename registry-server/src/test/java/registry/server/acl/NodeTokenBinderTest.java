package registry.server.acl;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.awaitWakeUp;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.UUID;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;
import registry.api.ApiException;
import registry.api.HealthCheck;
import registry.api.json.Json;
import registry.common.acl.Authorizer;
import registry.common.acl.DefaultPolicy;
import registry.common.identity.MembershipView;
import registry.common.task.Clock;
import registry.rpc.Credential;
import registry.rpc.RequestId;
import registry.rpc.ServerRequest;
import registry.rpc.WriteContext;
import registry.server.TestServer;
import registry.server.catalog.CatalogTable;
import registry.server.config.AclConfig;
import registry.server.members.AgentNodeEndpoint;
import registry.server.members.CatalogMembers;

/** Tests how the leader binds node tokens to nodes. Each agent announces the digest of its node token in gossip. */
class NodeTokenBinderTest {
    private static final String WEB = "aaaaaaaa-1111-2222-3333-444444444401";
    private static final String ANOTHER = "aaaaaaaa-1111-2222-3333-444444444402";
    private static final String EXTERNAL_NODE =
            "{\"Node\": \"db\", \"ID\": \"%s\", \"Address\": \"10.0.0.5\"}".formatted(ANOTHER);

    @TempDir
    Path dataDir;

    @AutoClose
    private TestServer test;

    private int rounds;

    @BeforeEach
    void bindFirstToken() {
        test = new TestServer(
                dataDir,
                AclConfig.enabledWith(DefaultPolicy.DENY)
                        .withInitialManagement("root")
                        .withTrustedMembers(true));
        announce("web", WEB, "first");
        awaitBound("web", "first");
    }

    private void announce(String node, String id, String secret) {
        member(
                node,
                id,
                MembershipView.State.ALIVE,
                Map.of(StateTokenResolver.NODE_METADATA_KEY, StateTokenResolver.digest(secret)));
    }

    private void member(String node, String id, MembershipView.State state, Map<String, String> metadata) {
        test.members.put(node, "10.0.0.1", 0, state, id, metadata);
    }

    private void awaitBound(String node, String secret) {
        awaitWakeUp().until(() -> StateTokenResolver.digest(secret).equals(AclTables.boundTo(test.state(), node)));
    }

    private boolean writes(String secret, String node) {
        return test.as(secret).register("""
                                {"Node": "%s", "SkipNodeUpdate": true, "Checks": [{"Name": "disk"}]}
                                """.formatted(node));
    }

    private void assertDenied(String secret, String node) {
        assertThatThrownBy(() -> writes(secret, node))
                .isInstanceOf(ApiException.class)
                .hasMessageContaining("Permission denied");
    }

    private void deregister(String node) {
        test.as("root").deregister("{\"Node\": \"" + node + "\"}");
    }

    @Test
    void deniesOtherSecretUntilNodeIsDeregistered() {
        assertThat(writes("first", "web")).isTrue();

        announce("web", WEB, "second");
        assertDenied("second", "web");

        deregister("web");
        awaitBound("web", "second");
        assertThat(writes("second", "web")).isTrue();
        announce("web", WEB, "first");
        assertDenied("first", "web");
    }

    @ParameterizedTest
    @EnumSource(names = {"ALIVE", "LEAVING", "FAILED", "LEFT"})
    void forgedMemberCannotTakeOverOrRemoveExternalNode(MembershipView.State state) {
        test.as("root").register("{\"Node\": \"db\", \"Address\": \"10.0.0.5\"}");
        member("db", ANOTHER, state, Map.of(StateTokenResolver.NODE_METADATA_KEY, StateTokenResolver.digest("forged")));
        awaitReconciliation();

        assertThatThrownBy(() -> writes("forged", "db"))
                .hasMessageMatching("(?s).*(Permission denied|ACL not found).*");
        assertThat(CatalogTable.node(test.state(), "db").address()).isEqualTo("10.0.0.5");
        assertThat(CatalogTable.check(test.state(), "db", HealthCheck.SERF_HEALTH))
                .isNull();
    }

    @ParameterizedTest
    @EnumSource(names = {"ALIVE", "LEAVING", "FAILED", "LEFT"})
    void knowingTheIdOfExternalNodeGrantsNothing(MembershipView.State state) {
        test.as("root").register(EXTERNAL_NODE);
        member("db", ANOTHER, state, Map.of(StateTokenResolver.NODE_METADATA_KEY, StateTokenResolver.digest("forged")));
        awaitReconciliation();

        assertThatThrownBy(() -> writes("forged", "db"))
                .hasMessageMatching("(?s).*(Permission denied|ACL not found).*");
        assertThatThrownBy(() -> test.as("forged").registerAsAgent(EXTERNAL_NODE))
                .hasMessageMatching("(?s).*(Permission denied|ACL not found).*");
        assertThat(CatalogTable.node(test.state(), "db").address()).isEqualTo("10.0.0.5");
        assertThat(CatalogTable.hasSerfHealth(test.state(), "db")).isFalse();
    }

    @Test
    void agentWithServiceWriteCannotTakeOverExternalNode() {
        test.as("root").register(EXTERNAL_NODE);
        var grants = Map.of("ServiceIdentities", List.of(Map.of("ServiceName", "api")));
        String secret = test.as("root")
                .write("PUT /v1/acl/token", "", grants)
                .path("SecretID")
                .asString();
        String unchanged = EXTERNAL_NODE.replace("}", ", \"Service\": {\"Service\": \"api\"}}");
        assertThat(test.as(secret).register(unchanged)).isTrue();

        assertThatThrownBy(() -> test.as(secret).registerAsAgent(unchanged)).hasMessageContaining("Permission denied");
        assertThat(CatalogTable.hasSerfHealth(test.state(), "db")).isFalse();
    }

    @Test
    void agentWithNodeWriteTakesOverExternalNode() {
        test.as("root").register(EXTERNAL_NODE);
        announce("db", ANOTHER, "second");
        awaitReconciliation();

        test.as("root").registerAsAgent(EXTERNAL_NODE);
        awaitBound("db", "second");
    }

    @Test
    void forgedMemberCannotRenameExternalNodeById() {
        test.as("root").register(EXTERNAL_NODE);
        announce("invented", ANOTHER, "forged");
        awaitReconciliation();

        assertThat(CatalogTable.node(test.state(), "db")).isNotNull();
    }

    @Test
    void onlyTheAgentsTokenMovesBoundNode() {
        test.members.put(
                "web",
                "10.6.6.6",
                0,
                MembershipView.State.ALIVE,
                WEB,
                Map.of(StateTokenResolver.NODE_METADATA_KEY, StateTokenResolver.digest("first")));
        awaitWakeUp().until(() -> {
            test.nanos.addAndGet(CatalogMembers.CONFIRMATION_DELAY.toNanos());
            return serfHealth("web").equals(HealthCheck.CRITICAL);
        });
        assertThat(CatalogTable.node(test.state(), "web").address()).isEqualTo("10.0.0.1");

        test.as("first").register("{\"Node\": \"web\", \"ID\": \"%s\", \"Address\": \"10.6.6.6\"}".formatted(WEB));
        awaitWakeUp().until(() -> serfHealth("web").equals(HealthCheck.PASSING));
    }

    @Test
    @Tag("verify")
    void noGossipRemovesOrReplacesProtectedNode() {
        assertThat(writes("first", "web")).isTrue();
        test.consensus.setClusterId("ours");
        var node = CatalogTable.node(test.state(), "web");
        var random = new Random(Long.getLong("registry.seed", 1));
        for (int step = 0; step < 200; step++) {
            test.members.respondToProbes("web", pick(random, MembershipView.ProbeResult.values()));
            if (random.nextInt(5) == 0) {
                test.members.forget("web"); // A forged prune.
            } else {
                test.members.put(
                        pick(random, "web", "web", "evil"),
                        pick(random, "10.0.0.1", "10.6.6.6"),
                        0,
                        random.nextBoolean() ? MembershipView.State.ALIVE : pick(random, MembershipView.State.values()),
                        pick(random, WEB, ANOTHER, ""),
                        Map.of(
                                MembershipView.NODE_TOKEN,
                                StateTokenResolver.digest(pick(random, "first", "forged")),
                                MembershipView.CLUSTER_ID,
                                pick(random, "", "ours", "theirs")));
            }
            for (int round = 0; round < 3; round++) {
                advance(Duration.ofSeconds(40));
            }

            assertThat(CatalogTable.node(test.state(), "web"))
                    .as("step %d", step)
                    .isEqualTo(node);
            assertThat(AclTables.boundTo(test.state(), "web")).isEqualTo(StateTokenResolver.digest("first"));
            assertThat(CatalogTable.check(test.state(), "web", "disk")).isNotNull();
        }
    }

    @SafeVarargs
    private static <T> T pick(Random random, T... values) {
        return values[random.nextInt(values.length)];
    }

    /** Advances the clock, and waits until the leader has reconciled all members. */
    private void advance(Duration time) {
        test.nanos.addAndGet(time.toNanos());
        String address = "10.1.0." + ++rounds % 200;
        test.members.put("zz-clock", address, 0, MembershipView.State.ALIVE);
        awaitWakeUp()
                .pollInterval(Duration.ofMillis(1))
                .ignoreExceptions()
                .until(() ->
                        CatalogTable.node(test.state(), "zz-clock").address().equals(address));
    }

    @Test
    void protectedNodeThatSeemsToLeaveIsCriticalUntilReconnectTimeout() {
        member("web", WEB, MembershipView.State.LEFT, Map.of());
        awaitWakeUp().until(() -> serfHealth("web").equals(HealthCheck.CRITICAL));
        advance(TestServer.RECONNECT_TIMEOUT.dividedBy(2));
        test.members.forget("web");
        advance(Duration.ZERO);
        assertThat(serfHealth("web")).isEqualTo(HealthCheck.CRITICAL);

        advance(TestServer.RECONNECT_TIMEOUT.dividedBy(2));

        awaitWakeUp().until(() -> CatalogTable.node(test.state(), "web") == null);
    }

    @ParameterizedTest
    @CsvSource({WEB + ", true", WEB + ", false", ANOTHER + ", true", ANOTHER + ", false"})
    void newInstallationNeedsNodeWriteOrAnOperator(String id, boolean hasToken) {
        assertThat(writes("first", "web")).isTrue();
        announce("web", id, "second");
        awaitWakeUp().until(() -> {
            advance(CatalogMembers.CONFIRMATION_DELAY);
            return serfHealth("web").equals(HealthCheck.CRITICAL);
        });
        var register = ServerRequest.of(
                        AgentNodeEndpoint.REGISTER, Credential.NONE, StateTokenResolver.digest("second"))
                .withBody(Json.write(Map.of("Node", "web", "ID", id, "Address", "10.0.0.1")));
        assertThatThrownBy(() -> send("second", register))
                .hasFieldOrPropertyWithValue("kind", ApiException.Kind.NAME_RESERVED)
                .hasMessageEndingWith("registry force-leave web");
        assertThatThrownBy(() -> send("second", leave(WEB))).hasMessageContaining("Permission denied");

        send("root", hasToken ? register : ServerRequest.of(AgentNodeEndpoint.FORCE_LEAVE, Credential.NONE, "web"));

        awaitBound("web", "second");
        awaitWakeUp().until(() -> serfHealth("web").equals(HealthCheck.PASSING));
        assertThat(CatalogTable.check(test.state(), "web", "disk")).isNull();
    }

    @Test
    void retryRegistersNewInstallationIfTheFirstAttemptOnlyRemovedItsPredecessor() throws Exception {
        announce("web", WEB, "second");
        awaitWakeUp().until(() -> {
            advance(CatalogMembers.CONFIRMATION_DELAY);
            return serfHealth("web").equals(HealthCheck.CRITICAL);
        });
        var register = ServerRequest.of(
                        AgentNodeEndpoint.REGISTER, new Credential.Token("root"), StateTokenResolver.digest("second"))
                .withBody(Json.write(
                        Map.of("Node", "web", "ID", WEB, "Address", "10.0.0.1", "Service", Map.of("Service", "api"))));
        var id = new RequestId("agent", 1, 1);

        test.consensus.stall();
        var first = new TestServer.Pending(() -> WriteContext.as(id, () -> test.server.call(register)));
        test.consensus.depose();
        test.consensus.resume();
        assertThatThrownBy(() -> TestServer.get(first)).hasMessageContaining("No cluster leader");
        test.consensus.elect();
        WriteContext.as(id.asRetry(), () -> test.server.call(register));

        assertThat(CatalogTable.instance(test.state(), "web", "api")).isNotNull();
    }

    @Test
    void installationWithAnotherIdReplacesItsPredecessorInOneWrite() {
        announce("web", ANOTHER, "second");
        awaitWakeUp().until(() -> {
            advance(CatalogMembers.CONFIRMATION_DELAY);
            return serfHealth("web").equals(HealthCheck.CRITICAL);
        });
        var register = ServerRequest.of(
                        AgentNodeEndpoint.REGISTER, new Credential.Token("root"), StateTokenResolver.digest("second"))
                .withBody(Json.write(Map.of("Node", "web", "ID", ANOTHER, "Address", "10.0.0.1")));

        test.consensus.stall();
        var _ = new TestServer.Pending(() -> test.server.call(register));
        test.consensus.depose();
        test.consensus.resume();

        await().until(() -> CatalogTable.nodeById(test.state(), ANOTHER) != null);
    }

    @Test
    void agentWithAnotherIdCannotSkipTheUpdateOfLiveNode() {
        member("db", ANOTHER, MembershipView.State.ALIVE, Map.of());
        awaitWakeUp().until(() -> CatalogTable.hasSerfHealth(test.state(), "db"));
        var register = ServerRequest.of(AgentNodeEndpoint.REGISTER, Credential.NONE, "")
                .withBody(Json.write(Map.of("Node", "db", "ID", new UUID(1, 3).toString(), "SkipNodeUpdate", true)));

        assertThatThrownBy(() -> send("root", register)).hasMessageContaining("a live agent with another node ID");
    }

    @Test
    void onlyItsOwnLeaveRemovesHealthyNode() {
        assertThat(writes("first", "web")).isTrue();
        send("root", ServerRequest.of(AgentNodeEndpoint.FORCE_LEAVE, Credential.NONE, "web"));
        member(
                "web",
                WEB,
                MembershipView.State.LEAVING,
                Map.of(MembershipView.NODE_TOKEN, StateTokenResolver.digest("first")));

        send("root", leave(ANOTHER));
        assertThat(CatalogTable.check(test.state(), "web", "disk")).isNotNull();

        send("first", leave(WEB));

        assertThat(AclTables.boundTo(test.state(), "web")).isNull();
    }

    private static ServerRequest leave(String id) {
        return ServerRequest.of(AgentNodeEndpoint.LEAVE, Credential.NONE, "web", Map.of("id", List.of(id)));
    }

    private void send(String secret, ServerRequest request) {
        TestServer.write(test.server, request.withToken(secret));
    }

    @Test
    void memberThatCopiesDigestDoesNotTakeAwayTheAgentsPermissions() {
        announce("a-first-by-name", ANOTHER, "first");
        assertThat(writes("first", "web")).isTrue();
    }

    private String serfHealth(String node) {
        return CatalogTable.check(test.state(), node, HealthCheck.SERF_HEALTH).status();
    }

    /** Waits until the leader has processed every member that was added before this call. */
    private void awaitReconciliation() {
        announce("zz-marker", "aaaaaaaa-1111-2222-3333-444444444403", "marker");
        awaitBound("zz-marker", "marker");
    }

    @Test
    void bindingIgnoresCaseOfNodeName() {
        announce("WEB", ANOTHER, "second");
        assertDenied("second", "WEB");
    }

    @Test
    void restartedAgentKeepsPermissions() {
        member("web", WEB, MembershipView.State.FAILED, Map.of());
        announce("web", WEB, "first");
        assertThat(writes("first", "web")).isTrue();
    }

    @Test
    void bindingSurvivesLeaderChange() {
        test.consensus.depose();
        announce("web", WEB, "second");
        test.consensus.elect();
        announce("db", ANOTHER, "third");
        awaitBound("db", "third");

        assertDenied("second", "web");
    }

    @Test
    void bindingSurvivesRaftSnapshot() {
        var tokens = new StateTokenResolver(
                "dc1", DefaultPolicy.DENY, _ -> List.of(new StateTokenResolver.Claim("web", "", true)), Clock.SYSTEM);

        assertThat(tokens.resolve(test.state(), "first").accessor()).isEqualTo("node web");
        assertThat(tokens.resolve(test.state(), "second").accessor()).isEqualTo(Authorizer.ANONYMOUS);
    }

    @Test
    void bindsAgentOnceItAnnouncesToken() {
        member("old", ANOTHER, MembershipView.State.ALIVE, Map.of());
        awaitWakeUp().until(() -> CatalogTable.node(test.state(), "old") != null);
        announce("db", "aaaaaaaa-1111-2222-3333-444444444404", "third");
        awaitBound("db", "third");
        assertThat(AclTables.boundTo(test.state(), "old")).isNull();

        announce("old", ANOTHER, "new");
        awaitBound("old", "new");
    }

    @Test
    void nodeIdOfAnotherAgentIsNotTakenOver() {
        announce("thief", WEB, "second");
        announce("db", ANOTHER, "third");
        awaitBound("db", "third");
        assertThat(CatalogTable.node(test.state(), "thief")).isNull();
        assertThat(writes("first", "web")).isTrue();
    }

    @Test
    void memberThatCopiesIdAndDigestCannotRenameNode() {
        announce("evil", WEB, "first");
        awaitReconciliation();

        assertThat(CatalogTable.node(test.state(), "evil")).isNull();
        assertThat(writes("first", "web")).isTrue();
    }

    @Test
    void onlyTheAgentsTokenRenamesBoundNode() {
        assertThat(writes("first", "web")).isTrue();
        String renamed = "{\"Node\": \"renamed\", \"ID\": \"%s\", \"Address\": \"10.0.0.1\"}".formatted(WEB);
        test.members.respondToProbes("web", MembershipView.ProbeResult.RUNNING);
        test.members.forget("web");
        announce("renamed", WEB, "second");
        assertThatThrownBy(() -> test.as("second").registerAsAgent(renamed)).hasMessageContaining("Permission denied");

        announce("renamed", WEB, "first");
        awaitReconciliation();
        test.as("first").registerAsAgent(renamed);

        awaitBound("renamed", "first");
        assertThat(CatalogTable.node(test.state(), "web")).isNull();
        assertThat(CatalogTable.check(test.state(), "renamed", "disk")).isNotNull();
    }

    @Test
    void onlyTheAgentsTokenChangesCaseOfBoundNodesName() {
        String renamed = "{\"Node\": \"WEB\", \"ID\": \"%s\", \"Address\": \"10.0.0.1\"}".formatted(WEB);
        test.members.respondToProbes("web", MembershipView.ProbeResult.RUNNING);
        test.members.forget("web");
        announce("WEB", WEB, "second");
        assertThatThrownBy(() -> test.as("second").registerAsAgent(renamed)).hasMessageContaining("Permission denied");

        announce("WEB", WEB, "first");
        test.as("first").registerAsAgent(renamed);

        assertThat(CatalogTable.node(test.state(), "web").node()).isEqualTo("WEB");
        assertThat(writes("first", "WEB")).isTrue();
    }

    @Test
    void rejectsTokenImmediatelyAfterAgentLeaves() {
        assertThat(writes("first", "web")).isTrue();

        Map<String, String> metadata = Map.of(StateTokenResolver.NODE_METADATA_KEY, StateTokenResolver.digest("first"));
        member("web", WEB, MembershipView.State.LEFT, metadata);

        assertThatThrownBy(() -> writes("first", "web")).hasMessage("ACL not found");
    }
}
