package registry.agent.gossip.encryption;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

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
import registry.common.net.IpNetwork;
import registry.rpc.encryption.GossipKey;
import registry.rpc.encryption.Handshake;
import registry.rpc.encryption.HandshakeRejectedException;
import registry.rpc.encryption.Keyring;

class GossipSocketsTest {
    private static final InetAddress LOOPBACK = InetAddress.getLoopbackAddress();
    private static final String ONE = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=";
    private static final String TWO = "i0P+gFTkLPg0h53eNYjydg==";

    /** The JGroups connection header: cookie, version, address length and address. */
    private static final byte[] GREETING =
            ByteBuffer.allocate(15)
                    .put("bela".getBytes(US_ASCII))
                    .putShort((short) 5)
                    .putShort((short) 7)
                    .put(new byte[] {4, 127, 0, 0, 1, 1, 2})
                    .array();

    private static final Duration PATIENCE = Duration.ofSeconds(1);

    private final Deque<AutoCloseable> opened = new ConcurrentLinkedDeque<>();

    @AfterEach
    void closeAll() throws Exception {
        while (!opened.isEmpty()) {
            opened.pop().close();
        }
    }

    private static Keyring ring(String key, IpNetwork... allowed) throws IOException {
        return Keyring.of(
                new Keyring.Config(key, true, true, false, false, List.of(allowed)), null);
    }

    /** A listening member that records the connections that it admits. */
    private final class Host {
        final GossipSockets sockets;
        final ServerSocket door;
        final BlockingQueue<Socket> admitted = new LinkedBlockingQueue<>();

        Host(Keyring ring) throws IOException {
            sockets = new GossipSockets(ring, PATIENCE);
            door = sockets.createServerSocket("test");
            door.bind(new InetSocketAddress(LOOPBACK, 0));
            opened.push(door);
            Thread.startVirtualThread(() -> {
                try {
                    while (true) {
                        admitted.add(door.accept());
                    }
                } catch (IOException closed) {
                    // The server socket was closed at the end of the test.
                }
            });
        }

        InetSocketAddress at() {
            return (InetSocketAddress) door.getLocalSocketAddress();
        }

        @Nullable Socket next() throws InterruptedException {
            Socket socket = admitted.poll(10, SECONDS);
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
            socket.connect(host.at(), 2_000);
            socket.getOutputStream().write(GREETING);
        } catch (IOException refused) {
            // The caller detects the rejection when it reads from the socket.
        }
        return socket;
    }

    private static byte[] say(Socket from, Socket to, byte[] words) throws IOException {
        Thread.startVirtualThread(() -> {
            try {
                from.getOutputStream().write(words);
                from.getOutputStream().flush();
            } catch (IOException e) {
                throw new AssertionError(e);
            }
        });
        return to.getInputStream().readNBytes(words.length);
    }

    @Test
    void peersOfOtherNetworksAreNotLetIn() throws Exception {
        var closed = new Host(ring(ONE, IpNetwork.parse("10.0.0.0/8")));
        var open = new Host(ring(ONE, IpNetwork.parse("127.0.0.0/8")));
        GossipSockets sockets = new GossipSockets(ring(ONE), PATIENCE);
        assertThatThrownBy(() -> sockets.probe(closed.at(), 10_000))
                .isInstanceOf(IOException.class);
        sockets.probe(open.at(), 10_000);
        dial(sockets, open);
        assertThat(open.next()).isNotNull();
        assertThat(closed.admitted).isEmpty();
    }

    @Test
    void membersWithTheSameKeyTalkBothWaysWhateverTheSize() throws Exception {
        var host = new Host(ring(ONE));
        Socket there = dial(new GossipSockets(ring(ONE)), host);
        Socket here = host.next();
        assertThat(here).isNotNull();
        assertThat(here.getInputStream().readNBytes(GREETING.length)).isEqualTo(GREETING);
        long seed = Long.getLong("registry.seed", 1);
        var random = new Random(seed);
        for (int size : new int[] {1, 60, 16 << 10, (16 << 10) + 1, 300_000}) {
            byte[] words = new byte[size];
            random.nextBytes(words);
            assertThat(say(there, here, words)).as("seed %d", seed).isEqualTo(words);
            assertThat(say(here, there, words)).as("seed %d", seed).isEqualTo(words);
        }
    }

    @Test
    void withoutKeysTheTransportsBytesPassAsTheyAre() throws Exception {
        var host = new Host(Keyring.off());
        Socket there = dial(new GossipSockets(Keyring.off()), host);
        Socket here = host.next();
        assertThat(here).isNotNull();
        assertThat(here.getInputStream().readNBytes(GREETING.length)).isEqualTo(GREETING);
        assertThat(say(here, there, new byte[] {7})).containsExactly(7);
    }

