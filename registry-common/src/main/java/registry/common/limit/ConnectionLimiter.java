package registry.common.limit;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.net.InetAddress;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SequencedMap;
import java.util.function.Consumer;
import java.util.function.LongPredicate;

/**
 * Limits the number and the memory of connections, or of similar resources. When a total limit is exceeded, the limiter
 * picks the client (see {@link ClientKey}) that uses the most memory and evicts that client's largest connection, or
 * the least recently used of those with a similar size. If every client is small, it picks the least recently active
 * client instead, so that many small clients cannot lock out a slightly larger one. This class is thread-safe.
 */
public final class ConnectionLimiter<T> {

    /** A client is small if it holds less than the memory in use divided by this number. */
    private static final int SMALL_CLIENT_DIVISOR = 64;

    /** The granularity in which the sizes of one client's connections are compared. */
    private static final int SIZE_CLASS_BYTES = 128 << 10;

    private final int maxTotal;
    private final int maxPerClient;
    private final long maxBytes;
    private final LongPredicate mayGrowTo;
    private final Consumer<T> onEvicted;

    /** The clients, least recently active first. */
    @GuardedBy("this")
    private final SequencedMap<InetAddress, Client<T>> clients = new LinkedHashMap<>();

    @GuardedBy("this")
    private int count;

    @GuardedBy("this")
    private long bytes;

    private static final class Client<T> {
        /** The size of each connection, least recently used first. */
        final SequencedMap<T, Long> connections = new LinkedHashMap<>();

        long bytes;

        T victim() {
            Map.Entry<T, Long> largest = connections.firstEntry();
            for (Map.Entry<T, Long> next : connections.entrySet()) {
                if (next.getValue() / SIZE_CLASS_BYTES > largest.getValue() / SIZE_CLASS_BYTES) {
                    largest = next;
                }
            }
            return largest.getKey();
        }
    }

    /**
     * Creates a limiter without a memory limit. See {@link MemoryBudget#newLimiter} for one with it.
     *
     * @param onEvicted closes an evicted connection; must not block
     */
    public ConnectionLimiter(int maxTotal, int maxPerClient, Consumer<T> onEvicted) {
        this(maxTotal, maxPerClient, Long.MAX_VALUE, _ -> true, onEvicted);
    }

    /**
     * Creates a limiter.
     *
     * @param mayGrowTo decides whether the total may grow to a size below {@code maxBytes}
     */
    public ConnectionLimiter(
            int maxTotal, int maxPerClient, long maxBytes, LongPredicate mayGrowTo, Consumer<T> onEvicted) {
        this.maxTotal = maxTotal;
        this.maxPerClient = maxPerClient;
        this.maxBytes = maxBytes;
        this.mayGrowTo = mayGrowTo;
        this.onEvicted = onEvicted;
    }

    /** Registers a connection of one byte; see {@link #tryAcquire(InetAddress, Object, long)}. */
    public boolean tryAcquire(InetAddress client, T connection) {
        return tryAcquire(client, connection, 1);
    }

    /**
     * Registers a connection, which counts against the limits until it is {@linkplain #release released} or evicted.
     * Returns false if the client is already at its limit.
     */
    public boolean tryAcquire(InetAddress client, T connection, long connectionBytes) {
        List<T> evicted;
        synchronized (this) {
            InetAddress network = ClientKey.of(client);
            Client<T> owner = clients.computeIfAbsent(network, _ -> new Client<>());
            if (owner.connections.size() >= maxPerClient) {
                return false;
            }
            count += owner.connections.putIfAbsent(connection, 0L) == null ? 1 : 0;
            evicted = resize(network, connection, connectionBytes);
        }
        evicted.forEach(onEvicted);
        return true;
    }

    /**
     * Adds to the size of a connection and marks the connection as recently used. This may evict any connection,
     * including this one. Does nothing if the connection has been released.
     *
     * @param deltaBytes the change in size, which is negative to return an earlier charge
     */
    public void charge(InetAddress client, T connection, long deltaBytes) {
        resize(ClientKey.of(client), connection, deltaBytes).forEach(onEvicted);
    }

    /** Marks a connection as recently used. Does nothing if the connection has been released. */
    public void touch(InetAddress client, T connection) {
        charge(client, connection, 0);
    }

    /** Returns the evicted connections, which the caller closes without holding the lock. */
    private synchronized List<T> resize(InetAddress network, T connection, long deltaBytes) {
        Client<T> owner = clients.get(network);
        Long size = owner == null ? null : owner.connections.get(connection);
        if (owner == null || size == null) {
            return List.of();
        }
        clients.putLast(network, owner);
        owner.connections.putLast(connection, size + deltaBytes);
        owner.bytes += deltaBytes;
        long limit = deltaBytes <= 0 || mayGrowTo.test(bytes + deltaBytes) ? maxBytes : bytes;
        bytes += deltaBytes;
        var evicted = new ArrayList<T>(0);
        while (count > maxTotal || bytes > limit) {
            Map.Entry<InetAddress, Client<T>> victim = victim();
            evicted.add(victim.getValue().victim());
            release(victim.getKey(), evicted.getLast());
        }
        return evicted;
    }

    @GuardedBy("this")
    private Map.Entry<InetAddress, Client<T>> victim() {
        var largest = Collections.max(clients.entrySet(), Comparator.comparingLong(entry -> entry.getValue().bytes));
        return largest.getValue().bytes < bytes / SMALL_CLIENT_DIVISOR ? clients.firstEntry() : largest;
    }

    /** Stops counting a connection. This method is idempotent. */
    public synchronized void release(InetAddress client, T connection) {
        InetAddress network = ClientKey.of(client);
        Client<T> owner = clients.get(network);
        Long size = owner == null ? null : owner.connections.remove(connection);
        if (owner == null || size == null) {
            return;
        }
        count--;
        bytes -= size;
        owner.bytes -= size;
        if (owner.connections.isEmpty()) {
            clients.remove(network);
        }
    }
}
