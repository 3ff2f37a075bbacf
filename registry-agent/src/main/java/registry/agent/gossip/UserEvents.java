package registry.agent.gossip;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Predicate;

/**
 * The last user events that this node has seen, oldest first, each once. One lock, memory only;
 * listeners are called outside it.
 */
public final class UserEvents {
    /** As many as Consul keeps. */
    static final int KEPT = 256;

    @GuardedBy("this")
    private final Deque<UserEvent> events = new ArrayDeque<>();

    private final List<Runnable> listeners = new CopyOnWriteArrayList<>();
    private volatile Predicate<UserEvent> meant = event -> true;

    @GuardedBy("this")
    private long time = 1;

    /** Events that are not {@code wanted} pass by; without this call all are kept. */
    public void keepOnly(Predicate<UserEvent> wanted) {
        meant = wanted;
    }

    /** A number greater than that of every event seen. */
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

    /** Calls the listener at each event; what is returned ends that. */
    public Runnable watch(Runnable listener) {
        listeners.add(listener);
        return () -> listeners.remove(listener);
    }
}
