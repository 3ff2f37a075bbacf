package registry.server.preparedquery;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.nio.charset.StandardCharsets;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.ApiException;
import registry.api.PreparedQuery.Failover;
import registry.api.json.Json;
import registry.common.limit.DecodingMemory;
import registry.rpc.ApiResponse;
import registry.rpc.RpcRoute;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;

/**
 * A server client that executes a prepared query in other datacenters, one at a time, when the
 * local datacenter has no matching instance.
 *
 * @param serverClient the client for the local server, which receives every request first
 * @param names supplies the names of the other datacenters, nearest first
 * @param servers returns the client for a datacenter
 */
public record QueryFailover(
        ServerClient serverClient,
        Supplier<List<String>> names,
        Function<String, ServerClient> servers)
        implements ServerClient.Forwarding {
    private static final Logger log = LoggerFactory.getLogger(QueryFailover.class);

    @Override
    public ApiResponse call(ServerRequest request) throws InterruptedException {
        if (request.route() != QueryEndpoint.EXECUTE) {
            return serverClient.call(request);
        }
        ApiResponse localResponse =
                serverClient.call(
                        withFailoverParam(request, QueryEndpoint.EXECUTE, request.name()));
        return containsQuery(localResponse) ? failOver(request, localResponse) : localResponse;
    }

    /**
     * Returns whether the response starts with the query definition. The endpoint includes the
     * definition only if it found no instance.
     */
    private static boolean containsQuery(ApiResponse reply) {
        int prefixLength = Math.min(reply.body().length, "{    'Query'".length() + 1);
        return new String(reply.body(), 0, prefixLength, StandardCharsets.UTF_8)
                .contains("\"Query\"");
    }

    /**
     * Returns a copy of the request with the given route and name, and with the {@link
     * QueryEndpoint#FAILOVER} parameter added.
     */
    private static ServerRequest withFailoverParam(
            ServerRequest request, RpcRoute route, String name) {
        var params = new TreeMap<>(request.params());
        params.put(QueryEndpoint.FAILOVER, List.of(""));
        return request.derive(route, name, params);
    }

    /**
     * Returns the datacenters to try, in order: the nearest ones, up to {@code NearestN}, followed
     * by those listed explicitly.
     */
    private static Set<String> targets(Failover failover, List<String> known) {
        Set<String> targets =
                new LinkedHashSet<>(known.subList(0, Math.min(failover.nearestN(), known.size())));
        if (failover.datacenters() != null) {
            targets.addAll(failover.datacenters());
        }
        if (failover.targets() != null) {
            failover.targets().forEach(target -> targets.add(target.datacenter()));
        }
        return targets;
    }

    /**
     * Executes the query in each target datacenter until one returns an instance. As in Consul, a
     * datacenter that cannot be queried is skipped.
     *
     * @param localResponse the response of this datacenter, which contains the query definition
     */
    private ApiResponse failOver(ServerRequest request, ApiResponse localResponse)
            throws InterruptedException {
        var result = (ObjectNode) DecodingMemory.tree(localResponse.body());
        JsonNode dns = result.path("DNS");
        byte[] query = Json.write(result.path("Query"));
        ServerRequest remoteRequest =
                withFailoverParam(request, QueryEndpoint.EXECUTE_REMOTE, "").withBody(query);
        Failover failover =
                Json.read(Json.write(result.path("Query").path("Failover")), Failover.class);
        List<String> known = names.get();
        Set<String> targets = targets(failover, known);
        // Unknown datacenters are skipped and do not count as failovers.
        targets.retainAll(known);
        int failovers = 0;
        for (String datacenter : targets) {
            failovers++;
            try {
                result =
                        (ObjectNode)
                                DecodingMemory.tree(
                                        servers.apply(datacenter).call(remoteRequest).body());
            } catch (ApiException e) {
                log.debug(
                        "failed to execute prepared query in another datacenter: datacenter={} error=\"{}\"",
                        datacenter,
                        e.text());
                continue;
            }
            if (!result.path("Nodes").isEmpty()) {
                break;
            }
        }

        result.remove("Query");
        result.set("DNS", dns);
        result.put("Failovers", failovers);
        boolean pretty = request.pretty();
        return localResponse.withBody(pretty ? Json.writePretty(result) : Json.write(result));
    }
}
