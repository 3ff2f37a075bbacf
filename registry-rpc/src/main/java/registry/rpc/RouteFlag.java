package registry.rpc;

/**
 * A flag on a route that tells the agent's HTTP API or a server how to treat the route's requests. The flags control
 * behavior that many routes share, such as body limits and ACL filtering.
 */
public enum RouteFlag {
    /**
     * The agent rejects a {@code ?ns} parameter or an {@code X-Consul-Namespace} header with any value other than
     * {@code default}, because namespaces are not supported.
     */
    NAMESPACED,
    /** The agent rejects the request if {@code ?dc} names another datacenter. */
    DATACENTER,
    /**
     * If {@code ?dc} names another datacenter, the agent skips its own ACL check and leaves the check to that
     * datacenter's servers.
     */
    FORWARDED,
    /** A datacenter in the request body takes precedence over {@code ?dc}. */
    BODY_DATACENTER,
    /**
     * The path ends in a service name. If the token may not read the service, the response must not reveal whether it
     * exists.
     */
    OF_SERVICE,
    /**
     * The path ends in a node name. If the token may not read that node, the response must not reveal whether the node
     * exists.
     */
    OF_NODE,
    /** The handler sees all rows, not only those that the caller's token may read. */
    UNFILTERED,
    /** The write ignores the request's token, even an unknown one. Its caller is anonymous. */
    ANONYMOUS,
    /** The body is a KV value, limited by {@code kv_max_value_size}. */
    VALUE_BODY,
    /** The body is a transaction, limited by {@code txn_max_req_len}. */
    TXN_BODY,
    /** The route is a query that takes its arguments in the body. Other queries reject a body. */
    QUERY_BODY,
    /** The body may be too large for memory, so the handler streams it. */
    UPLOAD,
    /**
     * The route reads the replicated state. For a request without a body, a server first tries to respond on the thread
     * that parsed the headers. Avoiding the handoff to another thread saves a third of the CPU time.
     */
    READ,
    /**
     * The query reads the catalog, health data or prepared queries. {@code discovery_max_stale} applies, and the
     * response has the header {@code X-Consul-Effective-Consistency}.
     */
    DISCOVERY,
    /** The response has node or service addresses, which {@code translate_wan_addrs} rewrites. */
    ADDRESSES,
    /** The response can differ between calls even if the state has not changed, so agents do not cache it. */
    UNCACHEABLE,
    /**
     * The write acts on Raft itself, so the state machine cannot deduplicate it. It gets no {@link RequestId} and is
     * therefore never repeated on a new leader.
     */
    RAFT_OPERATION,
    /** The agent has its own HTTP handler for this route and does not simply forward it. */
    AGENT_HANDLER,
    /**
     * The route may keep a request open on the agent, either for a blocking query ({@code ?index} or {@code ?hash}) or
     * to stream the log.
     */
    WAITS,
    /** The route has {@link #READ} or {@link #WAITS}, but does not support blocking queries. */
    NEVER_BLOCKS,
    /** The route's blocking queries use {@code ?hash} instead of {@code ?index}. */
    BLOCKS_ON_HASH,
    /** The route takes check results. Small ones never wait behind other writes. */
    CHECK_UPDATE,
    /** The write renews a session. It never waits for the disk: it has its own queue, and its outcome is not stored. */
    RENEWAL,
    /**
     * The write shuts the agent down. The shutdown waits for the handler's thread, so that thread must also send the
     * response.
     */
    STOPS_AGENT,

    /** The route may be called very frequently, so it bypasses Javalin to reduce overhead. */
    FREQUENT
}
