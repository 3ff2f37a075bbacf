package registry.agent.gossip.encryption;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAKEUP_SECONDS;
import static registry.testsupport.Waits.WAKEUP_TIMEOUT;
import static registry.testsupport.Waits.awaitWakeUp;

import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Random;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.concurrent.LinkedBlockingQueue;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import registry.agent.CapturedLog;
import registry.common.encryption.GossipKey;
import registry.common.encryption.Handshake;
import registry.common.encryption.HandshakeRejectedException;
import registry.common.encryption.Keyring;
import registry.common.identity.MembershipView.ProbeResult;
import registry.common.net.IpNetwork;

class GossipSocketsTest {
    private static final InetAddress LOOPBACK = InetAddress.getLoopbackAddress();
    private static final String KEY_ONE = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=";
    private static final String KEY_TWO = "i0P+gFTkLPg0h53eNYjydg==";

    /** The JGroups connection header: cookie, version, address length and address. */
    private static final byte[] CONNECTION_HEADER = ByteBuffer.allocate(15)
            .put("bela".getBytes(US_ASCII))
            .putShort((short) 5)
            .putShort((short) 7)
            .put(new byte[] {4, 127, 0, 0, 1, 1, 2})
            .array();

    private static final Duration HANDSHAKE_TIMEOUT = Duration.ofSeconds(30);

    /** The handshake timeout for tests that wait for it to expire. */
    private static final Duration SHORT_HANDSHAKE_TIMEOUT = Duration.ofSeconds(1);

    private final Deque<AutoCloseable> opened = new ConcurrentLinkedDeque<>();

    @AfterEach
    void closeAll() throws Exception {
        while (!opened.isEmpty()) {
            opened.pop().close();
        }
    }

    private static Keyring keyring(String key, IpNetwork... allowed) throws IOException {
        return Keyring.open(new Keyring.Config(key, true, true, true, false, false, List.of(allowed)), null);
    }

    /** A member that listens on a loopback port and records each connection that passes the handshake. */
    private final class Host {
        final GossipSockets sockets;
        final ServerSocket serverSocket;
        final BlockingQueue<Socket> admitted = new LinkedBlockingQueue<>();

        Host(Keyring ring) throws IOException {
            this(ring, HANDSHAKE_TIMEOUT);
        }

        Host(Keyring ring, Duration handshakeTimeout) throws IOException {
            sockets = new GossipSockets(ring, _ -> ProbeResult.NOT_FOUND, handshakeTimeout);
            serverSocket = sockets.createServerSocket("test");
            serverSocket.bind(new InetSocketAddress(LOOPBACK, 0));
            opened.push(serverSocket);
            Thread.startVirtualThread(() -> {
                try {
                    while (true) {
                        admitted.add(serverSocket.accept());
                    }
                } catch (IOException closed) {
                    // The server socket was closed at the end of the test.
                }
            });
        }

        InetSocketAddress address() {
            return (InetSocketAddress) serverSocket.getLocalSocketAddress();
        }

        @Nullable
        Socket next() throws InterruptedException {
            Socket socket = admitted.poll(WAKEUP_SECONDS, SECONDS);
            if (socket != null) {
                opened.push(socket);
            }
            return socket;
        }
    }

    private Socket dial(GossipSockets sockets, Host host) throws IOException {
        Socket socket = sockets.createSocket("test");
        opened.push(socket);
        try {
            socket.connect(host.address(), 10_000);
            socket.getOutputStream().write(CONNECTION_HEADER);
        } catch (IOException refused) {
            // The caller detects the rejection when it reads from the socket.
        }
        return socket;
    }

    private static byte[] transfer(Socket from, Socket to, byte[] payload) throws IOException {
        Thread.startVirtualThread(() -> {
            try {
                from.getOutputStream().write(payload);
                from.getOutputStream().flush();
            } catch (IOException e) {
                throw new AssertionError(e);
            }
        });
        return to.getInputStream().readNBytes(payload.length);
    }

    @Test
    void rejectsPeerOutsideAllowedNetworks() throws Exception {
        var closed = new Host(keyring(KEY_ONE, IpNetwork.parse("10.0.0.0/8")));
        var open = new Host(keyring(KEY_ONE, IpNetwork.parse("127.0.0.0/8")));
        GossipSockets sockets = new GossipSockets(keyring(KEY_ONE), _ -> ProbeResult.NOT_FOUND, HANDSHAKE_TIMEOUT);
        assertThatThrownBy(() -> sockets.probe(closed.address(), 10_000)).isInstanceOf(IOException.class);
        sockets.probe(open.address(), 10_000);
        dial(sockets, open);
        assertThat(open.next()).isNotNull();
        assertThat(closed.admitted).isEmpty();
    }

