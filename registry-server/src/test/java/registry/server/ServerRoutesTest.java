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
import registry.rpc.ServerRequest;
import registry.server.kv.KvEndpoint;
import registry.server.operator.OperatorEndpoint;

class ServerRoutesTest {
    @AutoClose private final TestServer test = new TestServer();

    @Test
    void serverHandlesExactlyTheRoutesThatAgentsKnow() {
        assertThat(ServerRoutes.all())
                .containsExactlyInAnyOrderElementsOf(test.server.handlers().routes());
    }

    @Test
    void readingUndeclaredParameterFails() {
        ServerRequest put = ServerRequest.of(KvEndpoint.PUT, "key");

        assertThat(put.has("cas")).isFalse();
        assertThatThrownBy(() -> put.first("undeclared"))
                .isInstanceOf(IllegalStateException.class)
                .hasMessageContainingAll("PUT /v1/kv/", "\"undeclared\"");
    }

    @Test
    void rejectsWriteWithParameterOfNewerAgent() throws InterruptedException {
        var put = ServerRequest.of(KvEndpoint.PUT, "key", Map.of("newer", List.of("1")));

        assertThatThrownBy(() -> test.server.call(put))
                .isInstanceOf(ApiException.class)
                .hasMessageContaining("does not support the parameter \"newer\"");
        assertThat(test.server.call(ServerRequest.of(KvEndpoint.GET, "key")).found()).isFalse();
    }

    @Test
    void rejectsBodyOfQueryThatTakesNone() {
        var get = ServerRequest.of(KvEndpoint.GET, "key").withBody("x".getBytes(UTF_8));

        assertThatThrownBy(() -> test.server.call(get))
                .hasMessageContaining("does not accept a request body");
    }

    @Test
    void followerRejectsLeaderQueryEvenIfStaleIsAllowed() throws InterruptedException {
        var query = ServerRequest.of(OperatorEndpoint.RAFT_CONFIGURATION).with(Consistency.STALE);
        assertThat(test.server.call(query).found()).isTrue();
        assertThat(query.allowsStale()).isFalse();

        test.consensus.depose();

        assertThat(test.server.tryQuery(query)).isNull();
        assertThatThrownBy(() -> test.server.call(query))
                .hasMessage(ApiException.noLeader().getMessage());
    }
}
