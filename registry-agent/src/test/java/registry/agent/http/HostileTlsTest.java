package registry.agent.http;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_MILLIS;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.StandardSocketOptions;
import java.nio.ByteBuffer;
import java.nio.channels.SocketChannel;
import java.nio.file.Path;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.FutureTask;
import java.util.function.Consumer;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;
import jdk.net.ExtendedSocketOptions;
import org.eclipse.jetty.io.Connection;
import org.eclipse.jetty.server.Server;
import org.eclipse.jetty.server.ServerConnector;
import org.eclipse.jetty.util.thread.QueuedThreadPool;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.agent.http.listener.ConnectionMemory;
import registry.agent.http.listener.HttpListeners;
import registry.common.tls.TlsFile;
import registry.common.tls.TlsFiles;

/** Sends expensive TLS messages to the HTTPS listener, which has no routes here. */
@Tag("verify")
final class HostileTlsTest {
    private static final int SOCKET_BUFFER_BYTES = 2048;
    private static final String SCHEME = "ecdsa_secp256r1_sha256";

    /** The memory that the JDK keeps for each signature scheme that a client offers. */
    private static final long BYTES_PER_SCHEME = 56;

    private final Server server = new Server();
    private final Map<Connection, Long> charges = new ConcurrentHashMap<>();
    private HttpListeners listeners;
    private SSLContext client;

    @BeforeEach
    void start() throws Exception {
        ((QueuedThreadPool) server.getThreadPool()).setVirtualThreadsExecutor(Thread::startVirtualThread);
        var memory = new ConnectionMemory() {
            @Override
            public void onOpened(Connection connection) {
                charges.put(connection, 0L);
            }

            @Override
            public void charge(Connection connection, long bytes) {
                charges.computeIfPresent(connection, (_, sum) -> sum + bytes);
            }

            @Override
            public void onClosed(Connection connection) {
                charges.remove(connection);
            }
        };
        String settings = """
                {"ports": {"https": 1}, "cert_file": "%s", "key_file": "%s",
                 "limits": {"https_handshake_timeout": "1h"}}
                """.formatted(file("server.pem"), file("server.key"));
        listeners = new HttpListeners(server, TestApi.config(settings), memory);
        listeners.open();
        for (var connector : server.getConnectors()) {
            ((ServerConnector) connector).setAcceptedSendBufferSize(SOCKET_BUFFER_BYTES);
        }
        server.start();
        client = newClient();
    }

    @AfterEach
    void stop() throws Exception {
        server.stop();
    }

    private static Path file(String name) throws Exception {
        return Path.of(HostileTlsTest.class.getResource("tls/" + name).toURI());
    }

    private static SSLContext newClient() throws Exception {
        return new TlsFiles(new TlsFile("ca", file("ca.pem")), null, null)
                .load(TlsFiles.Trust.CA)
                .context();
    }

    private Socket connect() throws IOException {
        var socket = new Socket();
        socket.setSoTimeout(WAIT_MILLIS);
        socket.setReceiveBufferSize(SOCKET_BUFFER_BYTES);
        socket.connect(new InetSocketAddress("127.0.0.1", listeners.securePort()));
        return socket;
    }

    private SSLSocket handshake(Socket plain, Consumer<SSLParameters> settings) throws IOException {
        var socket = (SSLSocket) client.getSocketFactory().createSocket(plain, "localhost", 0, true);
        SSLParameters parameters = socket.getSSLParameters();
        settings.accept(parameters);
        socket.setSSLParameters(parameters);
        socket.startHandshake();
        return socket;
    }

    private long chargedBytes() {
        return charges.values().stream().mapToLong(Long::longValue).sum();
    }

    private static void assertResponds(Wire wire) throws IOException {
        wire.request("HEAD", "/none", null);
        assertThat(wire.response("HEAD").status()).isEqualTo(404);
    }

    private static String[] copies(int count, String name) {
        return Collections.nCopies(count, name).toArray(String[]::new);
    }

