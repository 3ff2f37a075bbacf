package registry.agent.http.local;

import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import registry.agent.http.route.Need;
import registry.agent.http.route.Request;
import registry.agent.http.route.RouteTable;
import registry.api.ApiException;
import registry.server.acl.policy.Resource;
import registry.rpc.Answer;
import registry.rpc.Trait;

/**
 * What clients of Consul ask for and a registry does not have: a service mesh, network coordinates,
 * a profiler. Source: Consul 1.9.8.
 */
record UnsupportedRoutes(boolean debug) {
    private static final String ACL_DISABLED = "ACL support disabled";

    /** As of a Consul with {@code disable_coordinates}. */
    private static final Answer NO_COORDINATES = Answer.text(401, "Coordinate support disabled");

    void addTo(RouteTable.Builder table) {
        RouteTable.Builder open = table.with(Need.NOTHING);
        for (String method : List.of("GET", "PUT", "POST", "DELETE")) {
            open.add(method, "/v1/connect/", request -> noMesh());
            open.add(method, "/v1/agent/connect/", UnsupportedRoutes::agentMesh);
        }
        open.add("GET", "/v1/peerings", request -> Answer.json(request, List.of()));
        open.add("GET", "/v1/config/", UnsupportedRoutes::configEntries);
        open.add("GET", "/v1/coordinate/", request -> NO_COORDINATES);
        open.add("PUT", "/v1/coordinate/", request -> NO_COORDINATES);
        table.with(Need.NOTHING, Trait.NAMESPACED, Trait.DATACENTER)
                .add(
                        "GET",
                        "/v1/catalog/gateway-services/",
                        request -> Answer.json(request, null).with("X-Consul-Index", "1"));
        table.with(Need.read(Resource.OPERATOR)).add("GET", "/debug/pprof/", request -> profile());
    }

    private static Answer noMesh() {
        return Answer.text(500, "Connect must be enabled in order to use this endpoint");
    }

    private static Answer agentMesh(Request request) {
        if (request.rest().equals("authorize")) {
            throw ApiException.badRequest("Bad request: Target service must be specified");
        }
        return noMesh();
    }

    private static Answer configEntries(Request request) {
        int slash = request.rest().indexOf('/');
        if (slash < 0) {
            return Answer.json(request, List.of()).with("X-Consul-Index", "1");
        }
        return Answer.text(
                404,
                "Config entry not found for \"%s\" / \"%s\""
                        .formatted(
                                request.rest().substring(0, slash),
                                request.rest().substring(slash + 1)));
    }

    /** The stacks of all threads, whichever profile was requested: a JVM has no Go profiles. */
    private Answer profile() {
        return debug ? Answer.text(200, stacks()) : Answer.text(401, ACL_DISABLED);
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
