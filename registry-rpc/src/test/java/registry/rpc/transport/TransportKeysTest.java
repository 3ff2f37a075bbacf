package registry.rpc.transport;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.InstanceOfAssertFactories.STRING;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_MILLIS;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.io.BufferedOutputStream;
import java.io.DataInputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.SocketException;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.Callable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import registry.common.encryption.Admission.Role;
import registry.common.encryption.Handshake;
import registry.common.encryption.Keyring;
import registry.common.util.ByteArrays;

/** Tests connections that use a gossip key without TLS. */
class TransportKeysTest {
    private static final String ONE = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=";
    private static final String TWO = "i0P+gFTkLPg0h53eNYjydg==";
    private static final Keyring NONE = Keyring.off();
    private final List<Transport> opened = new ArrayList<>();

    @AfterEach
    void close() {
        opened.reversed().forEach(Transport::close);
    }

    private static Keyring keyring(String... keys) throws IOException {
        return keyring(true, true, keys);
    }

    private static Keyring keyring(boolean incoming, boolean outgoing, String... keys) throws IOException {
        Keyring ring =
                Keyring.open(new Keyring.Config(keys[0], incoming, true, outgoing, false, true, List.of()), null);
        for (String key : keys) {
            ring.install(key);
        }
        return ring;
    }

    private Transport transport(Keyring keys) {
        var transport = new Transport(() -> "", null, keys);
        opened.add(transport);
        return transport;
    }

    private static Protocol echo() {
        return new Protocol(
                (byte) 7,
                "s",
                request -> request.reply(request.body()),
                2 << 20,
                8 << 20,
                Thread.ofVirtual().factory(),
                Role.SERVER,
                true,
                0);
    }

    private InetSocketAddress serve(Keyring keys) throws IOException {
        Transport transport = transport(keys);
        transport.serve(echo());
        return transport.listen(new InetSocketAddress("127.0.0.1", 0));
    }

    private void assertConnects(Keyring client, Keyring server) throws Exception {
        InetSocketAddress at = serve(server);
        PeerDialer peer = transport(client).dial("", echo(), () -> at, 100);
        await().until(() -> peer.connection() != null);
        byte[] body = new byte[1_000_000];
        assertThat(Objects.requireNonNull(peer.connection()).call((byte) 1, body, WAIT_MILLIS, 0))
                .succeedsWithin(WAIT_TIMEOUT)
                .isEqualTo(body);
    }

    private void assertRejected(Keyring client, Keyring server, String reason) throws Exception {
        InetSocketAddress at = serve(server);
        Transport transport = transport(client);
        PeerDialer peer = transport.dial("", echo(), () -> at, 100);
        await().untilAsserted(() -> assertThat(transport.connections().rejectionReason(at.getAddress()))
                .get(STRING)
                .contains(reason));
        assertThat(peer.connection()).isNull();
    }

    @Test
    void connectsWhenPeersShareKey() throws Exception {
        assertConnects(keyring(ONE), keyring(ONE));
        assertConnects(keyring(TWO, ONE), keyring(ONE));
        assertConnects(keyring(ONE), keyring(TWO, ONE));
    }

    @Test
    void rejectsPeerWithoutCommonKeyAndReportsReason() throws Exception {
        assertRejected(keyring(TWO), keyring(ONE), "No installed keys could decrypt the message");
        assertRejected(NONE, keyring(ONE), "If the peer sets encrypt, configure the same key");
        assertRejected(keyring(ONE), NONE, "but the peer has none");
    }

    /**
     * Gossip encryption is enabled on a running cluster in stages. Nodes at adjacent stages must be able to connect to
     * each other in both directions.
     */
    @Test
    void connectsAtEachStageOfEnablingEncryption() throws Exception {
        Keyring first = keyring(false, false, ONE);
        Keyring second = keyring(false, true, ONE);
        assertConnects(NONE, first);
        assertConnects(first, NONE);
        assertConnects(first, second);
        assertConnects(second, first);
        assertConnects(second, keyring(ONE));
        assertConnects(keyring(ONE), second);
    }

