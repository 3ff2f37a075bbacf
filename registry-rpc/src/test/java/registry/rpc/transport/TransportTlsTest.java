package registry.rpc.transport;

import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.InstanceOfAssertFactories.STRING;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_MILLIS;
import static registry.testsupport.Waits.WAIT_SECONDS;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.URISyntaxException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLEngineResult.HandshakeStatus;
import javax.net.ssl.SSLParameters;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import registry.common.encryption.Admission.Role;
import registry.common.encryption.Keyring;
import registry.common.limit.MemoryBudget;
import registry.common.tls.TlsFile;

/** Tests TLS connections with EC and RSA certificates, different key file formats, and trusted and untrusted CAs. */
@Execution(ExecutionMode.CONCURRENT)
@Tag("verify")
class TransportTlsTest {
    private static final byte SERVICE = 7;
    private static final String KEY = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=";
    private static final String OTHER_KEY = "i0P+gFTkLPg0h53eNYjydg==";
    private static final String NAME = "server.dc1.consul";

    private final List<AutoCloseable> opened = new ArrayList<>();
    private final AtomicInteger requestCount = new AtomicInteger();
    private @Nullable Transport clientTransport;

    @AfterEach
    void close() throws Exception {
        for (AutoCloseable each : opened.reversed()) {
            each.close();
        }
    }

    private static Path file(String name) {
        try {
            return Path.of(TransportTlsTest.class.getResource("tls/" + name).toURI());
        } catch (URISyntaxException e) {
            throw new IllegalStateException(e);
        }
    }

    private static TransportTls tls(String certificateName, boolean incoming, boolean outgoing, String name)
            throws IOException {
        return new TransportTls(new TransportTls.Config(
                TlsFile.of("ca_file", file("ca.pem")),
                certificateName.isEmpty() ? null : file(certificateName + ".pem"),
                certificateName.isEmpty() ? null : file(certificateName + ".key"),
                incoming,
                false,
                outgoing,
                name,
                false,
                List.of()));
    }

    private InetSocketAddress serve(@Nullable TransportTls tls, boolean servers) throws IOException {
        return serve(tls, servers ? Role.SERVER : Role.FEDERATED);
    }

    private InetSocketAddress serve(@Nullable TransportTls tls, Role requiredRole) throws IOException {
        return serve(tls, Keyring.off(), requiredRole);
    }

    private InetSocketAddress serve(@Nullable TransportTls tls, Keyring keys, Role requiredRole) throws IOException {
        var transport = new Transport(() -> "", tls, keys);
        transport.serve(service(requiredRole));
        opened.add(transport);
        return transport.listen(new InetSocketAddress("127.0.0.1", 0));
    }

    private Protocol service(Role requiredRole) {
        return new Protocol(
                SERVICE,
                "s",
                request -> {
                    requestCount.incrementAndGet();
                    request.reply(request.body());
                },
                2 << 20,
                8 << 20,
                Thread.ofVirtual().factory(),
                requiredRole,
                true,
                0);
    }

    private PeerDialer dial(@Nullable TransportTls tls, InetSocketAddress to) {
        return dial(tls, Keyring.off(), to);
    }

    private PeerDialer dial(@Nullable TransportTls tls, Keyring keys, InetSocketAddress to) {
        var transport = new Transport(() -> "", tls, keys);
        opened.add(transport);
        clientTransport = transport;
        return transport.dial("", service(Role.CLIENT), () -> to, 100);
    }

    private static void assertConnects(PeerDialer peer) throws Exception {
        await().until(() -> peer.connection() != null);
        PeerConnection peerConnection = peer.connection();
        for (int size : new int[] {0, 200, 100_000, 1_000_000}) {
            byte[] body = new byte[size];
            new Random(size).nextBytes(body);
            assertThat(peerConnection.call((byte) 1, body, WAIT_MILLIS, 0).get(WAIT_SECONDS, SECONDS))
                    .isEqualTo(body);
        }
    }

    /** Asserts that the dialer fails to connect for one second, which covers several attempts. */
    private void assertRejected(PeerDialer peer) {
        BooleanSupplier linked = () -> peer.connection() != null;
        await().during(Duration.ofSeconds(1)).atMost(Duration.ofSeconds(20)).until(() -> !linked.getAsBoolean());
        assertThat(requestCount).hasValue(0);
    }