    @Test
    void transfersAnySizeInBothDirectionsWithSharedKey() throws Exception {
        var host = new Host(keyring(KEY_ONE));
        Socket client = dial(socketsWith(keyring(KEY_ONE)), host);
        Socket accepted = host.next();
        assertThat(accepted).isNotNull();
        assertThat(accepted.getInputStream().readNBytes(CONNECTION_HEADER.length))
                .isEqualTo(CONNECTION_HEADER);
        long seed = Long.getLong("registry.seed", 1);
        var random = new Random(seed);
        for (int size : new int[] {1, 60, 16 << 10, (16 << 10) + 1, 300_000}) {
            byte[] payload = new byte[size];
            random.nextBytes(payload);
            assertThat(transfer(client, accepted, payload)).as("seed %d", seed).isEqualTo(payload);
            assertThat(transfer(accepted, client, payload)).as("seed %d", seed).isEqualTo(payload);
        }
    }

    @Test
    void passesBytesUnchangedWithoutEncryption() throws Exception {
        var host = new Host(Keyring.off());
        Socket client = dial(socketsWith(Keyring.off()), host);
        Socket accepted = host.next();
        assertThat(accepted).isNotNull();
        assertThat(accepted.getInputStream().readNBytes(CONNECTION_HEADER.length))
                .isEqualTo(CONNECTION_HEADER);
        assertThat(transfer(accepted, client, new byte[] {7})).containsExactly(7);
    }

    @Test
    void rejectsWrongKeyPlaintextAndForgedHandshake() throws Exception {
        var host = new Host(keyring(KEY_ONE));
        Socket wrong = dial(socketsWith(keyring(KEY_TWO)), host);
        Socket plain = dial(socketsWith(Keyring.off()), host);
        // The forger knows the key's ID, which is visible on the wire, but not the key.
        Socket forger = new Socket(LOOPBACK, host.serverSocket.getLocalPort());
        opened.push(forger);
        forger.getOutputStream().write(hello(GossipKey.of(KEY_ONE).id()));
        assertThat(forger.getInputStream().readNBytes(66)).hasSize(66).startsWith(1);
        forger.getOutputStream().write(new byte[32]);
        forger.getOutputStream().write(CONNECTION_HEADER);
        for (Socket client : List.of(wrong, plain, forger)) {
            assertThat(isClosedByPeer(client)).isTrue();
        }
        dial(socketsWith(keyring(KEY_ONE)), host);
        assertThat(host.next()).isNotNull();
        assertThat(host.admitted).isEmpty();
    }

    private static byte[] hello(long key) {
        return ByteBuffer.allocate(45)
                .put(Handshake.MAGIC)
                .put(36, (byte) 1)
                .putLong(37, key)
                .array();
    }

    /**
     * Reads one byte from the socket and returns whether the peer has closed or reset the connection. Returns false if
     * data arrives or the read times out.
     */
    private static boolean isClosedByPeer(Socket socket) {
        try {
            return socket.getInputStream().read() < 0;
        } catch (SocketTimeoutException open) {
            return false;
        } catch (IOException reset) {
            return true;
        }
    }

    @Test
    void plaintextMemberRejectsEncryptingPeer() throws Exception {
        var host = new Host(Keyring.off());
        assertThat(isClosedByPeer(dial(socketsWith(keyring(KEY_ONE)), host))).isTrue();
        assertThat(host.admitted).isEmpty();
    }

    @Test
    void probeReportsReasonForRejection() throws Exception {
        var encrypted = new Host(keyring(KEY_ONE));
        var plain = new Host(Keyring.off());
        socketsWith(keyring(KEY_ONE)).probe(encrypted.address(), 9_000);
        socketsWith(Keyring.off()).probe(plain.address(), 9_000);
        assertThatThrownBy(() -> socketsWith(keyring(KEY_TWO)).probe(encrypted.address(), 9_000))
                .isInstanceOf(HandshakeRejectedException.class)
                .hasMessageStartingWith("No installed keys could decrypt the message");
        assertThatThrownBy(() -> socketsWith(Keyring.off()).probe(encrypted.address(), 9_000))
                .hasMessage("the peer requires encryption, but this node does not use a gossip key (encrypt)");
        assertThatThrownBy(() -> socketsWith(keyring(KEY_ONE)).probe(plain.address(), 9_000))
                .hasMessage("this node has a gossip key (encrypt), but the peer has none");
        assertThat(encrypted.admitted).isEmpty();
        assertThat(plain.admitted).isEmpty();
    }

