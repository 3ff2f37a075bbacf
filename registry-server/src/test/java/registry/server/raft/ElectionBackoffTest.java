package registry.server.raft;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;

import com.alipay.sofa.jraft.util.timer.Timer;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

/**
 * Tests the backoff that keeps elections on overloaded hosts from interrupting each other
 * indefinitely.
 */
class ElectionBackoffTest {
    private final ElectionBackoff electionBackoff = new ElectionBackoff();
    private final long now = System.nanoTime();

    @Test
    void nothingIsLongerThanPlannedAtFirst() {
        assertThat(electionBackoff.factor(now)).isEqualTo(1);
        electionBackoff.onTimerFired(MILLISECONDS.toNanos(50), now);
        assertThat(electionBackoff.factor(now)).isEqualTo(1);
    }

    @Test
    void eachElectionThatFailsDoublesUpToALimit() {
        for (int factor : new int[] {2, 4, 8, 16, 16}) {
            electionBackoff.onElectionFailed(now);
            assertThat(electionBackoff.factor(now)).isEqualTo(factor);
        }
    }

    @Test
    void whoIsHeldUpHimselfWaitsLonger() {
        electionBackoff.onTimerFired(MILLISECONDS.toNanos(300), now);
        electionBackoff.onTimerFired(MILLISECONDS.toNanos(300), now);
        assertThat(electionBackoff.factor(now)).isEqualTo(2);
    }

    @Test
    void whoMissesOneLeaderAfterTheOtherWaitsLonger() {
        electionBackoff.onTermStarted(now);
        assertThat(electionBackoff.factor(now)).isEqualTo(1);
        electionBackoff.onTermStarted(now + SECONDS.toNanos(10));
        assertThat(electionBackoff.factor(now + SECONDS.toNanos(10))).isEqualTo(2);
        electionBackoff.onTermStarted(now + SECONDS.toNanos(60));
        assertThat(electionBackoff.factor(now + SECONDS.toNanos(60))).isEqualTo(1);
    }

    @Test
    void itIsForgottenWhenAllIsQuiet() {
        electionBackoff.onElectionFailed(now);
        electionBackoff.onElectionFailed(now);
        assertThat(electionBackoff.factor(now + SECONDS.toNanos(4))).isEqualTo(4);
        assertThat(electionBackoff.factor(now + SECONDS.toNanos(6))).isEqualTo(2);
        assertThat(electionBackoff.factor(now + SECONDS.toNanos(11))).isEqualTo(1);
        electionBackoff.onElectionFailed(now + SECONDS.toNanos(11));
        assertThat(electionBackoff.factor(now + SECONDS.toNanos(11))).isEqualTo(2);
    }

    @Test
    void theEnginesTimersHaveIt() throws Exception {
        var timers = new RaftTimers();
        Timer votes = timers.getVoteTimer(false, "JRaft-VoteTimer-<a>");
        ranAfterMillis(votes, 1);
        ranAfterMillis(votes, 1);
        Timer elections = timers.getElectionTimer(false, "JRaft-ElectionTimer-<a>");
        assertThat(ranAfterMillis(elections, 200)).isGreaterThanOrEqualTo(800);
        Timer ofAnother = timers.getElectionTimer(false, "JRaft-ElectionTimer-<b>");
        assertThat(ranAfterMillis(ofAnother, 200)).isLessThan(800);
    }

    /**
     * Without the postponement, JRaft would make a leader step down after half a second without a
     * quorum.
     */
    @Test
    void aLookForTheQuorumThatIsPutOffComesLater() throws Exception {
        var asked = new AtomicInteger();
        RaftTimers.setQuorumCheckCondition("<c>", () -> asked.incrementAndGet() == 4);
        try {
            Timer looks = new RaftTimers().getStepDownTimer(false, "JRaft-StepDownTimer-<c>");
            assertThat(ranAfterMillis(looks, 50)).isGreaterThanOrEqualTo(200);
            assertThat(asked).hasValue(4);
        } finally {
            RaftTimers.unregister("<c>");
        }
    }

    private static long ranAfterMillis(Timer timer, long planned) throws Exception {
        long begun = System.nanoTime();
        var ran = new CompletableFuture<Long>();
        timer.newTimeout(timeout -> ran.complete(System.nanoTime()), planned, MILLISECONDS);
        return (ran.get(10, SECONDS) - begun) / 1_000_000;
    }
}
