package registry.agent.gossip;

import java.io.DataInput;
import java.io.DataInputStream;
import java.io.EOFException;
import java.io.IOException;
import java.net.ConnectException;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.jgroups.Address;
import org.jgroups.BytesMessage;
import org.jgroups.Event;
import org.jgroups.Message;
import org.jgroups.blocks.cs.Connection;
import org.jgroups.protocols.TCP;
import org.jgroups.stack.IpAddress;
import org.jgroups.util.UUID;
import org.jgroups.util.Util;
import org.jspecify.annotations.Nullable;
import registry.agent.gossip.encryption.GossipSockets;
import registry.common.limit.ClientQuota;
import registry.common.util.ByteArrays;

/**
 * JGroups' TCP transport, in which sending never blocks, and which limits what others send. Its own
 * sending threads are not used, because the sockets of {@link GossipSockets} queue what is sent.
 */
final class GossipTcp extends TCP {
    /** Events for the protocol above: the connection to this address has ended. */
    static final int CLOSED = Event.USER_DEFINED + 1;

    /** Nobody listens at this address. */
    static final int REFUSED = Event.USER_DEFINED + 2;

    static final int CONNECT_MILLIS = 2_000;

    private static final int ID_BYTES = 16;

    /** Leaves room for a full member table and the rest of its message. */
    static final int MAX_BYTES = MemberTable.MAX_TABLE_BYTES + (256 << 10);

    /** Messages up to this size are not counted. */
    private static final int SMALL_BYTES = 16 << 10;

    /** Precision of the clock by which JGroups closes connections that are not used. */
    private static final long CLOCK_MILLIS = 5_000;

    /** Neighbours compare their tables more often. */
    private static final long UNUSED_MILLIS = 300_000;

    /** Time for a message whose length has come. Tests have less. */
    volatile long messageMillis = 10_000;

    GossipTcp(GossipConfig config, GossipSockets sockets) {
        setSocketFactory(sockets);
        setBindAddress(config.bindAddress());
        setBindPort(config.port());
        setPortRange(0);
        setExternalAddr(config.advertiseAddress());
        setBundlerType("no-bundler"); // sending never blocks
        setMessageProcessingPolicy("direct"); // nor does taking in
        logDetails(false);
        setSockConnTimeout(CONNECT_MILLIS);
        setBufferedInputStreamSize(0); // the sockets do it
        getThreadPool().setMinThreads(0).setMaxThreads(200);
        time_service_interval = CLOCK_MILLIS;
        setConnExpireTime(UNUSED_MILLIS);
        setReaperInterval(UNUSED_MILLIS / 2);
    }

    @Override
    public void init() throws Exception {
        super.init();
        getThreadPool().init();
        getDiagnosticsHandler().setEnabled(false);
    }

    /** Does not block: whoever is not connected yet gets the message from another thread. */
    @Override
    public @Nullable Object down(Message message) {
        if (srv.connectionEstablishedTo(message.getDest())) {
            send(message);
        } else {
            Thread.startVirtualThread(() -> {
                if (connect(message.getDest())) {
                    send(message);
                }
            });
        }
        return null;
    }

    /**
     * The ID of this process (16 bytes), then the content. JGroups' own form of a message has
     * lengths and classes in it, and a receiver makes what they say.
     */
    private void send(Message message) {
        var self = (UUID) local_addr;
        byte[] bytes =
                ByteArrays.of(
                        self.getMostSignificantBits(),
                        self.getLeastSignificantBits(),
                        message.getArray());
        try {
            srv.send(message.getDest(), bytes, 0, bytes.length);
        } catch (Exception e) {
            log.trace("%s: not sent to %s: %s", local_addr, message.getDest(), e);
        }
    }

    private void up(int type, Address peer) {
        if (connected && peer instanceof IpAddress at) {
            up_prot.up(new Event(type, new InetSocketAddress(at.getIpAddress(), at.getPort())));
        }
    }

    /** Blocks until there is a connection, or none can be had. */
    private boolean connect(Address to) {
        try {
            srv.getConnection(to);
            if (!srv.running()) {
                disconnect(to); // nobody else would, and the other end refuse a new one
            }
            return srv.running();
        } catch (ConnectException e) {
            if (String.valueOf(e.getMessage()).contains("refused")) {
                up(REFUSED, to);
            }
            return false;
        } catch (Exception e) {
            log.trace("%s: not connected to %s: %s", local_addr, to, e);
            return false;
        }
    }

    void disconnect(Address from) {
        srv.closeConnection(from);
    }

    /** Of two connections that were made at once one ends, and nothing has happened. */
    @Override
    public void connectionClosed(Connection connection) {
        Address peer = connection.peerAddress();
        if (peer != null && !srv.connectionEstablishedTo(peer)) {
            up(CLOSED, peer);
        }
    }

    @Override
    public void receive(Address sender, DataInput in, int length) throws Exception {
        if (length <= ID_BYTES || length > MAX_BYTES) {
            throw new IOException("a gossip message of " + length + " bytes");
        }
        // The sender's address is what it says itself, so each connection is a client of its own.
        var stream = (DataInputStream) in;
        var end = new CompletableFuture<@Nullable Void>();
        end.orTimeout(messageMillis, TimeUnit.MILLISECONDS)
                .exceptionally(late -> {
                    Util.close(stream);
                    return null;
                });
        try (var _ =
                length > SMALL_BYTES ? ClientQuota.GOSSIP_MESSAGES.take(stream, length) : null) {
            byte[] message = stream.readNBytes(length);
            if (message.length < length) {
                throw new EOFException();
            }
            ByteBuffer id = ByteBuffer.wrap(message);
            up_prot.up(
                    new BytesMessage(null, message, ID_BYTES, length - ID_BYTES)
                            .setSrc(new UUID(id.getLong(), id.getLong())));
        } finally {
            end.complete(null);
        }
    }
}
