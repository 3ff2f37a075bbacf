package registry.agent.gossip.transport;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.DataInput;
import java.io.DataInputStream;
import java.io.EOFException;
import java.io.IOException;
import java.net.ConnectException;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import org.jgroups.Address;
import org.jgroups.BytesMessage;
import org.jgroups.Event;
import org.jgroups.Message;
import org.jgroups.PhysicalAddress;
import org.jgroups.blocks.cs.Connection;
import org.jgroups.protocols.BasicTCP;
import org.jgroups.stack.IpAddress;
import org.jgroups.util.UUID;
import org.jgroups.util.Util;
import org.jspecify.annotations.Nullable;
import registry.agent.gossip.encryption.GossipSockets;
import registry.agent.gossip.member.MemberTable;
import registry.agent.gossip.protocol.ProtocolEvent;
import registry.common.harness.DropList;
import registry.common.limit.ClientQuota;
import registry.common.limit.MemoryBudget;
import registry.common.util.ByteArrays;

/**
 * The JGroups TCP transport, with three changes: sending never blocks, a peer can have {@linkplain GossipConnections
 * several connections}, and incoming messages have a size limit and a read timeout. The JGroups sender threads are not
 * used, because the sockets from {@link GossipSockets} queue outgoing data themselves.
 */
public final class GossipTcp extends BasicTCP {
    /**
     * The type of the event that is passed up the stack when a connection has closed or could not be opened. Its
     * argument is a {@link ProtocolEvent}.
     */
    static final int CONNECTION_EVENT = Event.USER_DEFINED + 1;

    public static final int CONNECT_TIMEOUT_MILLIS = 2_000;

    private static final int ID_BYTES = 16;

    /**
     * The maximum size of a message, in bytes. The limit is the maximum size of the member table plus 256 KiB for the
     * message's other fields.
     */
    public static final int MAX_MESSAGE_BYTES = MemberTable.MAX_TABLE_BYTES + (256 << 10);

    /** The size above which an incoming message counts against the memory quota for gossip messages. */
    private static final int QUOTA_THRESHOLD_BYTES = 16 << 10;

    /** The resolution of the clock that JGroups uses to expire idle connections. */
    private static final long CLOCK_INTERVAL_MILLIS = 5_000;

    /**
     * The time after which an unused connection is closed. Periodic table comparisons normally keep the connections
     * between neighbors open.
     */
    private static final long IDLE_TIMEOUT_MILLIS = 300_000;

    /** Large enough to send a typical message together with its length. */
    private static final int OUTPUT_BUFFER_BYTES = 8 << 10;

    /** The time allowed for reading a message body once its length has arrived. */
    private static final long READ_TIMEOUT_MILLIS = 10_000;

    private final ClientQuota largeMessages = MemoryBudget.AUXILIARY.newQuota();

    /** The messages that wait for the next connection attempt. A peer has an entry while a thread connects to it. */
    @GuardedBy("this")
    private final Map<Address, List<Message>> unsent = new HashMap<>();

    /** Null until the transport has started. */
    private volatile @Nullable GossipConnections connections;

    GossipTcp(GossipConfig config, GossipSockets sockets) {
        setSocketFactory(sockets);
        setBindAddress(config.endpoint().bind());
        setBindPort(config.endpoint().port());
        setExternalAddr(config.endpoint().advertise());
        setBundlerType("no-bundler"); // Sending never blocks, so no sender thread is needed.
        // Handle messages on the reader thread, because the handler only decodes and queues them.
        setMessageProcessingPolicy("direct");
        getThreadPool().setMinThreads(0).setMaxThreads(200);
        time_service_interval = CLOCK_INTERVAL_MILLIS;
    }

    @Override
    public void init() throws Exception {
        super.init();
        getDiagnosticsHandler().setEnabled(false);
    }

    @Override
    public void start() throws Exception {
        var bound = new GossipConnections(this);
        bound.setBufferedInputStreamSize(0) // The gossip sockets have their own input buffers.
                .setBufferedOutputStreamSize(OUTPUT_BUFFER_BYTES)
                .usePeerConnections(true)
                .receiver(this)
                .timeService(time_service)
                .socketConnectionTimeout(CONNECT_TIMEOUT_MILLIS)
                .tcpNodelay(true)
                .connExpireTimeout(IDLE_TIMEOUT_MILLIS)
                .reaperInterval(IDLE_TIMEOUT_MILLIS / 2)
                .log(log)
                .logDetails(false)
                .addConnectionListener(this);
        connections = bound;
        super.start();
    }

    @Override
    protected void handleConnect() throws Exception {
        connections().start();
        connected = true;
        super.handleConnect();
    }

    @Override
    protected void handleDisconnect() {
        super.handleDisconnect();
        connected = false;
        connections().stop();
    }

    @Override
    public void stop() {
        super.stop();
        Util.close(connections);
    }

    GossipConnections connections() {
        return Objects.requireNonNull(connections);
    }

