package registry.agent.gossip.protocol;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.slf4j.event.Level;
import registry.agent.gossip.member.MemberRecord;
import registry.agent.gossip.member.MemberTable;
import registry.agent.gossip.member.TestRecords;
import registry.agent.gossip.protocol.Datagram.Kind;
import registry.common.identity.FailureTimeouts;

/** Tests the monitoring of one neighbor. All times are in milliseconds since monitoring began. */
class FailureDetectorTest {
    private static final long START = 1_000_000;

    private final MemberRecord self = TestRecords.member("n1", "127.0.0.1", 8301);
    private final MemberRecord peer = TestRecords.member("n2", "127.0.0.1", 8302);
    private final LocalClock clock = new LocalClock(START);
    private final LocalNode node = new LocalNode(self, clock, new MemberTable(60_000, 60_000), new Random(1));
    private final FailureDetector detector = new FailureDetector(node, FailureTimeouts.DEFAULT);

    private final List<Integer> udpPings = new ArrayList<>();
    private final List<Integer> tcpPings = new ArrayList<>();
    private final List<Integer> indirectPings = new ArrayList<>();
    private final List<Integer> failures = new ArrayList<>();
    private MemberRecord blockedNeighbor;
    private boolean refusesConnections;

    @BeforeEach
    void monitorPeer() {
        node.table.merge(peer, 0);
        node.table.merge(TestRecords.member("prober", "127.0.0.1", 8303), 0);
        detector.updateNeighbors(Neighbors.of(self.process(), List.of(peer)));
    }

    @Test
    void probesSilentNeighborOverUdpFirst() {
        runUntil(3_000);

        assertThat(udpPings).containsExactly(2_000, 2_200, 2_400, 2_600, 2_800, 3_000);
        assertThat(tcpPings).containsExactly(2_200, 2_800);
        assertThat(indirectPings).containsExactly(2_400, 3_000);
    }

    @Test
    void probesDisconnectedNeighborOverTcpFirst() {
        runUntil(100);
        detector.onConnectionLost(peer.socketAddress());
        runUntil(400);

        assertThat(tcpPings).containsExactly(160);
        assertThat(udpPings).containsExactly(360);
    }

    @ParameterizedTest
    @CsvSource({
        "silent,     false, 6200",
        "silent,     true,  10000",
        "reported,   false, 6200",
        "reported,   true,  10000",
        "neverHeard, false, 1000",
        "neverHeard, true,  0",
        "nameHolder, false, 6200",
        "nameHolder, true,  0"
    })
    void failureTimeoutDependsOnTheCauseOfSuspicion(String cause, boolean refuses, int expected) {
        refusesConnections = refuses;
        if (!cause.equals("neverHeard")) {
            detector.onAlive(peer.process());
        }
        switch (cause) {
            case "reported", "neverHeard" -> detector.suspect(peer);
            case "nameHolder" -> detector.probeNameHolder(peer);
            default -> {}
        }
        runUntil(20_000);

        assertThat(failures).containsExactly(expected);
    }

    /** At 100 ms the neighbor is healthy, and at 2,100 ms it is already being probed. */
    @ParameterizedTest
    @CsvSource({"100, 59, false", "100, 60, true", "2100, 59, false", "2100, 60, true"})
    void messageEndsSuspicionUnlessItCloselyFollowsALostConnection(int lostAt, int delay, boolean endsSuspicion) {
        runUntil(lostAt);
        detector.onConnectionLost(peer.socketAddress());
        runUntil(lostAt + delay);

        assertThat(detector.onAlive(peer.process())).as("reconnected").isEqualTo(endsSuspicion);
        assertThat(detector.suspect(peer)).as("new suspect").isEqualTo(endsSuspicion);
    }

