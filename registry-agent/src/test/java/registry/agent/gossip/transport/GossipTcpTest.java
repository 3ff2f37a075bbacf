package registry.agent.gossip.transport;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;
import static registry.agent.gossip.TestNode.LOOPBACK;
import static registry.agent.gossip.TestNode.freePort;
import static registry.agent.gossip.TestNode.node;

import java.io.DataInput;
import java.io.DataInputStream;
import java.io.DataOutput;
import java.io.DataOutputStream;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import org.jgroups.Address;
import org.jgroups.JChannel;
import org.jgroups.Message;
import org.jgroups.ObjectMessage;
import org.jgroups.Version;
import org.jgroups.stack.IpAddress;
import org.jgroups.stack.Protocol;
import org.jgroups.util.ByteArrayDataOutputStream;
import org.jgroups.util.SizeStreamable;
import org.jgroups.util.Util;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.agent.gossip.TestNode;
import registry.agent.gossip.encryption.GossipSockets;
import registry.common.encryption.Keyring;
import registry.common.identity.MembershipView.ProbeResult;

@SuppressWarnings("NonAtomicVolatileUpdate") // The test only compares the count with zero.
class GossipTcpTest {
    /** The bytes are written by hand, so that the test fails if JGroups changes its framing. */
    @ParameterizedTest
    @CsvSource({"5, 4", "5, 5", "5, 6", "6, 0"})
    void acceptsMessageFromAnyJgroupsVersion(int major, int minor) throws Exception {
        var address = new InetSocketAddress(LOOPBACK, freePort());
        var received = new CompletableFuture<Address>();
        ByteBuffer bytes = ByteBuffer.allocate(36);
        // The connection header: cookie, version, address length and address.
        bytes.put("bela".getBytes(US_ASCII)).putShort(Version.encode(major, minor, 0));
        bytes.putShort((short) 7).put(new byte[] {4, 10, 9, 0, 1}).putShort((short) 8301);
        // The message: length, process ID and payload.
        bytes.putInt(17).putLong(1).putLong(2).put((byte) 0);
        try (var _ = open(address, received);
                var peer = new Socket(address.getAddress(), address.getPort())) {
            peer.getOutputStream().write(bytes.array());
            await().until(received::isDone);
            assertThat(received).isCompletedWithValue(new org.jgroups.util.UUID(1, 2));
        }
    }

    /** When a host loses power, its connections stay open at the other end. */
    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void exchangesMessagesWithNewProcessAtAddressOfStaleConnection(boolean hasHigherAddress) throws Exception {
        List<InetSocketAddress> addresses = twoAddresses(hasHigherAddress);
        var watcherAddress = addresses.getFirst();
        var deadAddress = addresses.getLast();
        var request = new CompletableFuture<Address>();
        var response = new CompletableFuture<Address>();
        try (var watcher = open(watcherAddress, request);
                var staleConnection = new Socket(watcherAddress.getAddress(), watcherAddress.getPort())) {
            sendConnectionHeader(staleConnection, new IpAddress(deadAddress));
            await().until(() -> tcp(watcher).connections().getNumConnections() == 1);
            try (var next = open(deadAddress, response)) {
                next.send(new IpAddress(watcherAddress), new byte[1]);
                await().until(request::isDone);
                watcher.send(new IpAddress(deadAddress), new byte[1]);
                await().until(response::isDone);

                tcp(watcher).disconnect(new IpAddress(deadAddress));
                assertThat(tcp(watcher).connections().getNumConnections()).isZero();
            }
        }
    }

    /** Each round starts without a connection, so both nodes usually connect at the same time. */
    @Test
    void losesNoMessageWhenBothNodesConnect() throws Exception {
        List<InetSocketAddress> addresses = twoAddresses(true);
        var received = new AtomicInteger();
        try (var one = open(addresses.getFirst(), _ -> received.incrementAndGet());
                var two = open(addresses.getLast(), _ -> received.incrementAndGet())) {
            for (int round = 0; round < 30; round++) {
                for (int n = 0; n < 10; n++) {
                    one.send(new IpAddress(addresses.getLast()), new byte[1]);
                    two.send(new IpAddress(addresses.getFirst()), new byte[1]);
                }
                await().pollInterval(Duration.ofMillis(5))
                        .untilAtomic(received, count -> assertThat(count).isEqualTo(20));
                received.set(0);
                await().pollInterval(Duration.ofMillis(5)).until(() -> {
                    tcp(one).disconnect(new IpAddress(addresses.getLast()));
                    return tcp(two).connections().getNumConnections() == 0;
                });
            }
        }
    }