    /**
     * Sends a message without blocking. If there is no connection yet, a virtual thread connects and then sends the
     * message.
     */
    @Override
    public @Nullable Object down(Message message) {
        // Simulates the partitions of "registry test-cluster". Any other agent drops nothing.
        if (message.getDest() instanceof IpAddress to && DropList.drops(to.getPort())) {
            return null;
        }
        if (connections().connectionEstablishedTo(message.getDest())) {
            send(message);
        } else {
            enqueue(message);
        }
        return null;
    }

    private synchronized void enqueue(Message message) {
        Address to = message.getDest();
        if (!unsent.containsKey(to)) {
            Thread.startVirtualThread(() -> connectAndSend(to));
        }
        unsent.computeIfAbsent(to, _ -> new ArrayList<>()).add(message);
    }

    /** Makes one connection attempt for all waiting messages, and drops them if it fails, until none is left. */
    private void connectAndSend(Address to) {
        for (List<Message> batch = takeUnsent(to); !batch.isEmpty(); batch = takeUnsent(to)) {
            if (connections().connectionEstablishedTo(to) || connect(to)) {
                batch.forEach(this::send);
            }
        }
    }

    private synchronized List<Message> takeUnsent(Address to) {
        List<Message> batch = Objects.requireNonNull(unsent.remove(to));
        if (!batch.isEmpty()) {
            unsent.put(to, new ArrayList<>());
        }
        return batch;
    }

    /**
     * Sends the 16-byte ID of this process followed by the payload. The JGroups message format is avoided for security
     * reasons. That format lets the sender choose which buffer sizes the receiver allocates and which classes it
     * instantiates.
     */
    private void send(Message message) {
        var self = (UUID) local_addr;
        byte[] bytes = ByteArrays.of(self.getMostSignificantBits(), self.getLeastSignificantBits(), message.getArray());
        try {
            send(message.getDest(), bytes, 0, bytes.length);
        } catch (Exception e) {
            log.trace("failed to send gossip message: from=%s to=%s error=\"%s\"", local_addr, message.getDest(), e);
        }
    }

    private void report(Address peer, Function<InetSocketAddress, ProtocolEvent> event) {
        if (connected && peer instanceof IpAddress ip) {
            var address = new InetSocketAddress(ip.getIpAddress(), ip.getPort());
            up_prot.up(new Event(CONNECTION_EVENT, event.apply(address)));
        }
    }

    /** Connects to an address, blocking until the attempt has finished, and returns whether it succeeded. */
    private boolean connect(Address to) {
        try {
            connections().connect(to);
            return true;
        } catch (Exception e) {
            log.trace("failed to connect to gossip peer: from=%s to=%s error=\"%s\"", local_addr, to, e);
            // The JDK also throws ConnectException when the kernel gives up on a connection, but
            // CONNECT_TIMEOUT_MILLIS expires long before that.
            boolean isRefused = e instanceof ConnectException;
            report(to, address -> new ProtocolEvent.ConnectFailed(address, isRefused));
            return false;
        }
    }

    void disconnect(Address from) {
        connections().disconnect(from);
    }

    /** Reports a closed connection unless another connection to the peer remains. */
    @Override
    public void connectionClosed(Connection connection) {
        Address peer = connection.peerAddress();
        if (peer != null && !connections().connectionEstablishedTo(peer)) {
            report(peer, ProtocolEvent.ConnectionLost::new);
        }
    }

    @Override
    public void receive(Address sender, DataInput in, int length) throws Exception {
        if (length <= ID_BYTES || length > MAX_MESSAGE_BYTES) {
            throw new IOException("invalid gossip message length: " + length + " bytes");
        }
        // The memory quota is tracked per connection instead of per sender address, because the
        // peer reports that address itself and could forge it.
        var stream = (DataInputStream) in;
        var readDone = new CompletableFuture<@Nullable Void>();
        readDone.orTimeout(READ_TIMEOUT_MILLIS, TimeUnit.MILLISECONDS).exceptionally(timeout -> {
            Util.close(stream);
            return null;
        });
        try (var _ = length > QUOTA_THRESHOLD_BYTES ? largeMessages.acquire(stream, 2L * length) : null) {
            byte[] message = stream.readNBytes(length);
            if (message.length < length) {
                throw new EOFException();
            }
            ByteBuffer id = ByteBuffer.wrap(message);
            up_prot.up(new BytesMessage(null, message, ID_BYTES, length - ID_BYTES)
                    .setSrc(new UUID(id.getLong(), id.getLong())));
        } finally {
            readDone.complete(null);
        }
    }

    @Override
    protected @Nullable PhysicalAddress getPhysicalAddress() {
        GossipConnections bound = connections;
        return bound == null ? null : (PhysicalAddress) bound.localAddress();
    }

    @Override
    public String printConnections() {
        return connections().printConnections();
    }

    @Override
    public GossipTcp clearConnections(boolean isGraceful) {
        connections().clearConnections(isGraceful);
        return this;
    }

    /** Does nothing, because the channel has no views. */
    @Override
    public void retainAll(Collection<Address> members) {}

    @Override
    public void send(Address to, byte[] bytes, int offset, int length) throws Exception {
        connections().send(to, bytes, offset, length);
    }
}
