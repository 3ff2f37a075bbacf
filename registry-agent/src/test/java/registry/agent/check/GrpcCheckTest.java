package registry.agent.check;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.params.provider.Arguments.argumentSet;
import static org.junit.jupiter.params.provider.Arguments.arguments;
import static registry.api.CheckStatus.CRITICAL;
import static registry.api.CheckStatus.PASSING;

import java.io.DataInputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HexFormat;
import java.util.stream.Stream;
import org.eclipse.jetty.http.MetaData;
import org.eclipse.jetty.http2.hpack.HpackDecoder;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;
import registry.agent.outbound.OutboundTls;
import registry.common.tls.ClientTls;

/** Tests gRPC and H2PING checks against a server that responds with handwritten HTTP/2 frames (RFC 9113). */
class GrpcCheckTest {
    /** The payload of the check's PING frame. */
    private static final String PING = HexFormat.of().formatHex("registry".getBytes(StandardCharsets.US_ASCII));

    /** The HPACK encoding of {@code :status: 200} and the gRPC content type. */
    private static final String HEADER_BLOCK = "88" + field("content-type", "application/grpc");

    private static final String SETTINGS = frame(4, 0, 0, "");
    private static final String HEADERS = frame(1, 4, 1, HEADER_BLOCK);
    private static final String SERVING = frame(0, 0, 1, "00000000020801");
    private static final String OK = frame(1, 5, 1, field("grpc-status", "0"));

    @AutoClose
    private ServerSocket server;

    private String address;
    private volatile String received = "";

    @BeforeEach
    void open() throws IOException {
        server = new ServerSocket(0, 10, InetAddress.getLoopbackAddress());
        address = "127.0.0.1:" + server.getLocalPort();
    }

    @ParameterizedTest
    @CsvSource({
        "00000000020801, passing, success",
        "000000000512016f0801, passing, success", // The status follows an unknown field.
        "00000000020802, critical, NOT_SERVING",
        "00000000020803, critical, SERVICE_UNKNOWN",
        "0000000000, critical, UNKNOWN",
        "'', critical, exactly one uncompressed message",
        "01000000020801, critical, exactly one uncompressed message",
        "0000000002080100000000020801, critical, exactly one uncompressed message"
    })
    void servingStatusDeterminesResult(String message, String status, String expectedOutput) throws Exception {
        serve(SETTINGS + frame(6, 0, 0, "0102030405060708") + HEADERS + frame(0, 0, 1, message) + OK);

        CheckResult result = check(address + "/web");

        assertThat(result.status()).hasToString(status);
        assertThat(result.output()).contains(expectedOutput).contains(address + "/web");
        assertThat(received).endsWith("\n\u0003web");
    }

    @ParameterizedTest
    @CsvSource({
        "127.0.0.1, false, web.test, 127.0.0.1:PORT",
        "'', false, '', localhost:PORT",
        "127.0.0.1, true, '', 127.0.0.1:PORT",
        "127.0.0.1, true, web.test, web.test"
    })
    void sendsTlsServerNameOrAddressAsAuthority(
            String host, boolean useTls, String serverName, String expected, @TempDir Path dir) throws Exception {
        if (useTls) {
            server.close();
            server = SelfSignedTls.context(dir)
                    .getServerSocketFactory()
                    .createServerSocket(0, 10, InetAddress.getLoopbackAddress());
        }
        String port = String.valueOf(server.getLocalPort());
        var tls = new OutboundTls.Options(ClientTls.INSECURE, serverName);
        serve(SETTINGS + HEADERS + SERVING + OK);
        new GrpcCheck(host + ":" + port, useTls).run(Checks.context(tls, Duration.ofSeconds(20), 4096));

        assertThat(receivedRequest().getHttpURI().getAuthority()).isEqualTo(expected.replace("PORT", port));
    }

    @ParameterizedTest
    @CsvSource({"PT20.5S, 20500m", "PT48H, 99999999m"})
    void sendsTimeoutToServer(Duration timeout, String expected) throws Exception {
        serve(SETTINGS + HEADERS + SERVING + OK);
        new GrpcCheck(address, false).run(Checks.context(null, timeout, 4096));

        assertThat(receivedRequest().getHttpFields().get("grpc-timeout")).isEqualTo(expected);
    }

