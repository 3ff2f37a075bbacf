package registry.server.preparedquery;

import java.time.Duration;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.ApiException;
import registry.api.PreparedQuery;
import registry.api.PreparedQuery.Failover;
import registry.api.json.Json;
import registry.common.limit.DecodingMemory;
import registry.common.limit.LogRateLimiter;
import registry.rpc.ApiResponse;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import tools.jackson.core.JsonParser;
import tools.jackson.core.filter.FilteringParserDelegate;
import tools.jackson.core.filter.JsonPointerBasedFilter;
import tools.jackson.core.filter.TokenFilter;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * A server client that executes a prepared query in other datacenters, one at a time, when the local datacenter has no
 * matching instance. The other datacenters receive the query's stored token, or the caller's if the query has none.
 *
 * @param serverClient the client for the local server, which receives every request first
 * @param queries looks up a query by ID or name in this process, so that no response has to carry its token. Returns
 *     null if there is no such query.
 * @param names supplies the names of the other datacenters, nearest first
 * @param servers returns the client for a datacenter
 */
public record QueryFailover(
        ServerClient serverClient,
        Function<String, @Nullable PreparedQuery> queries,
        Supplier<List<String>> names,
        Function<String, ServerClient> servers)
        implements ServerClient.Forwarding {
    private static final Logger log = LoggerFactory.getLogger(QueryFailover.class);
    private static final LogRateLimiter WARNINGS = new LogRateLimiter(Duration.ofMinutes(1));

    @Override
    public ApiResponse call(ServerRequest request) throws InterruptedException {
        ApiResponse localResponse = serverClient.call(request);
        if (request.route() != QueryEndpoint.EXECUTE || hasInstance(localResponse)) {
            return localResponse;
        }
        PreparedQuery query = queries.apply(request.name());
        return query == null ? localResponse : failOver(request, query, localResponse);
    }

    /** Returns whether a response lists an instance, without parsing all of it. */
    private static boolean hasInstance(ApiResponse response) {
        if (response.content() != null) {
            return true; // Only large responses are streamed.
        }
        try (JsonParser firstInstance = new FilteringParserDelegate(
                Json.mapper().createParser(response.body()),
                new JsonPointerBasedFilter("/Nodes/0"),
                TokenFilter.Inclusion.ONLY_INCLUDE_ALL,
                false)) {
            return firstInstance.nextToken() != null;
        }
    }

    /**
     * Returns the datacenters to try, in order: the nearest ones, up to {@code NearestN}, followed by those listed
     * explicitly.
     */
    private static Set<String> targets(Failover failover, List<String> known) {
        Set<String> targets = new LinkedHashSet<>(known.subList(0, Math.min(failover.nearestN(), known.size())));
        if (failover.datacenters() != null) {
            targets.addAll(failover.datacenters());
        }
        if (failover.targets() != null) {
            failover.targets().forEach(target -> targets.add(target.datacenter()));
        }
        return targets;
    }

    /**
     * Executes the query in each target datacenter until one returns an instance. As in Consul, a datacenter that
     * cannot be queried is skipped.
     */
    private ApiResponse failOver(ServerRequest request, PreparedQuery query, ApiResponse localResponse)
            throws InterruptedException {
        var result = (ObjectNode) DecodingMemory.tree(localResponse.body());
        JsonNode dns = result.path("DNS");
        ServerRequest remoteRequest = request.derive(QueryEndpoint.EXECUTE_REMOTE, "", request.params())
                .withBody(Json.write(query.service()))
                .withToken(query.token().isEmpty() ? request.token() : query.token());
        List<String> known = names.get();
        Set<String> targets = targets(query.service().failover(), known);
        // Unknown datacenters are skipped and do not count as failovers.
        targets.retainAll(known);
        int failovers = 0;
        for (String datacenter : targets) {
            failovers++;
            try {
                result = (ObjectNode) DecodingMemory.tree(
                        servers.apply(datacenter).call(remoteRequest).body());
            } catch (ApiException e) {
                if (WARNINGS.tryAcquire(datacenter)) {
                    log.warn(
                            "failed to execute prepared query in another datacenter: datacenter={} error=\"{}\"",
                            datacenter,
                            e.text());
                }
                continue;
            }
            if (!result.path("Nodes").isEmpty()) {
                break;
            }
        }

        result.set("DNS", dns);
        result.put("Failovers", failovers);
        boolean pretty = request.pretty();
        return localResponse.withBody(pretty ? Json.writePretty(result) : Json.write(result));
    }
}
