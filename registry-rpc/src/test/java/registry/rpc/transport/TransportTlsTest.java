package registry.rpc.transport;

import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.URISyntaxException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import registry.rpc.encryption.Admission.Role;
import registry.rpc.encryption.Keyring;

/**
 * Tests TLS connections with EC and RSA certificates, different key file formats, and trusted and
 * untrusted CAs.
 */
@Execution(ExecutionMode.CONCURRENT)
class TransportTlsTest {
    private static final byte SERVICE = 7;
    private static final String KEY = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=";
    private static final String OTHER_KEY = "i0P+gFTkLPg0h53eNYjydg==";
    private static final String NAME = "server.dc1.consul";

    private final List<AutoCloseable> opened = new ArrayList<>();
    private final AtomicInteger came = new AtomicInteger();
    private @Nullable Transport dialling;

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

    private static TransportTls tls(String who, boolean incoming, boolean outgoing, String name)
            throws IOException {
        return new TransportTls(
                new TransportTls.Config(
                        file("ca.pem"),
                        who.isEmpty() ? null : file(who + ".pem"),
                        who.isEmpty() ? null : file(who + ".key"),
                        incoming,
                        false,
                        outgoing,
                        name,
                        false,
                        List.of()));
    }

    private InetSocketAddress serve(@Nullable TransportTls tls, boolean servers)
            throws IOException {
        return serve(tls, servers ? Role.SERVER : Role.FEDERATED);
    }

    private InetSocketAddress serve(@Nullable TransportTls tls, Role needs) throws IOException {
        return serve(tls, Keyring.off(), needs);
    }

    private InetSocketAddress serve(@Nullable TransportTls tls, Keyring keys, Role needs)
            throws IOException {
        var transport = new Transport(() -> "", tls, keys);
        transport.serve(service(needs));
        opened.add(transport);
        return transport.listen(new InetSocketAddress("127.0.0.1", 0));
    }

    private Protocol service(Role needs) {
        return new Protocol(
                SERVICE,
                "s",
                request -> {
                    came.incrementAndGet();
                    request.reply(request.body());
                },
                2 << 20,
                8 << 20,
                Thread.ofVirtual().factory(),
                needs);
    }

    private PeerDialer dial(@Nullable TransportTls tls, InetSocketAddress to) {
        return dial(tls, Keyring.off(), to);
    }

    private PeerDialer dial(@Nullable TransportTls tls, Keyring keys, InetSocketAddress to) {
        var transport = new Transport(() -> "", tls, keys);
        opened.add(transport);
        dialling = transport;
        return transport.dial("", service(Role.CLIENT), () -> to, 100);
    }

    private static void works(PeerDialer peer) throws Exception {
        await().atMost(Duration.ofSeconds(10)).until(() -> peer.connection() != null);
        PeerConnection peerConnection = peer.connection();
        for (int size : new int[] {0, 200, 100_000, 1_000_000}) {
            byte[] body = new byte[size];
            new Random(size).nextBytes(body);
            assertThat(peerConnection.call((byte) 1, body, 10_000, 0).get(10, SECONDS))
                    .isEqualTo(body);
        }
    }

    /** Asserts that the dialer fails to connect for one second, which covers several attempts. */
    private void isRefused(PeerDialer peer) {
        BooleanSupplier linked = () -> peer.connection() != null;
        await().during(Duration.ofSeconds(1))
                .atMost(Duration.ofSeconds(3))
                .until(() -> !linked.getAsBoolean());
        assertThat(came).hasValue(0);
    }

    /** Asserts that the dialer is rejected and records the expected reason. */
    private void isToldWhy(PeerDialer peer, InetSocketAddress at, String why) {
        await().atMost(Duration.ofSeconds(20))
                .untilAsserted(() ->
                        assertThat(dialling.connections().refusal(at.getAddress())).contains(why));
        assertThat(peer.connection()).isNull();
        assertThat(came).hasValue(0);
    }

    @Test
    void bothEndsShowACertificate() throws Exception {
        InetSocketAddress at = serve(tls("server", true, true, NAME), false);
        works(dial(tls("client", true, true, NAME), at));
        works(dial(tls("server", true, true, NAME), at));
    }

