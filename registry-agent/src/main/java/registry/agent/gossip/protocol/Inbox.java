package registry.agent.gossip.protocol;

import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import org.slf4j.event.Level;

/**
 * The events that wait for {@link MembershipProtocol}, and the order in which it handles them.
 *
 * <p>A backlog must not cause a false failure, because failure reports and refutations would make the backlog longer.
 * Signs of life therefore overtake the backlog, and timeouts wait for it:
 *
 * <ul>
 *   <li>Datagrams go before TCP messages, which are much more expensive to handle, and heartbeats are sent even while
 *       the next tick is waiting.
 *   <li>A tick waits for the events that arrived before it was due. Otherwise, their senders would be considered
 *       silent.
 * </ul>
 *
 * <p>All times are monotonic and in milliseconds. Any thread may call {@link #add}. The other methods belong to the
 * thread that runs the protocol.
 */
public final class Inbox {
    /**
     * The maximum number of datagrams that overtake one event, so that a flood of datagrams cannot delay the event
     * indefinitely.
     */
    private static final int MAX_OVERTAKING_DATAGRAMS = 32;

    private static final long MAX_HEARTBEAT_GAP_MILLIS = FailureDetector.HEARTBEAT_INTERVAL_MILLIS + 200;

    /** The place of a tick in the queue. The tick gets its time when it is handled. */
    private static final ProtocolEvent QUEUED_TICK = new ProtocolEvent.Tick(0);

    private record Entry(long arrivedAt, ProtocolEvent event, Runnable onRemoval) {}

    private final MembershipProtocol protocol;
    private final Queue<Entry> datagrams = new ConcurrentLinkedQueue<>();
    private final Queue<Entry> events = new ConcurrentLinkedQueue<>();
    private int overtakingDatagrams;
    private boolean isTickQueued;
    private long lastHeartbeatAt;

    public Inbox(MembershipProtocol protocol) {
        this.protocol = protocol;
    }

    /**
     * Queues an event without blocking.
     *
     * @param onRemoval called when the event leaves the queue
     */
    public void add(long now, ProtocolEvent event, Runnable onRemoval) {
        (event instanceof ProtocolEvent.Packet ? datagrams : events).add(new Entry(now, event, onRemoval));
    }

    /**
     * Runs the protocol's first tick and returns the actions to execute. Must be called before {@link #processNext}.
     */
    public List<ProtocolAction> start(long now, long wallMillis) {
        lastHeartbeatAt = now;
        return protocol.step(now, new ProtocolEvent.Tick(wallMillis));
    }

    /** Returns the time at which {@link #processNext} is due, unless another event is added. */
    public long wakeAt() {
        return events.isEmpty() && datagrams.isEmpty() ? protocol.wakeAt() : protocol.time();
    }

    /** Passes the next event, if any, to the protocol and returns the actions to execute. */
    public List<ProtocolAction> processNext(long now, long wallMillis) {
        if (!isTickQueued && now >= protocol.wakeAt()) {
            isTickQueued = true;
            add(now, QUEUED_TICK, () -> {});
        }
        Entry entry = nextQueue().poll();
        if (entry == null) {
            return List.of();
        }
        entry.onRemoval().run();
        List<ProtocolAction> actions = new ArrayList<>();
        if (entry.event() instanceof ProtocolEvent.Tick) {
            isTickQueued = false;
            if (now - entry.arrivedAt() > FailureDetector.SUSPECT_TIMEOUT_MILLIS) {
                actions.add(backlogWarning(now - entry.arrivedAt()));
            }
            actions.addAll(protocol.step(now, new ProtocolEvent.Tick(wallMillis)));
        } else {
            long time = Math.max(protocol.time(), entry.arrivedAt());
            actions.addAll(protocol.step(time, entry.event()));
        }
        if (actions.stream().anyMatch(Inbox::isHeartbeat)) {
            lastHeartbeatAt = now;
        } else if (isTickQueued && now - lastHeartbeatAt > MAX_HEARTBEAT_GAP_MILLIS) {
            lastHeartbeatAt = now;
            actions.addAll(protocol.step(protocol.time(), new ProtocolEvent.Backlog()));
        }
        return actions;
    }

    private Queue<Entry> nextQueue() {
        Entry datagram = datagrams.peek();
        Entry event = events.peek();
        if (datagram != null
                && (event == null
                        || datagram.arrivedAt() < event.arrivedAt()
                        || overtakingDatagrams++ < MAX_OVERTAKING_DATAGRAMS)) {
            return datagrams;
        }
        overtakingDatagrams = 0;
        return events;
    }

    private static ProtocolAction backlogWarning(long delayMillis) {
        return new ProtocolAction.Log(
                Level.WARN,
                "gossip is receiving messages faster than this process can handle them: duration_millis="
                        + delayMillis);
    }

    private static boolean isHeartbeat(ProtocolAction action) {
        return action instanceof ProtocolAction.Send send && send.datagram().kind() == Datagram.Kind.HEARTBEAT;
    }
}
