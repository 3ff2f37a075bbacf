package registry.agent.local;

/** An observer of anti-entropy. Its methods run on the anti-entropy loop and must not block. */
public interface SyncListener {
    /**
     * Called once, when a full sync has first ended with the node in the catalog. The servers have then also accepted
     * or rejected each local service.
     */
    default void onNodeSynced() {}

    /** Called whenever the servers reject the node, for example for lack of an agent token. */
    default void onNodeRejected() {}

    /** Called whenever the servers have accepted the registration of a service. */
    default void onServiceSynced(String serviceId) {}
}
