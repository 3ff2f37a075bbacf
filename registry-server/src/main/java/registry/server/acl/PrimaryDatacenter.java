package registry.server.acl;

import java.util.function.Supplier;
import registry.api.ApiException;
import registry.rpc.Datacenters;
import registry.rpc.ServerClient;

/**
 * The datacenter from which this datacenter replicates tokens, policies and roles.
 *
 * @param secret supplies the secret of the replication token, or an empty string if none is set
 */
public record PrimaryDatacenter(String name, Datacenters datacenters, Supplier<String> secret) {
    /**
     * Returns a client for the servers of the primary datacenter.
     *
     * @throws ApiException of kind {@code UNREACHABLE} if none of its servers has been discovered
     */
    ServerClient servers() {
        try {
            return datacenters.in(name);
        } catch (ApiException e) {
            throw new ApiException(ApiException.Kind.UNREACHABLE, e.text(), e);
        }
    }
}
