package registry.agent.local;

import static org.assertj.core.api.Assertions.assertThat;
import static registry.agent.local.LocalFixture.service;
import static registry.api.CheckStatus.CRITICAL;
import static registry.api.CheckStatus.PASSING;
import static registry.api.CheckStatus.WARNING;
import static registry.common.acl.Authorizer.ALLOW_ALL;
import static registry.testsupport.Waits.awaitWakeUp;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.agent.SingleServer;
import registry.agent.check.Checks;
import registry.agent.config.ServiceDefinition;
import registry.agent.token.AgentTokenClient;
import registry.api.ApiException;
import registry.api.HealthCheck;
import registry.api.Weights;
import registry.api.json.Json;
import registry.common.acl.DefaultPolicy;
import registry.rpc.Credential;
import registry.rpc.RpcRoute;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.server.ServerRoutes;
import registry.server.catalog.CatalogEndpoint;
import registry.server.config.AclConfig;
import registry.server.health.HealthEndpoint;
import tools.jackson.databind.JsonNode;

/** Tests against a real server that anti-entropy needs node:write, and no other permission. */
class NodeWriteTokenTest {
    private static final String ROOT = "root";
    private static final String WEB_RULES = "service \"web\" { policy = \"write\" }";

    @TempDir
    private Path dir;

    private SingleServer single;
    private LocalStore store;
    private LocalState state;
    private String agentToken;
    private String serviceToken;
    private volatile boolean isReachable = true;
    private volatile Map<String, String> rejections = Map.of();

    @BeforeEach
    void open() throws Exception {
        AclConfig acl = AclConfig.enabledWith(DefaultPolicy.DENY).withInitialManagement(ROOT);
        single = new SingleServer(dir, LocalFixture.node().id(), acl);
        store = new LocalStore(single.store);
        awaitWakeUp().ignoreException(ApiException.class).until(() -> checks() != null);
        agentToken = single.createToken(ROOT, "agent", "node \"n1\" { policy = \"write\" }");
        serviceToken = single.createToken(ROOT, "app", WEB_RULES);
        startAgent(agentToken);
        awaitWakeUp().until(() -> state.nameProblem().isEmpty());
    }