    private MetaData.Request receivedRequest() throws Exception {
        // The header block is followed by an empty gRPC message of five bytes.
        var block = StandardCharsets.ISO_8859_1.encode(received).limit(received.length() - 5);
        return (MetaData.Request) new HpackDecoder(4096, () -> 0).decode(block);
    }

    static Stream<Arguments> healthyResponses() {
        return Stream.of(
                argumentSet(
                        "split and padded DATA",
                        HEADERS + frame(0, 8, 1, "02" + "000000" + "ffff") + frame(0, 0, 1, "00020801") + OK),
                argumentSet(
                        "metadata with outer spaces",
                        frame(1, 4, 1, HEADER_BLOCK + field("x-build", " a ") + "40" + text("grpc-status") + text("0"))
                                + SERVING
                                + frame(1, 5, 1, "be")),
                argumentSet("graceful GOAWAY", goAway(1, 0) + HEADERS + SERVING + OK),
                argumentSet("GOAWAY for the largest ID", HEADERS + goAway(0x7fffffff, 0) + SERVING + OK),
                argumentSet(
                        "padding, priority and CONTINUATION",
                        frame(1, 0x28, 1, "01" + "0000000010" + HEADER_BLOCK.substring(0, 8) + "00")
                                + frame(9, 4, 1, HEADER_BLOCK.substring(8))
                                + SERVING
                                + frame(1, 1, 1, "")
                                + frame(9, 4, 1, field("grpc-status", "0"))),
                argumentSet(
                        "trailer from the dynamic table",
                        frame(1, 4, 1, HEADER_BLOCK + "40" + text("grpc-status") + text("0"))
                                + SERVING
                                + frame(1, 5, 1, "be")));
    }

    @ParameterizedTest
    @MethodSource("healthyResponses")
    void passesForEveryValidEncodingOfServing(String frames) throws Exception {
        serve(SETTINGS + frames);

        assertThat(check(address)).isEqualTo(CheckResult.passing("gRPC check " + address + ": success"));
    }

    static Stream<Arguments> failedCalls() {
        String denied = field("grpc-status", "16") + field("grpc-message", "token%20missing");
        String broken = field("grpc-status", "13") + field("grpc-message", "100%");
        return Stream.of(
                arguments(
                        frame(1, 5, 1, HEADER_BLOCK + denied),
                        "rpc error: code = Unauthenticated desc = token missing"),
                arguments(HEADERS + SERVING + frame(1, 5, 1, broken), "rpc error: code = Internal desc = 100%"),
                arguments(HEADERS + frame(0, 1, 1, "00000000020801"), "without a grpc-status trailer"),
                arguments(HEADERS + SERVING + frame(3, 0, 1, "00000002"), "RST_STREAM with error code 2"),
                arguments(goAway(0, 11), "GOAWAY with error code 11"),
                arguments(frame(1, 5, 1, "8d"), "not a gRPC response: HTTP status 404"),
                arguments(frame(1, 5, 1, "fe"), "invalid HTTP/2 headers"),
                arguments(HEADERS + frame(0, 0, 1, "00".repeat(9000)).repeat(2), "exceeds 16384 bytes"),
                arguments(
                        frame(1, 0, 1, HEADER_BLOCK)
                                + frame(9, 0, 1, "00".repeat(9000)).repeat(3),
                        "not valid HTTP/2"),
                arguments(frame(1, 5, 1, HEADER_BLOCK + field("UPPER", "case")), "invalid HTTP/2 headers"),
                arguments(
                        HEADERS + SERVING + frame(1, 5, 1, field("grpc-status", "0") + field("x-build", "a ")),
                        "invalid HTTP/2 headers: Illegal header value"),
                arguments(
                        frame(1, 4, 1, HEADER_BLOCK + field("x-build", "a ")) + SERVING + frame(1, 5, 1, broken),
                        "rpc error: code = Internal"),
                arguments(
                        frame(1, 4, 1, HEADER_BLOCK + field("x-build", "a ")) + frame(0, 1, 1, "00000000020801"),
                        "not a gRPC response"),
                arguments(SERVING + OK, "not valid HTTP/2"));
    }

