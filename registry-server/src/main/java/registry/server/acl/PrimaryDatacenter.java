package registry.server.acl;

import java.util.function.Supplier;
import registry.api.ApiException;
import registry.rpc.Datacenters;
import registry.rpc.ServerClient;

/**
 * The datacenter whose tokens, policies and roles count here too.
 *
 * @param secret of the token that may read them; empty while there is none
 */
public record PrimaryDatacenter(String name, Datacenters datacenters, Supplier<String> secret) {
    /**
     * @throws ApiException UNREACHABLE while none of its servers was found
     */
    ServerClient servers() {
        try {
            return datacenters.in(name);
        } catch (ApiException e) {
            throw new ApiException(ApiException.Kind.UNREACHABLE, e.text(), e);
        }
    }
}