    @AfterEach
    void close() throws Exception {
        state.close();
        single.close();
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void changesDuringAnOutageReachTheCatalog(boolean restarts) throws Exception {
        List.of("removed", "repaired", "replaced").forEach(id -> register(id, id));
        state.setMaintenance(ALLOW_ALL, "repaired", true, "");
        awaitChecks(
                "removed passing", "repaired passing", "replaced passing", "_service_maintenance:repaired critical");

        isReachable = false;
        state.removeService(ALLOW_ALL, "removed");
        state.setMaintenance(ALLOW_ALL, "repaired", false, "");
        state.removeService(ALLOW_ALL, "replaced");
        register("replaced", "new");
        if (restarts) {
            state.close();
            startAgent(agentToken);
        }
        // A restart discards a result that has never reached the catalog.
        state.updateTtl(ALLOW_ALL, "new", PASSING, "");
        isReachable = true;

        awaitChecks("repaired passing", "new passing");
        assertThat(read(CatalogEndpoint.NODE_SERVICES, ROOT).path("Services"))
                .map(service -> service.path("ID").asString())
                .containsExactly("repaired", "replaced");
        assertThat(rejections).isEmpty();
        assertThat(read(CatalogEndpoint.NODE_SERVICES, agentToken).path("Services"))
                .isEmpty();
        assertThat(read(HealthEndpoint.NODE, agentToken).toString()).doesNotContain("web");
    }

    @Test
    void reportsReadOnlyTokenEvenIfTheCatalogIsUpToDate() throws Exception {
        register("web", "ttl");
        awaitChecks("ttl passing");
        String rules = "node \"n1\" { policy = \"read\" } service \"web\" { policy = \"read\" }";

        state.close();
        startAgent(single.createToken(ROOT, "dns", rules));

        LocalFixture.await(() -> assertThat(rejections.get(LocalTables.NODE)).contains("node:write"));
        assertThat(state.checks().get("ttl").status()).isEqualTo(HealthCheck.PASSING);
    }

    @Test
    void checksAndMaintenanceFollowTheInstanceAfterItsTokenIsDeleted() throws Exception {
        register("web", "ttl");
        awaitChecks("ttl passing");
        deleteServiceToken();

        state.updateTtl(ALLOW_ALL, "ttl", CRITICAL, "");
        awaitChecks("ttl critical");
        awaitRejection("web");
        state.updateTtl(ALLOW_ALL, "ttl", PASSING, "");
        state.setMaintenance(ALLOW_ALL, "web", true, "");
        awaitChecks("ttl passing", "_service_maintenance:web critical");
        state.setMaintenance(ALLOW_ALL, "web", false, "");
        awaitChecks("ttl passing");
        awaitRejection("web");

        serviceToken = single.createToken(ROOT, "renewed", WEB_RULES);
        register("web", "ttl");
        awaitWakeUp().until(() -> rejections.isEmpty());
    }

    @Test
    void deniedTokenNeitherRegistersNorChangesAService() throws Exception {
        register("tagged", "a");
        register("moved", "b");
        awaitChecks("a passing", "b passing");
        JsonNode registered = read(CatalogEndpoint.NODE_SERVICES, ROOT).path("Services");
        deleteServiceToken();

        register("new", "c");
        change(service("tagged", "web", 80, List.of("v2"), false));
        change(service("moved", "web", 81, List.of(), false));
        state.updateTtl(ALLOW_ALL, "a", WARNING, "");

        List.of("new", "tagged", "moved").forEach(this::awaitRejection);
        // The check of the moved instance passes on the agent, but says nothing about the port in the catalog.
        awaitChecks("a warning", "b critical");
        assertThat(read(CatalogEndpoint.NODE_SERVICES, ROOT).path("Services")).isEqualTo(registered);

        change(service("moved", "web", 80, List.of(), false));
        awaitChecks("a warning", "b passing");
    }

    @Test
    void instanceBecomesCriticalIfItsDeniedSuccessorHasNoChecks() throws Exception {
        register("moved", "b");
        awaitChecks("b passing");
        deleteServiceToken();

        ServiceDefinition successor = service("moved", "web", 81, List.of(), false);
        state.addService(ALLOW_ALL, successor.with(serviceToken, List.of(), Weights.DEFAULT), true);

        awaitChecks("b critical");
    }

    private void change(ServiceDefinition service) {
        state.addService(ALLOW_ALL, service.with(serviceToken, List.of(), Weights.DEFAULT), false);
    }

    private void awaitRejection(String id) {
        LocalFixture.await(() -> assertThat(rejections.get(id)).contains("register the service again"));
    }

    private void deleteServiceToken() throws InterruptedException {
        var self = ServerRequest.of(ServerRoutes.find("GET /v1/acl/token/self"), new Credential.Token(serviceToken));
        String accessor =
                Json.tree(single.server.call(self).body()).path("AccessorID").asString();
        single.server.call(
                ServerRequest.of(ServerRoutes.find("DELETE /v1/acl/token/"), new Credential.Token(ROOT), accessor));
    }

    private void startAgent(String token) {
        ServerClient network = request -> {
            if (!isReachable) {
                throw ApiException.noLeader();
            }
            return single.server.call(request);
        };
        state = LocalFixture.stateOn(
                store, new AgentTokenClient(network, () -> token), all -> rejections = all, _ -> {});
        state.load(LocalFixture.NO_DEFINITIONS);
        state.startSync();
    }

    private void register(String id, String checkId) {
        var checks = List.of(Checks.ttl(checkId, Duration.ofHours(1)));
        state.addService(ALLOW_ALL, service(id, "web").with(serviceToken, checks, Weights.DEFAULT), false);
        state.updateTtl(ALLOW_ALL, checkId, PASSING, "");
    }

    private void awaitChecks(String... expected) {
        awaitWakeUp().untilAsserted(() -> assertThat(checks()).containsExactlyInAnyOrder(expected));
    }

    private List<String> checks() throws InterruptedException {
        return read(HealthEndpoint.NODE, ROOT)
                .valueStream()
                .map(check -> check.path("CheckID").asString() + " "
                        + check.path("Status").asString())
                .filter(check -> !check.startsWith(HealthCheck.SERF_HEALTH))
                .toList();
    }

    private JsonNode read(RpcRoute route, String token) throws InterruptedException {
        return Json.tree(single.server
                .call(ServerRequest.of(route, new Credential.Token(token), "n1"))
                .body());
    }
}