    /** A peer that keeps only one connection rejects a new one while that one is open. */
    @Test
    void sendsOverRemainingConnectionWhenNewestCloses() throws Exception {
        var address = new InetSocketAddress(LOOPBACK, freePort());
        var peer = new IpAddress(LOOPBACK, freePort());
        try (var watcher = open(address, new CompletableFuture<>());
                var older = new Socket(address.getAddress(), address.getPort())) {
            sendConnectionHeader(older, peer);
            await().until(() -> tcp(watcher).connections().getNumConnections() == 1);
            try (var newer = new Socket(address.getAddress(), address.getPort())) {
                sendConnectionHeader(newer, peer);
                await().until(() -> tcp(watcher).connections().getNumConnections() == 2);
            }
            await().until(() -> tcp(watcher).connections().getNumConnections() == 1);

            watcher.send(peer, new byte[1]);

            older.setSoTimeout(30_000);
            assertThat(new DataInputStream(older.getInputStream()).readInt()).isEqualTo(17);
        }
    }

    /** The peer accepts connections, but does not respond to the handshake until it closes them. */
    @Test
    void sharesConnectionAttemptBetweenWaitingMessages() throws Exception {
        var address = new InetSocketAddress(LOOPBACK, freePort());
        String key = Base64.getEncoder().encodeToString(new byte[32]);
        var keyring = Keyring.open(new Keyring.Config(key, true, true, true, false, true, List.of()), null);
        try (var silent = new ServerSocket(0, 200, LOOPBACK);
                var node = open(address, keyring, _ -> {})) {
            var peer = new IpAddress(LOOPBACK, silent.getLocalPort());
            silent.setSoTimeout(30_000);
            node.send(peer, new byte[1]);
            try (var _ = silent.accept()) {
                for (int n = 0; n < 100; n++) {
                    node.send(peer, new byte[1]);
                }
            }
            silent.accept().close();

            silent.setSoTimeout(500);
            assertThatThrownBy(silent::accept).isInstanceOf(SocketTimeoutException.class);
        }
    }

    private static List<InetSocketAddress> twoAddresses(boolean isDescending) throws IOException {
        List<InetSocketAddress> ascending = IntStream.of(freePort(), freePort())
                .sorted()
                .mapToObj(port -> new InetSocketAddress(LOOPBACK, port))
                .toList();
        return isDescending ? ascending.reversed() : ascending;
    }

    /** Hundreds of connections that each announce a 1 MB message without sending it must not exhaust the heap. */
    @Test
    void doesNotAllocateAnnouncedLengthBeforeDataArrives() throws Exception {
        var address = new InetSocketAddress(LOOPBACK, freePort());
        var received = new CompletableFuture<Address>();
        List<Socket> attackers = new ArrayList<>();
        try (var watcher = open(address, received);
                var member = open(new InetSocketAddress(LOOPBACK, freePort()), received)) {
            long before = usedMemory();
            for (int n = 0; n < 500; n++) {
                var attacker = new Socket(address.getAddress(), address.getPort());
                attackers.add(attacker);
                sendConnectionHeader(attacker, new IpAddress("10.9.%d.%d".formatted(n / 250, n % 250), 8301));
            }
            await().until(() -> tcp(watcher).connections().getNumConnections() == 500);
            // Announce the lengths only now, because doing so starts timeouts that close the connections.
            for (Socket attacker : attackers) {
                new DataOutputStream(attacker.getOutputStream()).writeInt(1 << 20);
            }
            member.send(new IpAddress(address), new byte[1]);
            await().until(received::isDone);
            assertThat(usedMemory() - before).isLessThan(250 << 20);
        } finally {
            for (Socket attacker : attackers) {
                attacker.close();
            }
        }
    }

