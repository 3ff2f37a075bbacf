package registry.server.state;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Consumer;
import registry.api.json.Strings;

/**
 * Queries that wait for a change below a path prefix. No thread waits here, and each is woken at
 * most once per registration.
 *
 * <p>A query registers <em>first</em> and reads the state afterwards: the read sees an earlier
 * commit, and a later commit finds the registration.
 *
 * <p>One lock, held for memory only. A commit removes whole buckets under it; the consumer's
 * threads wake the waiters.
 */
public final class StateWatches {
    private final Consumer<Set<Thread>> wake;

    @GuardedBy("this")
    private final TreeMap<String, Set<Thread>> buckets = new TreeMap<>();

    /**
     * @param wake takes woken waiters, which are no longer registered under the prefix that woke
     *     them, and hands them to other threads; called by the thread that applies commands; the
     *     set is its own from then on
     */
    public StateWatches(Consumer<Set<Thread>> wake) {
        this.wake = wake;
    }

    /** Registers the waiter under each prefix; again is the same. */
    public synchronized void register(Collection<String> prefixes, Thread waiter) {
        for (String prefix : prefixes) {
            buckets.computeIfAbsent(prefix, first -> new HashSet<>()).add(waiter);
        }
    }

    public synchronized void deregister(Collection<String> prefixes, Thread waiter) {
        for (String prefix : prefixes) {
            Set<Thread> bucket = buckets.get(prefix);
            if (bucket != null && bucket.remove(waiter) && bucket.isEmpty()) {
                buckets.remove(prefix);
            }
        }
    }

    /** Wakes all queries that watch a prefix of one of the paths. */
    void fire(Collection<String> paths) {
        for (Set<Thread> bucket : touched(paths)) {
            wake.accept(bucket);
        }
    }

    /** Wakes all queries: the state was replaced, or this server may no longer answer from it. */
    public void wakeAll() {
        List<Set<Thread>> all;
        synchronized (this) {
            all = new ArrayList<>(buckets.values());
            buckets.clear();
        }
        all.forEach(wake);
    }

    public synchronized int size() {
        return buckets.size();
    }

    private synchronized List<Set<Thread>> touched(Collection<String> paths) {
        List<Set<Thread>> touched = new ArrayList<>();
        for (String path : paths) {
            String prefix = buckets.floorKey(path);
            while (prefix != null) {
                if (path.startsWith(prefix)) {
                    touched.add(buckets.remove(prefix));
                    prefix = buckets.lowerKey(prefix);
                } else {
                    // The other prefixes of the path are no longer than what the two have in
                    // common.
                    prefix = buckets.floorKey(Strings.commonPrefix(path, prefix));
                }
            }
        }
        return touched;
    }
}