    @ParameterizedTest
    @CsvSource({
        "true,  1999, false, false",
        "true,  2000, true,  false",
        "true,  3100, true,  false",
        "true,  3101, true,  true",
        "false, 500,  false, false"
    })
    void reportsSilenceOfASuspectThatWasHeardBefore(
            boolean wasHeard, int silence, boolean isMeasured, boolean isNearMiss) {
        if (wasHeard) {
            detector.onAlive(peer.process());
        }
        detector.suspect(peer);
        runUntil(silence);
        detector.onAlive(peer.process());
        detector.onAlive(peer.process());

        List<ProtocolAction> expected = new ArrayList<>();
        if (isMeasured) {
            expected.add(new ProtocolAction.Measure(GossipMetric.SILENCE_MILLIS, silence));
        }
        if (isNearMiss) {
            String line =
                    "gossip member responded after a long silence: node=n2 silent_millis=3101 timeout_millis=6200";
            expected.add(new ProtocolAction.Log(Level.WARN, line));
        }
        assertThat(node.takeActions()).isEqualTo(expected);
    }

    @Test
    void laterSuspicionInheritsNothingFromAnEarlierOne() {
        detector.probeNameHolder(peer);
        detector.onConnectionLost(peer.socketAddress());
        runUntil(100);
        detector.onRefused(peer.socketAddress());
        detector.onAlive(peer.process());

        refusesConnections = true;
        runUntil(9_000);

        assertThat(failures).isEmpty();
        assertThat(udpPings).startsWith(2_100);
        assertThat(detector.onAlive(peer.process())).as("reconnected").isFalse();
    }

    @Test
    void ignoresRefusedConnectionBeforeTheFirstProbe() {
        detector.probeNameHolder(peer);
        detector.onRefused(peer.socketAddress());
        runUntil(20_000);

        assertThat(failures).containsExactly(6_200);
    }

    @Test
    void refusedConnectionShowsForTwoSecondsThatTheHostIsUp() {
        ProbeTarget target = detector.neighbors().getFirst();
        runUntil(3_000);
        detector.onRefused(peer.socketAddress());

        runUntil(4_999);
        assertThat(detector.isRefused(target)).isTrue();
        runUntil(5_000);
        assertThat(detector.isRefused(target)).isFalse();
    }

    @Test
    void monitorsOtherMemberOnlyUntilItResponds() {
        detector.updateNeighbors(Neighbors.of(self.process(), List.of()));
        detector.suspect(peer);
        runUntil(300);
        detector.onAlive(peer.process());
        runUntil(20_000);

        assertThat(udpPings).containsExactly(200);
        assertThat(failures).isEmpty();
    }

    @Test
    void reportsMissingHeartbeatsAfterTheSameDelayEachTime() {
        var heartbeat =
                new Datagram(Kind.HEARTBEAT, peer.process(), self.process(), self.process(), peer.socketAddress());
        for (int lastHeartbeat : List.of(0, 17_000)) {
            // The response at 11 seconds is the first with overdue heartbeats.
            for (int elapsed = 1_000; elapsed <= 16_000; elapsed += 1_000) {
                runUntil(lastHeartbeat + elapsed);
                assertThat(blockedNeighbor).isNull();
                detector.onAlive(peer.process());
                detector.onAck(peer.process());
            }
            runUntil(lastHeartbeat + 17_000);
            assertThat(blockedNeighbor).isEqualTo(peer);
            detector.onDatagram(heartbeat, peer.socketAddress());
        }
    }

    private void runUntil(int time) {
        while (detector.wakeAt() <= START + time) {
            long due = Math.max(clock.now(), detector.wakeAt());
            clock.advance(due, due);
            int now = (int) (due - START);
            detector.tick().forEach(_ -> failures.add(now));
            node.takeActions().forEach(action -> execute(action, now));
        }
        clock.advance(START + time, START + time);
    }

    private void execute(ProtocolAction action, int now) {
        switch (action) {
            case ProtocolAction.Send send when send.datagram().kind() == Kind.PING -> udpPings.add(now);
            case ProtocolAction.Send send when send.datagram().kind() == Kind.PING_REQ -> indirectPings.add(now);
            case ProtocolAction.Ping ping -> {
                tcpPings.add(now);
                if (refusesConnections) {
                    detector.onRefused(ping.to());
                }
            }
            case ProtocolAction.HeartbeatsMissing report -> blockedNeighbor = report.neighbor();
            default -> {}
        }
    }
}
