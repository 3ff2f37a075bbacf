package registry.agent.watch;

import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Persistent storage for the state of event and health watches, so that an agent restart repeats no event or
 * notification.
 */
public interface WatchStore {
    /** Returns the stored state of a watch, or null if there is none. */
    @Nullable
    String seen(String watch);

    /** Stores the state of a watch. It does not wait for a disk that hangs. */
    void saveSeen(String watch, String seen);

    /** Deletes the state of all watches except the given ones. */
    void keepWatches(Set<String> watches);
}
