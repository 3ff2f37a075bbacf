package registry.agent.gossip.event;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Predicate;

/**
 * An in-memory buffer of the most recent user events, oldest first and without duplicates. This class is thread-safe.
 * Listeners are called without holding its lock.
 */
public final class UserEvents {
    /** The maximum number of events that are kept, as in Consul. */
    static final int MAX_EVENTS = 256;

    @GuardedBy("this")
    private final Deque<UserEvent> events = new ArrayDeque<>();

    private final List<Runnable> listeners = new CopyOnWriteArrayList<>();
    private volatile Predicate<UserEvent> filter = event -> true;

    @GuardedBy("this")
    private long lamportTime = 1;

    /**
     * Sets the filter for future events. Events that do not match are not stored. By default, all events are stored.
     */
    public void setFilter(Predicate<UserEvent> newFilter) {
        filter = newFilter;
    }

    /** Increments the Lamport clock and returns a time greater than that of every event seen so far. */
    public synchronized long nextTime() {
        return ++lamportTime;
    }

    public void add(UserEvent event) {
        boolean matches = filter.test(event);
        synchronized (this) {
            if (events.stream().anyMatch(known -> known.id().equals(event.id()))) {
                return;
            }
            lamportTime = Math.max(lamportTime, event.lTime());
            if (!matches) {
                return;
            }
            events.addLast(event);
            if (events.size() > MAX_EVENTS) {
                events.removeFirst();
            }
        }
        listeners.forEach(Runnable::run);
    }

    public synchronized List<UserEvent> all() {
        return new ArrayList<>(events);
    }

    /** Registers a listener that is called after each stored event, and returns a callback that unregisters it. */
    public Runnable watch(Runnable listener) {
        listeners.add(listener);
        return () -> listeners.remove(listener);
    }
}
