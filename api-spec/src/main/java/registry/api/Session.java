package registry.api;

import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * A session, which can hold locks until it is invalidated.
 *
 * @param lockDelay how long the session's locks remain unavailable after it is invalidated, in nanoseconds
 * @param behavior what happens to the locked keys on invalidation: {@link #RELEASE} or {@link #DELETE}
 * @param ttl the TTL as the client wrote it. The session does not expire if the TTL is empty or zero.
 * @param nodeChecks the IDs of the node checks that invalidate the session when they become critical or are removed
 */
public record Session(
        String id,
        String name,
        String node,
        long lockDelay,
        String behavior,
        String ttl,
        List<String> nodeChecks,
        @Nullable List<ServiceCheck> serviceChecks,
        long createIndex,
        long modifyIndex) {
    public static final String RELEASE = "release";
    public static final String DELETE = "delete";

    /** A reference to a check of a service instance. */
    public record ServiceCheck(String id, String namespace) {}

    public Session {
        nodeChecks = nodeChecks == null ? List.of() : List.copyOf(nodeChecks);
        serviceChecks = serviceChecks == null ? null : List.copyOf(serviceChecks);
    }

    public Session withIndexes(long created, long modified) {
        return new Session(id, name, node, lockDelay, behavior, ttl, nodeChecks, serviceChecks, created, modified);
    }
}
