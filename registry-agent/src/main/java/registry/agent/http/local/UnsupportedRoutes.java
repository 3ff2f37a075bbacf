package registry.agent.http.local;

import java.util.List;
import java.util.Map;
import java.util.function.BooleanSupplier;
import java.util.stream.Collectors;
import registry.agent.http.route.ApiRequest;
import registry.agent.http.route.RequiredPermission;
import registry.agent.http.route.RouteTable;
import registry.api.ApiException;
import registry.common.acl.Resource;
import registry.rpc.ApiResponse;

/**
 * Stub endpoints for Consul features that clients call but that are not supported: the service mesh, writes of
 * configuration entries, and profiling. The responses are modeled on Consul 1.9.8.
 */
record UnsupportedRoutes(BooleanSupplier debug) {
    private static final String ACL_DISABLED = "ACL support disabled";

    void addTo(RouteTable.Builder table) {
        RouteTable.Builder open = table.with(RequiredPermission.NONE);
        for (String method : List.of("GET", "PUT", "POST", "DELETE")) {
            open.add(method, "/v1/connect/", request -> noMesh());
            open.add(method, "/v1/agent/connect/", UnsupportedRoutes::agentMesh);
        }
        open.add("PUT", "/v1/config", UnsupportedRoutes::writeConfigEntry);
        open.add("DELETE", "/v1/config/", UnsupportedRoutes::writeConfigEntry);
        table.with(RequiredPermission.read(Resource.OPERATOR)).add("GET", "/debug/pprof/", request -> profile());
    }

    private static ApiResponse noMesh() {
        return ApiResponse.text(500, "Connect must be enabled in order to use this endpoint");
    }

    private static ApiResponse agentMesh(ApiRequest request) {
        if (request.rest().equals("authorize")) {
            throw ApiException.badRequest("Bad request: Target service must be specified");
        }
        return noMesh();
    }

    private static ApiResponse writeConfigEntry(ApiRequest request) {
        return ApiResponse.text(400, "Config entries are not supported, because there is no service mesh");
    }

    /**
     * Returns a thread dump for any requested profile, because the JVM has no Go profiles. Responds with status 401
     * unless {@code enable_debug} is set.
     */
    private ApiResponse profile() {
        return debug.getAsBoolean() ? ApiResponse.text(200, stacks()) : ApiResponse.text(401, ACL_DISABLED);
    }

    private static String stacks() {
        return Thread.getAllStackTraces().entrySet().stream()
                .map(UnsupportedRoutes::stack)
                .collect(Collectors.joining("\n"));
    }

    private static String stack(Map.Entry<Thread, StackTraceElement[]> entry) {
        var out = new StringBuilder(entry.getKey().getName()).append('\n');
        for (StackTraceElement frame : entry.getValue()) {
            out.append("    ").append(frame).append('\n');
        }
        return out.toString();
    }
}