    /** Waits for the read timeout of ten seconds. Only the large message counts against the memory quota. */
    @Test
    @Tag("verify")
    void closesConnectionWhenMessageIsIncomplete() throws Exception {
        var address = new InetSocketAddress(LOOPBACK, freePort());
        try (var _ = open(address, new CompletableFuture<>());
                var small = new Socket(address.getAddress(), address.getPort());
                var large = new Socket(address.getAddress(), address.getPort())) {
            for (Socket slow : List.of(small, large)) {
                int length = slow.equals(small) ? 100 : 100_000;
                sendConnectionHeader(slow, new IpAddress("10.9.0.1", slow.getLocalPort()));
                var out = new DataOutputStream(slow.getOutputStream());
                out.writeInt(length);
                out.write(new byte[length - 1]);
            }
            for (Socket slow : List.of(small, large)) {
                slow.setSoTimeout(30_000);
                assertThat(slow.getInputStream().readAllBytes()).hasSizeLessThan(100);
            }
        }
    }

    /**
     * The transport must not deserialize the JGroups message format. In that format, a 14-byte message can make the
     * receiver allocate a 2 GB array.
     */
    @Test
    void doesNotInstantiateClassNamedInMessage() throws Exception {
        var address = new InetSocketAddress(LOOPBACK, freePort());
        var received = new CompletableFuture<Address>();
        var object = new ObjectMessage(null, new Named()).setSrc(new org.jgroups.util.UUID(1, 2));
        Named.instanceCount = 0;
        try (var watcher = open(address, received);
                var member = new Socket(address.getAddress(), address.getPort())) {
            sendConnectionHeader(member, new IpAddress("10.9.0.1", 8301));
            var bytes = new ByteArrayDataOutputStream();
            Util.writeMessage(object, bytes, false);
            new DataOutputStream(member.getOutputStream()).writeInt(bytes.position());
            member.getOutputStream().write(bytes.buffer(), 0, bytes.position());
            await().until(received::isDone);
            assertThat(Named.instanceCount).isZero();
        }
    }

    /**
     * A class that counts its instances. JGroups would instantiate it when deserializing a message that contains the
     * class name.
     */
    public static final class Named implements SizeStreamable {
        private static volatile int instanceCount;

        public Named() {
            instanceCount++;
        }

        @Override
        public int serializedSize() {
            return 0;
        }

        @Override
        public void writeTo(DataOutput out) {}

        @Override
        public void readFrom(DataInput in) {}
    }

    private static long usedMemory() {
        System.gc();
        return Runtime.getRuntime().totalMemory() - Runtime.getRuntime().freeMemory();
    }

    private static JChannel open(InetSocketAddress address, CompletableFuture<Address> received) throws Exception {
        return open(address, received::complete);
    }

    private static JChannel open(InetSocketAddress address, Consumer<Address> onMessage) throws Exception {
        return open(address, Keyring.off(), onMessage);
    }

    private static JChannel open(InetSocketAddress address, Keyring keyring, Consumer<Address> onMessage)
            throws Exception {
        GossipConfig config =
                TestNode.config(node("n" + address.getPort(), address.getPort()).with(keyring));
        var upperProtocol = new Protocol() {
            @Override
            public Object up(Message message) {
                onMessage.accept(message.getSrc());
                return null;
            }
        };
        var sockets = new GossipSockets(config.keyring(), _ -> ProbeResult.NOT_FOUND);
        return new GossipChannel(config, UUID.randomUUID(), sockets, upperProtocol).connect("registry");
    }

    private static GossipTcp tcp(JChannel channel) {
        return (GossipTcp) channel.getProtocolStack().getTransport();
    }

    /** Writes the header with which JGroups starts a connection. */
    private static void sendConnectionHeader(Socket socket, IpAddress from) throws IOException {
        var out = new DataOutputStream(socket.getOutputStream());
        out.writeBytes("bela");
        out.writeShort(Version.version);
        out.writeShort(from.serializedSize());
        from.writeTo(out);
        out.flush();
    }
}
