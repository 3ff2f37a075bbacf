package registry.rpc;

import java.util.List;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;

/**
 * The remote datacenters that a server can send requests to. The default methods behave as if there were no remote
 * datacenters.
 */
public interface Datacenters {
    Datacenters NONE = new Datacenters() {};

    /**
     * Returns a client for the servers of a datacenter.
     *
     * @throws ApiException if the datacenter is unknown
     */
    default RetryingServerClient in(String datacenter) {
        throw ApiException.noPathToDatacenter();
    }

    /** Returns the error that explains why {@link #names} may be incomplete, or null if the list is complete. */
    default @Nullable ApiException discoveryError() {
        return null;
    }

    /** Returns the names of the remote datacenters, nearest first. */
    default List<String> names() {
        return List.of();
    }
}
