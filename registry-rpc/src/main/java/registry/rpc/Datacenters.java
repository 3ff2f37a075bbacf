package registry.rpc;

import java.util.List;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;

/** The other datacenters that a server can ask; none by default. */
public interface Datacenters {
    Datacenters NONE = new Datacenters() {};

    /**
     * Sends requests to the servers of a datacenter.
     *
     * @throws ApiException REFUSED when none of that name is known
     */
    default RetryingServerClient in(String datacenter) {
        throw ApiException.noPathToDatacenter();
    }

    /** Why there may be others than {@link #names}; null when all were found. */
    default @Nullable ApiException missing() {
        return null;
    }

    /** The nearest first. */
    default List<String> names() {
        return List.of();
    }
}
