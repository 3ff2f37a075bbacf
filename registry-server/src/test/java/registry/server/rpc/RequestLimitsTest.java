package registry.server.rpc;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.DynamicTest.dynamicTest;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.Base64;
import java.util.Collections;
import java.util.List;
import java.util.function.IntFunction;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;
import registry.api.ApiException;
import registry.api.CatalogRegistration;
import registry.api.HealthCheck;
import registry.api.KvWrite;
import registry.api.json.Json;
import registry.common.acl.DefaultPolicy;
import registry.common.task.VirtualClock;
import registry.rpc.ApiResponse;
import registry.rpc.Consistency;
import registry.rpc.Credential;
import registry.rpc.Datacenters;
import registry.rpc.RemoteServer;
import registry.rpc.RetryState;
import registry.rpc.RpcProtocols;
import registry.rpc.ServerRequest;
import registry.rpc.transport.PeerDialer;
import registry.rpc.transport.Transport;
import registry.server.ServerRoutes;
import registry.server.TestServer;
import registry.server.catalog.CatalogOp;
import registry.server.catalog.CatalogTable;
import registry.server.config.AclConfig;
import registry.server.fsm.Fsm;
import registry.server.fsm.LogProposer;
import registry.server.kv.KvOp;
import registry.server.members.AgentNodeEndpoint;
import registry.server.snapshot.RestoreUploader;
import registry.server.snapshot.SnapshotEndpoint;
import registry.server.state.Op;
import registry.server.state.State;
import registry.server.state.StateCodec;
import registry.server.txn.TxnEndpoint;

/**
 * Tests that a server enforces request limits itself. The requests go directly to the RPC port, which bypasses the
 * agent's validation.
 */
class RequestLimitsTest {
    private static final String REGISTER = "PUT /v1/catalog/register";
    private static final int NAME = FieldLimits.MAX_NAME_LENGTH;

    private final TestServer test = new TestServer(
            Path.of("unused"), AclConfig.enabledWith(DefaultPolicy.ALLOW).withInitialManagement("root"));
    private final Transport serverTransport = new Transport(() -> "", null);
    private final Transport peerTransport = new Transport(() -> "", null);
    private final LeaderForwarder rpc = new LeaderForwarder(
            test.server, serverTransport, "n1", "127.0.0.1:8300", Datacenters.NONE, ServerRoutes::find);
    private RemoteServer remote;

    @BeforeEach
    void connect() throws IOException {
        serverTransport.serve(rpc.service(() -> false));
        InetSocketAddress address = serverTransport.listen(new InetSocketAddress("127.0.0.1", 0));
        PeerDialer dialer = peerTransport.dial("", RpcProtocols.lanClient("c1", _ -> {}), () -> address, 100);
        await().until(() -> dialer.connection() != null);
        // A forwarded request bypasses the router, so only the server's own checks apply.
        remote = new RemoteServer("n1", dialer, true);
        await().ignoreExceptions()
                .until(() -> send(read("GET /v1/acl/token/self", "")).found());
    }

    @AfterEach
    void close() {
        peerTransport.close();
        rpc.close();
        serverTransport.close();
        test.close();
    }

    private ApiResponse send(ServerRequest request) throws InterruptedException {
        var attempts = new RetryState(null, 5_000, 5_000, Duration.ofSeconds(30), System.nanoTime());
        return remote.send(request, attempts);
    }

    private String text(ServerRequest request) throws InterruptedException {
        return new String(send(request).body(), UTF_8);
    }

    private static ServerRequest read(String method, String name, String... params) {
        return TestServer.query(method, name, 0, Duration.ZERO, params).withToken("root");
    }

    /** Builds a write request. Single quotes in {@code json} stand for double quotes. */
    private static ServerRequest write(String method, String json, Object... values) {
        return read(method, "")
                .withBody(json.replace('\'', '"').formatted(values).getBytes(UTF_8));
    }

    private static ServerRequest service(String fields, Object... values) {
        return write(
                AgentNodeEndpoint.REGISTER.name(),
                "{'Node':'n','Address':'a','Service':{'Service':'s'," + fields + "}}",
                values);
    }

