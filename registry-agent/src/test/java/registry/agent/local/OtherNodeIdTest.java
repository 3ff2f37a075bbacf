package registry.agent.local;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.agent.local.LocalFixture.files;
import static registry.agent.local.LocalFixture.service;
import static registry.common.acl.Authorizer.ALLOW_ALL;
import static registry.testsupport.Waits.WAIT_TIMEOUT;
import static registry.testsupport.Waits.awaitWakeUp;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.agent.SingleServer;
import registry.agent.check.Checks;
import registry.agent.token.AgentTokenClient;
import registry.api.ApiException;
import registry.api.HealthCheck;
import registry.api.NodeService;
import registry.api.json.Json;
import registry.common.acl.DefaultPolicy;
import registry.rpc.Credential;
import registry.rpc.RpcRoute;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.server.catalog.CatalogEndpoint;
import registry.server.catalog.IndexKeys;
import registry.server.catalog.SerfHealth;
import registry.server.config.AclConfig;
import registry.server.fsm.Fsm;
import registry.server.health.HealthEndpoint;
import registry.server.members.AgentNodeEndpoint;
import registry.server.snapshot.RestoreUploader;
import registry.server.snapshot.SnapshotArchive;
import registry.server.state.Tx;
import tools.jackson.databind.JsonNode;

/** Tests anti-entropy against a real server whose catalog has the node with another ID. */
class OtherNodeIdTest {
    private static final String ROOT = "root";
    private static final String OTHER_ID = "99999999-2222-3333-4444-555555555501";

    private final AtomicInteger failedRequests = new AtomicInteger();
    private final List<ServerRequest> writes = new CopyOnWriteArrayList<>();
    private volatile boolean isReachable = true;
    private volatile String agentToken = ROOT;
    private volatile Map<String, String> rejections = Map.of();
    private final AtomicLong reportedIndex = new AtomicLong(-1);

    @TempDir
    private Path dir;

    private SingleServer single;
    private ServerClient operator;
    private LocalState state;

    @BeforeEach
    void open() throws Exception {
        AclConfig acl = AclConfig.enabledWith(DefaultPolicy.DENY).withInitialManagement(ROOT);
        single = new SingleServer(dir, OTHER_ID, acl);
        operator = new AgentTokenClient(single.server, () -> ROOT);
        await().ignoreException(ApiException.class).until(() -> catalog() != null);
        registerOriginal(OTHER_ID);
        ServerClient network = request -> {
            if (!isReachable) {
                failedRequests.incrementAndGet();
                throw ApiException.noLeader();
            }
            if (request.isWrite()) {
                writes.add(request);
            }
            return single.server.call(request);
        };
        state = LocalFixture.stateOn(
                new LocalStore(single.store),
                new AgentTokenClient(network, () -> agentToken),
                all -> rejections = all,
                reportedIndex::set);
        state.load(files(service("web", "web", 80, List.of("own"), true)));
    }

