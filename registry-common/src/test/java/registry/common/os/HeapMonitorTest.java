package registry.common.os;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.Random;
import org.junit.jupiter.api.Test;
import registry.common.task.VirtualClock;

/** Tests {@code HeapMonitor} with a simulated heap whose old generation holds at most 160 bytes. */
class HeapMonitorTest {
    private static final long LIMIT = 120;

    private long used;
    private long live;
    private long collected;
    private int collections;
    private final VirtualClock clock = new VirtualClock();

    private final HeapMonitor heap = new HeapMonitor(
            160,
            () -> used + 10,
            () -> new HeapMonitor.OldGenUsage(used, collected),
            () -> {
                collections++;
                used = live;
                collected = live;
                clock.advance(Duration.ofNanos(10));
            },
            clock);

    @Test
    void doesNotCountGarbageAsUsage() {
        live = 60;
        used = 119;
        assertThat(heap.checkExceeds(LIMIT)).isFalse();
        assertThat(collections).isZero();
        used = 130;
        assertThat(heap.checkExceeds(LIMIT)).isFalse();
        assertThat(collections).isOne();
        assertThat(heap.percent()).isEqualTo(37);
    }

    @Test
    void collectsNearLimitOnlyAfterGrowthOfOneSixteenth() {
        live = 119;
        used = 121;
        heap.checkExceeds(LIMIT);
        used = 129;
        assertThat(heap.checkExceeds(LIMIT)).isFalse();
        assertThat(collections).isOne();
        live = 130;
        used = 130;
        assertThat(heap.checkExceeds(LIMIT)).isTrue();
        assertThat(collections).isEqualTo(2);
    }

    @Test
    void waitsFiftyTimesCollectionTimeBeforeCollectingFullHeapAgain() {
        live = 130;
        used = 140;
        assertThat(heap.checkExceeds(LIMIT)).isTrue();
        // Simulate the deletion of data.
        live = 20;
        clock.advance(Duration.ofNanos(499));
        assertThat(heap.checkExceeds(LIMIT)).isTrue();
        clock.advance(Duration.ofNanos(1));
        assertThat(heap.checkExceeds(LIMIT)).isFalse();
        assertThat(collections).isEqualTo(2);
    }

    /** A mixed collection of G1 leaves any amount of garbage. */
    @Test
    void garbageNeverExceedsLimitAndLiveDataIsNoticed() {
        var random = new Random(1);
        for (int round = 0; round < 10_000; round++) {
            live = random.nextLong(160);
            used = random.nextLong(live, 160);
            collected = random.nextLong(live, used + 1);
            clock.advance(Duration.ofSeconds(1));
            if (heap.checkExceeds(LIMIT)) {
                assertThat(live).isGreaterThan(LIMIT);
            } else {
                assertThat(live).isLessThanOrEqualTo(LIMIT + 10);
            }
        }
    }

    @Test
    void suggestedSettingIsRoundedUpToMultipleOf64Megabytes() {
        assertThat(HeapMonitor.settingWithCapacity(487L << 20)).isEqualTo("REGISTRY_HEAP=512m");
        assertThat(HeapMonitor.settingWithCapacity(489L << 20)).isEqualTo("REGISTRY_HEAP=576m");
    }
}
