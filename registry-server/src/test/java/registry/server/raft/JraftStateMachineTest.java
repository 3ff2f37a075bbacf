package registry.server.raft;

import static org.assertj.core.api.Assertions.assertThat;

import com.alipay.sofa.jraft.Status;
import com.alipay.sofa.jraft.entity.EnumOutter;
import com.alipay.sofa.jraft.error.RaftError;
import com.alipay.sofa.jraft.error.RaftException;
import java.io.InputStream;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

final class JraftStateMachineTest {
    private final List<String> calls = new ArrayList<>();

    /**
     * JRaft throws from {@code listPeers} if leadership is lost before {@code onLeaderStart} runs. An uncaught
     * exception would stop all further entries from being applied.
     */
    @Test
    void toleratesLeadershipLossDuringLeaderStart() {
        var machine = new JraftStateMachine(
                new Recording(),
                Runnable::run,
                new SnapshotPolicy(1_000, () -> {}),
                () -> {
                    throw new IllegalStateException("Not leader");
                },
                (reason, cause) -> calls.add(reason),
                new RaftListener() {});
        machine.onLeaderStart(3);
        assertThat(machine.isSoleVoter()).isFalse();
        assertThat(calls).containsExactly("leading 3");
    }

    /**
     * The server must halt when JRaft calls {@code onError}. JRaft is unusable after a failed write, and this callback
     * is the only notification.
     */
    @Test
    void haltsWhenJraftReportsError() {
        var machine = new JraftStateMachine(
                new Recording(),
                Runnable::run,
                new SnapshotPolicy(1_000, () -> {}),
                () -> 1,
                (reason, cause) -> calls.add(reason),
                new RaftListener() {});
        machine.onError(
                new RaftException(EnumOutter.ErrorType.ERROR_TYPE_LOG, new Status(RaftError.EIO, "no space left")));
        assertThat(calls).hasSize(1);
        assertThat(calls.getFirst()).contains("Raft failed", "no space left");
    }

    @Test
    void failedTransferIsNoElection() {
        var listener = new RaftListener() {
            @Override
            public void electionWon() {
                calls.add("won");
            }
        };
        var machine = new JraftStateMachine(
                new Recording(),
                Runnable::run,
                new SnapshotPolicy(1_000, () -> {}),
                () -> 3,
                (reason, cause) -> calls.add(reason),
                listener);

        for (long term : List.of(3L, 3L, 5L)) {
            machine.onLeaderStart(term);
            machine.onLeaderStop(new Status(RaftError.ETRANSFERLEADERSHIP, "transfer"));
        }

        assertThat(calls)
                .filteredOn(call -> !call.equals("following"))
                .containsExactly("leading 3", "won", "leading 3", "leading 5", "won");
    }

    private final class Recording implements StateMachine {
        @Override
        public Object apply(long index, byte[] command) {
            return index;
        }

        @Override
        public Snapshot snapshot() {
            return out -> {};
        }

        @Override
        public void load(InputStream in) {}

        @Override
        public void onLeadershipAcquired(long term) {
            calls.add("leading " + term);
        }

        @Override
        public void onLeadershipLost() {
            calls.add("following");
        }
    }
}