    @ParameterizedTest(name = "{1}")
    @MethodSource("failedCalls")
    void failedCallIsCriticalAndReportsTheReason(String frames, String reason) throws Exception {
        serve(SETTINGS + frames);

        CheckResult result = check(address);

        assertThat(result.status()).isEqualTo(CRITICAL);
        assertThat(result.output()).contains(reason);
    }

    @Test
    void nonHttp2ServerIsCritical() throws Exception {
        serve(HexFormat.of().formatHex("HTTP/1.1 400 Bad Request\r\n\r\n".getBytes(StandardCharsets.US_ASCII)));
        assertThat(check(address).output()).contains("the response is not valid HTTP/2");
    }

    @Test
    void reportsTimeoutAndRefusedConnection() throws Exception {
        assertThat(new GrpcCheck(address, false)
                        .run(Checks.context(null, Duration.ofMillis(300), 4096))
                        .output())
                .endsWith("failed: context deadline exceeded");
        server.close();
        assertThat(check(address).output()).contains("connection refused");
    }

    @Test
    void h2pingPassesOnlyWhenPingIsAcknowledged() throws Exception {
        serve(frame(4, 0, 0, "") + frame(6, 0, 0, "0102030405060708") + frame(6, 1, 0, PING));
        assertThat(ping()).isEqualTo(CheckResult.passing("HTTP2 ping was successful"));

        serve(SETTINGS + goAway(0, 0) + frame(6, 1, 0, PING));
        assertThat(ping().status()).as("after a graceful GOAWAY").isEqualTo(PASSING);

        serve(SETTINGS + goAway(0, 1));
        assertThat(ping().output()).startsWith("HTTP2 ping failed: ");

        server.close();
        assertThat(ping().output())
                .isEqualTo(
                        "Failed to dial to %s: dial tcp %s: connect: connection refused".formatted(address, address));
    }

    private CheckResult ping() throws InterruptedException {
        return new H2PingCheck(address).run(Checks.context(null, Duration.ofSeconds(5), 4096));
    }

    private static CheckResult check(String target) throws InterruptedException {
        return new GrpcCheck(target, false).run(Checks.context(null, Duration.ofSeconds(5), 4096));
    }

    private static String goAway(int lastStream, int errorCode) {
        return frame(7, 0, 0, "%08x%08x".formatted(lastStream, errorCode));
    }

    /** Returns a header field, encoded as an HPACK literal without indexing, as a hex string. */
    private static String field(String name, String value) {
        return "00" + text(name) + text(value);
    }

    private static String text(String text) {
        return "%02x".formatted(text.length()) + HexFormat.of().formatHex(text.getBytes(StandardCharsets.US_ASCII));
    }

    private static String frame(int type, int flags, int stream, String payloadHex) {
        int length = payloadHex.length() / 2;
        ByteBuffer header = ByteBuffer.allocate(9)
                .put((byte) 0)
                .putShort((short) length)
                .put((byte) type)
                .put((byte) flags)
                .putInt(stream);
        return HexFormat.of().formatHex(header.array()) + payloadHex;
    }

    /**
     * Starts a thread that accepts one connection, reads up to the end of the first DATA or PING frame, and responds
     * with the given bytes.
     */
    private void serve(String responseHex) {
        Thread.ofVirtual().start(() -> {
            try (Socket socket = server.accept();
                    OutputStream out = socket.getOutputStream()) {
                var in = new DataInputStream(socket.getInputStream());
                assertThat(new String(in.readNBytes(24), StandardCharsets.US_ASCII))
                        .startsWith("PRI * HTTP/2.0");
                var all = new StringBuilder();
                for (int type = -1; type != 0 && type != 6; ) {
                    int length = in.readUnsignedByte() << 16 | in.readUnsignedShort();
                    type = in.readUnsignedByte();
                    in.readNBytes(5);
                    all.append(new String(in.readNBytes(length), StandardCharsets.ISO_8859_1));
                }
                received = all.toString();
                out.write(HexFormat.of().parseHex(responseHex));
                out.flush();
                in.readAllBytes();
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        });
    }
}