    /** Asserts that the dialer is rejected, and that the client transport has recorded {@code reason} as the cause. */
    private void assertRejectedWithReason(PeerDialer peer, InetSocketAddress at, String reason) {
        await().untilAsserted(() -> assertThat(clientTransport.connections().rejectionReason(at.getAddress()))
                .get(STRING)
                .contains(reason));
        assertThat(peer.connection()).isNull();
        assertThat(requestCount).hasValue(0);
    }

    @Test
    void connectsWithMutualTls() throws Exception {
        InetSocketAddress at = serve(tls("server", true, true, NAME), false);
        assertConnects(dial(tls("client", true, true, NAME), at));
        assertConnects(dial(tls("server", true, true, NAME), at));
    }

    @Test
    void largeUnfinishedHandshakesStayWithinTheBudget() throws Exception {
        TransportTls tls = tls("server", true, true, NAME);
        var transport = new Transport(() -> "", tls);
        transport.serve(service(Role.FEDERATED));
        opened.add(transport);
        InetSocketAddress at = transport.listen(new InetSocketAddress("127.0.0.1", 0));
        int schemes = 7_000;
        SSLEngine engine = tls.inUse().context().createSSLEngine();
        engine.setUseClientMode(true);
        SSLParameters parameters = engine.getSSLParameters();
        parameters.setSignatureSchemes(
                Collections.nCopies(schemes, "ecdsa_secp256r1_sha256").toArray(String[]::new));
        engine.setSSLParameters(parameters);
        var hello = ByteBuffer.allocate(64 << 10);
        while (engine.getHandshakeStatus() != HandshakeStatus.NEED_UNWRAP) {
            engine.wrap(ByteBuffer.allocate(0), hello);
        }
        // The JDK keeps 56 bytes for each scheme.
        int fitting = (int) (MemoryBudget.AUXILIARY.bytes() / (56L * schemes));

        for (int i = 0; i < fitting + 10; i++) {
            var socket = new Socket(at.getAddress(), at.getPort());
            opened.add(socket);
            socket.setSoTimeout(WAIT_MILLIS);
            socket.getOutputStream().write(hello.array(), 0, hello.position());
            assertThat(socket.getInputStream().read()).isEqualTo(TransportTls.FIRST_BYTE);
        }

        assertThat(transport.connections().handshakes()).hasSizeLessThanOrEqualTo(fitting);
        assertConnects(dial(tls("client", true, true, NAME), at));
    }

    @Test
    void certificateWithoutVerifyIncomingDoesNotReplaceTheKey() throws Exception {
        InetSocketAddress at = serve(tls("server", false, false, ""), keyring(KEY), Role.FEDERATED);

        assertRejectedWithReason(dial(tls("", false, true, ""), at), at, "same encrypt key");
        assertRejectedWithReason(dial(tls("client", false, true, ""), at), at, "same encrypt key");
        assertRejectedWithReason(dial(tls("client", false, true, ""), keyring(OTHER_KEY), at), at, "same encrypt key");
        assertConnects(dial(tls("", false, true, ""), keyring(KEY), at));
        assertConnects(dial(null, keyring(KEY), at));
    }

    @Test
    void verifiedCertificateAdmitsPeerWithAnotherKey() throws Exception {
        InetSocketAddress at = serve(tls("server", true, true, NAME), keyring(KEY), Role.FEDERATED);

        assertConnects(dial(tls("client", false, true, NAME), keyring(OTHER_KEY), at));
        assertConnects(dial(tls("client", false, true, NAME), at));
    }

    @Test
    void negotiatesAesGcm() throws Exception {
        InetSocketAddress at = serve(tls("server", true, true, NAME), false);
        try (var socket = new Socket(at.getAddress(), at.getPort())) {
            assertThat(tls("client", false, true, NAME)
                            .dial(socket)
                            .getSession()
                            .getCipherSuite())
                    .isEqualTo("TLS_AES_256_GCM_SHA384");
        }
    }

    private static Keyring keyring(String key) throws IOException {
        return Keyring.open(new Keyring.Config(key, true, true, true, false, false, List.of()), null);
    }

    @Test
    void rejectsPlaintextPeer() throws Exception {
        InetSocketAddress at = serve(tls("server", true, true, NAME), false);
        assertRejectedWithReason(
                dial(null, at), at, "If the peer sets verify_incoming, configure ca_file and verify_outgoing");
    }

