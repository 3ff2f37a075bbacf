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
import registry.common.os.SystemError;

/**
 * The UDP sockets for one configured address. Resolvers discard a response that does not come from the address they
 * queried, and the JDK does not expose a datagram's destination address. For a wildcard address, this class therefore
 * binds one socket to each local address, including addresses that are added later.
 */
final class UdpSockets implements AutoCloseable {
    private static final int MAX_PACKET_BYTES = 65_535;
    private static final int RECEIVE_BUFFER_BYTES = 1 << 20;

    /** The interval between scans for added and removed local addresses. */
    private static final Duration ADDRESS_SCAN_INTERVAL = Duration.ofSeconds(2);

    private final InetSocketAddress bindAddress;
    private final boolean isWildcard;
    private final Selector selector = Selector.open();
    private final ByteBuffer buffer = ByteBuffer.allocateDirect(MAX_PACKET_BYTES);
    private long lastScanNanos = System.nanoTime();

    /**
     * A received datagram.
     *
     * @param local the local address that the datagram was sent to
     * @param channel the channel that is bound to {@code local}, on which the response must be sent
     */
    record Datagram(byte[] packet, InetSocketAddress client, InetAddress local, DatagramChannel channel) {}

    UdpSockets(InetSocketAddress bindAddress) throws IOException {
        this.bindAddress = bindAddress;
        isWildcard = bindAddress.getAddress().isAnyLocalAddress();
        try {
            for (InetAddress address : isWildcard ? localAddresses() : Set.of(bindAddress.getAddress())) {
                bind(address);
            }
        } catch (IOException e) {
            close();
            throw e;
        }
    }

    private static Set<InetAddress> localAddresses() throws IOException {
        return NetworkInterface.networkInterfaces()
                .flatMap(NetworkInterface::inetAddresses)
                .collect(Collectors.toSet());
    }

    private void bind(InetAddress address) throws IOException {
        DatagramChannel channel = DatagramChannel.open(
                address instanceof Inet4Address ? StandardProtocolFamily.INET : StandardProtocolFamily.INET6);
        try {
            channel.setOption(StandardSocketOptions.SO_RCVBUF, RECEIVE_BUFFER_BYTES);
            channel.bind(new InetSocketAddress(address, bindAddress.getPort()));
            channel.configureBlocking(false);
            channel.register(selector, SelectionKey.OP_READ, address);
        } catch (IOException e) {
            channel.close();
            // A new IPv6 address cannot be bound until duplicate address detection has finished. A
            // later scan of the host's addresses tries to bind it again.
            if (!isWildcard || !SystemError.ADDRESS_NOT_AVAILABLE.matches(e)) {
                throw e;
            }
        }
    }

    /**
     * Waits for datagrams on any of the sockets and passes them to the consumer. May return without receiving any. Must
     * be called from a single thread.
     */
    void receive(Consumer<Datagram> consumer) throws IOException {
        selector.select(key -> read(key, consumer), isWildcard ? ADDRESS_SCAN_INTERVAL.toMillis() : 0);
        if (isWildcard && System.nanoTime() - lastScanNanos > ADDRESS_SCAN_INTERVAL.toNanos()) {
            lastScanNanos = System.nanoTime();
            rescanAddresses();
        }
    }

    private void read(SelectionKey key, Consumer<Datagram> consumer) {
        var channel = (DatagramChannel) key.channel();
        try {
            var client = (InetSocketAddress) channel.receive(buffer.clear());
            if (client != null) {
                var packet = new byte[buffer.flip().remaining()];
                buffer.get(packet);
                consumer.accept(new Datagram(packet, client, (InetAddress) key.attachment(), channel));
            }
        } catch (IOException e) {
            // The error can be ignored. Either the channel was closed, or the socket reported an
            // ICMP error for a response that was sent earlier.
        }
    }

    private void rescanAddresses() throws IOException {
        Set<InetAddress> added = localAddresses();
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
