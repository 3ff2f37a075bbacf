package registry.haproxy.catalog;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.common.task.Clock;
import registry.common.task.Loop;
import registry.common.task.PlatformThreadPool;
import registry.haproxy.config.ControllerConfig.ServiceConfig;

/**
 * Periodically resolves the host names of one service's instances with the system resolver. After a failed lookup, the
 * last addresses are kept. Lookups run in the background, but {@link #track} waits up to 500 ms for new names. A slow
 * name server therefore delays an update from the registry by at most 500 ms. Thread-safe.
 */
final class HostResolver implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(HostResolver.class);

    private static final Duration FIRST_LOOKUP_TIMEOUT = Duration.ofMillis(500);
    private static final int MAX_CONCURRENT_LOOKUPS = 8;

    /**
     * Platform threads for lookups, because a lookup blocks in native code and would pin the carrier of a virtual
     * thread.
     */
    private static final ExecutorService LOOKUP_THREADS =
            new PlatformThreadPool("host-resolver", Duration.ofMinutes(1));

    private final ServiceConfig service;
    private final Clock clock;
    private final Runnable onChange;
    private final Map<String, HostAddresses> addresses;

    @GuardedBy("this")
    private final Map<String, Loop> refreshers = new HashMap<>();

    private final Semaphore lookups = new Semaphore(MAX_CONCURRENT_LOOKUPS, true);

    @GuardedBy("this")
    private boolean closed;

    /**
     * Creates a resolver that tracks no names yet.
     *
     * @param lastKnown addresses to use until a lookup succeeds
     * @param onChange called on a background thread after an address has changed
     */
    HostResolver(ServiceConfig service, Map<String, HostAddresses> lastKnown, Runnable onChange, Clock clock) {
        this.clock = clock;
        this.service = service;
        this.addresses = new ConcurrentHashMap<>(lastKnown);
        this.onChange = onChange;
    }

    /** Returns the addresses of each name that has been looked up. */
    Map<String, HostAddresses> addresses() {
        return Map.copyOf(addresses);
    }

    /** Stops tracking all other names, and forgets their addresses. */
    synchronized void retain(Set<String> names) {
        refreshers.forEach((name, refresher) -> {
            if (!names.contains(name)) {
                refresher.close();
            }
        });
        refreshers.keySet().retainAll(names);
        addresses.keySet().retainAll(names);
    }

    /**
     * Adds to the tracked names. Blocks until the first lookup of each new name has completed, but for at most 500 ms.
     */
    void track(Set<String> names) throws InterruptedException {
        startRefreshers(names).await(FIRST_LOOKUP_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS);
    }

    // The GuardedBy warning is a false positive. The lambda that reads the guarded fields runs
    // while this method holds the lock.
    @SuppressWarnings("GuardedBy")
    private synchronized CountDownLatch startRefreshers(Set<String> names) {
        List<String> added = names.stream()
                .filter(name -> !closed && !refreshers.containsKey(name))
                .toList();
        var firstLookups = new CountDownLatch(added.size());
        for (String name : added) {
            var isFirst = new AtomicBoolean(true);
            var refresher = new Loop("resolve-" + name, clock, _ -> {
                update(name);
                if (isFirst.getAndSet(false)) {
                    firstLookups.countDown();
                }
                return service.addressing().resolveInterval();
            });
            refreshers.put(name, refresher);
            refresher.start();
        }
        return firstLookups;
    }

    private void update(String name) throws InterruptedException {
        HostAddresses before = addresses.getOrDefault(name, HostAddresses.NONE);
        HostAddresses after;
        lookups.acquire();
        try {
            after = before.afterAnswer(LOOKUP_THREADS.submit(() -> lookUp(name)).get());
        } catch (ExecutionException e) {
            if (!before.hasFailed()) {
                log.warn(
                        "failed to resolve host name: service={} host={} last_addresses={} error=\"{}\"",
                        service.key(),
                        name,
                        before.current().stream()
                                .map(InetAddress::getHostAddress)
                                .toList(),
                        String.valueOf(e.getCause()));
            }
            after = before.afterFailure();
        } finally {
            lookups.release();
        }
        if (!after.equals(before)) {
            addresses.put(name, after);
            onChange.run();
        }
    }

    /**
     * Resolves a host name and returns all of its addresses. IPv6 scope IDs are removed, because HAProxy does not
     * accept them.
     */
    private static List<InetAddress> lookUp(String name) throws UnknownHostException {
        List<InetAddress> found = new ArrayList<>();
        for (InetAddress address : InetAddress.getAllByName(name)) {
            found.add(InetAddress.getByAddress(address.getAddress()));
        }
        return found;
    }

    @Override
    public synchronized void close() {
        closed = true;
        refreshers.values().forEach(Loop::close);
    }
}
