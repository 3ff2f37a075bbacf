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
 * Limits the connections of a port, or what else many clients may have open. Beyond the limit the
 * client that has the most loses the one it has used longest ago. Clients count by {@link
 * ClientKey}. Used by any thread.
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
     * @param each how many a client may have
     * @param end ends who has to go for another client; must not block
     */
    public ConnectionLimiter(int most, int each, Consumer<T> end) {
        this.most = most;
        this.each = each;
        this.end = end;
    }

    /** Counts one, until {@link #leave}. False when this client has as many as it may. */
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

    /** It is used now; nothing happens when it has ended. */
    public synchronized void use(InetAddress client, T user) {
        SequencedSet<T> own = taken.get(ClientKey.of(client));
        if (own != null && own.contains(user)) {
            own.addLast(user);
        }
    }

    /** It has ended; called once or more often. */
    public synchronized void leave(InetAddress client, T user) {
        taken.computeIfPresent(
                ClientKey.of(client),
                (_, own) -> {
                    count -= own.remove(user) ? 1 : 0;
                    return own.isEmpty() ? null : own;
                });
    }
}
