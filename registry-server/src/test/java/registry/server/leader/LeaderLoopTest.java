package registry.server.leader;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;
import registry.api.ApiException;
import registry.common.task.VirtualClock;
import registry.server.feature.LeaderTask;

class LeaderLoopTest {
    private final VirtualClock clock = new VirtualClock();
    private final LeaderLoop loop = new LeaderLoop(clock);
    private final AtomicLong term = new AtomicLong();
    private final AtomicInteger lost = new AtomicInteger();

    /**
     * On a busy host, a server can gain and lose leadership before the leader loop notices that the server was the
     * leader. The loop must still report the loss.
     */
    @Test
    void reportsLeadershipLossForUnobservedTerm() {
        loop.start(term::get, List.of(), lost::incrementAndGet);
        clock.advance(Duration.ZERO);
        int before = lost.get();
        loop.wake();
        clock.advance(Duration.ZERO);

        assertThat(before).isPositive();
        assertThat(lost).hasValue(before + 1);
    }

    @Test
    void runsEachTaskOnItsOwnScheduleOnlyWhileLeading() {
        List<Long> slow = new ArrayList<>();
        List<Long> failing = new ArrayList<>();
        var failingTask = new LeaderTask("failing", _ -> {
            failing.add(seconds());
            throw ApiException.noLeader();
        });
        var slowTask = new LeaderTask("slow", _ -> {
            slow.add(seconds());
            return Duration.ofSeconds(3);
        });
        loop.start(term::get, List.of(failingTask, slowTask), lost::incrementAndGet);
        clock.advance(Duration.ofSeconds(10));
        changeTermAndAdvance(1, 4);
        changeTermAndAdvance(1, 3);
        changeTermAndAdvance(0, 13);
        changeTermAndAdvance(2, 0);
        loop.close();
        clock.advance(Duration.ofSeconds(10));

        assertThat(slow).containsExactly(10L, 13L, 14L, 17L, 30L);
        assertThat(failing).containsExactly(10L, 11L, 12L, 13L, 14L, 14L, 15L, 16L, 17L, 30L);
        assertThat(lost).hasValue(2);
    }

    private void changeTermAndAdvance(long newTerm, int seconds) {
        term.set(newTerm);
        loop.wake();
        clock.advance(Duration.ofSeconds(seconds));
    }

    private long seconds() {
        return Duration.ofNanos(clock.nanos()).toSeconds();
    }
}