    /** Opens a new connection and replays everything that a member sent earlier. */
    @Test
    void rejectsReplayedConnection() throws Exception {
        var host = new Host(keyring(KEY_ONE));
        byte[] recorded = recordDialTo(host);
        assertThat(host.next()).isNotNull();
        try (Socket replay = new Socket(LOOPBACK, host.serverSocket.getLocalPort())) {
            replay.getOutputStream().write(recorded);
            replay.setSoTimeout((int) WAKEUP_TIMEOUT.toMillis());
            replay.getInputStream().readNBytes(66);
            assertThat(isClosedByPeer(replay)).isTrue();
        }
        assertThat(host.admitted).isEmpty();
    }

    private byte[] recordDialTo(Host host) throws Exception {
        var recorded = new ByteArrayOutputStream();
        try (var tap = new ServerSocket(0, 1, LOOPBACK)) {
            Socket member = socketsWith(keyring(KEY_ONE)).createSocket("test");
            opened.push(member);
            Thread.startVirtualThread(() -> {
                try {
                    member.connect(tap.getLocalSocketAddress(), 2_000);
                    member.getOutputStream().write(CONNECTION_HEADER);
                } catch (IOException e) {
                    throw new AssertionError(e);
                }
            });
            Socket inside = tap.accept();
            Socket outside = new Socket(LOOPBACK, host.serverSocket.getLocalPort());
            opened.push(inside);
            opened.push(outside);
            Thread.startVirtualThread(() -> {
                try {
                    outside.getInputStream().transferTo(inside.getOutputStream());
                } catch (IOException over) {
                    // The socket was closed at the end of the test.
                }
            });
            // Relay the hello message, the proof, and one frame with the connection header.
            byte[] all = new byte[45 + 32 + 2 + CONNECTION_HEADER.length + 16];
            var in = new DataInputStream(inside.getInputStream());
            for (int[] part : new int[][] {{0, 45}, {45, all.length - 45}}) {
                in.readFully(all, part[0], part[1]);
                outside.getOutputStream().write(all, part[0], part[1]);
            }
            recorded.write(all);
        }
        return recorded.toByteArray();
    }

    /**
     * Clients that connect and send nothing must not delay other connections. Handshakes therefore run concurrently.
     * Otherwise each silent client would block the JGroups acceptor thread for two seconds.
     */
    @Test
    void silentClientsDoNotBlockOtherConnections() throws Exception {
        for (Keyring ring : List.of(keyring(KEY_ONE), Keyring.off())) {
            var host = new Host(ring);
            List<Socket> silentClients = new ArrayList<>();
            for (int i = 0; i < 20; i++) {
                var client = new Socket(LOOPBACK, host.serverSocket.getLocalPort());
                opened.push(client);
                silentClients.add(client);
            }
            silentClients.getFirst().getOutputStream().write("bela".getBytes(US_ASCII));
            silentClients.getLast().getOutputStream().write("RGS1".getBytes(US_ASCII));
            long startNanos = System.nanoTime();
            dial(socketsWith(ring), host);
            assertThat(host.next()).isNotNull();
            assertThat(System.nanoTime() - startNanos).isLessThan(WAKEUP_TIMEOUT.toNanos());

            var shortTimeoutHost = new Host(ring, SHORT_HANDSHAKE_TIMEOUT);
            var silent = new Socket(LOOPBACK, shortTimeoutHost.serverSocket.getLocalPort());
            opened.push(silent);
            silent.getOutputStream().write("bela".getBytes(US_ASCII));
            assertThat(isClosedByPeer(silent))
                    .as("a silent client is eventually disconnected")
                    .isTrue();
        }
    }

    @Test
    void limitsConnectionsPerAddress() throws Exception {
        var host = new Host(Keyring.off());
        for (int i = 0; i < 512; i++) {
            connectFrom(host, LOOPBACK);
        }
        await().until(() -> host.admitted.size() == 512);
        try (var log = new CapturedLog(GossipSockets.class)) {
            Socket oneMore = connectFrom(host, LOOPBACK);
            oneMore.setSoTimeout((int) WAKEUP_TIMEOUT.toMillis());
            assertThat(isClosedByPeer(oneMore)).isTrue();
            assertThat(log.messages()).anyMatch(message -> message.contains("the limit is 512"));
        }
        connectFrom(host, InetAddress.ofLiteral("127.0.0.2"));
        await().until(() -> host.admitted.size() == 513);
    }

    private Socket connectFrom(Host host, InetAddress from) throws IOException {
        var socket = new Socket(LOOPBACK, host.serverSocket.getLocalPort(), from, 0);
        opened.push(socket);
        socket.getOutputStream().write(CONNECTION_HEADER);
        return socket;
    }

