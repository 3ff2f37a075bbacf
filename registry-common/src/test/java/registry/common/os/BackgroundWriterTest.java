package registry.common.os;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import registry.common.task.Clock;
import registry.common.task.Loop;
import registry.common.task.VirtualClock;

final class BackgroundWriterTest {
    private final AtomicInteger state = new AtomicInteger();
    private final List<Integer> saved = new ArrayList<>();

    @Test
    void savesLatestStateAfterRandomChangesAndFailures() {
        for (int seed = 0; seed < 100; seed++) {
            var random = new Random(seed);
            var clock = new VirtualClock();
            var diskFull = new AtomicBoolean();
            var writer = new BackgroundWriter("test", clock, () -> {
                if (diskFull.get()) {
                    throw new IOException("disk full");
                }
                saved.add(state.get());
            });
            for (int i = 0; i < 20; i++) {
                state.incrementAndGet();
                writer.request();
                diskFull.set(random.nextInt(8) == 0);
                if (random.nextBoolean()) {
                    clock.advance(Duration.ofMillis(random.nextInt(2_000)));
                    assertThat(writer.failure() != null).isEqualTo(diskFull.get());
                }
            }
            diskFull.set(false);
            if (random.nextBoolean()) {
                clock.advance(Loop.RETRY_DELAY);
            } else {
                writer.close();
            }

            assertThat(saved).as("seed %d", seed).endsWith(state.get());
            assertThat(writer.failure()).isNull();
        }
        assertThat(saved).isSorted().doesNotHaveDuplicates();
    }

    @Test
    void flushStopsWaitingForHungWrite() {
        var disk = new Semaphore(0);
        try (var writer = new BackgroundWriter("test", Clock.SYSTEM, disk::acquireUninterruptibly)) {
            writer.request();
            await().until(disk::hasQueuedThreads);

            writer.flush();

            assertThat(disk.hasQueuedThreads()).isTrue();
            disk.release();
        }
    }

    @Test
    void requestsDuringHungWriteShareOneWriteThatCloseCompletes() {
        var disk = new Semaphore(0);
        var writer = new BackgroundWriter("test", Clock.SYSTEM, () -> {
            int value = state.get();
            disk.acquireUninterruptibly();
            saved.add(value);
        });
        writer.request();
        await().until(disk::hasQueuedThreads);
        for (int i = 0; i < 5; i++) {
            state.incrementAndGet();
            writer.request();
        }
        disk.release(10);
        writer.close();

        assertThat(saved).containsExactly(0, 5);
    }
}
