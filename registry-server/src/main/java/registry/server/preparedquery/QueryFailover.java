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
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.api.PreparedQuery.Failover;
import registry.api.json.Json;
import registry.rpc.ApiResponse;
import registry.rpc.Datacenters;
import registry.rpc.RpcRoute;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;

/**
 * A server that executes a prepared query in other datacenters, one after the other, when this one
 * has no instance.
 *
 * @param serverClient this server, which answers everything else alone
 * @param names of the other datacenters, the nearest first
 * @param servers those of one of them
 * @param missing as {@link Datacenters#discoveryError}
 */
public record QueryFailover(
        ServerClient serverClient,
        Supplier<List<String>> names,
        Function<String, ServerClient> servers,
        Supplier<@Nullable ApiException> missing)
        implements ServerClient.Forwarding {
    @Override
    public ApiResponse call(ServerRequest request) throws InterruptedException {
        if (request.route() != QueryEndpoint.EXECUTE) {
            return serverClient.call(request);
        }
        ApiResponse own = serverClient.call(asked(request, QueryEndpoint.EXECUTE, request.name()));
        return showsQuery(own) ? elsewhere(request, own) : own;
    }

    /** Whether there are no instances; the query comes first then. */
    private static boolean showsQuery(ApiResponse reply) {
        int begin = Math.min(reply.body().length, "{    'Query'".length() + 1);
        return new String(reply.body(), 0, begin, StandardCharsets.UTF_8).contains("\"Query\"");
    }

    /** The parameters of an execution, and one that asks for what another datacenter needs. */
    private static ServerRequest asked(ServerRequest request, RpcRoute route, String name) {
        var params = new TreeMap<>(request.params());
        params.put(QueryEndpoint.FAILOVER, List.of(""));
        return request.derive(route, name, params);
    }

    /** The nearest ones first, then those that are listed. */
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
     * Executes it in one datacenter after the other, until one has an instance.
     *
     * @param own the answer of this one, with the query
     * @throws ApiException when none has, and one could not be asked: it may have
     */
    private ApiResponse elsewhere(ServerRequest wanted, ApiResponse own)
            throws InterruptedException {
        var answer = (ObjectNode) Json.tree(own.body());
        JsonNode dns = answer.path("DNS");
        byte[] query = Json.write(answer.path("Query"));
        ServerRequest run = asked(wanted, QueryEndpoint.EXECUTE_REMOTE, "").withBody(query);
        Failover failover =
                Json.read(Json.write(answer.path("Query").path("Failover")), Failover.class);
        List<String> known = names.get();
        Set<String> targets = targets(failover, known);
        boolean wantsMore = failover.nearestN() > known.size() || !known.containsAll(targets);
        ApiException lost = wantsMore ? missing.get() : null;
        // Unknown names do not count.
        targets.retainAll(known);
        int failovers = 0;
        for (String datacenter : targets) {
            failovers++;
            try {
                answer = (ObjectNode) Json.tree(servers.apply(datacenter).call(run).body());
            } catch (ApiException e) {
                lost = e;
                continue;
            }
            if (!answer.path("Nodes").isEmpty()) {
                lost = null;
                break;
            }
        }
        if (lost != null) {
            throw lost;
        }
        answer.remove("Query");
        answer.set("DNS", dns);
        answer.put("Failovers", failovers);
        boolean pretty = wanted.pretty();
        return own.withBody(pretty ? Json.writePretty(answer) : Json.write(answer));
    }
}
