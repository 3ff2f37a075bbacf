package registry.agent.dns;

import java.io.IOException;
import java.net.Inet4Address;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.NetworkInterface;
import java.net.StandardProtocolFamily;
import java.net.StandardSocketOptions;
import java.nio.ByteBuffer;
import java.nio.channels.DatagramChannel;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.time.Duration;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.Collectors;

/**
 * The UDP sockets for one configured address. Resolvers discard a response that does not come from
 * the address they queried, and the JDK does not expose a datagram's destination address. For a
 * wildcard address, this class therefore binds one socket to each local address, including
 * addresses that are added later.
 */
final class UdpSockets implements AutoCloseable {
    private static final int MAX_PACKET = 65_535;
    private static final int RECEIVE_BUFFER = 1 << 20;

    /** The interval between scans for added and removed local addresses. */
    private static final Duration INTERVAL = Duration.ofSeconds(2);

    private final InetSocketAddress at;
    private final boolean everywhere;
    private final Selector selector = Selector.open();
    private final ByteBuffer buffer = ByteBuffer.allocateDirect(MAX_PACKET);
    private long looked = System.nanoTime();

    /**
     * A received datagram.
     *
     * @param local the local address that it was sent to
     * @param channel the channel that sends from that address
     */
    record Datagram(
            byte[] packet, InetSocketAddress client, InetAddress local, DatagramChannel channel) {}

    UdpSockets(InetSocketAddress at) throws IOException {
        this.at = at;
        everywhere = at.getAddress().isAnyLocalAddress();
        try {
            for (InetAddress address : everywhere ? addresses() : Set.of(at.getAddress())) {
                bind(address);
            }
        } catch (IOException e) {
            close();
            throw e;
        }
    }

    private static Set<InetAddress> addresses() throws IOException {
        return NetworkInterface.networkInterfaces()
                .flatMap(NetworkInterface::inetAddresses)
                .collect(Collectors.toSet());
    }

    private void bind(InetAddress address) throws IOException {
        DatagramChannel channel =
                DatagramChannel.open(
                        address instanceof Inet4Address
                                ? StandardProtocolFamily.INET
                                : StandardProtocolFamily.INET6);
        try {
            channel.setOption(StandardSocketOptions.SO_RCVBUF, RECEIVE_BUFFER);
            channel.bind(new InetSocketAddress(address, at.getPort()));
            channel.configureBlocking(false);
            channel.register(selector, SelectionKey.OP_READ, address);
        } catch (IOException e) {
            channel.close();
            // A new IPv6 address cannot be bound until duplicate address detection has finished. A
            // later scan retries it.
            if (!everywhere || !"Cannot assign requested address".equals(e.getMessage())) {
                throw e;
            }
        }
    }

    /**
     * Waits for datagrams on any of the sockets and passes them to the consumer. May return without
     * receiving any. Must be called from a single thread.
     */
    void receive(Consumer<Datagram> each) throws IOException {
        selector.select(key -> read(key, each), everywhere ? INTERVAL.toMillis() : 0);
        if (everywhere && System.nanoTime() - looked > INTERVAL.toNanos()) {
            looked = System.nanoTime();
            followAddresses();
        }
    }

    private void read(SelectionKey key, Consumer<Datagram> each) {
        var channel = (DatagramChannel) key.channel();
        try {
            var client = (InetSocketAddress) channel.receive(buffer.clear());
            if (client != null) {
                var packet = new byte[buffer.flip().remaining()];
                buffer.get(packet);
                each.accept(new Datagram(packet, client, (InetAddress) key.attachment(), channel));
            }
        } catch (IOException e) {
            // The channel was closed, or an earlier response caused an ICMP error.
        }
    }

    private void followAddresses() throws IOException {
        Set<InetAddress> added = addresses();
        for (SelectionKey key : selector.keys()) {
            if (!added.remove((InetAddress) key.attachment())) {
                key.channel().close();
            }
        }
        for (InetAddress address : added) {
            try {
                bind(address);
            } catch (IOException e) {
                // Another process is probably using the address. The next scan retries it.
            }
        }
    }

    @Override
    public void close() throws IOException {
        for (SelectionKey key : selector.keys()) {
            key.channel().close();
        }
        selector.close();
    }
}