    @Test
    void rejectsPeerWithoutCertificate() throws Exception {
        InetSocketAddress at = serve(tls("server", true, true, ""), false);
        assertRejectedWithReason(dial(tls("", false, true, ""), at), at, "the peer requires a client certificate");
    }

    @Test
    void rejectsUntrustedClientOrWrongServerName() throws Exception {
        InetSocketAddress at = serve(tls("server", true, true, ""), false);
        var untrusted = new TransportTls(tlsConfig(file("ca.pem"), file("stranger.pem"), file("stranger.key")));
        assertRejectedWithReason(dial(untrusted, at), at, "TLS settings or the certificate in ");
        assertRejectedWithReason(dial(tls("", false, true, "x"), at), at, "is not valid for x");
    }

    @Test
    void rejectsServerWithUntrustedCertificate() throws Exception {
        InetSocketAddress at = serve(tls("stranger", false, true, ""), false);
        assertRejectedWithReason(dial(tls("client", false, true, ""), at), at, "is not signed by a CA in ");
    }

    /**
     * A dialer must reject a server that presents a client agent's certificate. A server must also reject a peer that
     * uses such a certificate for a server-only protocol.
     */
    @Test
    void rejectsClientCertificateInServerRole() throws Exception {
        InetSocketAddress client = serve(tls("client", true, true, NAME), false);
        assertRejected(dial(tls("server", true, true, NAME), client));
        InetSocketAddress raft = serve(tls("server", true, true, NAME), true);
        assertRejected(dial(tls("client", true, true, NAME), raft));
        assertConnects(dial(tls("server", true, true, NAME), raft));
    }

    /** During a rolling migration to TLS, plaintext is accepted until {@code verify_incoming} is set. */
    @Test
    void acceptsPlaintextAndTlsWithoutVerifyIncoming() throws Exception {
        InetSocketAddress at = serve(tls("server", false, false, ""), false);
        assertConnects(dial(null, at));
        assertConnects(dial(tls("", false, true, NAME), at));
        assertConnects(dial(tls("client", true, true, ""), at));
    }

    /**
     * Follows the CA rotation steps in {@code docs/guides/tls.md}. An existing connection must stay open throughout.
     */
    @Test
    void rotatesCaWithoutDroppingConnections(@TempDir Path dir) throws Exception {
        var both = dir.resolve("both.pem");
        Files.writeString(both, Files.readString(file("ca.pem")) + Files.readString(file("other-ca.pem")));
        TransportTls.Config first = tlsConfig(file("ca.pem"), file("server.pem"), file("server.key"));
        var server = new TransportTls(first);
        var client = new TransportTls(first);
        InetSocketAddress at = serve(server, false);
        PeerDialer old = dial(client, at);
        assertConnects(old);
        PeerConnection lasting = old.connection();
        for (TransportTls.Config step : List.of(
                tlsConfig(both, file("server.pem"), file("server.key")),
                tlsConfig(both, file("stranger.pem"), file("stranger.key")),
                tlsConfig(file("other-ca.pem"), file("stranger.pem"), file("stranger.key")))) {
            server.reload(step);
            assertConnects(dial(client, at));
            client.reload(step);
            assertConnects(dial(client, at));
        }
        assertConnects(old);
        assertThat(old.connection()).isSameAs(lasting);
        requestCount.set(0);
        assertRejected(dial(new TransportTls(first), at));
    }

    @Test
    void reloadAppliesVerificationSettings() throws Exception {
        var lenient = new TransportTls.Config(
                TlsFile.of("ca_file", file("ca.pem")),
                file("server.pem"),
                file("server.key"),
                false,
                false,
                false,
                "",
                false,
                List.of());
        var server = new TransportTls(lenient);
        var client = new TransportTls(lenient);
        InetSocketAddress at = serve(server, false);
        assertConnects(dial(client, at));

        TransportTls.Config strict = tlsConfig(file("ca.pem"), file("server.pem"), file("server.key"));
        server.reload(strict);
        requestCount.set(0);
        assertRejected(dial(client, at));
        client.reload(strict);
        assertConnects(dial(client, at));
    }

