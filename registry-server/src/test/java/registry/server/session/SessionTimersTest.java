package registry.server.session;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Supplier;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import registry.api.ApiException;
import registry.api.Session;
import registry.common.task.VirtualClock;
import registry.server.state.State;
import registry.server.state.StateStore;
import registry.server.state.StateWatches;
import registry.server.state.Tx;

class SessionTimersTest {
    private static final String ID = "session";
    private static final long GRACE_MILLIS = 20_000;

    private final AtomicLong time = new AtomicLong();
    private final StateStore store = new StateStore(new StateWatches(_ -> {}));
    private final VirtualClock clock = new VirtualClock();
    private final SessionTimers timers = new SessionTimers(store, time::get, clock);

    @BeforeEach
    void createSession() {
        storeSession(GRACE_MILLIS);
    }

    @Test
    void sessionIsNotDueUntilItsLastConcurrentRenewalEnds() {
        List<String> dueDuringRenewal = timers.renewing(ID, () -> {
            renewAt(1_000);
            time.set(60_000);
            return timers.due();
        });

        assertThat(dueDuringRenewal).isEmpty();
        assertDueAt(60_000 + GRACE_MILLIS);
    }

    @Test
    void sessionIsNotDueWhileItsCreationIsInProgress() {
        removeSession();

        List<String> dueDuringCreation = timers.renewing(ID, () -> {
            assertThat(timers.due()).isEmpty();
            storeSession(GRACE_MILLIS);
            time.set(60_000);
            return timers.due();
        });

        assertThat(dueDuringCreation).isEmpty();
        assertDueAt(60_000 + GRACE_MILLIS);
    }

    /** A renewal fails, for example, when the server loses leadership. */
    @Test
    void failedRenewalDoesNotKeepSessionForever() {
        time.set(5_000);
        Supplier<String> failure = () -> {
            throw ApiException.rejected("leadership lost");
        };

        assertThatThrownBy(() -> timers.renewing(ID, failure)).hasMessage("leadership lost");

        assertDueAt(5_000 + GRACE_MILLIS);
    }

    @Test
    void slowRenewalThatEndsDuringLeadershipTransferCountsFromItsEnd() {
        time.set(5_000);
        storeSession(5_000 + GRACE_MILLIS);

        timers.renewing(ID, () -> {
            clock.advance(Duration.ofSeconds(25));
            return ID;
        });

        assertDueAt(30_000 + GRACE_MILLIS);
    }

    @Test
    void timerOfEarlierTermDoesNotOverrideRenewalByAnotherLeader() {
        renewAt(5_000);

        storeSession(90_000);

        assertDueAt(90_000);
    }

    @Test
    void restoredSessionDoesNotInheritTimerOfRemovedSession() {
        renewAt(5_000);
        removeSession();
        assertThat(timers.exists(ID)).isFalse();
        assertThat(timers.due()).isEmpty();

        storeSession(10_000);

        assertDueAt(10_000);
    }

    @Test
    void renewalOfRemovedSessionLeavesNoTimer() {
        renewAt(5_000);
        removeSession();
        renewAt(6_000);

        storeSession(10_000);

        assertDueAt(10_000);
    }

    private void renewAt(long millis) {
        time.set(millis);
        timers.renewing(ID, () -> ID);
    }

    private void assertDueAt(long millis) {
        assertThat(timers.nextDeadline()).hasValue(millis);
        time.set(millis - 1);
        assertThat(timers.due()).isEmpty();
        time.set(millis);
        assertThat(timers.due()).containsExactly(ID);
    }

    private void storeSession(long deadline) {
        var session = new Session(ID, "", "x", 0, Session.RELEASE, "10s", List.of(), null, 1, 1);
        var tx = new Tx(State.empty(), 1, 0);
        tx.put(SessionTable.SESSIONS, new SessionRow(session, GRACE_MILLIS, deadline));
        store.replace(tx.after());
    }

    private void removeSession() {
        store.replace(State.empty());
    }
}
