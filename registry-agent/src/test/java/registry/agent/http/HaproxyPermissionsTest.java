package registry.agent.http;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.awaitWakeUp;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.agent.SingleServer;
import registry.api.json.Json;
import registry.common.acl.DefaultPolicy;
import registry.common.task.Clock;
import registry.common.task.VirtualClock;
import registry.haproxy.catalog.CatalogWatches;
import registry.haproxy.catalog.DesiredServer;
import registry.haproxy.catalog.DesiredState;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.config.ControllerConfig;
import registry.server.config.AclConfig;

/**
 * Changes the permissions of the token of {@code registry-haproxy} on a real server. Such a change gives a response
 * another body, with an equal, lower or higher index.
 */
class HaproxyPermissionsTest {
    private static final String NODE_ID = "cccccccc-1111-2222-3333-444444444444";
    private static final String TOKEN = "aaaaaaaa-1111-2222-3333-444444444444";
    private static final String SERVICE = "service \"web\" { policy = \"read\" }\n";
    private static final String NODE_A = "node \"a\" { policy = \"read\" }\n";
    private static final String ALL_NODES = "node_prefix \"\" { policy = \"read\" }\n";
    private static final String DENIED = "lacks read permission";

    private final VirtualClock clock = new VirtualClock();
    private TestApi api;
    private String policyId;
    private DesiredState desired;
    private ControllerConfig config;

    @Test
    void changedPermissionIsNeitherDataLossNorDeregistration(@TempDir Path dir) throws Exception {
        var acl = AclConfig.enabledWith(DefaultPolicy.DENY).withInitialManagement("root");
        String settings = "{\"acl\": {\"enabled\": true, \"default_policy\": \"deny\"}}";
        try (var single = new SingleServer(dir, NODE_ID, acl);
                var started = new TestApi(TestApi.config(settings), single.server)) {
            api = started;
            api.http.start();
            await().until(() -> api.send("GET", "/v1/acl/tokens?token=root").status() == 200);
            policyId = put("/v1/acl/policy", Map.of("Name", "reader", "Rules", SERVICE + NODE_A));
            put("/v1/acl/token", Map.of("SecretID", TOKEN, "Policies", List.of(Map.of("ID", policyId))));
            register("a", "web", "10.0.0.1");
            register("b", "web", "10.0.0.2");
            String text = "{agents: 'http://127.0.0.1:%d', token: %s, wait: 1s, services: {web: {bind: ':80'}}}";
            config = ConfigReader.parse(dir.resolve("in.yaml"), text.formatted(api.http.port(), TOKEN));
            desired = new DesiredState(dir.resolve("last-good.json"), clock);
            try (var watches = new CatalogWatches(desired, _ -> {}, Clock.SYSTEM)) {
                watches.watch(config);
                changePermissions();
            }
        }
    }

    private void changePermissions() throws IOException {
        // Node permissions change the body, but not the index.
        awaitServed("", "a/web");
        setRules(SERVICE + ALL_NODES);
        awaitServed("", "a/web", "b/web");
        setRules(SERVICE + NODE_A);
        awaitServed("", "a/web");
        revokeAndRestore(SERVICE);

        // A hidden service has the extinction index, which is at first lower than its own.
        revokeAndRestore(ALL_NODES);
        revokeAndRestore("");
        register("c", "other", "10.0.0.3");
        deregister("c");
        revokeAndRestore(ALL_NODES);
        revokeAndRestore("");

        // If any of this had counted as data loss, the instances would now be kept.
        deregister("b");
        setRules("");
        awaitWakeUp().until(() -> error().contains(DENIED));
        deregister("a");
        setRules(SERVICE + ALL_NODES);
        awaitServed("");
    }

    private void revokeAndRestore(String remainingRules) throws IOException {
        String[] before = served().toArray(String[]::new);
        setRules(remainingRules);
        awaitServed(DENIED, before);
        setRules(SERVICE + ALL_NODES);
        awaitServed("", "a/web", "b/web");
    }

    /** Waits for the instances and the error. The clock advances, so that no grace period applies. */
    private void awaitServed(String expectedError, String... instances) {
        awaitWakeUp().untilAsserted(() -> {
            assertThat(error()).matches(expectedError.isEmpty() ? "" : ".*" + expectedError + ".*");
            clock.advance(Duration.ofSeconds(3));
            assertThat(served()).containsExactly(instances);
        });
    }

    private DesiredState.View view() {
        return desired.view(config.services().getFirst());
    }

    private List<String> served() {
        return view().instances().stream().map(DesiredServer::name).toList();
    }

    private String error() {
        String error = view().error();
        return error == null ? "" : error;
    }

    private void setRules(String rules) throws IOException {
        put("/v1/acl/policy/" + policyId, Map.of("Name", "reader", "Rules", rules));
    }

    private void register(String node, String service, String address) throws IOException {
        var instance = Map.of("Service", service, "Port", 80);
        put("/v1/catalog/register", Map.of("Node", node, "Address", address, "Service", instance));
    }

    private void deregister(String node) throws IOException {
        put("/v1/catalog/deregister", Map.of("Node", node));
    }

    /** Sends a write with the management token, and returns the ID in the response, if any. */
    private String put(String path, Object body) throws IOException {
        Wire.Response response = api.send("PUT", path + "?token=root", Json.write(body));
        assertThat(response.status()).as(response.text()).isEqualTo(200);
        return Json.tree(response.text().getBytes(UTF_8)).path("ID").asString();
    }
}
