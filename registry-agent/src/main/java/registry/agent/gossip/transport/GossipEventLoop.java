package registry.agent.gossip.transport;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.SECONDS;

import java.net.InetSocketAddress;
import java.util.List;
import java.util.Objects;
import java.util.Queue;
import java.util.UUID;
import java.util.concurrent.ConcurrentLinkedQueue;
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
import registry.agent.gossip.protocol.FailureDetector;
import registry.agent.gossip.protocol.GossipMessage;
import registry.agent.gossip.protocol.MembershipProtocol;
import registry.agent.gossip.protocol.ProtocolAction;
import registry.agent.gossip.protocol.ProtocolEvent;
import registry.api.json.Json;
import registry.common.os.ListenException;

/**
 * The JGroups protocol layer that runs {@link MembershipProtocol} on top of {@link GossipTcp},
 * replacing the JGroups group membership service. A single thread, {@code gossip}, passes queued
 * events and timer ticks to the protocol one at a time and executes the resulting actions.
 *
 * <p>A busy node must not look like a failed one, because a false failure causes more gossip.
 * Datagrams therefore have their own queue and overtake the TCP messages, which are much more
 * expensive to process, and heartbeats are sent even while a backlog delays the next tick.
 */
public final class GossipEventLoop extends Protocol {
    /** The maximum total size of the received messages that are queued for the event loop. */
    private static final int MAX_QUEUED_BYTES = 2 * GossipTcp.MAX_MESSAGE_BYTES;

    /** The approximate memory that a queued event needs in addition to its content. */
    private static final int EVENT_OVERHEAD_BYTES = 256;

    /**
     * The maximum number of datagrams that are processed between two events from {@link #tasks}.
     * Without the limit, a flood of datagrams could delay the queued events indefinitely.
     */
    private static final int MAX_DATAGRAMS_PER_TASK = 32;

    /** The time without heartbeats after which the loop sends them without waiting for a tick. */
    private static final long MAX_HEARTBEAT_GAP_MILLIS =
            FailureDetector.HEARTBEAT_INTERVAL_MILLIS + 200;

    private final Semaphore queueSpace = new Semaphore(MAX_QUEUED_BYTES, true);
    private final GossipConfig config;
    private final MembershipProtocol membership;
    private final Consumer<ProtocolAction.ForAgent> agent;
    private final Queue<Task> datagramTasks = new ConcurrentLinkedQueue<>();
    private final Queue<Task> tasks = new ConcurrentLinkedQueue<>();
    private final PendingJoins pendingJoins = new PendingJoins();
    private long lastHeartbeatAt = now();
    private volatile @Nullable GossipUdp datagrams;
    private volatile @Nullable Thread thread;

    /**
     * A queued event.
     *
     * @param arrived the arrival time, as returned by {@link GossipEventLoop#now}
     * @param bytes the queue space to release after the event has been processed
     */
    private record Task(long arrived, ProtocolEvent input, int bytes) {}

    /**
     * Creates the event loop without starting it.
     *
     * @param agent the consumer of the actions that are not network operations; must not block
     */
    public GossipEventLoop(
            GossipConfig config,
            MembershipProtocol membership,
            Consumer<ProtocolAction.ForAgent> agent) {
        this.config = config;
        this.membership = membership;
        this.agent = agent;
    }

