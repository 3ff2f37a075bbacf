package registry.agent.gossip.transport;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.SECONDS;

import java.net.InetSocketAddress;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import java.util.concurrent.Semaphore;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import org.jgroups.Address;
import org.jgroups.BytesMessage;
import org.jgroups.Event;
import org.jgroups.Message;
import org.jgroups.stack.IpAddress;
import org.jgroups.stack.Protocol;
import org.jspecify.annotations.Nullable;
import registry.agent.gossip.protocol.Datagram;
import registry.agent.gossip.protocol.GossipMessage;
import registry.agent.gossip.protocol.Inbox;
import registry.agent.gossip.protocol.MembershipProtocol;
import registry.agent.gossip.protocol.ProtocolAction;
import registry.agent.gossip.protocol.ProtocolEvent;
import registry.api.json.Json;
import registry.common.os.ListenException;
import registry.common.task.Clock;

/**
 * The JGroups protocol layer that runs {@link MembershipProtocol} on top of {@link GossipTcp}, replacing the JGroups
 * group membership service. A single thread, {@code gossip}, takes events from the {@link Inbox} and executes the
 * resulting actions. It is a platform thread, because busy virtual threads could delay a virtual thread's heartbeats
 * indefinitely.
 */
public final class GossipEventLoop extends Protocol {
    /** The maximum total size of the received messages that are queued for the event loop. */
    private static final int MAX_QUEUED_BYTES = 2 * GossipTcp.MAX_MESSAGE_BYTES;

    /** The approximate memory that a queued event needs in addition to its content. */
    private static final int EVENT_OVERHEAD_BYTES = 256;

    /** The maximum memory of the received datagrams that are queued for the event loop. */
    private static final int MAX_QUEUED_DATAGRAM_BYTES = 1 << 20;

    // A TCP ping and its response each consist of one byte. Longer messages are JSON.
    private static final byte PING = 1;
    private static final byte PING_ACK = 0;

    private final Semaphore queueSpace = new Semaphore(MAX_QUEUED_BYTES, true);

    /** Separate from {@link #queueSpace}, so that TCP messages cannot crowd out heartbeats. */
    private final Semaphore datagramSpace = new Semaphore(MAX_QUEUED_DATAGRAM_BYTES);

    private final GossipConfig config;
    private final Inbox inbox;
    private final Consumer<ProtocolAction.ForAgent> agent;
    private volatile @Nullable GossipUdp datagrams;
    private volatile @Nullable Thread thread;

    /**
     * Creates the event loop without starting it.
     *
     * @param agent the consumer of the actions that are not network operations; must not block
     */
    public GossipEventLoop(
            GossipConfig config, MembershipProtocol membership, Consumer<ProtocolAction.ForAgent> agent) {
        this.config = config;
        this.inbox = new Inbox(membership);
        this.agent = agent;
    }

    /** Returns the monotonic time in milliseconds that drives {@link MembershipProtocol}. */
    public static long now() {
        return Clock.SYSTEM.nanos() / 1_000_000;
    }

    private static long wallMillis() {
        return Clock.SYSTEM.now().toEpochMilli();
    }

    /** Converts a JGroups address to the process ID that it represents. */
    private static UUID toProcessId(Address address) {
        var id = (org.jgroups.util.UUID) address;
        return new UUID(id.getMostSignificantBits(), id.getLeastSignificantBits());
    }

    // Lifecycle

    /**
     * Opens the UDP socket, runs the first protocol tick, and starts the event loop thread.
     *
     * @throws ListenException if the UDP port cannot be bound
     */
    @Override
    public void start() throws ListenException {
        datagrams = new GossipUdp(config, this::acceptDatagram);
        inbox.start(now(), wallMillis()).forEach(this::tryExecute);
        Thread started = Thread.ofPlatform().daemon().name("gossip").unstarted(this::run);
        thread = started;
        started.start();
    }

    @Override
    public void stop() {
        Thread running = thread;
        thread = null;
        if (running != null) {
            running.interrupt();
        }
        GossipUdp udp = datagrams;
        if (udp != null) {
            udp.close();
        }
    }

    private void run() {
        while (thread == Thread.currentThread()) {
            LockSupport.parkNanos(MILLISECONDS.toNanos(inbox.wakeAt() - now()));
            try {
                inbox.processNext(now(), wallMillis()).forEach(this::tryExecute);
            } catch (RuntimeException e) {
                log.error("failed to process gossip event", e);
            }
        }
    }