    @Test
    void certificateWithoutVerifyIncomingDoesNotReplaceTheKey() throws Exception {
        InetSocketAddress at = serve(tls("server", false, false, ""), keyring(KEY), Role.FEDERATED);

        isToldWhy(dial(tls("", false, true, ""), at), at, "same encrypt key");
        isToldWhy(dial(tls("client", false, true, ""), at), at, "same encrypt key");
        isToldWhy(
                dial(tls("client", false, true, ""), keyring(OTHER_KEY), at),
                at,
                "same encrypt key");
        works(dial(tls("", false, true, ""), keyring(KEY), at));
        works(dial(null, keyring(KEY), at));
    }

    @Test
    void verifiedCertificateAdmitsPeerWithAnotherKey() throws Exception {
        InetSocketAddress at = serve(tls("server", true, true, NAME), keyring(KEY), Role.FEDERATED);

        works(dial(tls("client", false, true, NAME), keyring(OTHER_KEY), at));
        works(dial(tls("client", false, true, NAME), at));
    }

    @Test
    void negotiatesChaCha20() throws Exception {
        InetSocketAddress at = serve(tls("server", true, true, NAME), false);
        try (var socket = new Socket(at.getAddress(), at.getPort())) {
            assertThat(tls("client", false, true, NAME).dial(socket).getSession().getCipherSuite())
                    .isEqualTo("TLS_CHACHA20_POLY1305_SHA256");
        }
    }

    private static Keyring keyring(String key) throws IOException {
        return Keyring.of(new Keyring.Config(key, true, true, false, false, List.of()), null);
    }

    @Test
    void aPlainPeerIsRefused() throws Exception {
        InetSocketAddress at = serve(tls("server", true, true, NAME), false);
        isToldWhy(
                dial(null, at),
                at,
                "if it sets verify_incoming, configure ca_file and verify_outgoing");
    }

    @Test
    void aPeerWithoutACertificateIsRefused() throws Exception {
        InetSocketAddress at = serve(tls("server", true, true, ""), false);
        isToldWhy(dial(tls("", false, true, ""), at), at, "the peer requires a client certificate");
    }

    @Test
    void aPeerOfAnotherAuthorityIsRefused() throws Exception {
        InetSocketAddress at = serve(tls("server", true, true, ""), false);
        var stranger =
                new TransportTls(keys(file("ca.pem"), file("stranger.pem"), file("stranger.key")));
        isToldWhy(dial(stranger, at), at, "the peer rejected the certificate in ");
        isToldWhy(dial(tls("", false, true, "x"), at), at, "is not valid for x");
    }

    @Test
    void aServerOfAnotherAuthorityIsNotTalkedTo() throws Exception {
        InetSocketAddress at = serve(tls("stranger", false, true, ""), false);
        isToldWhy(dial(tls("client", false, true, ""), at), at, "is not signed by a CA in ");
    }

    /** A client certificate must not be accepted as a server certificate in either direction. */
    @Test
    void whoIsNotNamedAsAServerIsNone() throws Exception {
        InetSocketAddress client = serve(tls("client", true, true, NAME), false);
        isRefused(dial(tls("server", true, true, NAME), client));
        InetSocketAddress raft = serve(tls("server", true, true, NAME), true);
        isRefused(dial(tls("client", true, true, NAME), raft));
        works(dial(tls("server", true, true, NAME), raft));
    }

    /**
     * During a rolling migration to TLS, plaintext is accepted until {@code verify_incoming} is
     * set.
     */
    @Test
    void withoutVerifyIncomingPlainAndTlsAreTaken() throws Exception {
        InetSocketAddress at = serve(tls("server", false, false, ""), false);
        works(dial(null, at));
        works(dial(tls("", false, true, NAME), at));
        works(dial(tls("client", true, true, ""), at));
    }