    private static ServerRequest txn(String method, int count, String op) {
        String json = "{\"Ops\":[" + repeat(count, _ -> op.replace('\'', '"')) + "]}";
        return method.equals(TxnEndpoint.READ.name()) ? read(method, json) : write(method, json);
    }

    private static ServerRequest txnSet(int count, int valueBytes) {
        String value = Base64.getEncoder().encodeToString(new byte[valueBytes]);
        return txn(TxnEndpoint.APPLY.name(), count, "{'KV':{'Verb':'set','Key':'k','Value':'" + value + "'}}");
    }

    private static String x(int length) {
        return "x".repeat(length);
    }

    private static String repeat(int count, IntFunction<String> element) {
        return IntStream.range(0, count).mapToObj(element).collect(Collectors.joining(","));
    }

    /** Expects that a request of size {@code max} succeeds and the next larger one is rejected. */
    private DynamicTest limit(String name, int max, String error, IntFunction<ServerRequest> request) {
        return dynamicTest(name, () -> {
            assertThat(send(request.apply(max)).status()).isIn(200, 404);
            assertRejected(request.apply(max + 1), error);
        });
    }

    private void assertRejected(ServerRequest request, String error) {
        assertThatThrownBy(() -> send(request))
                .hasMessageContaining(error)
                .isInstanceOfSatisfying(
                        ApiException.class,
                        e -> assertThat(e.kind().httpStatus()).isIn(400, 413));
    }

    @TestFactory
    Stream<DynamicTest> acceptsRequestsUpToEachLimit() {
        String health = "GET /v1/health/service/";
        return Stream.of(
                limit("path", 1 << 20, "name in the path", n -> read(health, x(n))),
                limit(
                        "parameter length",
                        (128 << 10) - 3,
                        "parameters are too long",
                        n -> read(health, "s", "tag=" + x(n))),
                limit(
                        "parameter count",
                        1024,
                        "Too many query parameters",
                        n -> read(health, "s", Collections.nCopies(n, "tag=a").toArray(String[]::new))),
                limit("client", 256, "client address", n -> read(health, "s").withClient(x(n))),
                limit("node name", NAME, "Invalid Node", n -> write(REGISTER, "{'Node':'%s','Address':'a'}", x(n))),
                limit(
                        "service name",
                        NAME,
                        "Invalid Service",
                        n -> write(REGISTER, "{'Node':'n','Address':'a','Service':{'ID':'i','Service':'%s'}}", x(n))),
                limit("service ID", NAME, "Invalid ID", n -> service("'ID':'%s'", x(n))),
                limit("tag", 32 << 10, "Invalid Tags", n -> service("'Tags':['%s']", x(n))),
                limit("tag count", 4096, "too many elements", n -> service("'Tags':[%s]", repeat(n, _ -> "\"t\""))),
                limit(
                        "all tags",
                        128,
                        "too long in total",
                        n -> service("'Tags':[%s]", repeat(n, _ -> '"' + x(1024) + '"'))),
                limit("map key", NAME, "key in TaggedAddresses", n -> service("'TaggedAddresses':{'%s':{}}", x(n))),
                limit("free-form key", NAME, "key in Proxy", n -> service("'Proxy':{'a':[{'%s':1}]}", x(n))),
                limit(
                        "free-form depth",
                        32,
                        "levels deep",
                        n -> service("'Proxy':{'a':%s}", "[".repeat(n) + "]".repeat(n))),
                limit(
                        "check output",
                        1 << 20,
                        "Invalid Output",
                        n -> write(REGISTER, "{'Node':'n','Address':'a','Check':{'Name':'c','Output':'%s'}}", x(n))),
                limit(
                        "tags repeated in checks",
                        32,
                        "multiplied by the number of its checks",
                        n -> write(
                                REGISTER,
                                "{'Node':'n','Address':'a','Service':{'Service':'many','Tags':['%s']},'Checks':[%s]}",
                                x(32_000),
                                repeat(n, "{\"Name\":\"c%d\",\"ServiceID\":\"many\"}"::formatted))),
                limit(
                        "JSON tokens",
                        65_529,
                        "Token count",
                        n -> write(
                                TxnEndpoint.APPLY.name(),
                                "{'Unknown':[%s],'Ops':[{'KV':{'Verb':'delete','Key':'k'}}]}",
                                repeat(n - 10, _ -> "1"))),
                limit(
                        "JSON body",
                        (2 << 20) - 2,
                        "json_max_body_size",
                        n -> write("PUT /v1/acl/token", "{%s}", " ".repeat(n))),
                limit(
                        "key",
                        32 << 10,
                        "Invalid Key",
                        n -> read("PUT /v1/kv/", x(n)).withBody(new byte[1])),
                limit(
                        "value",
                        512 << 10,
                        "kv_max_value_size",
                        n -> read("PUT /v1/kv/", "k").withBody(new byte[n])),
                limit("value in a transaction", 512 << 10, "Value for key", n -> txnSet(1, n)),
                limit("transaction size", 2, "txn_max_req_len", n -> txnSet(n, 400_000)),
                limit("writes in a transaction", 128, "too many operations", n -> txnSet(n, 1)),
                limit(
                        "reads in a transaction",
                        128,
                        "too many operations",
                        n -> txn(TxnEndpoint.READ.name(), n, "{'KV':{'Verb':'get-or-empty','Key':'k'}}")),
                limit(
                        "name in a transaction",
                        NAME,
                        "Invalid Node",
                        n -> txn(
                                TxnEndpoint.APPLY.name(), 1, "{'Node':{'Verb':'set','Node':{'Node':'" + x(n) + "'}}}")),
                limit(
                        "session name",
                        NAME,
                        "Invalid Name",
                        n -> write("PUT /v1/session/create", "{'Node':'n','Checks':[],'Name':'%s'}", x(n))),
                limit(
                        "query name",
                        NAME,
                        "Invalid Name",
                        n -> write("POST /v1/query", "{'Name':'%s','Service':{'Service':'s'}}", x(n))),
                limit(
                        "token description",
                        1 << 20,
                        "Invalid Description",
                        n -> write("PUT /v1/acl/token", "{'Description':'%s'}", x(n))),
                limit(
                        "Autopilot tag",
                        NAME,
                        "Invalid UpgradeVersionTag",
                        n -> write("PUT /v1/operator/autopilot/configuration", "{'UpgradeVersionTag':'%s'}", x(n))));
    }

