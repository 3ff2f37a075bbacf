package registry.common.limit;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.common.limit.FairScheduler.BATCH_SIZE;

import java.net.InetAddress;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("verify")
class FairSchedulerTest {
    private static final int CARRIERS = 2;

    private final FairScheduler scheduler = new FairScheduler(CARRIERS, Long.MAX_VALUE);

    /**
     * The tasks that the scheduler has passed to the test's executor, which only collects them. The scheduler counts
     * each task as a runnable thread until the test runs it with {@link #complete}.
     */
    private final List<Runnable> started = new CopyOnWriteArrayList<>();

    private void submit(Object client, int tasks) {
        for (int i = 0; i < tasks; i++) {
            scheduler.execute(client, started::add, () -> {});
        }
    }

    private static void complete(List<Runnable> tasks) throws InterruptedException {
        for (Runnable task : List.copyOf(tasks)) {
            Thread.ofVirtual().start(task).join();
        }
    }

    @Test
    void startsTaskOfAnotherClientAheadOfBacklog() {
        submit("flooder", 1_000);
        assertThat(started).hasSizeLessThanOrEqualTo(BATCH_SIZE);
        started.clear();
        submit("other", 1);
        assertThat(started).hasSize(1);
    }

    @Test
    void treatsIpv6NetworkAsOneClient() {
        for (int host = 1; host < 100; host++) {
            submit(InetAddress.ofLiteral("2001:db8::" + host), 1);
        }
        assertThat(started).hasSizeLessThanOrEqualTo(BATCH_SIZE);
    }

    @Test
    void startsEveryQueuedTaskBatchByBatch() {
        submit("flooder", 10 * BATCH_SIZE);
        var completed = new AtomicInteger();
        await().until(() -> {
            List<Runnable> batch = List.copyOf(started);
            assertThat(batch).hasSizeLessThanOrEqualTo(BATCH_SIZE);
            started.removeAll(batch);
            complete(batch);
            return completed.addAndGet(batch.size()) == 10 * BATCH_SIZE;
        });
    }

    @Test
    void shrinksBatchAfterSlowBatch() throws InterruptedException {
        submit("flooder", 10 * BATCH_SIZE);
        List<Runnable> first = List.copyOf(started);
        await().during(Duration.ofMillis(50)).until(() -> started.size() == first.size());
        started.clear();
        complete(first);
        await().until(() -> !started.isEmpty());
        await().during(Duration.ofMillis(50)).until(() -> started.size() <= BATCH_SIZE / 4);
    }

    @Test
    void pausesClientThatOccupiesEveryCarrier() {
        submit("flooder", CARRIERS);
        // Submit one task at a time until a task is queued instead of started. Each of these tasks
        // completes immediately, so the client never reaches BATCH_SIZE runnable threads. Only the
        // periodic check can therefore pause it.
        await().until(() -> {
            started.clear();
            submit("flooder", 1);
            complete(started);
            return started.isEmpty();
        });
    }

    @Test
    void waitingThreadsDoNotCount() {
        var release = new CompletableFuture<Boolean>();
        var waiting = new AtomicInteger();
        for (int i = 0; i < 10 * BATCH_SIZE; i++) {
            scheduler.execute("watcher", Thread::startVirtualThread, () -> {
                waiting.incrementAndGet();
                release.join();
            });
        }
        await().until(() -> waiting.get() == 10 * BATCH_SIZE);
        release.complete(true);
    }

    @Test
    void delaysWakeUpOfPausedClient() {
        submit("flooder", BATCH_SIZE);
        var woken = new CompletableFuture<Boolean>();
        scheduler.resume("flooder", Thread.currentThread(), () -> woken.complete(true));
        assertThat(woken).isNotDone();
        await().until(() -> {
            List<Runnable> batch = List.copyOf(started);
            started.removeAll(batch);
            complete(batch);
            return woken.isDone();
        });
    }

    @Test
    void stuckThreadsDoNotBlockTheirClientPermanently() {
        var shortTimeoutScheduler = new FairScheduler(CARRIERS, 1);
        for (int i = 0; i < 3 * BATCH_SIZE; i++) {
            shortTimeoutScheduler.execute("client", started::add, () -> {});
        }
        await().until(() -> started.size() == 3 * BATCH_SIZE);
    }

    @Test
    void dropsTasksOfExecutorThatWasShutDown() {
        Executor shutDown = _ -> {
            throw new RejectedExecutionException();
        };
        for (int i = 0; i < 3 * BATCH_SIZE; i++) {
            scheduler.execute("client", shutDown, () -> {});
        }
        submit("client", 1);
        await().until(() -> started.size() == 1);
    }
}
