package registry.rpc;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import registry.common.util.ByteArrays;

class RpcCodecTest {
    private static final RpcRoute QUERY = new RpcRoute.Unknown("Test.Query", RpcRoute.Kind.QUERY);
    private static final RpcRoute.Lookup NO_ROUTES = _ -> null;
    private static final ServerRequest READ = new ServerRequest(
            QUERY,
            "a \"b\" \u00e9",
            Map.of("raw", List.of(""), "tag", List.of("x", "y")),
            Consistency.STALE,
            -7,
            Duration.ofMillis(90_500),
            new Credential.Token("s3cret"),
            true,
            "10.0.0.1",
            ByteArrays.NONE);

    @Test
    void requestRoundTrips() throws RpcCodec.MalformedFrameException {
        var read = new RpcCodec.RpcRequest(true, 5, 6, null, READ);
        assertThat(RpcCodec.RpcRequest.of(read.bytes(), NO_ROUTES))
                .usingRecursiveComparison()
                .isEqualTo(read);
        var id = new RequestId("client", 7, 3).asRetry();
        var write = new RpcCodec.RpcRequest(false, 5, 6, id, READ.withBody("value".getBytes(UTF_8)));
        assertThat(RpcCodec.RpcRequest.of(write.bytes(), NO_ROUTES))
                .usingRecursiveComparison()
                .isEqualTo(write);
    }

    @Test
    void responseRoundTripsWithHeaders() throws RpcCodec.MalformedFrameException {
        ApiResponse response = ApiResponse.text(409, "no").with("X-A", "1");
        var reply = response.with(new ApiResponse.QueryMeta(true, 9, true, 42));
        assertThat(RpcCodec.decodeResponse(RpcCodec.encodeResponse(reply), out -> {}))
                .usingRecursiveComparison()
                .isEqualTo(reply);
    }

    @Test
    void responseWithoutContentTypeKeepsItsHeaders() throws RpcCodec.MalformedFrameException {
        ApiResponse response = ApiResponse.empty(503).with("Retry-After", "1");
        assertThat(RpcCodec.decodeResponse(RpcCodec.encodeResponse(response), out -> {}))
                .usingRecursiveComparison()
                .isEqualTo(response);
    }

    @Test
    void rejectsTruncatedFrame() {
        byte[] frame = new RpcCodec.RpcRequest(false, 1, 2, null, READ).bytes();
        for (int length = 0; length < frame.length; length++) {
            byte[] truncated = Arrays.copyOf(frame, length);
            assertThatThrownBy(() -> RpcCodec.RpcRequest.of(truncated, NO_ROUTES))
                    .isInstanceOf(RpcCodec.MalformedFrameException.class);
        }
    }

    @Test
    void serverAuthorityArrivesAsAnonymousToken() throws Exception {
        var sent = new RpcCodec.RpcRequest(true, 0, 1, null, READ.with(Credential.ServerAuthority.INSTANCE));

        var received = RpcCodec.RpcRequest.of(sent.bytes(), NO_ROUTES);

        assertThat(received.request().credential()).isEqualTo(new Credential.Token(""));
    }

    @Test
    void resolvesRouteOnlyIfItsKindMatches() throws Exception {
        byte[] frame = new RpcCodec.RpcRequest(false, 0, 1, null, READ).bytes();
        var write = new RpcRoute.Unknown(QUERY.name(), RpcRoute.Kind.WRITE);

        assertThat(RpcCodec.RpcRequest.of(frame, _ -> QUERY).request().route()).isSameAs(QUERY);
        assertThat(RpcCodec.RpcRequest.of(frame, _ -> write).request().isWrite())
                .isFalse();
    }
}
