package registry.rpc;

/** What is special about a route of the HTTP API, beside its handler. */
public enum RouteFlag {
    /** {@code ?ns} and {@code X-Consul-Namespace} are refused: there is one namespace. */
    NAMESPACED,
    /** {@code ?dc} has to be that of the agent. */
    DATACENTER,
    /** Another {@code ?dc} is answered by its servers, which check the token themselves. */
    FORWARDED,
    /** Its body names the datacenter, not {@code ?dc}. */
    BODY_DATACENTER,
    /** The name behind its path is a service's: who may not see it can't tell if it exists. */
    OF_SERVICE,
    /** The same for a node. */
    OF_NODE,
    /** Its answer is made of all rows, and not of those that the caller may see. */
    WHOLE,
    /** The body is a value of the key-value store, with that limit. */
    VALUE_BODY,
    /** The body is a transaction, with that limit. */
    TXN_BODY,
    /** The body may be too large for memory: the handler reads it as it comes. */
    UPLOAD,
    /**
     * The servers answer it, after a change if {@code ?index} is given. A server first looks for
     * the answer in memory, on the thread that has read the head. That saves a third of the CPU.
     */
    READ,
    /**
     * It reads the catalogue: {@code discovery_max_stale} counts, and the answer says how
     * consistent it is.
     */
    DISCOVERY,
    /** It may last: {@code ?index} or {@code ?hash} hold it until something changes. */
    WAITS,
    /** It comes thousands of times a second. */
    FREQUENT
}
