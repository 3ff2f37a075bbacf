package registry.server.state;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.Semaphore;
import java.util.function.Consumer;
import registry.api.json.Strings;

/**
 * The registry of blocking queries, keyed by the path prefixes that they watch. A waiter is woken at most once per
 * registered prefix, and must then register again.
 *
 * <p>To avoid a lost wakeup, a query registers <em>first</em> and reads the state afterward: the read sees any earlier
 * commit, and any later commit finds the registration. A waiter is a semaphore, which keeps the wakeup until the query
 * waits for it.
 *
 * <p>This class is thread-safe. Its lock guards only in-memory updates: a commit removes the waiters of each affected
 * prefix while it holds the lock. The waiters are woken after the lock is released.
 */
public final class StateWatches {
    private final Consumer<Set<Semaphore>> wake;

    @GuardedBy("this")
    private final TreeMap<String, Set<Semaphore>> buckets = new TreeMap<>();

    /**
     * Creates an instance with no watches.
     *
     * @param wake a callback that releases a set of waiters. The set has already been removed from this object, so the
     *     callback may keep it. The callback must not block, because it usually runs on the state machine thread. It
     *     also runs on any thread that calls {@code wakeAll}.
     */
    public StateWatches(Consumer<Set<Semaphore>> wake) {
        this.wake = wake;
    }

    /**
     * Registers the waiter under each prefix. Returns false if it was still registered under all of them, which means
     * that no commit has touched them since the last call.
     */
    public synchronized boolean register(Collection<String> prefixes, Semaphore waiter) {
        boolean isAdded = false;
        for (String prefix : prefixes) {
            isAdded |= buckets.computeIfAbsent(prefix, first -> new HashSet<>()).add(waiter);
        }
        return isAdded;
    }

    public synchronized void deregister(Collection<String> prefixes, Semaphore waiter) {
        for (String prefix : prefixes) {
            Set<Semaphore> bucket = buckets.get(prefix);
            if (bucket != null && bucket.remove(waiter) && bucket.isEmpty()) {
                buckets.remove(prefix);
            }
        }
    }

    /** Wakes each query whose watched prefix matches one of the paths. */
    void fire(Collection<String> paths) {
        for (Set<Semaphore> bucket : removeMatching(paths)) {
            wake.accept(bucket);
        }
    }

    /** Wakes all queries, for example because the state was replaced or this server can no longer serve them. */
    public void wakeAll() {
        List<Set<Semaphore>> all;
        synchronized (this) {
            all = new ArrayList<>(buckets.values());
            buckets.clear();
        }
        all.forEach(wake);
    }

    public synchronized int size() {
        return buckets.size();
    }

    private synchronized List<Set<Semaphore>> removeMatching(Collection<String> paths) {
        List<Set<Semaphore>> matching = new ArrayList<>();
        for (String path : paths) {
            String prefix = buckets.floorKey(path);
            while (prefix != null) {
                if (path.startsWith(prefix)) {
                    matching.add(buckets.remove(prefix));
                    prefix = buckets.lowerKey(prefix);
                } else {
                    // This bucket's key is not a prefix of the path. Any remaining match must be a
                    // prefix of both the key and the path, so skip to their common prefix.
                    prefix = buckets.floorKey(Strings.commonPrefix(path, prefix));
                }
            }
        }
        return matching;
    }
}