    @Test
    void rejectsOversizedToken() {
        ServerRequest request = read("GET /v1/catalog/nodes", "");
        assertThatThrownBy(() -> send(request.withToken(x(1024)))).hasMessage("ACL not found");
        assertRejected(request.withToken(x(1025)), "Token is too long");
    }

    @Test
    void rejectsMalformedInternalRequestsAsBadRequests() {
        for (String body : List.of("", "null", "[", "{'Ops':[null,{'Node':{'Verb':'delete'}}]}")) {
            assertRejected(write(TxnEndpoint.APPLY.name(), body), "Request decode failed");
        }
    }

    @Test
    void replacesImplausibleCheckTimeByLeaderTime() throws Exception {
        Instant start = Instant.now().minusSeconds(1);
        List<String> times = List.of(
                "2020-02-03T04:05:06Z",
                "-999999999-01-01T00:00:00Z",
                "+1000000000-01-01T00:00:00Z",
                "9999-01-01T00:00:00Z");
        for (int i = 0; i < times.size(); i++) {
            send(write(
                    AgentNodeEndpoint.REGISTER.name(),
                    "{'Node':'n','Address':'a','Checks':[{'Name':'c%d','Output':'x','Since':'%s'}]}",
                    i,
                    times.get(i)));
        }

        HealthCheck[] checks = Json.read(send(read("GET /v1/health/node/", "n")).body(), HealthCheck[].class);
        assertThat(checks[0].since()).isEqualTo(times.getFirst());
        assertThat(List.of(checks).subList(1, times.size()))
                .allSatisfy(check -> assertThat(check.since()).isBetween(start, Instant.now()));
        assertThat(reloadedState().table(CatalogTable.CHECKS).rows()).hasSize(times.size());
    }

