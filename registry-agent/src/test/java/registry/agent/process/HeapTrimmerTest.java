package registry.agent.process;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class HeapTrimmerTest {
    private static final long MB = 1 << 20;

    private long size = 10 * MB;
    private long live = 10 * MB;
    private int collections;
    private final HeapTrimmer trimmer =
            new HeapTrimmer(
                    () -> size,
                    () -> {
                        size = live;
                        collections++;
                    });

    private void grow(long megabytes) {
        size += megabytes * MB;
        trimmer.check();
    }

    private void idle() {
        for (int i = 0; i < 20; i++) {
            grow(0);
        }
    }

    @BeforeEach
    void collectStartupGarbage() {
        grow(0);
        assertThat(collections).isZero();
        idle();
        assertThat(collections).isOne();
        collections = 0;
    }

    @Test
    void collectsWhenGrowthExceedsBurstAllowance() {
        grow(5);
        grow(32);
        assertThat(collections).isZero();
        grow(1);
        assertThat(collections).isOne();
        assertThat(size).isEqualTo(10 * MB);
    }

    @Test
    void collectsOnceWhenIdle() {
        live = 13 * MB;
        grow(5);
        grow(0);
        assertThat(collections).isZero();
        idle();
        assertThat(collections).isOne();
        assertThat(size).isEqualTo(13 * MB);
    }

    @Test
    void ignoresSmallGrowth() {
        grow(1);
        idle();
        assertThat(collections).isZero();
    }

    @Test
    void collectsLargeHeapOnlyWhenItDoubles() {
        live = 100 * MB;
        grow(100);
        assertThat(collections).isOne();
        grow(90);
        idle();
        assertThat(collections).isOne();
        grow(11);
        assertThat(collections).isEqualTo(2);
    }

    @Test
    void lowersBaselineWhenJvmShrinksHeap() {
        size = 7 * MB;
        trimmer.check();
        grow(2);
        idle();
        assertThat(collections).isOne();
    }
}