    private void tryExecute(ProtocolAction action) {
        try {
            execute(action);
        } catch (RuntimeException e) {
            log.warn("failed to execute gossip action: action=" + action, e);
        }
    }

    // Incoming events

    /**
     * Queues an event without blocking. May be called from any thread, even before {@link #start}. Every event except a
     * heartbeat wakes the event loop. A heartbeat stays in the queue until the loop wakes for another event or for the
     * next tick.
     */
    public void accept(ProtocolEvent event) {
        enqueue(event, 0);
    }

    /** Queues a datagram, or drops it if the queue is full. */
    private void acceptDatagram(ProtocolEvent event) {
        if (datagramSpace.tryAcquire(EVENT_OVERHEAD_BYTES)) {
            enqueue(event, EVENT_OVERHEAD_BYTES);
        }
    }

    private void enqueue(ProtocolEvent event, int bytes) {
        Semaphore space = event instanceof ProtocolEvent.Packet ? datagramSpace : queueSpace;
        inbox.add(now(), event, () -> space.release(bytes));
        if (!(event instanceof ProtocolEvent.Packet(Datagram datagram, var from))
                || datagram.kind() != Datagram.Kind.HEARTBEAT) {
            LockSupport.unpark(thread);
        }
    }

    /** Queues a TCP message. Applies backpressure by blocking the connection's reader while the queue is full. */
    @Override
    public @Nullable Object up(Message message) {
        int bytes = message.getLength() + EVENT_OVERHEAD_BYTES;
        try {
            while (!queueSpace.tryAcquire(bytes, 1, SECONDS)) {
                if (thread == null) {
                    return null;
                }
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return null;
        }
        UUID from = toProcessId(message.getSrc());
        try {
            ProtocolEvent event = decode(from, message);
            GossipUdp udp = datagrams;
            if (udp != null && event instanceof ProtocolEvent.Ping ping && ping.wantsAck()) {
                udp.onTcpPing();
            }
            enqueue(event, bytes);
        } catch (RuntimeException e) {
            queueSpace.release(bytes);
            log.warn(
                    "failed to decode gossip message: sender_process_id=%s bytes=%d error=%s",
                    from, message.getLength(), e.getClass().getSimpleName());
        }
        return null;
    }

    static ProtocolEvent decode(UUID from, Message message) {
        byte[] bytes = message.getArray();
        return message.getLength() == 1
                ? new ProtocolEvent.Ping(from, bytes[message.getOffset()] != PING_ACK)
                : new ProtocolEvent.Message(
                        from, Json.read(bytes, message.getOffset(), message.getLength(), GossipMessage.class));
    }

    @Override
    public @Nullable Object up(Event event) {
        if (event.getType() == GossipTcp.CONNECTION_EVENT) {
            accept(event.<ProtocolEvent>getArg());
        } else {
            up_prot.up(event);
        }
        return null;
    }

    // Outgoing actions

    private void execute(ProtocolAction action) {
        switch (action) {
            case ProtocolAction.ForAgent forAgent -> agent.accept(forAgent);
            case ProtocolAction.SendMessage(List<InetSocketAddress> to, GossipMessage message) ->
                sendMessage(to, message);
            case ProtocolAction.Ping ping -> send(ping.to(), new byte[] {ping.wantsAck() ? PING : PING_ACK});
            case ProtocolAction.Disconnect disconnect -> tcp().disconnect(toAddress(disconnect.from()));
            case ProtocolAction.Send(Datagram datagram, InetSocketAddress to) ->
                datagrams().send(datagram, to);
        }
    }

    private GossipTcp tcp() {
        return getDownProtocol();
    }

    private static IpAddress toAddress(InetSocketAddress address) {
        return new IpAddress(address.getAddress(), address.getPort());
    }

    /** Returns the UDP transport. Must not be called before {@link #start}. */
    public GossipUdp datagrams() {
        return Objects.requireNonNull(datagrams);
    }

    /** Sends a message over TCP without blocking. May be called from any thread. */
    public void sendMessage(List<InetSocketAddress> to, GossipMessage message) {
        byte[] body = Json.write(message);
        to.forEach(address -> send(address, body));
    }

    private void send(InetSocketAddress to, byte[] content) {
        down_prot.down(new BytesMessage(toAddress(to), content));
    }
}
