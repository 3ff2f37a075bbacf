package registry.agent.outbound;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import registry.common.task.PlatformThreadPool;

/**
 * DNS lookups with a timeout. As in Go, the callers that need the same name at the same time share one lookup, which
 * the JDK would run once for each of them in turn. Results are not cached. This class is thread-safe.
 */
final class HostLookups {
    /** Go's limit for concurrent calls of the system resolver. Further lookups wait. */
    static final int MAX_PENDING = 500;

    /** Platform threads, because the system resolver can block indefinitely and would pin a carrier thread. */
    private static final ExecutorService THREADS = new PlatformThreadPool("check-resolver", Duration.ofMinutes(1));

    interface Resolver {
        List<InetAddress> resolve(String host) throws UnknownHostException;
    }

    private final Resolver resolver;

    @GuardedBy("this")
    private final Map<String, Future<List<InetAddress>>> pending = new HashMap<>();

    HostLookups(Resolver resolver) {
        this.resolver = resolver;
    }

    /**
     * Returns the addresses of a host.
     *
     * @throws ExecutionException with the resolver's failure as its cause
     */
    List<InetAddress> lookUp(String host, Duration timeout)
            throws ExecutionException, InterruptedException, TimeoutException {
        long deadline = System.nanoTime() + timeout.toNanos();
        return startOrJoin(host, deadline).get(deadline - System.nanoTime(), TimeUnit.NANOSECONDS);
    }

    private synchronized Future<List<InetAddress>> startOrJoin(String host, long deadline)
            throws InterruptedException, TimeoutException {
        while (pending.size() >= MAX_PENDING && !pending.containsKey(host)) {
            long remainingNanos = deadline - System.nanoTime();
            if (remainingNanos <= 0) {
                throw new TimeoutException();
            }
            TimeUnit.NANOSECONDS.timedWait(this, remainingNanos);
        }
        return pending.computeIfAbsent(host, _ -> THREADS.submit(() -> resolve(host)));
    }

    private List<InetAddress> resolve(String host) throws UnknownHostException {
        try {
            return resolver.resolve(host);
        } finally {
            synchronized (this) {
                pending.remove(host);
                notifyAll();
            }
        }
    }
}
