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
 * {@link ClientKey}). When the total limit is reached, the least recently used connection of the
 * client with the most connections is evicted. This class is thread-safe.
 */
public final class ConnectionLimiter<T> {
    private final int most;
    private final int each;
    private final Consumer<T> end;

    @GuardedBy("this")
    private final Map<InetAddress, SequencedSet<T>> taken = new HashMap<>();

    @GuardedBy("this")
    private int count;

    /**
     * Creates a limiter.
     *
     * @param onEvicted closes an evicted connection; must not block
     */
    public ConnectionLimiter(int most, int each, Consumer<T> end) {
        this.most = most;
        this.each = each;
        this.end = end;
    }

    /**
     * Counts a connection until it is {@linkplain #release released}. Returns false if the client
     * is already at its limit.
     */
    public boolean take(InetAddress client, T user) {
        T loser = null;
        synchronized (this) {
            InetAddress network = ClientKey.of(client);
            if (taken.getOrDefault(network, Collections.emptySortedSet()).size() >= each) {
                return false;
            }
            if (count == most) {
                var largest =
                        Collections.max(
                                taken.entrySet(),
                                Comparator.comparing(entry -> entry.getValue().size()));
                loser = largest.getValue().getFirst();
                leave(largest.getKey(), loser);
            }
            taken.computeIfAbsent(network, _ -> new LinkedHashSet<>()).add(user);
            count++;
        }
        if (loser != null) {
            end.accept(loser);
        }
        return true;
    }

    /** Marks a connection as recently used. Does nothing if the connection has been released. */
    public synchronized void use(InetAddress client, T user) {
        SequencedSet<T> own = taken.get(ClientKey.of(client));
        if (own != null && own.contains(user)) {
            own.addLast(user);
        }
    }

    /** Stops counting a connection. This method is idempotent. */
    public synchronized void leave(InetAddress client, T user) {
        taken.computeIfPresent(
                ClientKey.of(client),
                (_, own) -> {
                    count -= own.remove(user) ? 1 : 0;
                    return own.isEmpty() ? null : own;
                });
    }
}
