package registry.server.preparedquery;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.api.ApiException;
import registry.api.json.Json;
import registry.common.acl.DefaultPolicy;
import registry.rpc.ApiResponse;
import registry.rpc.Credential;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.server.TestServer;
import registry.server.config.AclConfig;
import tools.jackson.databind.JsonNode;

/** Tests failover to three remote datacenters: one with the service, one without it, and one that is unreachable. */
class QueryFailoverTest {
    @AutoClose
    private final TestServer local = new TestServer();

    @AutoClose
    private final TestServer empty = new TestServer();

    @AutoClose
    private final TestServer full = new TestServer();

    private final ServerClient server = new QueryFailover(
            local.server, local.server::preparedQuery, () -> List.of("empty", "full", "away"), this::servers);

    private ServerClient servers(String datacenter) {
        return switch (datacenter) {
            case "empty" -> empty.server;
            case "full" -> full.server;
            default -> new UnreachableClient();
        };
    }

    private static final class UnreachableClient implements ServerClient {
        @Override
        public ApiResponse call(ServerRequest request) {
            throw new ApiException(ApiException.Kind.UNREACHABLE, "away");
        }
    }

    private JsonNode run(String failover) throws InterruptedException {
        full.register("""
                {"Node":"far","Address":"10.0.0.1","Service":{"Service":"web","Tags":["a"]}}\
                """);
        String query = """
                {"Name":"q","Service":{"Service":"web","Tags":["a"],"Failover":%s},"DNS":{"TTL":"7s"}}\
                """.formatted(failover);
        local.server.call(
                ServerRequest.of(QueryEndpoint.CREATE, Credential.NONE).withBody(query.getBytes(UTF_8)));
        ServerRequest execution = ServerRequest.of(QueryEndpoint.EXECUTE, Credential.NONE, "q");
        return Json.tree(server.call(execution).body());
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "{\"NearestN\":2}                                   | 2 | 1",
                "{\"NearestN\":1}                                   | 1 | 0",
                "{\"NearestN\":1,\"Datacenters\":[\"empty\",\"full\"]} | 2 | 1",
                "{\"Datacenters\":[\"unknown\",\"full\",\"empty\"]}    | 1 | 1",
                "{\"Datacenters\":[\"away\",\"full\"]}                | 2 | 1",
                "{\"Datacenters\":[\"away\",\"empty\"]}               | 2 | 0",
                "{\"Datacenters\":[\"empty\",\"later\"]}              | 1 | 0",
                "{\"Targets\":[{\"Datacenter\":\"full\"}]}            | 1 | 1",
                "{}                                               | 0 | 0"
            })
    void queriesDatacentersInConfiguredOrder(String failover, int expectedFailovers, int expectedInstances)
            throws InterruptedException {
        JsonNode response = run(failover);
        assertThat(response.path("Failovers").asInt()).isEqualTo(expectedFailovers);
        assertThat(response.path("Nodes")).hasSize(expectedInstances);
        assertThat(response.path("DNS").path("TTL").asString()).isEqualTo("7s");
        assertThat(response.has("Query")).isFalse();
    }

    @Test
    void skipsFailoverWhenLocalInstanceExists() throws InterruptedException {
        local.register("""
                {"Node":"near","Address":"10.0.0.2","Service":{"Service":"web","Tags":["a"]}}\
                """);
        JsonNode response = run("{\"NearestN\":2}");
        assertThat(response.path("Failovers").asInt()).isZero();
        assertThat(response.at("/Nodes/0/Node/Node").asString()).isEqualTo("near");
    }

    /** Only the token {@code root} may read the instance in the other datacenter. */
    @ParameterizedTest
    @CsvSource({"root, '', 1", "root, other, 1", "'', root, 1", "'', '', 0", "other, root, 0"})
    void otherDatacenterReceivesStoredTokenOrElseCallersToken(
            String stored, String caller, int expectedInstances, @TempDir Path dataDir) throws InterruptedException {
        var acl = AclConfig.enabledWith(DefaultPolicy.DENY).withInitialManagement("root");
        try (var remote = new TestServer(dataDir, acl)) {
            String web = "{\"Node\":\"far\",\"Address\":\"x\",\"Service\":{\"Service\":\"web\"}}";
            await().ignoreExceptions().until(() -> remote.as("root").register(web));
            String template = """
                    {"Name":"q-","Token":"%s","Template":{"Type":"name_prefix_match"},
                     "Service":{"Service":"${name.suffix}","Failover":{"NearestN":1}}}
                    """.formatted(stored);
            local.server.call(
                    ServerRequest.of(QueryEndpoint.CREATE, Credential.NONE).withBody(template.getBytes(UTF_8)));
            var failover = new QueryFailover(
                    local.server, local.server::preparedQuery, () -> List.of("remote"), _ -> remote.server);

            byte[] body = failover.call(ServerRequest.of(QueryEndpoint.EXECUTE, new Credential.Token(caller), "q-web")
                            .streamed(true))
                    .body();

            assertThat(Json.tree(body).path("Nodes")).hasSize(expectedInstances);
            assertThat(new String(body, UTF_8)).doesNotContain("root", "other");
        }
    }
}
