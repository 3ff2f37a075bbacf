package registry.haproxy.reconcile;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import org.junit.jupiter.api.Test;

class ScheduleTest {
    private long now = Long.MAX_VALUE - 5;
    private final Schedule schedule = new Schedule(() -> now);

    private void advance(Duration time) {
        now += time.toNanos();
    }

    @Test
    void pollsServersMoreOftenThanFullPasses() {
        assertThat(schedule.isFullDue()).isTrue();
        schedule.scheduleProbe(Schedule.FULL_PASS_INTERVAL);
        schedule.scheduleServerPoll(Schedule.SERVER_POLL_INTERVAL);
        schedule.scheduleFullPass(Schedule.FULL_PASS_INTERVAL);
        assertThat(schedule.nanosUntilNextPass())
                .isEqualTo(Schedule.SERVER_POLL_INTERVAL.toNanos());
        advance(Schedule.SERVER_POLL_INTERVAL);
        assertThat(schedule.areServersDue()).isTrue();
        assertThat(schedule.isFullDue()).isFalse();
        advance(Schedule.FULL_PASS_INTERVAL);
        assertThat(schedule.isFullDue()).isTrue();
        assertThat(schedule.nanosUntilNextPass()).isZero();
    }

    /**
     * When polls are slow, they must run less often, so that HAProxy does not spend too much time
     * listing its servers.
     */
    @Test
    void pollsLessOftenWhenPollsAreSlow() {
        schedule.scheduleProbe(Duration.ofHours(1));
        schedule.recordPollTime(Duration.ofMillis(30).toNanos());
        schedule.scheduleServerPoll(Schedule.SERVER_POLL_INTERVAL);
        schedule.scheduleFullPass(Schedule.FULL_PASS_INTERVAL);
        assertThat(schedule.nanosUntilNextPass()).isEqualTo(Duration.ofMillis(1500).toNanos());
        schedule.addPollTime(Duration.ofSeconds(1).toNanos());
        schedule.scheduleServerPoll(Schedule.SERVER_POLL_INTERVAL);
        schedule.scheduleFullPass(Schedule.FULL_PASS_INTERVAL);
        assertThat(schedule.nanosUntilNextPass()).isEqualTo(Duration.ofSeconds(3).toNanos());
        schedule.scheduleFullPassSoon();
        assertThat(schedule.nanosUntilNextPass()).isEqualTo(Schedule.RETRY_DELAY.toNanos());
    }

    @Test
    void configChangeTriggersFullPassAndRestartsRegistryWait() {
        schedule.scheduleAll(Schedule.FULL_PASS_INTERVAL);
        advance(Duration.ofMillis(900));
        schedule.recordConfigChange();
        assertThat(schedule.isFullDue()).isTrue();
        advance(Duration.ofSeconds(1));
        assertThat(schedule.hasWaitedForRegistry(true)).isTrue();
        assertThat(schedule.hasWaitedForRegistry(false)).isFalse();
        advance(Duration.ofSeconds(2));
        assertThat(schedule.hasWaitedForRegistry(false)).isTrue();
    }

    @Test
    void persistentErrorTriggersOneReload() {
        assertThat(schedule.tryStartReload("weight")).isFalse();
        advance(Duration.ofSeconds(3));
        assertThat(schedule.tryStartReload("weight")).isTrue();
        advance(Duration.ofMinutes(9));
        assertThat(schedule.tryStartReload("weight")).isFalse();
        schedule.clearErrors();
    }

    @Test
    void fullPassesAreRareWhileIdleAndResumeWithTheFirstChange() {
        schedule.scheduleRegularFullPass();
        advance(Schedule.FULL_PASS_INTERVAL);
        assertThat(schedule.isFullDue()).isTrue();
        advance(Duration.ofSeconds(10));
        schedule.recordComparison();
        assertThat(schedule.canSkipComparison()).isTrue();
        schedule.scheduleRegularFullPass();
        advance(Schedule.FULL_PASS_INTERVAL);
        assertThat(schedule.isFullDue()).isFalse();
        schedule.recordActivity();
        advance(Schedule.SERVER_POLL_INTERVAL);
        assertThat(schedule.canSkipComparison()).isFalse();
        assertThat(schedule.isFullDue()).isTrue();
        advance(Duration.ofSeconds(30));
        assertThat(schedule.canSkipComparison()).isFalse();
    }
}
