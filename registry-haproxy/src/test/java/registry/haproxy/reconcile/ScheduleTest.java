package registry.haproxy.reconcile;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import org.junit.jupiter.api.Test;

class ScheduleTest {
    private long now = Long.MAX_VALUE - 5;
    private final Schedule schedule = new Schedule(() -> now);

    private void pass(Duration time) {
        now += time.toNanos();
    }

    @Test
    void theServersAreLookedAtMoreOftenThanAll() {
        assertThat(schedule.isFullDue()).isTrue();
        schedule.probeAfter(Schedule.FULL);
        schedule.lookAtServersAfter(Schedule.SERVERS);
        schedule.lookAtAllAfter(Schedule.FULL);
        assertThat(schedule.pause()).isEqualTo(Schedule.SERVERS.toNanos());
        pass(Schedule.SERVERS);
        assertThat(schedule.areServersDue()).isTrue();
        assertThat(schedule.isFullDue()).isFalse();
        pass(Schedule.FULL);
        assertThat(schedule.isFullDue()).isTrue();
        assertThat(schedule.pause()).isZero();
    }

    /** HAProxy responds to nothing else while it lists its servers. */
    @Test
    void looksThatTakeLongAreFurtherApart() {
        schedule.probeAfter(Duration.ofHours(1));
        schedule.looked(Duration.ofMillis(30).toNanos());
        schedule.lookAtServersAfter(Schedule.SERVERS);
        schedule.lookAtAllAfter(Schedule.FULL);
        assertThat(schedule.pause()).isEqualTo(Duration.ofMillis(1500).toNanos());
        schedule.lookedLonger(Duration.ofSeconds(1).toNanos());
        schedule.lookAtServersAfter(Schedule.SERVERS);
        schedule.lookAtAllAfter(Schedule.FULL);
        assertThat(schedule.pause()).isEqualTo(Duration.ofSeconds(3).toNanos());
        schedule.lookAtAllSoon();
        assertThat(schedule.pause()).isEqualTo(Schedule.RETRY.toNanos());
    }

    @Test
    void anotherInputIsFollowedAtOnceAndWaitsForAnswersAgain() {
        schedule.lookAfter(Schedule.FULL);
        pass(Duration.ofMillis(900));
        schedule.replaced();
        assertThat(schedule.isFullDue()).isTrue();
        pass(Duration.ofSeconds(1));
        assertThat(schedule.hasWaitedForRegistry(true)).isTrue();
        assertThat(schedule.hasWaitedForRegistry(false)).isFalse();
        pass(Duration.ofSeconds(2));
        assertThat(schedule.hasWaitedForRegistry(false)).isTrue();
    }

    @Test
    void whatHaproxyGoesOnRefusingIsWorthOneReload() {
        assertThat(schedule.takeReload("weight")).isFalse();
        pass(Duration.ofSeconds(3));
        assertThat(schedule.takeReload("weight")).isTrue();
        pass(Duration.ofMinutes(9));
        assertThat(schedule.takeReload("weight")).isFalse();
        schedule.nothingRefused();
    }

    @Test
    void fullPassesAreRareWhileIdleAndResumeWithTheFirstChange() {
        schedule.lookAtAllLater();
        pass(Schedule.FULL);
        assertThat(schedule.isFullDue()).isTrue();
        pass(Duration.ofSeconds(10));
        schedule.noteComparison();
        assertThat(schedule.canSkipComparison()).isTrue();
        schedule.lookAtAllLater();
        pass(Schedule.FULL);
        assertThat(schedule.isFullDue()).isFalse();
        schedule.noteActivity();
        pass(Schedule.SERVERS);
        assertThat(schedule.canSkipComparison()).isFalse();
        assertThat(schedule.isFullDue()).isTrue();
        pass(Duration.ofSeconds(30));
        assertThat(schedule.canSkipComparison()).isFalse();
    }
}
