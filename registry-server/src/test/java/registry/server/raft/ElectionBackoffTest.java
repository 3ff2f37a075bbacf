package registry.server.raft;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_SECONDS;

import com.alipay.sofa.jraft.util.timer.Timer;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

/** Tests the backoff that keeps elections on overloaded hosts from interrupting each other indefinitely. */
class ElectionBackoffTest {
    private final ElectionBackoff electionBackoff = new ElectionBackoff(1_000);
    private final long now = System.nanoTime();

    @Test
    void startsWithoutBackoff() {
        assertThat(electionBackoff.factor(now)).isEqualTo(1);
        electionBackoff.onTimerFired(MILLISECONDS.toNanos(50), now);
        assertThat(electionBackoff.factor(now)).isEqualTo(1);
    }

    @Test
    void failedElectionDoublesTimeoutUpToLimit() {
        for (int factor : new int[] {2, 4, 8, 8}) {
            electionBackoff.onElectionFailed(now);
            assertThat(electionBackoff.factor(now)).isEqualTo(factor);
        }
    }

    @Test
    void doesNotExtendLongTimeout() {
        var backoff = new ElectionBackoff(5_000);
        backoff.onElectionFailed(now);
        assertThat(backoff.factor(now)).isOne();
    }

    @Test
    void lateTimersDoubleTimeoutOnce() {
        electionBackoff.onTimerFired(MILLISECONDS.toNanos(300), now);
        electionBackoff.onTimerFired(MILLISECONDS.toNanos(300), now);
        assertThat(electionBackoff.factor(now)).isEqualTo(2);
    }

    @Test
    void termsInQuickSuccessionDoubleTimeout() {
        electionBackoff.onTermStarted(now);
        assertThat(electionBackoff.factor(now)).isEqualTo(1);
        electionBackoff.onTermStarted(now + SECONDS.toNanos(10));
        assertThat(electionBackoff.factor(now + SECONDS.toNanos(10))).isEqualTo(2);
        electionBackoff.onTermStarted(now + SECONDS.toNanos(60));
        assertThat(electionBackoff.factor(now + SECONDS.toNanos(60))).isEqualTo(1);
    }

    @Test
    void backoffDecaysWithoutFurtherFailures() {
        electionBackoff.onElectionFailed(now);
        electionBackoff.onElectionFailed(now);
        assertThat(electionBackoff.factor(now + SECONDS.toNanos(4))).isEqualTo(4);
        assertThat(electionBackoff.factor(now + SECONDS.toNanos(6))).isEqualTo(2);
        assertThat(electionBackoff.factor(now + SECONDS.toNanos(11))).isEqualTo(1);
        electionBackoff.onElectionFailed(now + SECONDS.toNanos(11));
        assertThat(electionBackoff.factor(now + SECONDS.toNanos(11))).isEqualTo(2);
    }

    @Test
    void appliesBackoffToTimersOfSameNodeOnly() throws Exception {
        RaftTimers.register("<a>", 1_000, () -> true, () -> {});
        RaftTimers.register("<b>", 1_000, () -> true, () -> {});
        var timers = new RaftTimers();
        Timer votes = timers.getVoteTimer(false, "JRaft-VoteTimer-<a>");
        measureDelayMillis(votes, 1);
        measureDelayMillis(votes, 1);
        Timer elections = timers.getElectionTimer(false, "JRaft-ElectionTimer-<a>");
        assertThat(measureDelayMillis(elections, 200)).isGreaterThanOrEqualTo(800);
        Timer otherNodeTimer = timers.getElectionTimer(false, "JRaft-ElectionTimer-<b>");
        assertThat(RaftTimers.factor("<b>")).isEqualTo(1);
        // Repeat the measurement if a busy host delays the timer.
        await().untilAsserted(() ->
                assertThat(measureDelayMillis(otherNodeTimer, 200)).isLessThan(800));
    }

    /**
     * JRaft's quorum check makes a leader step down after one election timeout without a quorum. The timer must
     * postpone this check until the registered condition is true.
     */
    @Test
    void postponesQuorumCheckUntilConditionHolds() throws Exception {
        var checks = new AtomicInteger();
        RaftTimers.register("<c>", 1_000, () -> checks.incrementAndGet() == 4, () -> {});
        try {
            Timer stepDownTimer = new RaftTimers().getStepDownTimer(false, "JRaft-StepDownTimer-<c>");
            assertThat(measureDelayMillis(stepDownTimer, 50)).isGreaterThanOrEqualTo(200);
            assertThat(checks).hasValue(4);
        } finally {
            RaftTimers.unregister("<c>");
        }
    }

    private static long measureDelayMillis(Timer timer, long delayMillis) throws Exception {
        long startNanos = System.nanoTime();
        var ran = new CompletableFuture<Long>();
        timer.newTimeout(timeout -> ran.complete(System.nanoTime()), delayMillis, MILLISECONDS);
        return (ran.get(WAIT_SECONDS, SECONDS) - startNanos) / 1_000_000;
    }
}
