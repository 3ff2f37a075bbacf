package registry.common.task;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.time.Duration;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class PlatformThreadPoolTest {
    private final AtomicBoolean isAtLimit = new AtomicBoolean(true);
    private final AtomicInteger failedStarts = new AtomicInteger();
    private final Queue<String> finished = new ConcurrentLinkedQueue<>();

    @AutoClose
    private final PlatformThreadPool pool = new PlatformThreadPool("test", Duration.ZERO, /* maxThreads= */ 1);

    @BeforeEach
    void limitThreads() {
        pool.setThreadFactory(worker -> {
            if (isAtLimit.get()) {
                failedStarts.incrementAndGet();
                throw new OutOfMemoryError("unable to create native thread");
            }
            return new Thread(worker);
        });
    }

    @Test
    void runsEachTaskOnceAfterEveryPeriodAtTheLimit() {
        for (int period = 0; period < 2; period++) {
            isAtLimit.set(true);
            failedStarts.set(0);
            finished.clear();
            pool.execute(() -> finished.add("a"));
            pool.execute(() -> finished.add("b"));
            await().until(() -> failedStarts.get() > 3);
            assertThat(finished).isEmpty();

            isAtLimit.set(false);

            await().until(() -> finished.size() >= 2 && pool.getPoolSize() == 0);
            assertThat(finished).containsExactly("a", "b");
        }
    }

    @Test
    void callerCanGiveUpOrRunTaskItself() {
        assertThat(pool.tryExecute(() -> finished.add("dropped"))).isFalse();
        pool.executeOrRun(() -> finished.add(Thread.currentThread().getName()));

        assertThat(finished).containsExactly(Thread.currentThread().getName());
    }
}
