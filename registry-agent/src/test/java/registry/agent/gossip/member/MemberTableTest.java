package registry.agent.gossip.member;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.TreeMap;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.agent.gossip.protocol.GossipMessage;
import registry.agent.gossip.transport.GossipTcp;
import registry.api.json.Json;
import registry.common.identity.MembershipView.State;

class MemberTableTest {
    private final MemberTable table = new MemberTable(50, 20);

    private static UUID process(long incarnation) {
        return new UUID(0, incarnation);
    }

    private static MemberRecord record(long incarnation, State state, long since) {
        return record(incarnation, 1, state, since);
    }

    private static MemberRecord record(long incarnation, long version, State state, long since) {
        return record("N2", incarnation, version, state, since);
    }

    private static MemberRecord record(String name, long incarnation, long version, State state, long since) {
        return new MemberRecord(
                "id",
                name,
                "127.0.0.1",
                1,
                false,
                0,
                new TreeMap<>(),
                new TreeMap<>(),
                process(incarnation),
                incarnation,
                version,
                state,
                since);
    }

    @Test
    void copyStaysRefutedAfterItsOwnUpdateUntilTheOriginalFails() {
        table.merge(record("copy", 1, 1, State.ALIVE, 0), 10);
        table.merge(record("original", 2, 1, State.ALIVE, 0), 10);
        table.merge(record("copy", 1, 2, State.ALIVE, 0), 10);
        assertThat(table.refutedCopies()).map(MemberRecord::name).containsExactly("copy");

        table.merge(record("original", 2, 2, State.FAILED, 9), 10);
        assertThat(table.refutedCopies()).isEmpty();
    }

    @Test
    void ignoresFailureOfEarlierIncarnation() {
        table.merge(record(2, State.ALIVE, 6), 10);
        assertThat(table.merge(record(1, State.FAILED, 9), 10)).isFalse();
        assertThat(table.find("n2").orElseThrow().state()).isEqualTo(State.ALIVE);
    }

    @Test
    void onlyHigherVersionRefutesFailureRegardlessOfTimestamps() {
        table.merge(record(1, 1, State.ALIVE, 1), 10);
        assertThat(table.merge(record(1, 1, State.FAILED, 1), 10)).isTrue();
        assertThat(table.merge(record(1, 1, State.ALIVE, 2_000), 10)).isFalse();
        assertThat(table.merge(record(1, 2, State.ALIVE, 0), 10)).isTrue();
        assertThat(table.find("n2").orElseThrow().state()).isEqualTo(State.ALIVE);
    }

    /** Agents of different versions compare digests, so the algorithm must not change. */
    @Test
    void computesPinnedDigest() {
        table.merge(TestRecords.member("a", "10.0.0.1", 8301), 10);
        table.merge(TestRecords.member("b", "10.0.0.2", 8301).withState(State.FAILED, 10), 10);
        table.merge(
                TestRecords.member("c", "10.0.0.3", 8301)
                        .withState(State.LEFT, 10)
                        .markPruned(),
                10);
        table.putLocal(TestRecords.member("d", "10.0.0.4", 8301).withState(State.STARTING, 10));
        table.merge(TestRecords.member("e", "10.0.0.5", 8301), 10);
        assertThat(table.digest()).isEqualTo(2195646064619189872L);
    }

    @Test
    void findsRenamedMemberByNodeIdDespiteRecordOfItsPreviousName() {
        MemberRecord first = record("first", 1, 1, State.ALIVE, 1);
        MemberRecord second = record("second", 2, 1, State.ALIVE, 2);
        MemberRecord third = record("third", 3, 1, State.ALIVE, 3);
        table.merge(first, 10);
        table.merge(second, 10);
        table.merge(first.withState(State.FAILED, 10), 10);
        assertThat(table.findConflicts(third)).containsExactly(second);

        assertThat(table.reap(100)).isTrue();
        assertThat(table.findConflicts(third)).containsExactly(second);
    }

