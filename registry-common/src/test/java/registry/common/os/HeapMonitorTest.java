package registry.common.os;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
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

    private final HeapMonitor heap =
            new HeapMonitor(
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

    @Test
    void suggestedSettingIncludesYoungGeneration() {
        // A 512 MB heap has a 488 MB old generation, because the young generation takes 24 MB. The
        // suggested setting is rounded up to the next multiple of 64 MB.
        assertThat(HeapMonitor.setting(488L << 20)).isEqualTo("REGISTRY_HEAP=512m");
        assertThat(HeapMonitor.setting(489L << 20)).isEqualTo("REGISTRY_HEAP=512m");
    }
}
