package registry.agent.gossip.transport;

import java.io.IOException;
import java.net.DatagramPacket;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.agent.gossip.protocol.Datagram;
import registry.agent.gossip.protocol.ProtocolEvent;
import registry.common.encryption.DatagramCipher;
import registry.common.encryption.Keyring;
import registry.common.harness.DropList;
import registry.common.os.ListenException;

/**
 * The UDP transport, which uses the same port number as {@link GossipTcp}. Heartbeats use UDP because TCP
 * retransmissions would delay them. The {@code gossip-udp} thread receives the datagrams.
 */
public final class GossipUdp implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(GossipUdp.class);
    private static final long CLOSE_TIMEOUT_MILLIS = 5_000;

    private final Keyring keyring;
    private final DatagramCipher cipher;
    private final Consumer<ProtocolEvent> protocol;
    private final DatagramSocket socket;
    private final Thread receiver;

    /**
     * Binds the UDP port and starts the receiver thread.
     *
     * @param protocol the consumer of all valid datagrams
     * @throws ListenException if the port cannot be bound
     */
    GossipUdp(GossipConfig config, Consumer<ProtocolEvent> protocol) throws ListenException {
        this.keyring = config.keyring();
        this.cipher = new DatagramCipher(keyring);
        this.protocol = protocol;
        InetAddress bind = config.endpoint().bind();
        try {
            socket = new DatagramSocket(config.endpoint().port(), bind);
        } catch (IOException e) {
            throw new ListenException(
                    "ports.serf_lan",
                    "udp",
                    bind.getHostAddress(),
                    config.endpoint().port(),
                    e);
        }
        receiver = Thread.ofPlatform().daemon().name("gossip-udp").start(this::receive);
    }

    void send(Datagram datagram, InetSocketAddress to) {
        if (DropList.drops(to.getPort())) {
            return;
        }
        byte[] bytes = cipher.seal(datagram.encode());
        try {
            socket.send(new DatagramPacket(bytes, bytes.length, to));
        } catch (IOException e) {
            log.trace("failed to send gossip datagram: to={}", to, e);
        }
    }

    /** Handles a TCP ping, which usually means that a member is missing this node's datagrams. */
    void onTcpPing() {
        cipher.renewSenderId();
    }

    private void receive() {
        byte[] buffer = new byte[Datagram.MAX_BYTES + DatagramCipher.OVERHEAD + 1];
        var packet = new DatagramPacket(buffer, buffer.length);
        while (!socket.isClosed()) {
            try {
                packet.setLength(buffer.length);
                socket.receive(packet);
                byte[] plain = cipher.open(buffer, packet.getLength());
                Datagram datagram = plain == null ? null : Datagram.decode(plain, plain.length);
                if (datagram != null && !keyring.excludesHost(packet.getAddress())) {
                    var from = (InetSocketAddress) packet.getSocketAddress();
                    protocol.accept(new ProtocolEvent.Packet(datagram, from));
                }
            } catch (IOException | RuntimeException e) {
                if (!socket.isClosed()) {
                    log.debug("failed to receive gossip datagram: error=\"{}\"", e.toString());
                }
            }
        }
    }

    /** Closes the socket, and waits for the receiver thread, which keeps the port bound. */
    @Override
    public void close() {
        socket.close();
        try {
            receiver.join(CLOSE_TIMEOUT_MILLIS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
