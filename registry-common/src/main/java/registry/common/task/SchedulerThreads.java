package registry.common.task;

import java.io.IOException;
import java.nio.channels.Selector;
import java.time.Duration;
import java.util.concurrent.CountDownLatch;
import org.slf4j.LoggerFactory;

/**
 * Starts the platform threads behind timers and virtual threads before they are needed, so that a process limit cannot
 * affect either. The JDK starts them on demand. If that fails, a virtual thread is not started, never wakes from a
 * timed wait, or can never wait for a socket.
 */
public final class SchedulerThreads {
    /** Each carrier counts against the process limit, and costs memory even if it is idle. */
    private static final int MAX_CARRIERS = 16;

    /** The number of CPUs that virtual threads use by default. */
    public static final int CPUS = Math.min(MAX_CARRIERS, Runtime.getRuntime().availableProcessors());

    private static final String PARALLELISM = "jdk.virtualThreadScheduler.parallelism";

    /** Less than the 30 seconds after which the JDK stops the carriers of an idle scheduler. */
    private static final Duration KEEP_ALIVE_INTERVAL = Duration.ofSeconds(20);

    /** Ends the wait for more carriers than the JDK allows, as with {@code jdk.virtualThreadScheduler.maxPoolSize}. */
    private static final Duration CARRIER_START_TIMEOUT = Duration.ofSeconds(1);

    private SchedulerThreads() {}

    /** Starts the threads in the background. A long-running process calls this once, before any virtual thread. */
    public static void start() {
        Clock.SYSTEM.after(Duration.ZERO, () -> {});
        int carriers = Integer.getInteger(PARALLELISM, CPUS);
        System.setProperty(PARALLELISM, Integer.toString(carriers));
        var missing = new CountDownLatch(carriers);
        for (int i = 0; i < carriers; i++) {
            Clock.SYSTEM.start("start-carrier", () -> occupyCarrier(missing));
        }
        Clock.SYSTEM.start("keep-carriers", SchedulerThreads::keepCarriers);
    }

    /** Spins instead of waiting, so that the JDK needs another carrier for the next thread. */
    private static void occupyCarrier(CountDownLatch missing) {
        missing.countDown();
        long deadlineNanos = System.nanoTime() + CARRIER_START_TIMEOUT.toNanos();
        while (missing.getCount() > 0 && deadlineNanos - System.nanoTime() > 0) {
            Thread.onSpinWait();
        }
    }

    /** Waits in a selector instead of sleeping, because that starts the JDK's I/O poller as well as its timer. */
    private static void keepCarriers() {
        try (var selector = Selector.open()) {
            while (true) {
                selector.select(KEEP_ALIVE_INTERVAL.toMillis());
            }
        } catch (IOException e) {
            LoggerFactory.getLogger(SchedulerThreads.class).warn("failed to keep carrier threads running", e);
        }
    }
}