    @Test
    void oversizedDataSurvivesReplayAndRestoreAndCanBeDeleted() throws Exception {
        String name = x(60_000);
        String json =
                "{'Node':'%1$s','NodeMeta':{'%1$s':''},'Service':{'ID':'%1$s','Service':'%1$s'},'Checks':[{'CheckID':'%1$s'}]}";
        replay(new CatalogOp.Register(Json.read(write(REGISTER, json, name).body(), CatalogRegistration.class)));
        for (String key : List.of(name, name + "2")) {
            replay(new KvOp.Write(new KvWrite(KvWrite.Verb.SET, key, new byte[600_000], 0, 0, null)));
        }
        var root = new Credential.Token("root");
        var save = ServerRequest.of(SnapshotEndpoint.SAVE, root).with(Consistency.CONSISTENT);
        byte[] archive = TestServer.get(test.callAsync(save)).body();
        new RestoreUploader(test.server, root).run(new ByteArrayInputStream(archive));

        assertThat(send(read("GET /v1/kv/", name, "raw")).body()).hasSize(600_000);
        assertThat(text(read("GET /v1/catalog/service/", name))).contains(name);
        assertThat(Json.tree(send(read("GET /v1/catalog/services", "")).body()).has(name))
                .isTrue();
        assertThat(text(read("GET /v1/health/history", ""))).isEqualTo("[]");

        send(read("DELETE /v1/kv/", name));
        send(txn(TxnEndpoint.APPLY.name(), 1, "{'KV':{'Verb':'delete','Key':'" + name + "2'}}"));
        send(write("PUT /v1/catalog/deregister", "{'Node':'%1$s','ServiceID':'%1$s'}", name));
        assertThat(text(read("GET /v1/catalog/service/", name))).isEqualTo("[]");
        send(txn(TxnEndpoint.APPLY.name(), 1, "{'Node':{'Verb':'delete','Node':{'Node':'" + name + "'}}}"));
        assertThat(text(read("GET /v1/catalog/nodes", ""))).isEqualTo("[]");
        assertThat(text(read("GET /v1/kv/", "", "keys"))).isEqualTo("[]");
    }

    @Test
    void checksShareTheTagsOfTheirServiceAfterSnapshotIsLoaded() throws Exception {
        send(write(
                REGISTER,
                "{'Node':'n','Address':'a','Service':{'Service':'s','Tags':['%s']},'Checks':[%s]}",
                x(1000),
                repeat(2, "{\"Name\":\"c%d\",\"ServiceID\":\"s\"}"::formatted)));

        List<HealthCheck> checks = CatalogTable.checksOn(reloadedState(), "n");
        assertThat(checks.get(0).serviceTags())
                .hasSize(1)
                .isSameAs(checks.get(1).serviceTags());
    }

    @Test
    void reportsSnapshotWithIncompleteRowAsUnreadable() throws Exception {
        send(service("'Port':1"));
        var snapshot = new ByteArrayOutputStream();
        test.consensus.applier().snapshot().writeTo(snapshot);
        byte[] damaged = snapshot.toString(ISO_8859_1)
                .replace("\"Service\":{", "\"Unknown\":{")
                .getBytes(ISO_8859_1);

        assertThatThrownBy(() -> new StateCodec(Fsm.TABLES).read(new ByteArrayInputStream(damaged)))
                .isInstanceOf(IOException.class);
    }

    /** Applies a command directly, bypassing the request limits. */
    private void replay(Op<?> op) {
        new LogProposer(test.consensus, (Fsm) test.consensus.applier(), new VirtualClock()).propose(op);
    }

    private State reloadedState() throws IOException {
        var snapshot = new ByteArrayOutputStream();
        test.consensus.applier().snapshot().writeTo(snapshot);
        return new StateCodec(Fsm.TABLES).read(new ByteArrayInputStream(snapshot.toByteArray()));
    }
}