    @AfterEach
    void close() throws Exception {
        state.close();
        single.close();
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "node \"n1\" { policy = \"write\" } service_prefix \"\" { policy = \"write\" }",
                "node \"n1\" { policy = \"write\" }",
                "node \"n1\" { policy = \"read\" } service_prefix \"\" { policy = \"write\" }"
            })
    void duplicateThatReachesServersLateSendsOnlyItsNode(String rules) throws Exception {
        agentToken = single.createToken(ROOT, "agent", rules);
        List<JsonNode> before = catalog();
        isReachable = false;
        state.startSync();
        await().until(() -> failedRequests.get() > 0);

        isReachable = true;
        awaitRejection();
        state.addService(ALLOW_ALL, service("db", "db"), false);
        state.removeService(ALLOW_ALL, "db");
        state.setMaintenance(ALLOW_ALL, "web", true, "");
        state.setMaintenance(ALLOW_ALL, "", true, "");

        assertThat(catalog()).isEqualTo(before);
        assertThat(writes).isNotEmpty().allMatch(OtherNodeIdTest::registersOnlyNode);
        assertThat(state.services().get("web").tags()).containsExactly("own");
        assertThat(state.nameProblem()).isPresent();
    }

    @Test
    void duplicateCannotAddCheckBeforeItsFirstRead() throws Exception {
        List<JsonNode> before = catalog();

        state.setMaintenance(ALLOW_ALL, "", true, "");

        awaitRejection();
        assertThat(catalog()).isEqualTo(before);

        register(OTHER_ID, "Check", SerfHealth.critical("n1"));
        state.startSync();
        awaitTakeover("own");
        assertThat(checkIds()).contains("_node_maintenance");
    }

    @Test
    void reinstalledAgentSyncsOnceItsPredecessorHasFailedAndAgainAfterRestore() throws Exception {
        SnapshotArchive.Saved beforeReinstall = save();
        state.startSync();
        replacePredecessor("first");

        restore(beforeReinstall);

        replacePredecessor("second");
    }

    @Test
    void reportsHigherNodeIndexThanEveryEarlierOwnerOnlyWhileItOwnsTheNode() throws Exception {
        SnapshotArchive.Saved ownedByOther = save();
        long firstIndex = nodeIndex();
        state.startSync();
        awaitRejection();
        assertThat(reportedIndex).hasValue(0);

        register(OTHER_ID, "Check", SerfHealth.critical("n1"));
        awaitWakeUp().until(() -> reportedIndex.get() > firstIndex);
        SnapshotArchive.Saved ownedByAgent = save();

        restore(ownedByOther);
        awaitWakeUp().until(() -> reportedIndex.get() == 0);
        long restoredIndex = nodeIndex();

        restore(ownedByAgent);
        awaitWakeUp().until(() -> reportedIndex.get() > restoredIndex);
    }

    private long nodeIndex() throws InterruptedException {
        return read(CatalogEndpoint.NODE_SERVICES)
                .requiredAt("/Node/ModifyIndex")
                .asLong();
    }

    private void replacePredecessor(String checkId) throws Exception {
        awaitRejection();
        state.addCheck(ALLOW_ALL, Checks.ttl(checkId, Duration.ofHours(1)));
        assertThat(read(CatalogEndpoint.NODE_SERVICES).findValuesAsString("ID")).containsExactly(OTHER_ID, "db", "web");
        assertThat(checkIds()).containsExactly(HealthCheck.SERF_HEALTH);

        register(OTHER_ID, "Check", SerfHealth.critical("n1"));

        awaitTakeover("own");
        awaitWakeUp().until(() -> checkIds().contains(checkId));
    }

    @Test
    void takesOverImportedNodeWithItsOverriddenTags() throws Exception {
        SnapshotArchive.Saved saved = save();
        var imported = new Tx(saved.state(), saved.state().index() + 1, 0);
        imported.bumpIndex(IndexKeys.awaited("n1"));
        restore(new SnapshotArchive.Saved(saved.info(), imported.after()));

        state.startSync();

        awaitTakeover("original");
        assertThat(writes.getFirst()).matches(OtherNodeIdTest::registersOnlyNode);
    }

    @Test
    void newTokenRepeatsDeniedRegistration() throws Exception {
        register(OTHER_ID, "Check", SerfHealth.critical("n1"));
        agentToken = single.createToken(ROOT, "agent", "node \"n1\" { policy = \"read\" }");
        state.startSync();
        awaitRejection();

        agentToken = ROOT;
        state.onTokenChanged();

        awaitTakeover("own");
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void syncsWithoutNodeWriteIfTheIdIsEmptyOrItsOwn(boolean isEmpty) throws Exception {
        operator.write(CatalogEndpoint.DEREGISTER, Credential.NONE, Map.of("Node", "n1"));
        registerOriginal(isEmpty ? "" : LocalFixture.node().id());
        String rules = "node \"n1\" { policy = \"read\" } service \"db\" { policy = \"write\" }";
        agentToken = single.createToken(ROOT, "agent", rules);

        state.startSync();

        awaitWakeUp()
                .until(() -> !read(CatalogEndpoint.NODE_SERVICES)
                        .findValuesAsString("ID")
                        .contains("db"));
    }

    private static boolean registersOnlyNode(ServerRequest write) {
        JsonNode body = Json.tree(write.body());
        return write.route() == AgentNodeEndpoint.REGISTER
                && body.path("Service").isEmpty()
                && body.path("Checks").isEmpty();
    }

    private void awaitRejection() {
        awaitWakeUp().until(() -> rejections.containsKey(LocalTables.NODE));
    }

    private void awaitTakeover(String tag) {
        awaitWakeUp().untilAsserted(() -> {
            JsonNode node = read(CatalogEndpoint.NODE_SERVICES);
            assertThat(node.findValuesAsString("ID"))
                    .containsExactly(LocalFixture.node().id(), "web");
            assertThat(node.at("/Services/0/Tags/0").asString()).isEqualTo(tag);
            assertThat(state.services().get("web").tags()).containsExactly(tag);
            assertThat(state.nameProblem()).isEmpty();
            assertThat(rejections).isEmpty();
        });
    }

    private void registerOriginal(String nodeId) {
        register(nodeId, "Check", SerfHealth.passing("n1"));
        for (String name : List.of("db", "web")) {
            register(nodeId, "Service", NodeService.of(name, name, List.of("original"), null, 80));
        }
    }

    private void register(String nodeId, String field, Object value) {
        operator.write(
                CatalogEndpoint.REGISTER,
                Credential.NONE,
                Map.of("ID", nodeId, "Node", "n1", "Address", "10.0.0.9", field, value));
    }

    private SnapshotArchive.Saved save() throws Exception {
        var archive = new ByteArrayOutputStream();
        single.server.writeSnapshot(archive, WAIT_TIMEOUT);
        return SnapshotArchive.read(new ByteArrayInputStream(archive.toByteArray()), Fsm.TABLES);
    }

    private void restore(SnapshotArchive.Saved saved) throws IOException {
        var archive = new ByteArrayOutputStream();
        SnapshotArchive.write(saved.info(), saved.state(), Fsm.TABLES, archive);
        new RestoreUploader(operator, Credential.NONE).run(new ByteArrayInputStream(archive.toByteArray()));
    }

    private List<String> checkIds() throws InterruptedException {
        return read(HealthEndpoint.NODE).findValuesAsString("CheckID");
    }

    private List<JsonNode> catalog() throws InterruptedException {
        return List.of(read(CatalogEndpoint.NODE_SERVICES), read(HealthEndpoint.NODE));
    }

    private JsonNode read(RpcRoute route) throws InterruptedException {
        return Json.tree(
                operator.call(ServerRequest.of(route, Credential.NONE, "n1")).body());
    }
}
