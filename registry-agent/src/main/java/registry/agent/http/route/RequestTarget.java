package registry.agent.http.route;

import java.util.List;
import java.util.Objects;
import registry.api.ApiException;

/**
 * Resolves the datacenter, namespace, partition and peer that a request selects with parameters or headers. A target
 * that cannot exist here is rejected, because ignoring it would apply the request to other data.
 */
public final class RequestTarget {
    private static final String NAMESPACES = "Namespaces are a Consul Enterprise feature";
    private static final String PARTITIONS = "Partitions are a Consul Enterprise feature";
    private static final List<String> PEERING_PARAMETERS = List.of("peer", "sg", "sameness-group");

    private RequestTarget() {}

    /**
     * Returns the selected datacenter, or an empty string if the request selects none. As in Consul 1.16,
     * {@code datacenter} takes precedence over {@code dc}.
     */
    public static String datacenter(ApiRequest request) {
        String datacenter = request.query().first("datacenter");
        return datacenter.isEmpty() ? request.query().first("dc") : datacenter;
    }

    /**
     * Verifies that the request selects no peer, and no namespace or partition but the default.
     *
     * @param namespaced whether the route's objects belong to a namespace in Consul. If not, the namespace selects
     *     nothing and is not checked.
     * @throws ApiException BAD_REQUEST otherwise
     */
    public static void requireDefaultTenancy(ApiRequest request, boolean namespaced) {
        if (namespaced) {
            requireDefaultParameter(request, "ns", NAMESPACES);
            requireDefaultParameter(request, "authmethod-ns", NAMESPACES);
            requireDefaultHeader(request, "X-Consul-Namespace", NAMESPACES);
        }
        requireDefaultParameter(request, "partition", PARTITIONS);
        requireDefaultHeader(request, "X-Consul-Partition", PARTITIONS);
        for (String name : PEERING_PARAMETERS) {
            if (!request.query().first(name).isEmpty()) {
                throw invalid("query parameter", name, "cluster peering and sameness groups are not supported");
            }
        }
    }

    private static void requireDefaultParameter(ApiRequest request, String name, String reason) {
        if (!isDefault(request.query().first(name))) {
            throw invalid("query parameter", name, reason);
        }
    }

    private static void requireDefaultHeader(ApiRequest request, String name, String reason) {
        if (!isDefault(Objects.requireNonNullElse(request.header(name), ""))) {
            throw invalid("header", name, reason);
        }
    }

    private static boolean isDefault(String value) {
        return value.isEmpty() || value.equals("default");
    }

    private static ApiException invalid(String kind, String name, String reason) {
        return ApiException.badRequest("Bad request: Invalid %s: \"%s\" - %s", kind, name, reason);
    }
}
