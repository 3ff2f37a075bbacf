package registry.server.catalog;

import registry.server.state.Deterministic;
import registry.server.state.Keys;

/**
 * The keys of the catalog's indexes and watches. Names in keys are case-insensitive. A key that contains a name ends
 * with a terminator, so that the key for {@code web} is not a prefix of the key for {@code web-2}.
 */
@Deterministic
public final class IndexKeys {
    public static final String NODES = "nodes";
    public static final String SERVICES = "services";
    public static final String CHECKS = "checks";

    public static final String HISTORY = "health-history";

    /**
     * The key that stores the most recent index at which any service lost its last instance. Queries for a service
     * without instances report this index.
     */
    public static final String EXTINCTION = "extinction";

    private IndexKeys() {}

    /**
     * Returns the key that marks a node as imported from Consul and still waiting for its agent to register. The import
     * marks only the nodes that have a serfHealth check. If a marked node is absent from gossip, the leader waits for a
     * timeout before it deregisters the node.
     */
    public static String awaited(String node) {
        return "awaited/" + Keys.fold(node) + Keys.END;
    }

    /**
     * Returns the key under which the index of an instance's latest recovery is stored. A recovery is recorded when a
     * critical check changes its status, is removed, or moves to another instance.
     *
     * @param serviceId the instance's ID, or an empty string for the checks of the node itself
     */
    static String recovered(String node, String serviceId) {
        return "recovered/" + Keys.join(Keys.fold(node), Keys.fold(serviceId)) + Keys.END;
    }

    /** Returns the index key of a service, which covers its instances, their nodes, and the checks of both. */
    public static String service(String name) {
        return "service/" + Keys.fold(name) + Keys.END;
    }

    /**
     * Returns the watch key for the instances of a service and their nodes, excluding checks. No index is stored under
     * this key.
     */
    public static String instances(String name) {
        return "instances/" + Keys.fold(name) + Keys.END;
    }

    /** Returns the watch key for a node and its instances. No index is stored under this key. */
    public static String node(String name) {
        return "node/" + Keys.fold(name) + Keys.END;
    }

    /** Returns the watch key for the checks of a node and of its instances. No index is stored under this key. */
    public static String nodeChecks(String name) {
        return "node-checks/" + Keys.fold(name) + Keys.END;
    }

    /** Returns the watch key for the checks bound to a service's instances. No index is stored under this key. */
    public static String serviceChecks(String name) {
        return "service-checks/" + Keys.fold(name) + Keys.END;
    }
}
