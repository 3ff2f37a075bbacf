package registry.agent.local;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static registry.agent.local.LocalFixture.files;
import static registry.agent.local.LocalFixture.service;
import static registry.common.acl.Authorizer.ALLOW_ALL;
import static registry.testsupport.Waits.awaitWakeUp;

import java.io.IOException;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.agent.SingleServer;
import registry.agent.check.CheckDefinition;
import registry.agent.check.Checks;
import registry.agent.config.AgentConfig.Definitions;
import registry.agent.config.ServiceDefinition;
import registry.api.ApiException;
import registry.api.CatalogDeregistration;
import registry.api.CheckStatus;
import registry.api.HealthChange;
import registry.api.HealthCheck;
import registry.api.json.Json;
import registry.rpc.ApiResponse;
import registry.rpc.Credential;
import registry.rpc.RpcRoute;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.server.Server;
import registry.server.catalog.CatalogEndpoint;
import registry.server.config.AclConfig;
import registry.server.health.HealthEndpoint;

/**
 * Tests the agent's local state against a real server. The agent and the server share one process and one database, as
 * they do in a single-node cluster.
 */
class RealServerTest {
    private static final Definitions FILES =
            files(service("web", "web", 80, List.of("a"), false, Checks.ttl("t", Duration.ofHours(1), "passing")));

    private final AtomicInteger calls = new AtomicInteger();

    @TempDir
    Path dir;

    private SingleServer single;
    private Server server;
    private LocalStore store;
    private LocalState state;

    @BeforeEach
    void open() throws IOException {
        single = new SingleServer(dir, LocalFixture.node().id(), AclConfig.OFF);
        server = single.server;
        store = new LocalStore(single.store);
        state = LocalFixture.stateOn(store, counted(server), _ -> {}, _ -> {});
        state.load(FILES);
        state.startSync();
    }

    private ServerClient counted(Server server) {
        return (ServerClient) Proxy.newProxyInstance(
                getClass().getClassLoader(), new Class<?>[] {ServerClient.class}, (proxy, method, arguments) -> {
                    if (method.getName().equals("write")) {
                        calls.incrementAndGet();
                    }
                    try {
                        return method.invoke(server, arguments);
                    } catch (InvocationTargetException e) {
                        throw e.getCause();
                    }
                });
    }

    @AfterEach
    void close() throws Exception {
        state.close();
        single.close();
    }

    @ParameterizedTest
    @CsvSource({"PASSING, >passing", "CRITICAL, >critical"})
    void historyOfAddedCheckStartsWithItsFirstResult(CheckStatus result, String change) throws Exception {
        awaitWakeUp().until(() -> status("t").equals("passing"));
        state.addCheck(ALLOW_ALL, Checks.onService(Checks.ttl("added", Duration.ofHours(1)), "web"));
        awaitWakeUp().until(() -> status("added").equals("critical"));
        assertThat(historyOf("added")).isEmpty();

        state.updateTtl(ALLOW_ALL, "added", result, "");

        awaitWakeUp().untilAsserted(() -> assertThat(historyOf("added")).containsExactly(change));
        assertThat(status("added")).isEqualTo(result.toString());
    }

    private List<String> historyOf(String checkId) throws InterruptedException {
        RpcRoute history = HealthEndpoint.ROUTES.stream()
                .filter(route -> route.path().equals("/v1/health/history"))
                .findFirst()
                .orElseThrow();
        return Stream.of(Json.read(query(history).body(), HealthChange[].class))
                .filter(change -> change.checkId().equals(checkId))
                .map(change -> change.from() + ">" + change.to())
                .toList();
    }

    @Test
    void fullSyncDoesNotResendUnchangedEntries() throws Exception {
        awaitWakeUp().until(() -> status("t").equals("passing"));
        var service = Json.read("""
                        {"ID":"Mesh","Name":"Web","Port":80,"Tags":["b","a"],"Address":"10.0.0.7","Meta":{"a":"b"},
                         "TaggedAddresses":{"wan":{"Address":"192.0.2.7","Port":81}},"Weights":{"Passing":3,"Warning":0},
                         "Kind":"connect-proxy","Proxy":{"DestinationServiceName":"api","Config":{"a":1}},"Connect":{"Native":true}}
                        """.getBytes(UTF_8), ServiceDefinition.class);
        CheckDefinition check = Checks.check(
                "C",
                json -> json.put("TCP", "127.0.0.1:1")
                        .put("Interval", "1h")
                        .put("Timeout", "15.5s")
                        .put("Notes", "some"));
        state.addService(ALLOW_ALL, service.with("", List.of(check), service.weights()), false);
        awaitWakeUp().until(() -> new String(query(HealthEndpoint.NODE).body(), UTF_8).contains("connection refused"));
        state.addService(ALLOW_ALL, service("last", "last"), false);
        int before = calls.get();

        // Deregistering a check directly in the catalog triggers a full sync. The sync must restore
        // that check with one write and leave the other entries alone.
        for (int times = 1; times <= 2; times++) {
            server.write(CatalogEndpoint.DEREGISTER, Credential.NONE, new CatalogDeregistration("dc1", "n1", "", "t"));
            awaitWakeUp().until(() -> status("t").equals("passing"));
            assertThat(calls).hasValue(before + times);
        }
    }

    private String status(String checkId) throws InterruptedException {
        try {
            for (HealthCheck check : Json.read(query(HealthEndpoint.NODE).body(), HealthCheck[].class)) {
                if (check.checkId().equals(checkId)) {
                    return check.status();
                }
            }
        } catch (ApiException e) {
            assertThat(e.kind()).isEqualTo(ApiException.Kind.NO_LEADER);
        }
        return "";
    }

    private ApiResponse query(RpcRoute route) throws InterruptedException {
        return server.call(ServerRequest.of(route, Credential.NONE, "n1"));
    }
}
