package registry.rpc;

/** How fresh an answer has to be. Source: Consul 1.9.8. */
public enum Consistency {
    /** The leader's state, while a quorum answers it. */
    DEFAULT,
    /** The leader proves its leadership to a quorum first: linearizable. */
    CONSISTENT,
    /** The state of any server, with its age. */
    STALE
}
