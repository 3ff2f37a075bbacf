package registry.server.rpc;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.Callable;
import registry.api.ApiException;
import registry.api.json.Json;
import registry.common.acl.DefaultPolicy;
import registry.common.task.Clock;
import registry.common.task.VirtualClock;
import registry.rpc.ApiResponse;
import registry.rpc.Credential;
import registry.rpc.RemoteServer;
import registry.rpc.RpcCodec;
import registry.rpc.ServerRequest;
import registry.server.Corpus;
import registry.server.ServerRoutes;
import registry.server.TestRoutes;
import registry.server.TestServer;
import registry.server.acl.AclRequestParser;
import registry.server.config.AclConfig;
import registry.server.fsm.Fsm;
import registry.server.fsm.LogProposer;
import registry.server.members.AgentNodeEndpoint;
import registry.server.txn.TxnEndpoint;

/**
 * Fuzzes the RPC messages of port 8300. If the input can be decoded as a request, it is sent to a server, which must
 * not fail with an internal error. The server's state is reset after each successful write, so that inputs do not
 * affect each other.
 */
public final class RpcFuzzer {
    private static final String REGISTRATION = """
            {"Node": "n", "Address": "a", "Service": {"Service": "s", "Tags": ["t"], "Proxy": {"a": [1]}},
             "Checks": [{"Name": "c", "ServiceID": "s", "Since": "2020-01-01T00:00:00Z", "Definition": {"TTL": "1s"}}]}
            """;
    private static final String TXN = """
            {"Ops": [{"KV": {"Verb": "set", "Key": "k", "Value": "YQ==", "Flags": 1}},
                     {"Service": {"Verb": "get", "Node": "n", "Service": {"ID": "s"}}}]}
            """;

    private static final TestServer TEST =
            new TestServer(Path.of("unused"), AclConfig.enabledWith(DefaultPolicy.ALLOW));
    private static byte[] initialState;

    private RpcFuzzer() {}

    public static void fuzzerInitialize() throws IOException {
        new LogProposer(TEST.consensus, (Fsm) TEST.consensus.applier(), new VirtualClock())
                .propose(new AclRequestParser(Clock.SYSTEM).initialize("root"));
        TEST.register(REGISTRATION);
        var snapshot = new ByteArrayOutputStream();
        TEST.consensus.applier().snapshot().writeTo(snapshot);
        initialState = snapshot.toByteArray();

        addWrite(AgentNodeEndpoint.REGISTER.name(), REGISTRATION);
        addWrite("PUT /v1/catalog/register", REGISTRATION);
        addWrite(TxnEndpoint.APPLY.name(), TXN);
        addWrite("PUT /v1/kv/", "value");
        addWrite("PUT /v1/session/create", "{\"Node\":\"n\",\"Checks\":[],\"TTL\":\"10s\",\"LockDelay\":1}");
        addWrite(
                "POST /v1/query",
                "{\"Template\":{\"Type\":\"name_prefix_match\",\"Regexp\":\"(a)\"},\"Service\":{\"Service\":\"${match(1)}\"}}");
        addWrite("PUT /v1/acl/token", "{\"ExpirationTTL\":\"1h\",\"ServiceIdentities\":[{\"ServiceName\":\"s\"}]}");
        add(ServerRequest.of(TxnEndpoint.READ, Credential.NONE)
                .withBody(TXN.replace("set", "get").getBytes(UTF_8)));
        add(TestServer.query("GET /v1/health/service/", "s", 0, Duration.ZERO, "tag=t", "filter=Node.Node==n"));
        Corpus.add(RpcCodec.encodeResponse(ApiResponse.json(Json.write(true)).with("Header", "value")));
        Corpus.add(RpcCodec.encodeStatus(RemoteServer.Status.NONE));
        Corpus.add(RpcCodec.error(ApiException.noLeader()));
    }

    private static void addWrite(String method, String body) throws IOException {
        add(ServerRequest.of(TestRoutes.named(method), Credential.NONE, "k").withBody(body.getBytes(UTF_8)));
    }

    private static void add(ServerRequest request) throws IOException {
        Corpus.add(new RpcCodec.RpcRequest(false, 0, 1, null, request.withToken("root")).bytes());
    }

    public static void fuzzerTestOneInput(byte[] input) throws Exception {
        decode(() -> RpcCodec.decodeResponse(input, _ -> {}));
        decode(() -> RpcCodec.decodeStatus(input));
        decode(() -> RpcCodec.decodeChunk(input));
        RpcCodec.RpcRequest frame = decode(() -> RpcCodec.RpcRequest.of(input, ServerRoutes::find));
        if (frame == null) {
            return;
        }
        try {
            TEST.server.call(frame.request().waiting(0, Duration.ZERO).streamed(false));
        } catch (ApiException e) {
            if (e.kind() == ApiException.Kind.INTERNAL) {
                throw e;
            }
            return;
        }
        if (frame.request().isWrite()) {
            synchronized (TEST.consensus) {
                TEST.consensus.applier().snapshot().writeTo(OutputStream.nullOutputStream());
                TEST.consensus.applier().load(new ByteArrayInputStream(initialState));
            }
        }
    }

    /** Runs the decoder and returns its result, or null if the input is malformed or encodes an error. */
    private static <T> T decode(Callable<T> decoder) throws Exception {
        try {
            return decoder.call();
        } catch (RpcCodec.MalformedFrameException | ApiException expected) {
            return null;
        }
    }
}
