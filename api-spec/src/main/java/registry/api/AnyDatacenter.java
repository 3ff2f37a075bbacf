package registry.api;

/**
 * The format of queries with {@code ?dc=any}, which fail over between datacenters. The low six bits of a response's
 * index are a code that identifies the datacenter, so that a failover always changes the index. Indexes with different
 * codes cannot be compared.
 */
public final class AnyDatacenter {
    /** The datacenter name that requests failover. */
    public static final String NAME = "any";

    private static final int CODE_BITS = 6;

    /** The highest code of a remote datacenter. The local datacenter has the code 0. */
    public static final int MAX_CODE = (1 << CODE_BITS) - 1;

    private AnyDatacenter() {}

    /** Returns the index of a response from the datacenter with the given code. */
    public static long index(long raftIndex, int code) {
        return raftIndex << CODE_BITS | code;
    }

    /** Returns the code of the datacenter that a response's index belongs to. */
    public static int code(long index) {
        return (int) (index & MAX_CODE);
    }

    /** Returns the datacenter's own Raft index, given the index of a response. */
    public static long raftIndex(long index) {
        return index >> CODE_BITS;
    }
}
