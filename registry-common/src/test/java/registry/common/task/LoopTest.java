package registry.common.task;

import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_SECONDS;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.read.ListAppender;
import java.io.IOException;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.slf4j.LoggerFactory;

final class LoopTest {
    private final VirtualClock clock = new VirtualClock();
    private final List<Long> stepSeconds = new ArrayList<>();
    private final Logger logger = (Logger) LoggerFactory.getLogger(Loop.class);
    private final ListAppender<ILoggingEvent> log = new ListAppender<>();

    @BeforeEach
    void captureLog() {
        log.start();
        logger.addAppender(log);
    }

    @AfterEach
    void releaseLog() {
        logger.detachAppender(log);
    }

    @Test
    void wakeUpReplacesTheDelayOfThePreviousStep() {
        Loop loop = recording(now -> Duration.ofSeconds(10));
        loop.start();
        clock.advance(Duration.ofSeconds(13));
        loop.wake();
        loop.wake();
        clock.advance(Duration.ofSeconds(15));

        assertThat(stepSeconds).containsExactly(0L, 10L, 13L, 23L);
    }

    @Test
    void retriesWhenThreadCannotBeStarted() {
        var failures = new AtomicInteger();
        InvocationHandler limited = (_, method, arguments) -> {
            if (method.getName().equals("start") && failures.getAndDecrement() > 0) {
                throw new OutOfMemoryError("unable to create native thread");
            }
            return method.invoke(clock, arguments);
        };
        var limitedClock =
                (Clock) Proxy.newProxyInstance(getClass().getClassLoader(), new Class<?>[] {Clock.class}, limited);
        var steps = new AtomicInteger();
        new Loop("test", limitedClock, _ -> {
                    steps.incrementAndGet();
                    return Duration.ofSeconds(10);
                })
                .start();
        failures.set(3);

        clock.advance(Duration.ofSeconds(25));

        assertThat(steps).hasValue(3);
        assertThat(log.list).hasSize(1);
    }

    @Test
    void runsNothingBeforeStartOrAfterClose() {
        var events = new ArrayList<String>();
        Loop loop = recording(now -> Loop.UNTIL_WOKEN);
        loop.execute(() -> events.add("before start"));
        clock.advance(Duration.ofSeconds(5));
        loop.start();
        clock.advance(Duration.ofDays(1000));
        loop.execute(() -> events.add("before close"));
        loop.close();
        loop.wake();
        clock.advance(Duration.ofSeconds(5));

        assertThat(stepSeconds).containsExactly(5L);
        assertThat(events).containsExactly("before start");
    }

    @Test
    void retriesFailedStepAndLogsEachOutageOnce() {
        Loop loop = recording(now -> {
            if (now != SECONDS.toNanos(3)) {
                throw new IOException("disk full");
            }
            return Duration.ofSeconds(10);
        });
        loop.start();
        clock.advance(Duration.ofSeconds(14));

        assertThat(stepSeconds).containsExactly(0L, 1L, 2L, 3L, 13L, 14L);
        assertThat(log.list)
                .extracting(ILoggingEvent::getFormattedMessage)
                .hasSize(2)
                .containsOnly("background task failed, will retry: task=test error=\"java.io.IOException: disk full\"");
    }

    @Test
    void failedEventSkipsNeitherLaterEventsNorTheStep() {
        var ran = new AtomicBoolean();
        Loop loop = recording(now -> Loop.UNTIL_WOKEN);
        loop.execute(() -> {
            throw new IllegalStateException("bug");
        });
        loop.execute(() -> ran.set(true));
        loop.start();
        clock.advance(Duration.ZERO);

        assertThat(ran).isTrue();
        assertThat(stepSeconds).containsExactly(0L);
        assertThat(log.list)
                .singleElement()
                .extracting(ILoggingEvent::getThrowableProxy)
                .isNotNull();
    }

    @Test
    void closeInterruptsBlockedStepWithoutLoggingFailure() throws Exception {
        var blocked = new CompletableFuture<Thread>();
        var loop = new Loop("test", Clock.SYSTEM, now -> {
            blocked.complete(Thread.currentThread());
            try {
                new CountDownLatch(1).await();
            } catch (InterruptedException e) {
                throw new IOException("request aborted", e);
            }
            return Duration.ZERO;
        });
        loop.start();
        Thread thread = blocked.get(WAIT_SECONDS, SECONDS);
        loop.close();

        assertThat(thread.join(WAIT_TIMEOUT)).isTrue();
        assertThat(log.list).isEmpty();
    }

    @Test
    void concurrentCallersLoseNoWakeUpAndNeverOverlapSteps() {
        int callers = 4;
        int calls = 5_000;
        int[] applied = new int[callers];
        var requested = new AtomicInteger();
        var observed = new AtomicInteger();
        var running = new AtomicInteger();
        var loop = new Loop("test", Clock.SYSTEM, now -> {
            assertThat(running.incrementAndGet()).isOne();
            observed.set(requested.get());
            Thread.yield();
            running.decrementAndGet();
            return Loop.UNTIL_WOKEN;
        });
        loop.start();
        try (loop;
                var threads = Executors.newFixedThreadPool(callers)) {
            for (int i = 0; i < callers; i++) {
                int caller = i;
                threads.execute(() -> {
                    var random = new Random(caller);
                    for (int events = 0, call = 0; call < calls; call++) {
                        requested.incrementAndGet();
                        if (random.nextBoolean()) {
                            loop.wake();
                            continue;
                        }
                        int expected = events++;
                        loop.execute(() -> {
                            if (running.get() != 0 || applied[caller]++ != expected) {
                                throw new IllegalStateException("event " + expected + " overlaps or is out of order");
                            }
                        });
                    }
                });
            }
            await().until(() -> observed.get() == callers * calls);
        }
        assertThat(log.list).isEmpty();
    }

    private Loop recording(Loop.Step step) {
        return new Loop("test", clock, now -> {
            stepSeconds.add(Duration.ofNanos(now).toSeconds());
            return step.run(now);
        });
    }
}
