package registry.common.limit;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.Executor;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import registry.api.ApiException;

/**
 * The executor for reads that may use seconds of CPU time, such as reads with a filter. They run on
 * platform threads, which the operating system preempts. A virtual thread would occupy its carrier.
 */
public final class ExpensiveWork {

    private static final long THREAD_IDLE_TIMEOUT_SECONDS = 5;

    /** The thread pool, whose size {@link ClientQuota#LONG_READS} limits. */
    private static final Executor THREADS =
            new ThreadPoolExecutor(
                    0,
                    Integer.MAX_VALUE,
                    THREAD_IDLE_TIMEOUT_SECONDS,
                    TimeUnit.SECONDS,
                    new SynchronousQueue<>(),
                    Thread.ofPlatform().name("expensive-read-", 0).daemon().factory());

    private ExpensiveWork() {}

    /**
     * Runs a read and blocks until it has finished.
     *
     * @param agent the sender of the request. An agent can make up client names to evade the
     *     per-client limit, so a second limit applies to all clients of an agent together.
     * @throws ApiException OVERLOADED if no permit becomes available in time, or if the thread is
     *     interrupted while it waits for one. The interrupt status stays set.
     */
    public static <T> T run(String agent, String client, Supplier<T> read) {
        try (var _ = ClientQuota.LONG_READS_PER_CLIENT.acquire(client, 1);
                var _ = ClientQuota.LONG_READS.acquire(agent, 1)) {
            // The wait is deliberately uninterruptible, because the permits must be held until the
            // read has finished.
            return CompletableFuture.supplyAsync(read, THREADS).join();
        } catch (CompletionException e) {
            throw e.getCause() instanceof RuntimeException cause ? cause : e;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw ClientQuota.exhausted();
        }
    }
}
