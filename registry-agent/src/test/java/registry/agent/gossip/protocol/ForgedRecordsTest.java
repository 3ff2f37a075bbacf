package registry.agent.gossip.protocol;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.fail;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.UUID;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import registry.agent.gossip.member.MemberRecord;
import registry.agent.gossip.member.MemberTable;
import registry.agent.gossip.member.TestRecords;

/**
 * Tests how a simulated cluster handles forged records about a live member. The member must refute each record. Nodes
 * that already know the member must never consider it failed or use the forged identity.
 */
class ForgedRecordsTest {
    private static final long FORGED_AT_MILLIS = 20_000;
    private static final long END_MILLIS = 50_000;

    /**
     * The wall-clock time at which the forged record is sent. Each simulated host has a random clock offset, so its
     * clock may be up to one second ahead of this value.
     */
    private static final long WALL_MILLIS = 1_000_000 + FORGED_AT_MILLIS;

    private static final long HIGHEST_INCARNATION = WALL_MILLIS + MemberRecord.INCARNATION_MARGIN_MILLIS - 2_000;

    static Stream<Arguments> forgeries() {
        UUID other = new UUID(7, 7);
        List<Map<String, Object>> changes = List.of(
                Map.of("RpcPort", 9),
                Map.of("Address", "10.6.6.6"),
                Map.of("Server", false),
                Map.of("Metadata", Map.of("heap", "1 full")),
                Map.of("State", "LEAVING"),
                Map.of("State", "LEFT"),
                Map.of("Via", other, "Address", "10.6.6.6"),
                Map.of("Via", other, "State", "LEFT"),
                Map.of("Via", other, "Name", "renamed"),
                Map.of("Via", other, "Metadata", Map.of("heap", "1 full")),
                Map.of("Name", "renamed"));
        List<Map<String, Object>> counters = List.of(
                Map.of("Version", Long.MAX_VALUE),
                Map.of("Incarnation", HIGHEST_INCARNATION / 2),
                Map.of("Incarnation", HIGHEST_INCARNATION),
                Map.of("Incarnation", Long.MAX_VALUE));
        List<Arguments> all = new ArrayList<>();
        for (Map<String, Object> change : changes) {
            for (Map<String, Object> counter : counters) {
                var fields = new TreeMap<>(change);
                fields.putAll(counter);
                fields.put("Since", WALL_MILLIS);
                all.add(Arguments.of(fields, false));
                all.add(Arguments.of(fields, true));
            }
        }
        return all.stream();
    }

    @ParameterizedTest
    @MethodSource("forgeries")
    void memberRefutesForgedRecord(Map<String, Object> fields, boolean posesAsTheMember) {
        var simulation = new Simulation(1, false);
        for (int i = 1; i <= 4; i++) {
            simulation.start(simulation.add("n" + i, "n" + i));
        }
        simulation.runUntil(FORGED_AT_MILLIS);
        MemberTable victim = simulation.machines.get("n1").process.table;
        MemberRecord real = victim.find("n1").orElseThrow();
        MemberRecord forged = TestRecords.forge(real, fields);
        ProtocolEvent.Message message = posesAsTheMember
                ? new ProtocolEvent.Message(forged.process(), GossipMessage.of(forged, 0, List.of()))
                : new ProtocolEvent.Message(new UUID(6, 6), GossipMessage.withoutSender(List.of(forged)));
        simulation.machines.get("n2").process.take(message);
        simulation.machines.get("n4").process.take(message);

        for (long time = FORGED_AT_MILLIS; time <= END_MILLIS; time += 20) {
            simulation.runUntil(time);
            for (Simulation.Machine observer : simulation.machines.values()) {
                MemberRecord seen = observer.process.table.find("n1").orElseThrow();
                if (!seen.isLive() || !seen.isSameNode(real) || seen.rpcPort() != real.rpcPort() || !seen.server()) {
                    fail("%s has %s at %d ms", observer, seen, time);
                }
            }
        }
        for (Simulation.Machine observer : simulation.machines.values()) {
            assertThat(observer.process.table.find("n1")).as("%s", observer).isEqualTo(victim.find("n1"));
        }
    }

    @Test
    void forgedRestartDoesNotReleaseHeldRecord() {
        var simulation = new Simulation(1, false);
        simulation.start(simulation.add("n1", "n1"));
        simulation.start(simulation.add("n2", "n2"));
        simulation.runUntil(FORGED_AT_MILLIS);
        Simulation.Process observer = simulation.machines.get("n2").process;
        MemberRecord real = observer.table.find("n1").orElseThrow();
        MemberRecord left = TestRecords.forge(
                real, Map.of("Via", new UUID(7, 7), "State", "LEFT", "Incarnation", real.incarnation() + 2));
        MemberRecord restart =
                TestRecords.forge(real, Map.of("Via", new UUID(8, 8), "Incarnation", real.incarnation() + 1));

        observer.take(new ProtocolEvent.Message(new UUID(6, 6), GossipMessage.withoutSender(List.of(left, restart))));

        assertThat(observer.table.find("n1").orElseThrow().isLive()).isTrue();
        simulation.runUntil(END_MILLIS);
        assertThat(observer.table.find("n1").orElseThrow().hasSameIdentity(real))
                .isTrue();
    }

    /**
     * A node that has just started receives the forged record before the real one, and cannot tell which of the two is
     * forged. The node must still end up with the real record.
     */
    @Test
    void memberRefutesForgedRecordThatArrivesBeforeItsOwn() {
        var simulation = new Simulation(1, false);
        simulation.start(simulation.add("n1", "n1"));
        Simulation.Machine newcomer = simulation.add("n2", "n2");
        simulation.runUntil(FORGED_AT_MILLIS);
        MemberTable victim = simulation.machines.get("n1").process.table;
        MemberRecord forged = TestRecords.forge(victim.find("n1").orElseThrow(), Map.of("RpcPort", 9));

        simulation.start(newcomer);
        newcomer.process.take(new ProtocolEvent.Message(new UUID(6, 6), GossipMessage.withoutSender(List.of(forged))));
        simulation.runUntil(END_MILLIS);

        assertThat(newcomer.process.table.find("n1")).isEqualTo(victim.find("n1"));
    }
}
