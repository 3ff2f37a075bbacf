package registry.agent.gossip.protocol;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static registry.common.identity.MembershipView.NODE_INDEX;

import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.agent.CpuTime;
import registry.agent.config.TestConfigs;
import registry.agent.gossip.member.MemberRecord;
import registry.agent.gossip.member.MemberTable;
import registry.agent.gossip.member.TestRecords;
import registry.agent.gossip.protocol.Datagram.Kind;
import registry.api.json.Json;
import registry.common.identity.FailureTimeouts;
import registry.common.identity.MembershipView.State;

/** Tests of individual protocol steps. {@link SimulationTest} covers whole clusters. */
class MembershipProtocolTest {
    private static MemberRecord member(String name, int port) {
        return TestRecords.member(name, "127.0.0.1", port);
    }

    private static MembershipProtocol protocol(MemberRecord self) {
        var protocol = new MembershipProtocol(
                self,
                new MemberTable(60_000, 60_000),
                new JoinPolicy(Duration.ofSeconds(30), 0, false),
                FailureTimeouts.DEFAULT,
                new Random(1),
                0);
        protocol.step(0, new ProtocolEvent.Tick(0));
        return protocol;
    }

    @Test
    void mergeTimeScalesWithTableSize() {
        CpuTime.assertGrowsWithInput(2_000, n -> {
            List<MemberRecord> all = new ArrayList<>();
            for (int i = 0; i < n; i++) {
                all.add(member("m" + i, 1 + i));
            }
            MemberRecord other = member("n2", 8302);
            byte[] message = Json.write(GossipMessage.of(other, 2, all));
            return () -> {
                var read = Json.read(message, GossipMessage.class);
                protocol(member("n1", 8301)).step(10, new ProtocolEvent.Message(other.process(), read));
            };
        });
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void countsRefutationOnlyIfTheReportIsAboutThisProcess(boolean isThisProcess) {
        MemberRecord self = member("n1", 8301);
        MemberRecord other = member("n2", 8302);
        MemberRecord subject = isThisProcess ? self : TestConfigs.with(self, "process", new UUID(1, 2));
        MemberRecord report = subject.with(subject.metadata(), subject.incarnation(), 100, State.FAILED, 0);
        var message = GossipMessage.of(other, 2, List.of(report));

        var actions = protocol(self).step(2, new ProtocolEvent.Message(other.process(), message));

        assertThat(actions.contains(new ProtocolAction.Measure(GossipMetric.REFUTATION, 1)))
                .isEqualTo(isThisProcess);
    }

    @Test
    void messageWithoutRequiredFieldIsNotDecoded() {
        String valid = new String(Json.write(GossipMessage.hello(member("n2", 8302), 2)), UTF_8);
        assertThat(Json.read(valid.getBytes(UTF_8), GossipMessage.class).self()).isNotNull();
        for (String json :
                List.of(valid.replace("State", "X"), valid.replace("Via", "X"), "{\"KeyringRequest\":{}}", "null")) {
            assertThatThrownBy(() -> Json.read(json.getBytes(UTF_8), GossipMessage.class))
                    .isInstanceOf(UncheckedIOException.class);
        }
    }

    @Test
    void refutesRepeatedFailureReportsWithOneNewVersion() {
        MemberRecord self = member("n1", 8301);
        MembershipProtocol protocol = protocol(self);
        List<Long> versions = new ArrayList<>();
        for (int i = 2; i < 102; i++) {
            MemberRecord other = member("n" + i, 8300 + i);
            MemberRecord dead = self.with(self.metadata(), 1, 1, State.FAILED, 0);
            var report = GossipMessage.of(other, 2, List.of(dead));
            for (ProtocolAction output : protocol.step(10L * i, new ProtocolEvent.Message(other.process(), report))) {
                if (output instanceof ProtocolAction.SendMessage(var to, GossipMessage response)
                        && to.contains(other.socketAddress())
                        && response.self() != null) {
                    versions.add(response.self().version());
                }
            }
        }
        assertThat(versions).hasSizeGreaterThanOrEqualTo(100).containsOnly(2L);
    }

    /**
     * Verifies that a node accepts a refutation that another member forwards. The suspected member may be unable to
     * reach the node directly.
     */
    @ParameterizedTest
    @EnumSource(names = {"FAILED", "LEFT"})
    void stopsProbingSuspectAfterRefutation(State reportedState) {
        MemberRecord self = member("n1", 8301);
        List<MemberRecord> others = new ArrayList<>();
        for (int i = 2; i < 30; i++) {
            others.add(member("n" + i, 8300 + i));
        }
        Set<UUID> watched = Neighbors.of(self.process(), others).all().keySet();
        MemberRecord suspect = others.stream()
                .filter(o -> !watched.contains(o.process()))
                .findFirst()
                .get();
        MemberRecord refutation = suspect.with(suspect.metadata(), 1, 1, State.ALIVE, 0);
        MembershipProtocol protocol = protocol(self);
        UUID from = watched.iterator().next();
        protocol.step(1, new ProtocolEvent.Message(from, GossipMessage.withoutSender(others)));
        var failure = GossipMessage.withoutSender(List.of(suspect.withState(reportedState, 0)));
        assertThat(protocol.step(2, new ProtocolEvent.Message(from, failure)))
                .anyMatch(output -> output instanceof ProtocolAction.SendMessage(var to, var message)
                        && to.contains(suspect.socketAddress()));
        protocol.step(300, new ProtocolEvent.Message(from, GossipMessage.withoutSender(List.of(refutation))));
        for (long now = protocol.wakeAt(); now < 2_000; now = protocol.wakeAt()) {
            assertThat(protocol.step(now, new ProtocolEvent.Tick(now)))
                    .noneMatch(output -> output instanceof ProtocolAction.Log);
        }
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void logsSilenceOfFailedMemberOnlyIfItWasEverHeard(boolean wasHeard) {
        MembershipProtocol protocol = protocol(member("n1", 8301));
        MemberRecord suspect = member("n2", 8302);
        var reporter = new UUID(1, 1);
        var alive = GossipMessage.withoutSender(List.of(suspect));
        var failed = GossipMessage.withoutSender(List.of(suspect.withState(State.FAILED, 0)));
        protocol.step(1, new ProtocolEvent.Message(reporter, alive));
        if (wasHeard) {
            protocol.step(2, new ProtocolEvent.Ping(suspect.process(), false));
        }
        protocol.step(3, new ProtocolEvent.Message(reporter, failed));

        List<String> lines = new ArrayList<>();
        for (long now = protocol.wakeAt(); now < 10_000; now = protocol.wakeAt()) {
            for (ProtocolAction output : protocol.step(now, new ProtocolEvent.Tick(now))) {
                if (output instanceof ProtocolAction.Log entry) {
                    lines.add(entry.line());
                }
            }
        }

        assertThat(lines)
                .filteredOn(line -> line.startsWith("gossip member is unresponsive: node=n2"))
                .singleElement()
                .matches(line -> line.contains(" silent_millis=") == wasHeard);
    }

    @Test
    void logsNameConflictOnceBeforeItIsConfirmed() {
        MembershipProtocol protocol = protocol(member("n1", 8301));
        MemberRecord older = TestRecords.forge(member("n2", 8302), Map.of("Name", "n1"));
        var claim = new ProtocolEvent.Message(older.process(), GossipMessage.of(older, 60_000, List.of()));

        assertThat(protocol.step(10, claim))
                .anyMatch(output -> output instanceof ProtocolAction.Log entry
                        && entry.line().contains(older.nameConflictMessage()));
        assertThat(protocol.step(510, claim)).noneMatch(ProtocolAction.Log.class::isInstance);
    }

    @ParameterizedTest
    @CsvSource({"true, false, false", "true, true, true", "false, false, true"})
    void onlyACloneStopsAnEstablishedAgent(boolean isEstablished, boolean isClone, boolean stops) {
        MemberRecord self = member("n1", 8301);
        var policy = new JoinPolicy(Duration.ofSeconds(30), 0, isEstablished);
        var protocol = new MembershipProtocol(
                self, new MemberTable(60_000, 60_000), policy, FailureTimeouts.DEFAULT, new Random(1), 0);
        MemberRecord older = TestRecords.forge(
                member(isClone ? "n1" : "n2", 8302), Map.of("Name", "n1", "Via", new UUID(1, 1).toString()));
        var claim = new ProtocolEvent.Message(older.process(), GossipMessage.of(older, 60_000, List.of()));
        protocol.step(0, new ProtocolEvent.Tick(0));
        protocol.step(0, new ProtocolEvent.CheckName(true));

        List<ProtocolAction> actions = new ArrayList<>();
        for (long now = 100; now < 20_000; now += 100) {
            actions.addAll(protocol.step(now, new ProtocolEvent.Tick(now)));
            actions.addAll(protocol.step(now, claim));
        }

        assertThat(actions.stream().anyMatch(ProtocolAction.GiveUp.class::isInstance))
                .isEqualTo(stops);
        assertThat(actions.contains(new ProtocolAction.NameChecked())).isEqualTo(!stops);
    }

    @Test
    void refutesRelayedRecordOfRivalAgainAfterWinningTheNameBack() {
        MembershipProtocol protocol = protocol(member("n1", 8301));
        protocol.step(1, new ProtocolEvent.Publish(new TreeMap<>(Map.of(NODE_INDEX, "9"))));
        MemberRecord rival = TestRecords.forge(member("n2", 8302), Map.of("Name", "n1"));
        var record = List.of(TestRecords.forge(rival, Map.of("Incarnation", 100)));
        var relayed = new ProtocolEvent.Message(new UUID(1, 1), GossipMessage.withoutSender(record));

        protocol.step(2, claim(rival, "20"));
        assertThat(protocol.step(3, relayed)).doesNotContain(new ProtocolAction.Changed());

        protocol.step(4, claim(rival, "0"));
        assertThat(protocol.step(5, relayed)).contains(new ProtocolAction.Changed());
    }

    private static ProtocolEvent claim(MemberRecord rival, String nodeIndex) {
        var record = TestRecords.forge(rival, Map.of("Metadata", Map.of(NODE_INDEX, nodeIndex)));
        return new ProtocolEvent.Message(rival.process(), GossipMessage.of(record, 1, List.of()));
    }

    @Test
    void resendsRecordAfterLiveMemberReconnects() {
        MemberRecord self = member("n1", 8301);
        MemberRecord other = member("n2", 8302);
        MembershipProtocol protocol = protocol(self);
        protocol.step(2, new ProtocolEvent.Message(other.process(), GossipMessage.of(other, 2, List.of())));
        protocol.step(10, new ProtocolEvent.ConnectionLost(other.socketAddress()));
        // The first ping arrives right after the connection was lost. The member may have sent this
        // ping before the loss, so the ping does not prove that the member is still alive.
        assertThat(protocol.step(11, new ProtocolEvent.Ping(other.process(), false)))
                .isEmpty();
        assertThat(protocol.step(200, new ProtocolEvent.Ping(other.process(), false)))
                .anyMatch(output -> output instanceof ProtocolAction.SendMessage(var to, GossipMessage message)
                        && to.contains(other.socketAddress())
                        && message.self() != null);
        assertThat(protocol.step(201, new ProtocolEvent.Ping(other.process(), false)))
                .isEmpty();
    }

    /**
     * Simulates a firewall that opens the gossip port only for TCP. A stateful firewall still lets responses to
     * outgoing datagrams through, so the test runs with and without these responses.
     */
    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void reportsBlockedUdpUntilHeartbeatArrives(boolean acksGetThrough) {
        MemberRecord self = member("n1", 8301);
        MemberRecord other = member("n2", 8302);
        UUID id = other.process();
        var ack = new Datagram(Kind.ACK, id, self.process(), id, self.socketAddress());
        MembershipProtocol protocol = protocol(self);
        protocol.step(2, new ProtocolEvent.Message(id, GossipMessage.of(other, 2, List.of())));
        Map<Long, ProtocolAction> reports = new TreeMap<>();
        for (long now = protocol.wakeAt(); now < 40_000; now = protocol.wakeAt()) {
            for (ProtocolAction output : protocol.step(now, new ProtocolEvent.Tick(now))) {
                if (output instanceof ProtocolAction.HeartbeatsMissing) {
                    reports.put(now, output);
                } else if (output instanceof ProtocolAction.Ping) {
                    protocol.step(now, new ProtocolEvent.Ping(id, false));
                } else if (acksGetThrough
                        && output instanceof ProtocolAction.Send(Datagram datagram, var to)
                        && datagram.kind() == Kind.PING) {
                    protocol.step(now, new ProtocolEvent.Packet(ack, to));
                }
            }
        }
        assertThat(reports.values()).containsExactly(new ProtocolAction.HeartbeatsMissing(other));
        assertThat(reports.keySet()).allMatch(time -> time > 15_000 && time < 25_000);
        var heartbeat = new Datagram(Kind.HEARTBEAT, id, self.process(), self.process(), other.socketAddress());
        protocol.step(40_000, new ProtocolEvent.Packet(heartbeat, other.socketAddress()));
        assertThat(protocol.step(41_000, new ProtocolEvent.Tick(41_000)))
                .contains(new ProtocolAction.HeartbeatsMissing(null));
    }
}