    /** Returns the monotonic time in milliseconds that drives {@link MembershipProtocol}. */
    public static long now() {
        return System.nanoTime() / 1_000_000;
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
        step(now(), new ProtocolEvent.Tick(System.currentTimeMillis()));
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
            if (tasks.isEmpty() && datagramTasks.isEmpty()) {
                LockSupport.parkNanos(MILLISECONDS.toNanos(membership.wakeAt() - now()));
            }
            // Before running the tick, process the events that have already arrived. Otherwise
            // their senders would be considered silent.
            processBatch();
            if (now() >= membership.wakeAt()) {
                step(now(), new ProtocolEvent.Tick(System.currentTimeMillis()));
            }
        }
    }

    /**
     * Processes the events that are queued now, and some of the datagrams that arrive meanwhile.
     */
    private void processBatch() {
        long batchStart = now();
        processDatagrams(Integer.MAX_VALUE);
        while (processNext(tasks, batchStart)) {
            processDatagrams(MAX_DATAGRAMS_PER_TASK);
        }
        long durationMillis = now() - batchStart;
        if (durationMillis > FailureDetector.SUSPECT_TIMEOUT_MILLIS) {
            log.warn(
                    "gossip is receiving messages faster than this process can handle them: duration_millis=%d",
                    durationMillis);
        }
    }

    /** Processes up to {@code limit} of the datagrams that are queued now. */
    private void processDatagrams(int limit) {
        long start = now();
        int count = 0;
        while (count < limit && processNext(datagramTasks, start)) {
            count++;
        }
    }

    /**
     * Processes the first task of a queue, provided that the task arrived by {@code time}. Returns
     * whether a task was processed.
     */
    private boolean processNext(Queue<Task> queue, long time) {
        Task task = queue.peek();
        if (task == null || task.arrived() > time) {
            return false;
        }
        queue.remove();
        step(Math.max(membership.time(), task.arrived()), task.input());
        queueSpace.release(task.bytes());
        if (now() - lastHeartbeatAt > MAX_HEARTBEAT_GAP_MILLIS) {
            lastHeartbeatAt = now();
            step(membership.time(), new ProtocolEvent.Backlog());
        }
        return true;
    }

    private void step(long now, ProtocolEvent event) {
        try {
            for (ProtocolAction action : membership.step(now, event)) {
                try {
                    execute(action);
                } catch (RuntimeException e) {
                    log.warn("failed to execute gossip action: action=" + action, e);
                }
            }
        } catch (RuntimeException e) {
            log.error(
                    "failed to process gossip event: type=" + event.getClass().getSimpleName(), e);
        }
    }

    // Incoming events

    /**
     * Queues an event without blocking. May be called from any thread, even before {@link #start}.
     * Every event except a heartbeat wakes the event loop. A heartbeat stays in the queue until the
     * loop wakes for another event or for the next tick.
     */
    public void accept(ProtocolEvent event) {
        enqueue(event, 0);
    }

    /** Queues a datagram, or drops it if the queue is full. */
    private void acceptDatagram(ProtocolEvent event) {
        if (queueSpace.tryAcquire(EVENT_OVERHEAD_BYTES)) {
            enqueue(event, EVENT_OVERHEAD_BYTES);
        }
    }

    private void enqueue(ProtocolEvent event, int bytes) {
        (event instanceof ProtocolEvent.Packet ? datagramTasks : tasks)
                .add(new Task(now(), event, bytes));
        if (!(event instanceof ProtocolEvent.Packet(Datagram datagram, var from))
                || datagram.kind() != Datagram.Kind.HEARTBEAT) {
            LockSupport.unpark(thread);
        }
    }

    /**
     * Queues a TCP message. Applies backpressure by blocking the connection's reader while the
     * queue is full.
     */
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
            enqueue(decode(from, message), bytes);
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
                ? new ProtocolEvent.Ping(from, bytes[message.getOffset()] != 0)
                : new ProtocolEvent.Message(
                        from,
                        Json.read(
                                bytes,
                                message.getOffset(),
                                message.getLength(),
                                GossipMessage.class));
    }

    @Override
    public @Nullable Object up(Event event) {
        switch (event.getType()) {
            case GossipTcp.CLOSED -> accept(new ProtocolEvent.ConnectionLost(event.getArg()));
            case GossipTcp.REFUSED -> accept(new ProtocolEvent.Refused(event.getArg()));
            default -> up_prot.up(event);
        }
        return null;
    }

    // Outgoing actions

    private void execute(ProtocolAction action) {
        switch (action) {
            case ProtocolAction.JoinResponse response -> {
                pendingJoins.onResponse(response.joinAddress());
                agent.accept(response);
            }
            case ProtocolAction.ForAgent forAgent -> agent.accept(forAgent);
            case ProtocolAction.SendMessage(List<InetSocketAddress> to, GossipMessage message) -> {
                if (!isRedundantJoinRequest(to.getFirst(), message)) {
                    sendMessage(to, message);
                }
            }
            case ProtocolAction.Ping ping ->
                    send(ping.to(), new byte[] {(byte) (ping.wantsAck() ? 1 : 0)});
            case ProtocolAction.Disconnect disconnect ->
                    tcp().disconnect(toAddress(disconnect.from()));
            case ProtocolAction.Send(Datagram datagram, InetSocketAddress to) -> {
                if (datagram.kind() == Datagram.Kind.HEARTBEAT) {
                    lastHeartbeatAt = now();
                }
                datagrams().send(datagram, to);
            }
        }
    }

    private boolean isRedundantJoinRequest(InetSocketAddress to, GossipMessage message) {
        String joinAddress = message.requestedJoinAddress();
        return joinAddress != null
                && !pendingJoins.trySend(
                        joinAddress, message.self(), tcp().isConnectedTo(toAddress(to)), now());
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
