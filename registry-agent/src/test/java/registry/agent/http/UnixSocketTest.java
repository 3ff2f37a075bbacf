package registry.agent.http;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.SocketTimeoutException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.common.client.RegistryClient;
import registry.common.tls.ClientTls;

/** Tests the API on a Unix socket with {@link RegistryClient}. */
class UnixSocketTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(30);
    private static final String BLOCKING_QUERY = "/v1/catalog/nodes?wait=300s&index=7";

    @TempDir
    Path dir;

    private Path socket;
    private TestApi api;

    @BeforeEach
    void choosePath() {
        socket = dir.resolve("s");
    }

    @AfterEach
    void stop() {
        if (api != null) {
            api.close();
        }
    }

    private void start(Path path) throws IOException {
        start(path, "\"mode\": \"0600\"");
    }

    private void start(Path path, String owner) throws IOException {
        api = TestApi.start(
                "{\"addresses\": {\"http\": \"unix://%s\"}, \"unix_sockets\": {%s}}".formatted(path, owner));
    }

    private RegistryClient client() {
        return RegistryClient.shortLived(RegistryClient.socket(socket), Map.of(), ClientTls.DEFAULT);
    }

    @Test
    void servesReadsWritesUploadsAndDownloads() throws Exception {
        start(socket);
        assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(socket)))
                .isEqualTo("rw-------");
        byte[] value = "v".repeat(100_000).getBytes(UTF_8);
        assertThat(client().put("/v1/kv/a", value, TIMEOUT).text()).isEqualTo("true");
        assertThat(api.servers.values.get("a")).hasSize(value.length);
        RegistryClient.Response missing = client().get("/v1/kv/none", TIMEOUT);
        assertThat(missing.status()).isEqualTo(404);
        assertThat(missing.index()).isPresent();
        assertThat(client().put("/v1/connect/x", new byte[0], TIMEOUT).status()).isEqualTo(500);
        Path file = Files.write(dir.resolve("value"), value);
        assertThat(client().upload("/v1/kv/b", file).text()).isEqualTo("true");
        var routes = new ByteArrayOutputStream();
        assertThat(client().download("/v1/agent/metrics?format=prometheus", routes)
                        .status())
                .isIn(200, 415);
        try (var persistent = new RegistryClient(RegistryClient.socket(socket), null)) {
            for (int n = 0; n < 3; n++) {
                assertThat(persistent.get("/v1/agent/self", TIMEOUT).status()).isEqualTo(200);
            }
        }
    }

    @Test
    void cancelsBlockingQueriesOnDisconnect() throws Exception {
        start(socket);
        var channels = new ArrayList<SocketChannel>();
        for (int n = 0; n < 10; n++) {
            var channel = SocketChannel.open(UnixDomainSocketAddress.of(socket));
            channel.write(ByteBuffer.wrap(
                    ("GET " + BLOCKING_QUERY + " HTTP/1.1\r\nHost: localhost\r\n\r\n").getBytes(UTF_8)));
            channels.add(channel);
        }
        await().until(() -> api.servers.blocked.size() == 10);
        for (SocketChannel channel : channels) {
            channel.close();
        }
        await().until(() -> api.servers.blocked.isEmpty());
        var responses = new ArrayList<RegistryClient.Response>();
        Thread requester = Thread.ofVirtual().start(() -> {
            try {
                responses.add(client().get(BLOCKING_QUERY, TIMEOUT));
            } catch (IOException | InterruptedException e) {
                // The assertion below fails if there is no response.
            }
        });
        await().until(() -> api.servers.blocked.size() == 1);
        api.servers.change();
        requester.join();
        assertThat(responses.getFirst().index()).hasValue(8);
    }

    @Test
    void timesOutWhenAgentDoesNotRespond() throws Exception {
        try (var silent = ServerSocketChannel.open(StandardProtocolFamily.UNIX)) {
            silent.bind(UnixDomainSocketAddress.of(socket));
            assertThatThrownBy(() -> client().get("/v1/agent/self", Duration.ofMillis(100)))
                    .isInstanceOf(SocketTimeoutException.class);
        }
        awaitRefusal();
    }

    /** A closed listener stays open while a process that another test is spawning has a copy. */
    private void awaitRefusal() {
        await().untilAsserted(() -> assertThatThrownBy(() -> client().get("/v1/agent/self", TIMEOUT))
                .hasMessage("dial unix " + socket + ": connect: connection refused"));
    }

    @Test
    void replacesOnlyStaleSocket() throws Exception {
        try (var other = ServerSocketChannel.open(StandardProtocolFamily.UNIX)) {
            other.bind(UnixDomainSocketAddress.of(socket));
            assertThatThrownBy(() -> start(socket))
                    .hasMessageContaining(socket + ": another process is listening on this socket");
            assertThat(socket).exists();
        }
        awaitRefusal();
        start(socket);
        assertThat(client().get("/v1/agent/self", TIMEOUT).status()).isEqualTo(200);
        api.close();
        api = null;
        assertThat(socket).doesNotExist();
        Files.writeString(socket, "mine");
        assertThatThrownBy(() -> start(socket)).hasMessageContaining(socket + ": the path exists and is not a socket");
        assertThat(socket).hasContent("mine");
    }

    @Test
    void reportsWhyPathCannotBeBound() {
        Path tooLong = dir.resolve("x".repeat(107 - dir.toString().length()));
        assertThatThrownBy(() -> start(tooLong))
                .hasMessage(
                        "http: listen unix %s: the path is 108 bytes long, but a socket path is limited to 107 bytes"
                                .formatted(tooLong));
        assertThatThrownBy(() -> start(Path.of("/none/s")))
                .hasMessage("http: listen unix /none/s: directory does not exist: /none");
        assertThatThrownBy(() -> start(socket, "\"group\": \"nobodys\""))
                .hasMessage("unix_sockets: unknown user or group \"nobodys\"");
    }
}
