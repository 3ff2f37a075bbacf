package registry.agent.http;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.tuple;

import java.io.IOException;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.agent.http.route.Route;
import registry.rpc.Consistency;
import registry.rpc.ServerRequest;

/** Tests that no write changes local data if it selects another target. */
class RequestTargetTest {
    private static final byte[] BODY = "{}".getBytes(UTF_8);
    private static TestApi api;

    @BeforeAll
    static void start() throws IOException {
        api = TestApi.start();
    }

    @BeforeEach
    void forgetRequests() {
        api.servers.requests.clear();
        api.servers.writes.clear();
    }

    @AfterAll
    static void stop() {
        api.close();
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "?dc=dc2",
                "?datacenter=dc2",
                "?dc=dc1&datacenter=dc2",
                "?partition=a",
                "?peer=a",
                "?sg=a",
                "X-Consul-Partition: a"
            })
    void noClusterWriteReachesLocalServers(String target) throws IOException {
        assertWritesAreNotApplied("/v1/(?!agent/).*", target);
    }

    @ParameterizedTest
    @ValueSource(strings = {"?ns=a", "X-Consul-Namespace: a"})
    void noNamespacedWriteReachesLocalServers(String target) throws IOException {
        assertWritesAreNotApplied("/v1/(acl|catalog|kv|session|txn).*", target);
    }

    private void assertWritesAreNotApplied(String paths, String target) throws IOException {
        List<Route> writes = api.http.routes().all().stream()
                .filter(route -> !route.method().equals("GET") && route.path().matches(paths))
                .toList();
        assertThat(writes).hasSizeGreaterThan(20);
        for (Route route : writes) {
            String path = route.path().replace("*", "x") + (route.path().endsWith("/") ? "x" : "");
            Wire.Response response = target.startsWith("?")
                    ? api.send(route.method(), path + target, BODY)
                    : api.send(route.method(), path, BODY, target);
            assertThat(response.status()).as("%s %s", route.method(), path).isGreaterThan(399);
        }
        assertThat(api.servers.writes).isEmpty();
    }

    @ParameterizedTest
    @CsvSource({"'', dc2, dc2", "dc3, dc2, dc3", "dc1, dc2, ''", "'', '', ''"})
    void datacenterInRegistrationTakesPrecedence(String inBody, String inQuery, String expected) throws IOException {
        byte[] body = "{\"Datacenter\": \"%s\"}".formatted(inBody).getBytes(UTF_8);
        api.send("PUT", "/v1/catalog/register?dc=" + inQuery, body);
        assertThat(api.servers.requests)
                .filteredOn(ServerRequest::isWrite)
                .extracting(ServerRequest::datacenter)
                .containsExactly(expected);
    }

    @Test
    void readsFollowDatacenterParameter() throws IOException {
        assertThat(api.send("GET", "/v1/catalog/nodes?datacenter=dc2").status()).isEqualTo(500);
        assertThat(api.send("GET", "/v1/catalog/services?datacenter=dc1&ns=").status())
                .isEqualTo(200);
    }

    @ParameterizedTest
    @ValueSource(strings = {"leader", "peers"})
    void statusOfRemoteDatacenterNeedsNoLeaderOrToken(String path) throws IOException {
        api.send("GET", "/v1/status/" + path + "?dc=dc2&token=local");
        assertThat(api.servers.requests)
                .extracting(ServerRequest::datacenter, ServerRequest::consistency, ServerRequest::token)
                .containsExactly(tuple("dc2", Consistency.STALE, ""));
    }

    @Test
    void rejectsForceLeaveInWanPool() throws IOException {
        assertThat(api.send("PUT", "/v1/agent/force-leave/n2?wan=1").status()).isEqualTo(400);
    }
}