    /**
     * The kernel completes the TCP handshake even if the peer process is frozen, so the gossip handshake needs its own
     * timeout.
     */
    @Test
    void connectTimesOutWhenPeerIsFrozen() throws Exception {
        try (var frozen = new ServerSocket(0, 5, LOOPBACK)) {
            Socket socket = new GossipSockets(keyring(KEY_ONE), _ -> ProbeResult.NOT_FOUND, SHORT_HANDSHAKE_TIMEOUT)
                    .createSocket("test");
            opened.push(socket);
            assertThatThrownBy(() -> socket.connect(frozen.getLocalSocketAddress(), 2_000))
                    .isInstanceOf(IOException.class);
        }
    }

    /** If a peer stops reading, writes to that peer must fail once the send queue is full, instead of blocking. */
    @Test
    void closesConnectionWhenPeerDoesNotRead() throws Exception {
        for (Keyring ring : List.of(keyring(KEY_ONE), Keyring.off())) {
            var host = new Host(ring);
            Socket socket = dial(socketsWith(ring), host);
            assertThat(host.next()).isNotNull();
            byte[] payload = new byte[60_000];
            long startNanos = System.nanoTime();
            assertThatThrownBy(() -> {
                        for (int i = 0; i < 10_000; i++) {
                            socket.getOutputStream().write(payload);
                            socket.getOutputStream().flush();
                        }
                    })
                    .hasMessage("send queue is full because the peer is not reading");
            assertThat(System.nanoTime() - startNanos).isLessThan(WAKEUP_TIMEOUT.toNanos());
            assertThat(socket.isClosed()).isTrue();
        }
    }

    @Test
    void closesConnectionsWhenTheirKeyIsRemoved() throws Exception {
        Keyring ring = keyring(KEY_ONE);
        ring.install(KEY_TWO);
        var host = new Host(ring);
        Socket old = dial(socketsWith(keyring(KEY_ONE)), host);
        assertThat(host.next()).isNotNull();
        ring.use(KEY_TWO);
        Socket fresh = dial(socketsWith(keyring(KEY_TWO)), host);
        Socket accepted = host.next();
        assertThat(accepted).isNotNull();
        accepted.getInputStream().readNBytes(CONNECTION_HEADER.length);
        assertThat(transfer(old, old, new byte[0]))
                .as("the connection stays open until its key is removed")
                .isEmpty();
        ring.remove(KEY_ONE);
        assertThat(isClosedByPeer(old)).isTrue();
        assertThat(transfer(fresh, accepted, new byte[] {7})).containsExactly(7);
    }

    @Test
    void rejectsHandshakeThatFinishesAfterItsKeyWasRemoved() throws Exception {
        Keyring ring = keyring(KEY_TWO);
        ring.install(KEY_ONE);
        var host = new Host(ring);
        try (var socket = new Socket(LOOPBACK, host.address().getPort())) {
            Handshake.Session session = Handshake.dial(
                    Handshake.Context.GOSSIP,
                    keyring(KEY_ONE).all(),
                    socket.getInputStream(),
                    socket.getOutputStream());
            // Remove the key before sending the connection header. The host has not registered the
            // connection yet, because it does so only after reading the header.
            ring.remove(KEY_ONE);
            session.out().write(CONNECTION_HEADER);
            session.out().flush();

            assertThat(isClosedByPeer(socket)).isTrue();
            assertThat(host.admitted).isEmpty();
        }
    }

    @Test
    void rejectsRandomBytes() throws Exception {
        var host = new Host(keyring(KEY_ONE));
        long seed = Long.getLong("registry.seed", 1);
        var random = new Random(seed);
        for (int i = 0; i < 200; i++) {
            byte[] junk = new byte[random.nextInt(200)];
            random.nextBytes(junk);
            try (Socket socket = new Socket(LOOPBACK, host.serverSocket.getLocalPort())) {
                if (random.nextBoolean()) {
                    socket.getOutputStream().write(Handshake.MAGIC);
                }
                socket.getOutputStream().write(junk);
            } catch (IOException rejected) {
                // The host is expected to close the connection.
            }
        }
        dial(socketsWith(keyring(KEY_ONE)), host);
        assertThat(host.next()).as("seed %d", seed).isNotNull();
        awaitWakeUp()
                .untilAsserted(
                        () -> assertThat(host.admitted).as("seed %d", seed).isEmpty());
    }

    private static GossipSockets socketsWith(Keyring ring) {
        return new GossipSockets(ring, _ -> ProbeResult.NOT_FOUND);
    }
}
