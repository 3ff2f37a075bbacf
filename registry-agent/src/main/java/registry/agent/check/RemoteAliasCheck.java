package registry.agent.check;

import com.fasterxml.jackson.databind.JsonNode;
import java.time.Duration;
import java.util.List;
import registry.api.ApiException;
import registry.api.HealthCheck;
import registry.api.json.Json;
import registry.rpc.ApiResponse;
import registry.rpc.RpcRoute;
import registry.rpc.ServerRequest;
import registry.server.catalog.CatalogEndpoint;
import registry.server.health.HealthEndpoint;

/**
 * An alias check for another node or for a service on it. Each run is a blocking query that returns
 * when the checks of that node change or the wait time expires.
 */
final class RemoteAliasCheck implements Check {
    private static final Duration MAX_WAIT = Duration.ofMinutes(5);

    private long index;

    @Override
    public CheckResult run(Context context) throws InterruptedException {
        try {
            ApiResponse reply = query(context, HealthEndpoint.NODE, index);
            index = reply.index() < index ? 0 : reply.index();
            return evaluate(context, reply);
        } catch (ApiException e) {
            index = 0;
            return CheckResult.critical("Failure checking aliased node or service: " + e.text());
        }
    }

    private static CheckResult evaluate(Context context, ApiResponse reply)
            throws InterruptedException {
        String service = context.definition().aliasService();
        List<HealthCheck> checks = List.of(Json.read(reply.body(), HealthCheck[].class));
        boolean exists =
                checks.stream().anyMatch(check -> check.serviceId().equalsIgnoreCase(service))
                        || !service.isEmpty() && isRegistered(context, service);
        // The servers have already removed the checks that the token may not read.
        return AliasCheck.evaluate(
                context.definition().aliasNode(), service, checks, exists, _ -> true);
    }

    private static boolean isRegistered(Context context, String service)
            throws InterruptedException {
        JsonNode services =
                Json.tree(query(context, CatalogEndpoint.NODE_SERVICES, 0).body()).path("Services");
        for (JsonNode candidate : services) {
            if (candidate.path("ID").asText().equalsIgnoreCase(service)) {
                return true;
            }
        }
        return false;
    }

    private static ApiResponse query(Context context, RpcRoute route, long minIndex)
            throws InterruptedException {
        return context.servers()
                .call(
                        ServerRequest.of(route, context.definition().aliasNode())
                                .waiting(minIndex, MAX_WAIT));
    }
}
