package registry.rpc;

/** The consistency mode of a query, as in Consul 1.9.8. The ordinal is part of the wire format. */
public enum Consistency {
    /** The leader serves the query, provided that it has recently heard from a quorum. */
    DEFAULT,
    /** The leader first confirms its leadership with a quorum, which makes the query linearizable. */
    CONSISTENT,
    /** Any server may serve the query. The response reports the age of that server's state. */
    STALE
}