    @Test
    void removingKeyClosesItsConnections() throws Exception {
        Keyring server = keyring(TWO, ONE);
        InetSocketAddress at = serve(server);
        PeerDialer peer = transport(keyring(ONE, TWO)).dial("", echo(), () -> at, 100);
        await().until(() -> peer.connection() != null);
        PeerConnection old = Objects.requireNonNull(peer.connection());
        server.remove(ONE);
        await().until(() -> !old.isOpen());
        await().until(() -> peer.connection() != null);
    }

    @Test
    void rejectsHandshakeThatFinishesAfterItsKeyWasRemoved() throws Exception {
        Keyring server = keyring(TWO, ONE);
        InetSocketAddress at = serve(server);
        assertThat(respondsAfterHandshake(at, Handshake.Context.RPC, () -> null))
                .isTrue();

        Callable<Void> removeKey = () -> {
            server.remove(ONE);
            return null;
        };
        assertThat(respondsAfterHandshake(at, Handshake.Context.RPC, removeKey)).isFalse();
    }

    @Test
    void rejectsHandshakeMadeForTheGossipPort() throws Exception {
        InetSocketAddress at = serve(keyring(ONE));
        assertThatThrownBy(() -> respondsAfterHandshake(at, Handshake.Context.GOSSIP, () -> null))
                .hasMessageContaining("right port number");
    }

    /**
     * Connects to the server, runs the gossip key handshake, and returns whether the server then responds to a request.
     *
     * @param beforeProof called just before the client sends the last message of the key handshake
     */
    private static boolean respondsAfterHandshake(
            InetSocketAddress at, Handshake.Context context, Callable<Void> beforeProof) throws Exception {
        try (var socket = new Socket(at.getAddress(), at.getPort())) {
            socket.setSoTimeout((int) SECONDS.toMillis(20));
            var held = new BufferedOutputStream(socket.getOutputStream()) {
                private int flushes;

                @Override
                public synchronized void flush() throws IOException {
                    if (++flushes != 2) {
                        super.flush();
                    }
                }
            };
            Handshake.Session session = Handshake.dial(context, keyring(ONE).all(), socket.getInputStream(), held);
            beforeProof.call();
            session.out().write(new PeerHandshake((byte) 7, "", "x", "", 0).bytes());
            session.out().flush();
            try {
                PeerHandshake.read(new DataInputStream(session.in()));
                // Send a request frame without a body. Its fields are the length, frame kind, call ID and message type.
                session.out().write(ByteArrays.of(10, (byte) 2, 1L, (byte) 1));
                session.out().flush();
                return session.in().read() >= 0;
            } catch (EOFException | SocketException closed) {
                return false;
            }
        }
    }

    @Test
    void sendsNothingToPeerWithoutKey() throws Exception {
        InetSocketAddress at = serve(keyring(ONE));
        try (var client = new Socket(at.getAddress(), at.getPort())) {
            client.setSoTimeout((int) SECONDS.toMillis(20));
            var hello = new PeerHandshake((byte) 7, "", "x", "", 0);
            client.getOutputStream().write(hello.bytes());
            client.getOutputStream().write("x".repeat(100).getBytes(UTF_8));
            assertThat(read(client)).isZero();
        }
    }

    /**
     * An early disconnect must not be reported as a rejection. It is normal for port scanners and for agents whose
     * handshake has timed out.
     */
    @Test
    void closeBeforeHandshakeIsNotReportedAsRejection() throws Exception {
        try (var listener = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            new Socket(listener.getInetAddress(), listener.getLocalPort()).close();
            try (Socket silent = listener.accept()) {
                assertThatThrownBy(() -> PeerStream.accept(silent, null, keyring(ONE), _ -> {}))
                        .isInstanceOf(EOFException.class);
            }
        }
    }

    private static int read(Socket socket) {
        try (InputStream in = socket.getInputStream()) {
            return in.readAllBytes().length;
        } catch (IOException reset) {
            return 0;
        }
    }
}
