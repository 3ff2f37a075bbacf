package registry.it.cluster;

import java.util.Collection;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import registry.it.Node;

/**
 * The set of nodes that an injected fault currently affects. Workloads use it to distinguish
 * expected failures from violations. This class is thread-safe.
 */
final class ActiveFaults {
    private final Set<String> troubled = ConcurrentHashMap.newKeySet();
    private volatile long calmSince = System.nanoTime();
    private volatile boolean calm = true;

    /**
     * Records the start of a fault on these nodes. Workloads must not expect responses from all
     * nodes until {@link #clear} is called.
     */
    void trouble(Collection<Node> nodes) {
        calm = false;
        nodes.forEach(node -> troubled.add(node.name()));
    }

    /** Records that all nodes have recovered. */
    void calm() {
        troubled.clear();
        calmSince = System.nanoTime();
        calm = true;
    }

    boolean isTroubled(String node) {
        return troubled.contains(node);
    }

    boolean isCalm() {
        return calm;
    }

    /** Returns the {@link System#nanoTime} at which the cluster recovered from the last fault. */
    long calmSince() {
        return calmSince;
    }
}
