package registry.common.limit;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.net.InetAddress;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.SequencedSet;
import java.util.function.Consumer;

/**
 * Limits the number of connections, or of similar resources, in total and for each client (see
 * {@link ClientKey}). When the total limit is reached, the limiter picks the client with the most
 * connections and evicts that client's least recently used connection. This class is thread-safe.
 */
public final class ConnectionLimiter<T> {
    private final int maxTotal;
    private final int maxPerClient;
    private final Consumer<T> onEvicted;

    @GuardedBy("this")
    private final Map<InetAddress, SequencedSet<T>> byClient = new HashMap<>();

    @GuardedBy("this")
    private int count;

    /**
     * Creates a limiter.
     *
     * @param onEvicted closes an evicted connection; must not block
     */
    public ConnectionLimiter(int maxTotal, int maxPerClient, Consumer<T> onEvicted) {
        this.maxTotal = maxTotal;
        this.maxPerClient = maxPerClient;
        this.onEvicted = onEvicted;
    }

    /**
     * Registers a connection, which counts against the limits until it is {@linkplain #release
     * released} or evicted. Returns false if the client is already at its limit.
     */
    public boolean tryAcquire(InetAddress client, T connection) {
        T evicted = null;
        synchronized (this) {
            InetAddress network = ClientKey.of(client);
            if (byClient.getOrDefault(network, Collections.emptySortedSet()).size()
                    >= maxPerClient) {
                return false;
            }
            if (count == maxTotal) {
                var largest =
                        Collections.max(
                                byClient.entrySet(),
                                Comparator.comparing(entry -> entry.getValue().size()));
                evicted = largest.getValue().getFirst();
                release(largest.getKey(), evicted);
            }
            byClient.computeIfAbsent(network, _ -> new LinkedHashSet<>()).add(connection);
            count++;
        }
        if (evicted != null) {
            onEvicted.accept(evicted);
        }
        return true;
    }

    /** Marks a connection as recently used. Does nothing if the connection has been released. */
    public synchronized void touch(InetAddress client, T connection) {
        SequencedSet<T> connections = byClient.get(ClientKey.of(client));
        if (connections != null && connections.contains(connection)) {
            connections.addLast(connection);
        }
    }

    /** Stops counting a connection. This method is idempotent. */
    public synchronized void release(InetAddress client, T connection) {
        byClient.computeIfPresent(
                ClientKey.of(client),
                (_, connections) -> {
                    count -= connections.remove(connection) ? 1 : 0;
                    return connections.isEmpty() ? null : connections;
                });
    }
}