    @Test
    void keepsCertificatesWhenReloadFails(@TempDir Path dir) throws Exception {
        var server = new TransportTls(tlsConfig(file("ca.pem"), file("server.pem"), file("server.key")));
        InetSocketAddress at = serve(server, false);
        for (var invalid : List.of(
                tlsConfig(file("ca.pem"), file("server.pem"), file("client.key")),
                tlsConfig(dir.resolve("none"), file("server.pem"), file("server.key")))) {
            assertThatThrownBy(() -> server.reload(invalid)).isInstanceOf(IOException.class);
        }
        assertConnects(dial(tls("client", true, true, NAME), at));
    }

    /**
     * With {@code auto_encrypt.allow_tls}, a peer without a certificate may connect over TLS, but only as a client
     * agent.
     */
    @Test
    void limitsPeerWithoutCertificateToClientRole() throws Exception {
        var server = new TransportTls(new TransportTls.Config(
                TlsFile.of("ca_file", file("ca.pem")),
                file("server.pem"),
                file("server.key"),
                true,
                true,
                true,
                NAME,
                false,
                List.of()));
        InetSocketAddress agents = serve(server, Role.CLIENT);
        InetSocketAddress datacenters = serve(server, Role.FEDERATED);
        InetSocketAddress servers = serve(server, Role.SERVER);
        TransportTls withoutCertificate = tls("", false, true, NAME);
        assertRejectedWithReason(
                dial(withoutCertificate, datacenters), datacenters, "server, set cert_file and key_file");
        assertRejectedWithReason(dial(withoutCertificate, servers), servers, "server, set cert_file and key_file");
        assertRejectedWithReason(dial(null, agents), agents, "configure ca_file and verify_outgoing");
        assertRejected(dial(tls("client", false, true, NAME), servers));
        assertConnects(dial(withoutCertificate, agents));
        assertConnects(dial(tls("client", false, true, NAME), datacenters));
        assertConnects(dial(tls("server", false, true, NAME), servers));
    }

    @Test
    void rejectsTlsWhenServerHasNoCertificate() throws Exception {
        assertRejected(dial(tls("client", false, true, ""), serve(null, false)));
    }

    @Test
    void closesConnectionOnMalformedInput() throws Exception {
        InetSocketAddress at = serve(tls("server", true, true, ""), false);
        var random = new Random(1);
        for (int i = 0; i < 50; i++) {
            try (var socket = new Socket(at.getAddress(), at.getPort())) {
                byte[] bytes = new byte[1 + random.nextInt(300)];
                random.nextBytes(bytes);
                if (i % 2 == 0) {
                    bytes[0] = TransportTls.FIRST_BYTE;
                }
                socket.getOutputStream().write(bytes);
            }
        }
        try (var silent = new Socket(at.getAddress(), at.getPort())) {
            silent.getOutputStream().write(TransportTls.FIRST_BYTE);
            silent.setSoTimeout(20_000);
            assertThat(silent.getInputStream().readAllBytes().length).isLessThan(100);
        }
        assertConnects(dial(tls("client", true, true, ""), at));
    }

    @Test
    void errorNamesSettingOfInvalidFile(@TempDir Path dir) throws Exception {
        Path none = dir.resolve("none");
        Path text = Files.writeString(dir.resolve("text"), "hello");
        assertThatThrownBy(() -> new TransportTls(tlsConfig(none, file("server.pem"), file("server.key"))))
                .hasMessageContaining("ca_file: failed to read");
        assertThatThrownBy(() -> new TransportTls(tlsConfig(text, file("server.pem"), file("server.key"))))
                .hasMessageContaining("ca_file");
        assertThatThrownBy(() -> new TransportTls(tlsConfig(file("ca.pem"), text, file("server.key"))))
                .hasMessageContaining("cert_file");
        assertThatThrownBy(() -> new TransportTls(tlsConfig(file("ca.pem"), file("server.pem"), text)))
                .hasMessageContaining("key_file");
        Path cut = Files.writeString(
                dir.resolve("cut"), Files.readString(file("client.key")).replace("M", "A"));
        assertThatThrownBy(() -> new TransportTls(tlsConfig(file("ca.pem"), file("client.pem"), cut)))
                .hasMessageContaining("key_file");
        assertThatThrownBy(() -> new TransportTls(tlsConfig(file("ca.pem"), file("server.pem"), file("client.key"))))
                .as("a key that does not match the certificate")
                .hasMessageContaining("key_file");
    }

    private static TransportTls.Config tlsConfig(Path ca, Path certificate, Path key) {
        return new TransportTls.Config(
                TlsFile.of("ca_file", ca), certificate, key, true, false, true, "", false, List.of());
    }
}
