package registry.server;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import registry.api.ApiException;
import registry.rpc.Consistency;
import registry.rpc.Credential;
import registry.rpc.IgnoredParams;
import registry.rpc.RpcRoute;
import registry.rpc.ServerRequest;
import registry.server.kv.KvEndpoint;
import registry.server.operator.OperatorEndpoint;

class ServerRoutesTest {
    @AutoClose
    private final TestServer test = new TestServer();

    @Test
    void serverHandlesExactlyTheRoutesThatAgentsKnow() {
        assertThat(ServerRoutes.all())
                .containsExactlyInAnyOrderElementsOf(test.server.handlers().routes());
    }

    @Test
    void readingUndeclaredParameterFails() {
        ServerRequest put = ServerRequest.of(KvEndpoint.PUT, Credential.NONE, "key");

        assertThat(put.has("cas")).isFalse();
        assertThatThrownBy(() -> put.first("undeclared"))
                .isInstanceOf(IllegalStateException.class)
                .hasMessageContainingAll("PUT /v1/kv/", "\"undeclared\"");
    }

    @Test
    void rejectsWriteWithParameterOfNewerAgent() throws InterruptedException {
        var put = ServerRequest.of(KvEndpoint.PUT, Credential.NONE, "key", Map.of("newer", List.of("1")));

        assertThatThrownBy(() -> test.server.call(put))
                .isInstanceOf(ApiException.class)
                .hasMessageContaining("does not support the parameter \"newer\"");
        assertThat(test.server
                        .call(ServerRequest.of(KvEndpoint.GET, Credential.NONE, "key"))
                        .found())
                .isFalse();
    }

    @Test
    void rejectsBodyOfQueryThatTakesNone() {
        var get = ServerRequest.of(KvEndpoint.GET, Credential.NONE, "key").withBody("x".getBytes(UTF_8));

        assertThatThrownBy(() -> test.server.call(get)).hasMessageContaining("does not accept a request body");
    }

    @Test
    void followerRejectsLeaderQueryEvenIfStaleIsAllowed() throws InterruptedException {
        var query = ServerRequest.of(OperatorEndpoint.RAFT_CONFIGURATION, Credential.NONE)
                .with(Consistency.STALE);
        assertThat(test.server.call(query).found()).isTrue();
        assertThat(query.allowsStale()).isFalse();

        test.consensus.depose();

        assertThat(test.server.tryQuery(query)).isNull();
        assertThatThrownBy(() -> test.server.call(query))
                .hasMessage(ApiException.noLeader().getMessage());
    }

    @Test
    void rejectsWriteIfOlderAgentIgnoredDeclaredParameter() throws InterruptedException {
        assertThatThrownBy(() -> test.server.call(putIgnoring("harmless,cas")))
                .isInstanceOf(ApiException.class)
                .hasMessageContaining("too old to support the parameter \"cas\" of PUT /v1/kv/");
        assertThat(test.server
                        .call(ServerRequest.of(KvEndpoint.GET, Credential.NONE, "key"))
                        .found())
                .isFalse();
    }

    @Test
    void appliesWriteIfAgentIgnoredOnlyUnknownParameters() throws InterruptedException {
        test.server.call(putIgnoring("harmless,stale"));

        assertThat(test.server
                        .call(ServerRequest.of(KvEndpoint.GET, Credential.NONE, "key"))
                        .found())
                .isTrue();
    }

    @Test
    void conflictingFlagsErrorOmitsIgnoredParameters() {
        var params = Map.of("cas", List.of("1"), "acquire", List.of("s"), IgnoredParams.PARAM, List.of("x"));

        assertThatThrownBy(() -> test.server.call(ServerRequest.of(KvEndpoint.PUT, Credential.NONE, "key", params)))
                .hasMessageEndingWith("Conflicting flags: acquire=s&cas=1");
    }

    private static ServerRequest putIgnoring(String names) {
        return ServerRequest.of(KvEndpoint.PUT, Credential.NONE, "key", Map.of(IgnoredParams.PARAM, List.of(names)));
    }

    @Test
    void olderAgentCanReportEveryUrlParameterOfWrites() {
        var olderRoute = new RpcRoute.Unknown("PUT /v1/older", RpcRoute.Kind.WRITE);
        List<String> params = ServerRoutes.all().stream()
                .filter(route -> route.isPublic() && route.kind() == RpcRoute.Kind.WRITE)
                .flatMap(route -> route.params().stream())
                .filter(param -> !param.startsWith("_") && !olderRoute.accepts(param))
                .toList();

        assertThat(IgnoredParams.encode(olderRoute, params)).contains("cas").isEqualTo(String.join(",", params));
    }
}