    /**
     * Follows the CA rotation steps in {@code docs/guides/tls.md}. An existing connection must stay
     * open throughout.
     */
    @Test
    void aNewAuthorityTakesThePlaceOfTheOldOne(@TempDir Path dir) throws Exception {
        var both = dir.resolve("both.pem");
        Files.writeString(
                both, Files.readString(file("ca.pem")) + Files.readString(file("other-ca.pem")));
        TransportTls.Config first = keys(file("ca.pem"), file("server.pem"), file("server.key"));
        var server = new TransportTls(first);
        var client = new TransportTls(first);
        InetSocketAddress at = serve(server, false);
        PeerDialer old = dial(client, at);
        works(old);
        PeerConnection lasting = old.connection();
        for (TransportTls.Config step :
                List.of(
                        keys(both, file("server.pem"), file("server.key")),
                        keys(both, file("stranger.pem"), file("stranger.key")),
                        keys(file("other-ca.pem"), file("stranger.pem"), file("stranger.key")))) {
            server.reload(step);
            works(dial(client, at));
            client.reload(step);
            works(dial(client, at));
        }
        works(old);
        assertThat(old.connection()).isSameAs(lasting);
        came.set(0);
        isRefused(dial(new TransportTls(first), at));
    }

    @Test
    void aReloadOfFilesThatDoNotFitChangesNothing(@TempDir Path dir) throws Exception {
        var server = new TransportTls(keys(file("ca.pem"), file("server.pem"), file("server.key")));
        InetSocketAddress at = serve(server, false);
        server.reload(keys(file("ca.pem"), file("server.pem"), file("client.key")));
        server.reload(keys(dir.resolve("none"), file("server.pem"), file("server.key")));
        works(dial(tls("client", true, true, NAME), at));
    }

    /** Covers {@code auto_encrypt.allow_tls}. */
    @Test
    void whoHasNoCertificateMayOnlyDoWhatAgentsDo() throws Exception {
        var server =
                new TransportTls(
                        new TransportTls.Config(
                                file("ca.pem"),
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
        TransportTls nobody = tls("", false, true, NAME);
        isToldWhy(dial(nobody, datacenters), datacenters, "servers need cert_file and key_file");
        isToldWhy(dial(nobody, servers), servers, "servers need cert_file and key_file");
        isToldWhy(dial(null, agents), agents, "configure ca_file and verify_outgoing");
        isRefused(dial(tls("client", false, true, NAME), servers));
        works(dial(nobody, agents));
        works(dial(tls("client", false, true, NAME), datacenters));
        works(dial(tls("server", false, true, NAME), servers));
    }

    @Test
    void tlsToAPlainPortIsRefused() throws Exception {
        isRefused(dial(tls("client", false, true, ""), serve(null, false)));
    }

    @Test
    void rubbishIsShownTheDoor() throws Exception {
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
        works(dial(tls("client", true, true, ""), at));
    }

    @Test
    void filesThatCanNotBeUsedAreNamed(@TempDir Path dir) throws Exception {
        Path none = dir.resolve("none");
        Path text = Files.writeString(dir.resolve("text"), "hello");
        assertThatThrownBy(
                        () -> new TransportTls(keys(none, file("server.pem"), file("server.key"))))
                .hasMessageContaining("ca_file: can't read");
        assertThatThrownBy(
                        () -> new TransportTls(keys(text, file("server.pem"), file("server.key"))))
                .hasMessageContaining("ca_file");
        assertThatThrownBy(() -> new TransportTls(keys(file("ca.pem"), text, file("server.key"))))
                .hasMessageContaining("cert_file");
        assertThatThrownBy(() -> new TransportTls(keys(file("ca.pem"), file("server.pem"), text)))
                .hasMessageContaining("key_file");
        Path cut =
                Files.writeString(
                        dir.resolve("cut"), Files.readString(file("client.key")).replace("M", "A"));
        assertThatThrownBy(() -> new TransportTls(keys(file("ca.pem"), file("client.pem"), cut)))
                .hasMessageContaining("key_file");
        assertThatThrownBy(() ->
                        new TransportTls(
                                keys(file("ca.pem"), file("server.pem"), file("client.key"))))
                .as("a key that does not match the certificate")
                .hasMessageContaining("key_file");
    }

    private static TransportTls.Config keys(Path ca, Path certificate, Path key) {
        return new TransportTls.Config(
                ca, certificate, key, true, false, true, "", false, List.of());
    }
}
