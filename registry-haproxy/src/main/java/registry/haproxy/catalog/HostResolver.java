package registry.haproxy.catalog;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.haproxy.config.ControllerConfig.ServiceConfig;

/**
 * Periodically resolves the host names of one service's instances with the system resolver. After a
 * failed lookup, the last address is kept. Lookups run in the background, but {@link #track} waits
 * up to 500 ms for new names. A slow name server therefore delays an update from the registry by at
 * most 500 ms. Thread-safe.
 */
final class HostResolver implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(HostResolver.class);

    private static final Duration FIRST_LOOKUP_TIMEOUT = Duration.ofMillis(500);
    private static final int MAX_CONCURRENT_LOOKUPS = 8;

    /**
     * Platform threads for lookups, because a lookup blocks in native code and would pin the
     * carrier of a virtual thread.
     */
    private static final ExecutorService LOOKUP_THREADS =
            Executors.newCachedThreadPool(
                    Thread.ofPlatform().name("host-resolver").daemon().factory());

    /**
     * The order of preference for addresses: IPv4 first, then the lowest address. The choice
     * therefore does not depend on the order of the DNS records.
     */
    private static final Comparator<InetAddress> PREFERENCE =
            Comparator.<InetAddress>comparingInt(address -> address.getAddress().length)
                    .thenComparing(InetAddress::getAddress, Arrays::compareUnsigned);

    private final ServiceConfig service;
    private final Runnable onChange;
    private final Map<String, InetAddress> addresses;

    @GuardedBy("this")
    private final Map<String, Thread> refreshers = new HashMap<>();

    private final Semaphore lookups = new Semaphore(MAX_CONCURRENT_LOOKUPS, true);

    @GuardedBy("this")
    private boolean closed;

    /**
     * Creates a resolver that tracks no names yet.
     *
     * @param lastKnown addresses to use until a lookup succeeds
     * @param onChange called on a background thread after an address has changed
     */
    HostResolver(ServiceConfig service, Map<String, InetAddress> lastKnown, Runnable onChange) {
        this.service = service;
        this.addresses = new ConcurrentHashMap<>(lastKnown);
        this.onChange = onChange;
    }

    /** Returns the current address of each name that has been resolved. */
    Map<String, InetAddress> addresses() {
        return Map.copyOf(addresses);
    }

    /**
     * Replaces the set of tracked names. Blocks until the first lookup of each new name has
     * completed, but for at most 500 ms.
     */
    void track(Set<String> names) throws InterruptedException {
        startRefreshers(names).await(FIRST_LOOKUP_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS);
    }

    // The GuardedBy warning is a false positive. The lambda that reads the guarded fields runs
    // while this method holds the lock.
    @SuppressWarnings("GuardedBy")
    private synchronized CountDownLatch startRefreshers(Set<String> names) {
        refreshers.forEach((name, refresher) -> {
            if (!names.contains(name)) {
                refresher.interrupt();
            }
        });
        refreshers.keySet().retainAll(names);
        addresses.keySet().retainAll(names);
        List<String> added =
                names.stream().filter(name -> !closed && !refreshers.containsKey(name)).toList();
        var firstLookups = new CountDownLatch(added.size());
        for (String name : added) {
            refreshers.put(name, Thread.startVirtualThread(() -> refresh(name, firstLookups)));
        }
        return firstLookups;
    }

    private void refresh(String name, CountDownLatch firstLookups) {
        try {
            boolean resolved = update(name, true);
            firstLookups.countDown();
            while (true) {
                Thread.sleep(service.resolveInterval());
                resolved = update(name, resolved);
            }
        } catch (InterruptedException e) {
            // The name is no longer tracked, or the resolver was closed.
        }
    }

    /** Looks the name up once and returns whether the lookup succeeded. */
    private boolean update(String name, boolean logFailure) throws InterruptedException {
        List<InetAddress> found;
        lookups.acquire();
        try {
            found = LOOKUP_THREADS.submit(() -> lookUp(name)).get();
        } catch (ExecutionException e) {
            if (logFailure) {
                LOG.warn(
                        "failed to resolve host name: service={} host={} last_address={} error=\"{}\"",
                        service.key(),
                        name,
                        Optional.ofNullable(addresses.get(name))
                                .map(InetAddress::getHostAddress)
                                .orElse("none"),
                        String.valueOf(e.getCause()));
            }
            return false;
        } finally {
            lookups.release();
        }
        // If a name has several records, keep the current address as long as it is one of them.
        if (!found.contains(addresses.get(name))) {
            addresses.put(name, Collections.min(found, PREFERENCE));
            onChange.run();
        }
        return true;
    }

    /**
     * Resolves a host name and returns all of its addresses. IPv6 scope IDs are removed, because
     * HAProxy does not accept them.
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
        refreshers.values().forEach(Thread::interrupt);
    }
}
