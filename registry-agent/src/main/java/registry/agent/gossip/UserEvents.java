package registry.agent.gossip;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Predicate;

/**
 * An in-memory buffer of the most recent user events, oldest first and without duplicates. This
 * class is thread-safe. Listeners are called without holding its lock.
 */
public final class UserEvents {
    /** The buffer size, which matches Consul's. */
    static final int KEPT = 256;

    @GuardedBy("this")
    private final Deque<UserEvent> events = new ArrayDeque<>();

    private final List<Runnable> listeners = new CopyOnWriteArrayList<>();
    private volatile Predicate<UserEvent> meant = event -> true;

    @GuardedBy("this")
    private long time = 1;

    /**
     * Sets the filter for future events. Events that do not match are not stored. By default, all
     * events are stored.
     */
    public void keepOnly(Predicate<UserEvent> wanted) {
        meant = wanted;
    }

    /**
     * Increments the Lamport clock and returns a time greater than that of every event seen so far.
     */
    synchronized long nextTime() {
        return ++time;
    }

    public void add(UserEvent event) {
        boolean wanted = meant.test(event);
        synchronized (this) {
            if (events.stream().anyMatch(known -> known.id().equals(event.id()))) {
                return;
            }
            time = Math.max(time, event.lTime());
            if (!wanted) {
                return;
            }
            events.addLast(event);
            if (events.size() > KEPT) {
                events.removeFirst();
            }
        }
        listeners.forEach(Runnable::run);
    }

    public synchronized List<UserEvent> all() {
        return new ArrayList<>(events);
    }

    /**
     * Registers a listener that is called after each stored event, and returns a callback that
     * unregisters it.
     */
    public Runnable watch(Runnable listener) {
        listeners.add(listener);
        return () -> listeners.remove(listener);
    }
}
