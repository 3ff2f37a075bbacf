package registry.server.dedup;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.api.ApiException;
import registry.api.KvWrite;
import registry.api.json.Json;
import registry.common.acl.DefaultPolicy;
import registry.rpc.ApiResponse;
import registry.rpc.Credential;
import registry.rpc.RequestId;
import registry.rpc.ServerRequest;
import registry.rpc.WriteContext;
import registry.server.TestServer;
import registry.server.config.AclConfig;
import registry.server.kv.KvEndpoint;
import registry.server.session.SessionEndpoint;
import registry.server.snapshot.RestoreChunk;
import registry.server.snapshot.RestoreOp;
import registry.server.snapshot.RestoreTable;
import registry.server.snapshot.SnapshotEndpoint;
import registry.server.txn.TxnEndpoint;

/**
 * Tests a write and its retry, which have the same request ID. The two attempts may reach the server in either order.
 */
class RetriedWritesTest {
    private static final RequestId FIRST = new RequestId("client", 1, 1);
    private static final RequestId RETRY = FIRST.asRetry();

    @TempDir
    private Path dataDir;

    @AutoClose
    private TestServer test;

    @BeforeEach
    void start() {
        test = new TestServer(
                dataDir,
                AclConfig.enabledWith(DefaultPolicy.DENY)
                        .withInitialManagement("root")
                        .withTrustedMembers(true));
        await().ignoreExceptions()
                .until(() -> test.as("root").register("{\"Node\": \"db\", \"Address\": \"10.0.0.5\"}"));
    }

    /**
     * Sends a request with the given request ID. Returns the response's status and body, or the error's kind and text
     * if the request fails.
     */
    private String send(RequestId id, String token, ServerRequest request) throws InterruptedException {
        try {
            ApiResponse response = WriteContext.as(id, () -> test.server.call(request.withToken(token)));
            return response.status() + " " + new String(response.body(), UTF_8);
        } catch (ApiException e) {
            return e.kind() + " " + e.text();
        }
    }

    private static ServerRequest txn(String operations) {
        return ServerRequest.of(TxnEndpoint.APPLY, Credential.NONE)
                .withBody(("{\"Ops\": [" + operations + "]}").getBytes(UTF_8));
    }

    private static String set(String key) {
        return "{\"KV\": {\"Verb\": \"set\", \"Key\": \"%s\", \"Value\": \"eA==\"}}".formatted(key);
    }

    private boolean exists(String key) throws InterruptedException {
        return test.server
                        .call(ServerRequest.of(KvEndpoint.GET, new Credential.Token("root"), key))
                        .status()
                == 200;
    }

    /** Creates a token without permissions and returns it as JSON. {@link #grantKeys} lets the token write all keys. */
    private String createToken() {
        return test.as("root").write("PUT /v1/acl/token", "", Map.of()).toString();
    }

    private void grantKeys(String token) {
        test.as("root")
                .write(
                        "PUT /v1/acl/policy",
                        "",
                        Map.of("Name", "keys", "Rules", "key_prefix \"\" { policy = \"write\" }"));
        String accessor = Json.tree(token.getBytes(UTF_8)).path("AccessorID").asString();
        test.as("root").write("PUT /v1/acl/token/", accessor, Map.of("Policies", List.of(Map.of("Name", "keys"))));
    }

    private static String secret(String token) {
        return Json.tree(token.getBytes(UTF_8)).path("SecretID").asString();
    }

    @Test
    void retryOfCommittedTransactionReturnsTheSameResponse() throws Exception {
        ServerRequest request = txn(set("a") + """
                                , {"KV": {"Verb": "get", "Key": "a"}},
                                {"Node": {"Verb": "get", "Node": {"Node": "db"}}},
                                {"Service": {"Verb": "set", "Node": "db", "Service": {"Service": "postgres"}}},
                                {"Check": {"Verb": "set", "Check": {"Node": "db", "CheckID": "up", "Name": "up"}}}
                                """);
        String first = send(FIRST, "root", request);
        assertThat(first).startsWith("200").contains("postgres");
        assertThat(send(RETRY, "root", request)).isEqualTo(first);
    }

    @Test
    void retryOfRolledBackTransactionIsRolledBack() throws Exception {
        ServerRequest request = txn("{\"KV\": {\"Verb\": \"get\", \"Key\": \"needed\"}}, " + set("a"));
        String first = send(FIRST, "root", request);
        test.as("root").put("needed", "x");

        assertThat(first).startsWith("409");
        assertThat(send(RETRY, "root", request)).isEqualTo(first);
        assertThat(exists("a")).isFalse();
    }

