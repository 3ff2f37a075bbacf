package registry.it.zshared;

import java.util.Map;
import org.jspecify.annotations.Nullable;
import registry.it.fixture.Cluster;
import registry.it.fixture.Node;

/**
 * A cluster of three servers and two clients with encrypted gossip, shared by the tests in this JVM. A test may kill,
 * freeze and partition nodes. It must use unique names for the services and keys that it writes.
 */
final class SharedCluster {
    private static final int SIZE = 5;

    private static @Nullable Cluster cluster;

    private SharedCluster() {}

    /**
     * Returns the cluster, which is started on the first call. Removes network faults, resumes paused nodes and
     * restarts stopped ones. Blocks until all nodes are ready and see each other.
     */
    static synchronized Cluster healthy() {
        Cluster shared = cluster;
        if (shared == null) {
            shared = Cluster.of(3)
                    .clients(2)
                    .with("encrypt", Cluster.GOSSIP_KEY)
                    .with("telemetry", Map.of("prometheus_retention_time", "1h"))
                    .start();
            Runtime.getRuntime().addShutdownHook(new Thread(shared::close));
            cluster = shared;
        }
        if (shared.hasNetwork()) {
            shared.heal();
        }
        shared.nodes().stream().filter(node -> node.agent().isAlive()).forEach(Node::resume);
        shared.restart(
                shared.nodes().stream().filter(node -> !node.agent().isAlive()).toList());
        shared.awaitMembers(SIZE);
        shared.nodes().forEach(node -> node.agent().awaitReady());
        return shared;
    }
}
