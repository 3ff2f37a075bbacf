package registry.agent.gossip.transport;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;
import registry.agent.gossip.member.MemberRecord;
import registry.agent.gossip.member.TestRecords;
import registry.rpc.membership.MembershipView.State;

class PendingJoinsTest {
    private static final String SERVER = "10.0.0.1:8301";
    private static final MemberRecord SELF = TestRecords.member("n2", "10.0.0.2", 8301);

    private final PendingJoins joins = new PendingJoins();

    /** Attempts a join every second for a minute, and returns the seconds of the sent requests. */
    private List<Long> attemptEverySecond(boolean isConnected) {
        return LongStream.range(0, 60)
                .filter(second -> joins.trySend(SERVER, SELF, isConnected, 1_000 * second))
                .boxed()
                .toList();
    }

    @Test
    void backsOffWhileConnectedReceiverDoesNotRespond() {
        assertThat(attemptEverySecond(true)).containsExactly(0L, 2L, 6L, 14L, 30L, 46L);
    }

    @Test
    void sendsEveryRequestWhileDisconnected() {
        assertThat(attemptEverySecond(false)).hasSize(60);
    }

    @Test
    void sendsImmediatelyAfterResponse() {
        joins.trySend(SERVER, SELF, true, 0);
        joins.onResponse(SERVER);
        assertThat(joins.trySend(SERVER, SELF, true, 1)).isTrue();
    }

    @Test
    void sendsImmediatelyWhenLocalRecordHasChanged() {
        joins.trySend(SERVER, SELF.withState(State.STARTING, 0), true, 0);
        assertThat(joins.trySend(SERVER, SELF, true, 1)).isTrue();
    }

    @Test
    void tracksEachAddressSeparately() {
        joins.trySend(SERVER, SELF, true, 0);
        assertThat(joins.trySend("10.0.0.3:8301", SELF, true, 0)).isTrue();
    }
}
