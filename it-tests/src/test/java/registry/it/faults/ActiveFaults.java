package registry.it.faults;

import java.util.Collection;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import registry.it.fixture.Node;

/**
 * The set of nodes that an injected fault currently affects. Workloads use it to distinguish expected failures from
 * violations. This class is thread-safe.
 */
public final class ActiveFaults {
    private final Set<String> affectedNodes = ConcurrentHashMap.newKeySet();
    private volatile long faultFreeSinceNanos = System.nanoTime();
    private volatile boolean faultFree = true;

    /**
     * Records that a fault has started on the given nodes. Until {@link #clear} is called, workloads must tolerate
     * missing responses.
     */
    public void begin(Collection<Node> nodes) {
        faultFree = false;
        nodes.forEach(node -> affectedNodes.add(node.name()));
    }

    /** Records that all nodes have recovered. */
    public void clear() {
        affectedNodes.clear();
        faultFreeSinceNanos = System.nanoTime();
        faultFree = true;
    }

    boolean isAffected(String node) {
        return affectedNodes.contains(node);
    }

    boolean isFaultFree() {
        return faultFree;
    }

    /** Returns the {@link System#nanoTime} at which the cluster recovered from the last fault. */
    long faultFreeSinceNanos() {
        return faultFreeSinceNanos;
    }
}