    /** With ALPN, Jetty replaces the connection before the handshake has finished. */
    @ParameterizedTest
    @ValueSource(ints = {0, 1})
    void chargesLargeUnfinishedHandshake(int alpnProtocols) throws Exception {
        int schemes = 2_000;
        SSLEngine engine = client.createSSLEngine();
        engine.setUseClientMode(true);
        SSLParameters parameters = engine.getSSLParameters();
        parameters.setApplicationProtocols(copies(alpnProtocols, "h2"));
        parameters.setSignatureSchemes(copies(schemes, SCHEME));
        engine.setSSLParameters(parameters);
        var hello = ByteBuffer.allocate(64 << 10);
        engine.wrap(ByteBuffer.allocate(0), hello);

        try (Socket socket = connect()) {
            socket.getOutputStream().write(hello.array(), 0, hello.position());

            assertThat(socket.getInputStream().read()).as("a handshake record").isEqualTo(22);
            await().until(this::chargedBytes, bytes -> bytes > BYTES_PER_SCHEME * schemes);
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"TLSv1.2", "TLSv1.3"})
    void chargesLargeSessionButNotOrdinaryOne(String protocol) throws Exception {
        for (int count : new int[] {1, 2_000}) {
            Consumer<SSLParameters> settings = parameters -> {
                parameters.setProtocols(new String[] {protocol});
                parameters.setApplicationProtocols(new String[] {"http/1.1"});
                parameters.setSignatureSchemes(copies(count, SCHEME));
            };
            client = newClient();
            try (var wire = new Wire(handshake(connect(), settings))) {
                assertResponds(wire);

                assertThat(chargedBytes())
                        .isBetween(BYTES_PER_SCHEME * (count - 1), 2 * BYTES_PER_SCHEME * (count - 1));
            }
            await().until(charges::isEmpty);
        }
    }

    @Test
    void sessionsWithoutTicketsDoNotAccumulate() throws Exception {
        // The JDK reads this property when it creates a context.
        String property = "jdk.tls.client.enableSessionTicketExtension";
        for (int n = 0; n < 3; n++) {
            System.setProperty(property, "false");
            try {
                client = newClient();
            } finally {
                System.clearProperty(property);
            }
            try (var wire = new Wire(handshake(connect(), tls -> tls.setProtocols(copies(1, "TLSv1.2"))))) {
                assertResponds(wire);
            }
        }

        var sessions = listeners.certificates().context().getServerSessionContext();
        assertThat(Collections.list(sessions.getIds())).hasSize(1);
    }

    /** The first probe may be due when the loss starts, and the kernel gives up after the last. */
    @Test
    void keepaliveToleratesPacketLossButDetectsVanishedClient() throws Exception {
        try (var wire = new Wire(handshake(connect(), _ -> {}))) {
            assertResponds(wire);
            var https = List.of(server.getConnectors()).getLast();
            var endPoint = https.getConnectedEndPoints().iterator().next();
            var channel = (SocketChannel) endPoint.getTransport();
            int idle = channel.getOption(ExtendedSocketOptions.TCP_KEEPIDLE);
            int interval = channel.getOption(ExtendedSocketOptions.TCP_KEEPINTERVAL);
            int probes = channel.getOption(ExtendedSocketOptions.TCP_KEEPCOUNT);

            assertThat(channel.getOption(StandardSocketOptions.SO_KEEPALIVE)).isTrue();
            assertThat(interval * (probes - 1)).as("tolerated seconds of loss").isGreaterThan(45);
            assertThat(idle + interval * probes).as("seconds until detection").isEqualTo(150);
        }
    }

    /** On a TLS 1.3 connection, {@code startHandshake} requests a key update. */
    @Test
    void servesClientThatUpdatesItsKeys() throws Exception {
        SSLSocket socket = handshake(connect(), _ -> {});
        try (var wire = new Wire(socket)) {
            for (int n = 0; n < 20; n++) {
                socket.startHandshake();
                assertResponds(wire);
            }
        }
    }

    @Test
    void disconnectsClientThatDoesNotReadItsKeyUpdates() throws Exception {
        try (Socket plain = connect()) {
            SSLSocket socket = handshake(plain, _ -> {});
            assertResponds(new Wire(socket));
            var updates = new FutureTask<>(() -> {
                while (true) {
                    socket.startHandshake();
                }
            });

            Thread.startVirtualThread(updates);

            await().until(charges::isEmpty);
        }
    }
}