    @Test
    void aWrongKeyAPlainPeerAndAForgerNeverGetIn() throws Exception {
        var host = new Host(ring(ONE));
        Socket wrong = dial(new GossipSockets(ring(TWO)), host);
        Socket plain = dial(new GossipSockets(Keyring.off()), host);
        // The forger knows the key's ID, which is visible on the wire, but not the key.
        Socket forger = new Socket(LOOPBACK, host.door.getLocalPort());
        opened.push(forger);
        forger.getOutputStream().write(hello(GossipKey.of(ONE).id()));
        assertThat(forger.getInputStream().readNBytes(66)).hasSize(66).startsWith(1);
        forger.getOutputStream().write(new byte[32]);
        forger.getOutputStream().write(GREETING);
        for (Socket stranger : List.of(wrong, plain, forger)) {
            assertThat(end(stranger)).isTrue();
        }
        dial(new GossipSockets(ring(ONE)), host);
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

    /** Returns whether the peer closes the connection. */
    private static boolean end(Socket socket) {
        try {
            return socket.getInputStream().read() < 0;
        } catch (SocketTimeoutException open) {
            return false;
        } catch (IOException reset) {
            return true;
        }
    }

    @Test
    void aPlainMemberLetsNobodyInWhoEncrypts() throws Exception {
        var host = new Host(Keyring.off());
        assertThat(end(dial(new GossipSockets(ring(ONE)), host))).isTrue();
        assertThat(host.admitted).isEmpty();
    }

    @Test
    void whoeverKnocksIsToldWhyNot() throws Exception {
        var sealed = new Host(ring(ONE));
        var plain = new Host(Keyring.off());
        new GossipSockets(ring(ONE)).probe(sealed.at(), 2_000);
        new GossipSockets(Keyring.off()).probe(plain.at(), 2_000);
        assertThatThrownBy(() -> new GossipSockets(ring(TWO)).probe(sealed.at(), 2_000))
                .isInstanceOf(HandshakeRejectedException.class)
                .hasMessageStartingWith("No installed keys could decrypt the message");
        assertThatThrownBy(() -> new GossipSockets(Keyring.off()).probe(sealed.at(), 2_000))
                .hasMessage("the agent there encrypts, and this node has no key (encrypt)");
        assertThatThrownBy(() -> new GossipSockets(ring(ONE)).probe(plain.at(), 2_000))
                .hasMessage("the agent there has no key, and this node has one (encrypt)");
        assertThat(sealed.admitted).isEmpty();
        assertThat(plain.admitted).isEmpty();
    }

    /** Replays everything that a member sent on a new connection. */
    @Test
    void aRecordedConnectionCannotBeReplayed() throws Exception {
        var host = new Host(ring(ONE));
        byte[] recorded = recordDialTo(host);
        assertThat(host.next()).isNotNull();
        try (Socket replay = new Socket(LOOPBACK, host.door.getLocalPort())) {
            replay.getOutputStream().write(recorded);
            replay.setSoTimeout(10_000);
            replay.getInputStream().readNBytes(66);
            assertThat(end(replay)).isTrue();
        }
        assertThat(host.admitted).isEmpty();
    }

    private byte[] recordDialTo(Host host) throws Exception {
        var recorded = new ByteArrayOutputStream();
        try (var tap = new ServerSocket(0, 1, LOOPBACK)) {
            Socket member = new GossipSockets(ring(ONE)).createSocket("test");
            opened.push(member);
            Thread.startVirtualThread(() -> {
                try {
                    member.connect(tap.getLocalSocketAddress(), 2_000);
                    member.getOutputStream().write(GREETING);
                } catch (IOException e) {
                    throw new AssertionError(e);
                }
            });
            Socket inside = tap.accept();
            Socket outside = new Socket(LOOPBACK, host.door.getLocalPort());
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
            byte[] all = new byte[45 + 32 + 2 + GREETING.length + 16];
            var in = new DataInputStream(inside.getInputStream());
            for (int[] part : new int[][] {{0, 45}, {45, all.length - 45}}) {
                in.readFully(all, part[0], part[1]);
                outside.getOutputStream().write(all, part[0], part[1]);
            }
            recorded.write(all);
        }
        return recorded.toByteArray();
    }

    /** The JGroups acceptor alone would block for two seconds on each silent client. */
    @Test
    void strangersWhoSayNothingHoldUpNobody() throws Exception {
        for (Keyring ring : List.of(ring(ONE), Keyring.off())) {
            var host = new Host(ring);
            List<Socket> strangers = new ArrayList<>();
            for (int i = 0; i < 20; i++) {
                var stranger = new Socket(LOOPBACK, host.door.getLocalPort());
                opened.push(stranger);
                strangers.add(stranger);
            }
            strangers.getFirst().getOutputStream().write("bela".getBytes(US_ASCII));
            strangers.getLast().getOutputStream().write("RGS1".getBytes(US_ASCII));
            long began = System.nanoTime();
            dial(new GossipSockets(ring), host);
            assertThat(host.next()).isNotNull();
            assertThat(System.nanoTime() - began).isLessThan(SECONDS.toNanos(10));
            assertThat(end(strangers.getFirst()))
                    .as("a silent client is eventually disconnected")
                    .isTrue();
        }
    }

    @Test
    void aClientHasAPartOfTheConnections() throws Exception {
        var host = new Host(Keyring.off());
        for (int i = 0; i < 512; i++) {
            greet(host, LOOPBACK);
        }
        await().until(() -> host.admitted.size() == 512);
        Socket oneMore = greet(host, LOOPBACK);
        oneMore.setSoTimeout(10_000);
        assertThat(end(oneMore)).isTrue();
        greet(host, InetAddress.ofLiteral("127.0.0.2"));
        await().until(() -> host.admitted.size() == 513);
    }

    private Socket greet(Host host, InetAddress from) throws IOException {
        var socket = new Socket(LOOPBACK, host.door.getLocalPort(), from, 0);
        opened.push(socket);
        socket.getOutputStream().write(GREETING);
        return socket;
    }

    /** The kernel completes the TCP handshake even if the peer process is frozen. */
    @Test
    void aFrozenPeerIsGivenUp() throws Exception {
        try (var frozen = new ServerSocket(0, 5, LOOPBACK)) {
            Socket socket = new GossipSockets(ring(ONE), PATIENCE).createSocket("test");
            opened.push(socket);
            assertThatThrownBy(() -> socket.connect(frozen.getLocalSocketAddress(), 2_000))
                    .isInstanceOf(IOException.class);
        }
    }

    /**
     * Writes to a peer that does not read must not block, and must fail once the send queue is
     * full.
     */
    @Test
    void aPeerThatTakesNothingHoldsUpNobody() throws Exception {
        for (Keyring ring : List.of(ring(ONE), Keyring.off())) {
            var host = new Host(ring);
            Socket socket = dial(new GossipSockets(ring), host);
            assertThat(host.next()).isNotNull();
            byte[] words = new byte[60_000];
            long began = System.nanoTime();
            assertThatThrownBy(
                            () -> {
                                for (int i = 0; i < 10_000; i++) {
                                    socket.getOutputStream().write(words);
                                    socket.getOutputStream().flush();
                                }
                            })
                    .hasMessage("send queue is full because the peer is not reading");
            assertThat(System.nanoTime() - began).isLessThan(SECONDS.toNanos(20));
            assertThat(socket.isClosed()).isTrue();
        }
    }

    @Test
    void aRemovedKeyEndsItsConnections() throws Exception {
        Keyring ring = ring(ONE);
        ring.install(TWO);
        var host = new Host(ring);
        Socket old = dial(new GossipSockets(ring(ONE)), host);
        assertThat(host.next()).isNotNull();
        ring.use(TWO);
        Socket fresh = dial(new GossipSockets(ring(TWO)), host);
        Socket here = host.next();
        assertThat(here).isNotNull();
        here.getInputStream().readNBytes(GREETING.length);
        assertThat(say(old, old, new byte[0]))
                .as("the connection stays open until its key is removed")
                .isEmpty();
        ring.remove(ONE);
        assertThat(end(old)).isTrue();
        assertThat(say(fresh, here, new byte[] {7})).containsExactly(7);
    }

    @Test
    void rejectsHandshakeThatFinishesAfterItsKeyWasRemoved() throws Exception {
        Keyring ring = ring(TWO);
        ring.install(ONE);
        var host = new Host(ring);
        try (var socket = new Socket(LOOPBACK, host.at().getPort())) {
            Handshake.Session session =
                    Handshake.dial(
                            Handshake.Context.GOSSIP,
                            ring(ONE).all(),
                            socket.getInputStream(),
                            socket.getOutputStream());
            // The host registers the connection only after it has read the connection header.
            ring.remove(ONE);
            session.out().write(GREETING);
            session.out().flush();

            assertThat(end(socket)).isTrue();
            assertThat(host.admitted).isEmpty();
        }
    }

    @Test
    void randomBytesGetNoFurtherThanTheDoor() throws Exception {
        var host = new Host(ring(ONE));
        long seed = Long.getLong("registry.seed", 1);
        var random = new Random(seed);
        for (int i = 0; i < 200; i++) {
            byte[] junk = new byte[random.nextInt(200)];
            random.nextBytes(junk);
            try (Socket socket = new Socket(LOOPBACK, host.door.getLocalPort())) {
                if (random.nextBoolean()) {
                    socket.getOutputStream().write(Handshake.MAGIC);
                }
                socket.getOutputStream().write(junk);
            } catch (IOException shownOut) {
                // The host is expected to close the connection.
            }
        }
        dial(new GossipSockets(ring(ONE)), host);
        assertThat(host.next()).as("seed %d", seed).isNotNull();
        await().untilAsserted(() -> assertThat(host.admitted).as("seed %d", seed).isEmpty());
    }
}
