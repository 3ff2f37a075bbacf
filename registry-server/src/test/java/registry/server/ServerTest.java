package registry.server;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.CompletionException;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.api.ApiException;
import registry.common.acl.DefaultPolicy;
import registry.rpc.ApiResponse;
import registry.rpc.Consistency;
import registry.rpc.Credential;
import registry.rpc.ServerRequest;
import registry.server.acl.AclTables;
import registry.server.catalog.CatalogEndpoint;
import registry.server.config.AclConfig;
import registry.server.kv.KvEndpoint;

class ServerTest {
    @AutoClose
    private final TestServer test = new TestServer();

    @Test
    void readsReturnEarlierWrites() {
        assertThat(test.put("a", "1")).isTrue();
        assertThat(test.text("GET /v1/kv/", "a", "raw")).isEqualTo("1");
        assertThat(test.register(
                        "{\"Node\":\"b1\",\"Address\":\"10.0.0.1\",\"Service\":{\"Service\":\"bs\",\"Port\":1}}"))
                .isTrue();
        assertThat(test.text("GET /v1/health/service/", "bs")).isEqualTo("""
                        [{"Node":{"ID":"","Node":"b1","Address":"10.0.0.1","Datacenter":"dc1",\
                        "TaggedAddresses":null,"Meta":null,"CreateIndex":2,"ModifyIndex":2},\
                        "Service":{"ID":"bs","Service":"bs","Tags":[],"Address":"","Meta":null,\
                        "Port":1,"Weights":{"Passing":1,"Warning":1},"EnableTagOverride":false,\
                        "Proxy":{"MeshGateway":{},"Expose":{}},"Connect":{},\
                        "CreateIndex":2,"ModifyIndex":2},"Checks":[]}]\
                        """);
    }

    @Test
    void servesOnlyStaleReadsWithoutLeader() {
        test.put("a", "1");
        test.consensus.depose();
        var request = TestServer.query("GET /v1/kv/", "a", 0, Duration.ZERO);
        assertThatThrownBy(() -> TestServer.get(test.callAsync(request)))
                .isInstanceOf(CompletionException.class)
                .hasRootCauseMessage("No cluster leader");
        assertThatThrownBy(() -> test.put("a", "2"))
                .isInstanceOf(ApiException.class)
                .hasMessage("No cluster leader");
        ApiResponse stale =
                TestServer.get(test.callAsync(ServerRequest.of(KvEndpoint.GET, Credential.NONE, "a", request.params())
                        .with(Consistency.STALE)));
        assertThat(stale.found()).isTrue();
        assertThat(stale.queryMeta().leader()).isFalse();
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            PUT /v1/kv/       | a                                    | 1                                              | Permission denied
            Txn.Apply         | ''                                   | {"Ops": [{"KV": {"Verb": "set", "Key": "a"}}]} | Permission denied
            DELETE /v1/query/ | 00000000-0000-0000-0000-000000000001 | ''                                             | non-existent
            """)
    void onlyLeaderRejectsWriteBecauseOfItsState(String route, String name, String body, String rejection) {
        try (var acls = new TestServer(Path.of("unused"), AclConfig.enabledWith(DefaultPolicy.DENY))) {
            await().until(() -> AclTables.isInitialized(acls.state(), ""));
            ServerRequest request = ServerRequest.of(TestRoutes.named(route), Credential.NONE, name)
                    .withBody(body.getBytes(UTF_8));
            assertThat(responseOrError(acls, request)).contains(rejection);

            acls.consensus.depose();

            assertThat(responseOrError(acls, request)).isEqualTo("No cluster leader");
        }
    }

    private static String responseOrError(TestServer target, ServerRequest write) {
        try {
            return TestServer.write(target.server, write);
        } catch (ApiException e) {
            return e.text();
        }
    }

    @Test
    void rejectsStaleReadsBeforeReceivingAnyState() {
        test.consensus.depose();
        var stale = ServerRequest.of(CatalogEndpoint.NODES, Credential.NONE).with(Consistency.STALE);
        assertThatThrownBy(() -> TestServer.get(test.callAsync(stale))).hasRootCauseMessage("No cluster leader");
        // Simulate a new server that knows its leader but has not received any state yet.
        test.consensus.follow("another");
        assertThatThrownBy(() -> TestServer.get(test.callAsync(stale))).hasRootCauseMessage("No cluster leader");
        test.consensus.elect();
        test.put("a", "1");
        test.consensus.follow("another");
        assertThat(TestServer.get(test.callAsync(stale)).queryMeta().leader()).isTrue();
    }

    @Test
    void blockingQueriesFailWhenLeadershipIsLost() {
        test.put("a", "1");
        var blocked = test.startBlockingQuery("GET /v1/kv/", "a", 1);
        assertThat(blocked).isNotDone();
        test.consensus.depose();
        assertThatThrownBy(() -> TestServer.get(blocked)).hasRootCauseMessage("No cluster leader");
    }

    @Test
    void consistentReadRequiresConfirmedLeadership() {
        test.put("a", "1");
        var consistent = ServerRequest.of(KvEndpoint.GET, Credential.NONE, "a").with(Consistency.CONSISTENT);
        assertThat(TestServer.get(test.callAsync(consistent)).index()).isEqualTo(1);
        test.consensus.depose();
        assertThatThrownBy(() -> TestServer.get(test.callAsync(consistent))).hasRootCauseMessage("No cluster leader");
    }

    /** The leader has not noticed the partition yet, and another one may have been elected. */
    @Test
    void leaderThatHasJustBeenCutOffServesNoConsistentRead() {
        test.put("a", "1");
        var ordinary = ServerRequest.of(KvEndpoint.GET, Credential.NONE, "a");
        var consistent = ordinary.with(Consistency.CONSISTENT);

        test.consensus.loseQuorum();

        assertThat(TestServer.get(test.callAsync(ordinary)).found()).isTrue();
        assertThatThrownBy(() -> TestServer.get(test.callAsync(consistent))).hasRootCauseMessage("No cluster leader");
        // A read that does not block is first tried on the I/O thread.
        assertThat(test.server.tryQuery(ordinary)).isNotNull();
        assertThat(test.server.tryQuery(consistent)).isNull();
    }

    @Test
    void reportsLeaderAndPeerAddresses() {
        assertThat(test.server.leaderAddress()).hasValue("127.0.0.1:8300");
        assertThat(test.server.peers()).containsExactly("127.0.0.1:8300");
        test.consensus.depose();
        assertThat(test.server.leaderAddress()).isEmpty();
    }
}
