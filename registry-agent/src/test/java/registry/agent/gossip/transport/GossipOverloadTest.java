package registry.agent.gossip.transport;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.agent.gossip.TestNode.LOOPBACK;
import static registry.agent.gossip.TestNode.config;
import static registry.agent.gossip.TestNode.freePort;
import static registry.agent.gossip.TestNode.node;

import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.Map;
import java.util.Queue;
import java.util.Random;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import registry.agent.gossip.encryption.GossipSockets;
import registry.agent.gossip.member.MemberRecord;
import registry.agent.gossip.member.MemberTable;
import registry.agent.gossip.member.TestRecords;
import registry.agent.gossip.protocol.Datagram;
import registry.agent.gossip.protocol.Datagram.Kind;
import registry.agent.gossip.protocol.JoinPolicy;
import registry.agent.gossip.protocol.MembershipProtocol;
import registry.agent.gossip.protocol.ProtocolAction;
import registry.agent.gossip.protocol.ProtocolEvent;
import registry.common.identity.FailureTimeouts;
import registry.common.identity.MembershipView.ProbeResult;
import registry.common.identity.MembershipView.State;

/** Tests that an event loop with a long backlog still proves to its neighbor that it is alive. */
class GossipOverloadTest {
    /** The time that the overloaded node needs for each event. The backlog lasts 1,000 seconds. */
    private static final long EVENT_MILLIS = 50;

    private static final int BACKLOG_EVENTS = 20_000;

    private final Queue<Kind> received = new ConcurrentLinkedQueue<>();
    private final AtomicInteger processed = new AtomicInteger();

    private MemberRecord busy;
    private MemberRecord neighbor;
    private GossipChannel channel;
    private GossipUdp neighborSocket;

    @BeforeEach
    void startOverloadedNode() throws Exception {
        GossipConfig busyConfig = config(node("busy", freePort()));
        GossipConfig neighborConfig = config(node("neighbor", freePort()));
        busy = recordOf(busyConfig);
        neighbor = recordOf(neighborConfig);
        neighborSocket = new GossipUdp(
                neighborConfig,
                event -> received.add(((ProtocolEvent.Packet) event).datagram().kind()));

        var table = new MemberTable(Long.MAX_VALUE, Long.MAX_VALUE);
        table.merge(neighbor, 0);
        var protocol = new MembershipProtocol(
                busy.withState(State.STARTING, 0),
                table,
                new JoinPolicy(Duration.ofSeconds(30), 0, false),
                FailureTimeouts.DEFAULT,
                new Random(1),
                GossipEventLoop.now());
        var loop = new GossipEventLoop(busyConfig, protocol, this::handleSlowly);
        // Queue everything before the loop starts, so that all events are in its first batch.
        loop.accept(new ProtocolEvent.Started());
        for (int n = 0; n < BACKLOG_EVENTS; n++) {
            loop.accept(new ProtocolEvent.Publish(new TreeMap<>(Map.of("n", "" + n))));
        }
        channel = new GossipChannel(
                busyConfig, busy.process(), new GossipSockets(busyConfig.keyring(), _ -> ProbeResult.NOT_FOUND), loop);
        channel.connect(GossipChannel.CLUSTER);
        await().until(() -> processed.get() > 3);
        received.clear();
    }

    private static MemberRecord recordOf(GossipConfig config) {
        return TestRecords.member(
                config.nodeName(), LOOPBACK.getHostAddress(), config.endpoint().port());
    }

    private void handleSlowly(ProtocolAction.ForAgent action) {
        if (action instanceof ProtocolAction.Changed) {
            processed.incrementAndGet();
            try {
                // Parking would not work here, because every new event unparks this thread.
                Thread.sleep(EVENT_MILLIS);
            } catch (InterruptedException stopping) {
                Thread.currentThread().interrupt();
            }
        }
    }

    @AfterEach
    void stop() {
        channel.close();
        neighborSocket.close();
    }

    @Test
    void sendsHeartbeatsDuringBacklog() {
        await().until(() -> received.stream().filter(Kind.HEARTBEAT::equals).count() >= 2);
        assertThat(processed).hasValueLessThan(BACKLOG_EVENTS);
    }

    @Test
    void respondsToPingDuringBacklog() {
        var from = new InetSocketAddress(LOOPBACK, neighbor.port());
        neighborSocket.send(
                new Datagram(Kind.PING, neighbor.process(), busy.process(), busy.process(), from),
                new InetSocketAddress(LOOPBACK, busy.port()));
        await().until(() -> received.contains(Kind.ACK));
        assertThat(processed).hasValueLessThan(BACKLOG_EVENTS);
    }
}