    @Test
    void prefersLiveMemberAtSharedAddress() {
        MemberRecord live = TestRecords.member("b", "10.0.0.1", 8301);
        table.merge(TestRecords.member("a", "10.0.0.1", 8301).withState(State.FAILED, 10), 10);
        table.merge(live, 10);
        table.merge(TestRecords.member("c", "10.0.0.1", 8301).withState(State.FAILED, 10), 10);
        assertThat(table.findAt(live.socketAddress())).contains(live);
    }

    @Test
    void rejectsOversizedRecord() {
        MemberRecord record = record(1, State.ALIVE, 5);
        record.metadata().put("a", "x".repeat(MemberTable.MAX_RECORD_BYTES));
        assertThat(table.merge(record, 10)).isFalse();
    }

    @Test
    void tableStaysWithinOneMessageAndEvictsOnlyDepartedMembers() {
        var large = new MemberTable(1_000_000, 1_000_000);
        MemberRecord live = TestRecords.member("live", "10.0.0.1", 8301);
        large.merge(live, 0);
        for (int i = 0; i < 400; i++) {
            large.merge(padded("left-" + i).withState(State.LEFT, i), 0);
        }
        assertThat(large.find("left-0")).isEmpty();
        assertThat(large.find("left-399")).isPresent();

        for (int i = 0; i < 400; i++) {
            large.merge(padded("invented-" + i), 0);
        }
        assertThat(large.find("left-399")).isEmpty();
        assertThat(large.find("invented-399")).isEmpty();
        assertThat(large.merge(live.withState(State.FAILED, 1).markExited(), 1))
                .as("a failure is recorded in a full table")
                .isTrue();
        assertThat(Json.write(GossipMessage.of(live, 0, large.all())).length).isLessThan(GossipTcp.MAX_MESSAGE_BYTES);
    }

    private static MemberRecord padded(String name) {
        MemberRecord record = TestRecords.member(name, "10.0.0.2", 8301);
        record.metadata().put("padding", "x".repeat(15_000));
        return record;
    }

    @Test
    void leftIsFinalWithinAnIncarnation() {
        table.merge(record(1, State.LEFT, 5), 10);
        assertThat(table.merge(record(1, State.ALIVE, 6), 10)).isFalse();
        assertThat(table.merge(record(2, State.ALIVE, 7), 10)).isTrue();
    }

    @Test
    void leftSupersedesFailedRegardlessOfVersion() {
        table.merge(record(1, 2, State.FAILED, 9), 10);
        assertThat(table.merge(record(1, 1, State.LEFT, 5), 10)).isTrue();
        assertThat(table.merge(record(1, 3, State.FAILED, 9), 10)).isFalse();
        assertThat(table.merge(record(1, 2, State.ALIVE, 9), 10)).isFalse();
        assertThat(table.find("n2").orElseThrow().state()).isEqualTo(State.LEFT);
        assertThat(table.merge(record(1, 3, State.ALIVE, 9), 10)).isTrue();
    }

    @Test
    void reapsFailedMemberAfterTtl() {
        table.merge(record(1, State.FAILED, 10), 10);
        assertThat(table.reap(60)).isFalse();
        assertThat(table.reap(61)).isTrue();
        assertThat(table.all()).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(longs = {1_000_000, -1_000_000})
    void settingTheClockDoesNotChangeWhenMemberIsReaped(long step) {
        MemberRecord failed = record(1, State.FAILED, 10);
        table.merge(failed, 10);
        table.setWallOffset(step);

        assertThat(table.reap(step + 60)).isFalse();
        assertThat(table.reap(step + 61)).isTrue();
        assertThat(table.merge(failed, step + 62))
                .as("added again by another node")
                .isFalse();
    }

    @Test
    void failureFromClockThatIsAheadCountsFromItsArrival() {
        table.merge(record(1, State.ALIVE, 0), 10);
        assertThat(table.merge(record(1, State.FAILED, 1_000_000), 10)).isTrue();

        assertThat(table.reap(60)).isFalse();
        assertThat(table.reap(61)).isTrue();
    }
}