    @Test
    void writeThatTheStateMachineRejectedIsNotAppliedLater() throws Exception {
        ServerRequest create = ServerRequest.of(SessionEndpoint.CREATE, Credential.NONE)
                .withBody("{\"Node\": \"later\", \"NodeChecks\": []}".getBytes(UTF_8));
        String rejection = send(RETRY, "root", create);
        test.as("root").register("{\"Node\": \"later\", \"Address\": \"10.0.0.6\"}");

        assertThat(rejection).contains("Missing node registration");
        assertThat(send(FIRST, "root", create)).contains("stale write");
        assertThat(send(RETRY, "root", create)).isEqualTo(rejection);
    }

    @Test
    void writeThatTheEndpointRejectedIsNotAppliedLater() throws Exception {
        String token = createToken();
        ServerRequest put = TestServer.request(new KvWrite(KvWrite.Verb.SET, "a", new byte[1], 0, 0, ""));
        String rejection = send(RETRY, secret(token), put);
        grantKeys(token);

        assertThat(rejection).startsWith("FORBIDDEN");
        assertThat(send(FIRST, secret(token), put)).contains("stale write");
        assertThat(send(RETRY, secret(token), put)).isEqualTo(rejection);
        assertThat(exists("a")).isFalse();
    }

    @Test
    void transactionThatWasDeniedIsNotAppliedLater() throws Exception {
        String token = createToken();
        assertThat(send(RETRY, secret(token), txn(set("a")))).startsWith("409");
        grantKeys(token);

        assertThat(send(FIRST, secret(token), txn(set("a")))).contains("stale write");
        assertThat(send(RETRY, secret(token), txn(set("a")))).contains("rolled back");
        assertThat(exists("a")).isFalse();
    }

    @Test
    void deniedRetryOfAppliedWriteReportsThatItWasApplied() throws Exception {
        assertThat(send(FIRST, "root", txn(set("a")))).startsWith("200");
        assertThat(send(RETRY, "", txn(set("a")))).startsWith("RESULT_LOST");
    }

    @Test
    void anonymousRetryDoesNotAppendToTheLog() throws Exception {
        assertThat(send(RETRY, "", txn(set("a")))).startsWith("UNKNOWN");
        assertThat(send(FIRST, "root", txn(set("a"))))
                .as("no outcome was recorded")
                .startsWith("200");
    }

    @Test
    void retryOfSessionRenewalReturnsTheSession() throws Exception {
        String id = test.as("root")
                .write("PUT /v1/session/create", "", Map.of("Node", "db", "NodeChecks", List.of(), "TTL", "60s"))
                .path("ID")
                .asString();
        ServerRequest renew = ServerRequest.of(SessionEndpoint.RENEW, Credential.NONE, id);
        String first = send(FIRST, "root", renew);

        assertThat(first).startsWith("200").contains(id);
        assertThat(send(RETRY, "root", renew)).isEqualTo(first);

        test.as("root").session("destroy", id);
        long index = test.consensus.index();
        assertThat(send(RETRY, "root", renew)).as("after the session has ended").contains("not found");
        assertThat(test.consensus.index()).as("the rejection needs no disk").isEqualTo(index);
    }

    @Test
    void retryStagesChunkIfTheFirstAttemptOnlyDiscardedAnotherRestore() throws Exception {
        ServerRequest stage = stageUntilAnotherRestoreIsDiscarded();

        assertThat(send(RETRY, "root", stage)).isEqualTo("200 true");
        assertThat(test.state().table(RestoreTable.PARTS).rows().values())
                .extracting(RestoreChunk::restore)
                .containsExactly("new");
    }

    @Test
    void deniedRetryOfWriteThatWasOnlyPreparedReportsTheDenial() throws Exception {
        ServerRequest stage = stageUntilAnotherRestoreIsDiscarded();

        String rejection = send(RETRY, secret(createToken()), stage);

        assertThat(rejection).startsWith("FORBIDDEN");
        assertThat(send(FIRST, "root", stage)).contains("stale write");
        assertThat(send(RETRY, "root", stage)).isEqualTo(rejection);
    }

    /** Sends the first attempt of a write, which loses the leader after its preparation. Returns the request. */
    private ServerRequest stageUntilAnotherRestoreIsDiscarded() throws Exception {
        var root = new Credential.Token("root");
        test.server.write(SnapshotEndpoint.STAGE, root, new RestoreOp.Stage("old", 0, new byte[1]));
        ServerRequest stage = ServerRequest.of(SnapshotEndpoint.STAGE, root)
                .withBody(Json.write(new RestoreOp.Stage("new", 0, new byte[1])));

        test.consensus.stall();
        var first = new TestServer.Pending(() -> WriteContext.as(FIRST, () -> test.server.call(stage)));
        test.consensus.depose();
        test.consensus.resume();
        assertThatThrownBy(() -> TestServer.get(first)).hasMessageContaining("No cluster leader");
        test.consensus.elect();
        return stage;
    }
}
