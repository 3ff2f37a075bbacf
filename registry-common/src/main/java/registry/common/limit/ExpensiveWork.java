package registry.common.limit;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.function.Supplier;
import registry.api.ApiException;
import registry.common.task.PlatformThreadPool;

/**
 * The executor for reads that may use seconds of CPU time, such as reads with a filter. They run on platform threads,
 * which the operating system preempts. A virtual thread would occupy its carrier.
 */
public final class ExpensiveWork {

    private static final Duration THREAD_IDLE_TIMEOUT = Duration.ofSeconds(5);

    private static final int HALF_OF_CPUS = Math.max(1, Runtime.getRuntime().availableProcessors() / 2);

    /** The CPUs that one client's reads may use. Visible for testing. */
    public static final ClientQuota BY_CLIENT = new ClientQuota(Integer.MAX_VALUE, HALF_OF_CPUS);

    private static final ClientQuota BY_AGENT = new ClientQuota(4L * HALF_OF_CPUS, 2L * HALF_OF_CPUS);

    /** The thread pool, whose size {@link #BY_AGENT} limits. */
    private static final PlatformThreadPool THREADS = new PlatformThreadPool("expensive-read", THREAD_IDLE_TIMEOUT);

    private ExpensiveWork() {}

    /**
     * Runs a read and blocks until it has finished.
     *
     * @param agent the sender of the request. An agent can make up client names to evade the per-client limit, so a
     *     second limit applies to all clients of an agent together.
     * @throws ApiException OVERLOADED if no permit becomes available in time, or if the thread is interrupted while it
     *     waits for one. The interrupt status stays set.
     */
    public static <T> T run(String agent, String client, Supplier<T> read) {
        try (var _ = BY_CLIENT.acquire(client, 1);
                var _ = BY_AGENT.acquire(agent, 1)) {
            // The wait is deliberately uninterruptible, because the permits must be held until the read has finished.
            return CompletableFuture.supplyAsync(read, THREADS::executeOrRun).join();
        } catch (CompletionException e) {
            throw e.getCause() instanceof RuntimeException cause ? cause : e;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw ClientQuota.exhausted();
        }
    }
}
