package registry.it.histories;

/** The kind of address that an agent has in {@code retry_join}. {@link Hosts#configureJoin} sets each one up. */
enum JoinRoute {
    ADVERTISED_ADDRESS,
    SECOND_INTERFACE,

    /** A host name for each server, with its advertised address and another one. The agent tries either one first. */
    NAME_WITH_TWO_ADDRESSES,

    /** A host name for each server, with two addresses of its second interface. */
    NAME_WITH_TWO_OTHER_ADDRESSES,

    /** An HAProxy on another host, which balances connections over the servers. */
    TCP_PROXY
}
