package registry.agent.dns;

import com.fasterxml.jackson.databind.JsonNode;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import registry.agent.config.AgentConfig;
import registry.agent.rpc.AgentCache;
import registry.agent.rpc.FailoverServerClient;
import registry.api.ApiException;
import registry.api.HealthCheck;
import registry.api.Node;
import registry.api.PreparedQuery;
import registry.api.ServiceEntry;
import registry.api.json.GoDuration;
import registry.api.json.Json;
import registry.api.json.Strings;
import registry.common.net.IpAddresses;
import registry.common.util.BoundedCache;
import registry.rpc.ApiResponse;
import registry.rpc.Consistency;
import registry.rpc.RpcRoute;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.server.catalog.CatalogEndpoint;
import registry.server.health.HealthEndpoint;
import registry.server.health.UiEndpoint;
import registry.server.preparedquery.QueryEndpoint;

/**
 * The catalog reads for the DNS interface. Parsed responses are cached and reused for as long as
 * their index is unchanged.
 */
final class DnsCatalogCache {
    /**
     * The cache capacity. An entry is weighted by the size of the response that it was parsed from.
     */
    private static final long MAX_CACHED_BYTES = Runtime.getRuntime().maxMemory() / 16;

    private record Key(RpcRoute route, String name, String zone) {}

    private record Cached(long index, Object value) {}

    private record QueryAnswer(String service, List<ServiceEntry> nodes, PreparedQuery.Dns dns) {}

    /**
     * The result of a prepared query.
     *
     * @param ttl the query's DNS TTL in seconds, or the service's TTL if the query sets none
     */
    record QueryResult(List<DnsInstance> instances, long ttl) {}

    private record Nodes(List<String> names, Map<String, String> byAddress) {}

    private static final Duration LIMIT = Duration.ofSeconds(5);

    /**
     * The timeout for reads from another datacenter. It is short, so that a resolver does not wait
     * long for an unreachable datacenter.
     */
    private static final Duration FAR_LIMIT = Duration.ofSeconds(2);

    private final ServerClient serverClient;
    private final AgentConfig.Dns config;
    private final boolean mayWait;
    private final boolean isFar;
    private final AgentCache lastAnswers = new AgentCache();
    private final Map<String, DnsCatalogCache> datacenters = new ConcurrentHashMap<>();
    private final BoundedCache<Key, Cached> cache = new BoundedCache<>(MAX_CACHED_BYTES);

    /** Service names by instance address. */
    @GuardedBy("this")
    private Map<String, String> addresses = Map.of();

    /** The {@link System#nanoTime} at which the read of {@link #addresses} started. */
    @GuardedBy("this")
    private long addressesRead = System.nanoTime();

    /**
     * Creates the cache for the local datacenter.
     *
     * @param mayBlock whether reads may wait for a server. If false, a read that cannot be served
     *     from memory throws {@link WouldBlockException}.
     */
    DnsCatalogCache(ServerClient serverClient, AgentConfig.Dns config, boolean mayWait) {
        this(serverClient, config, mayWait, false);
    }

    private DnsCatalogCache(
            ServerClient serverClient, AgentConfig.Dns config, boolean mayWait, boolean isFar) {
        this.serverClient = serverClient;
        this.config = config;
        this.mayWait = mayWait;
        this.isFar = isFar;
    }

    /** Returns whether a remote datacenter with this name is known. */
    boolean isDatacenter(String name) {
        return FailoverServerClient.isKnown(serverClient, name);
    }

    /**
     * Confirms with the servers that a datacenter does not exist, and returns normally if they do.
     *
     * @throws ApiException if the datacenter may still exist. Servers that have just started have
     *     not yet discovered unreachable datacenters.
     */
    void checkUnknown(String datacenter) {
        if (!mayWait) {
            throw WouldBlockException.INSTANCE;
        }
        try {
            new DnsCatalogCache(serverClient.in(datacenter), config, true, true).nodes();
        } catch (ApiException e) {
            if (e.kind() != ApiException.Kind.REFUSED) {
                throw e;
            }
        }
    }

    DnsCatalogCache in(String datacenter) {
        return datacenters.computeIfAbsent(
                datacenter,
                name -> new DnsCatalogCache(serverClient.in(name), config, mayWait, true));
    }

    /**
     * Returns the TTL in seconds for a service: the exact {@code service_ttl} entry, otherwise the
     * longest matching wildcard entry, otherwise 0.
     */
    long ttl(String service) {
        String name = service.toLowerCase(Locale.ROOT);
        Duration exact = config.serviceTtl().get(name);
        if (exact != null) {
            return exact.toSeconds();
        }
        return config.serviceTtl().entrySet().stream()
                .filter(entry -> entry.getKey().endsWith("*"))
                .filter(entry ->
                        name.startsWith(entry.getKey().substring(0, entry.getKey().length() - 1)))
                .max(Comparator.comparingInt(entry -> entry.getKey().length()))
                .map(Map.Entry::getValue)
                .orElse(Duration.ZERO)
                .toSeconds();
    }

    /** Returns the instances of a service that have no critical check. */
    List<DnsInstance> instances(String service, String zone) {
        ApiResponse reply = ask(HealthEndpoint.SERVICE, service);
        return parsed(
                new Key(HealthEndpoint.SERVICE, service, zone),
                reply,
                () -> {
                    var entries =
                            new ArrayList<>(List.of(Json.read(reply.body(), ServiceEntry[].class)));
                    entries.removeIf(DnsCatalogCache::isCritical);
                    return instances(entries, zone, ttl(service));
                });
    }

    private static boolean isCritical(ServiceEntry entry) {
        return entry.checks().stream()
                .anyMatch(check -> check.status().equals(HealthCheck.CRITICAL));
    }

    private List<DnsInstance> instances(List<ServiceEntry> entries, String zone, long ttl) {
        var all = new ArrayList<DnsInstance>();
        for (ServiceEntry entry : entries) {
            DnsInstance dnsInstance = DnsInstance.of(entry, zone, ttl, config.nodeMetaTxt());
            if (dnsInstance != null) {
                all.add(dnsInstance);
            }
        }
        return List.copyOf(all);
    }

    /** Executes a prepared query. An unknown query has an empty result. */
    QueryResult run(String query, String node, DnsPeer dnsClient, String zone) {
        Map<String, List<String>> params =
                Map.of(
                        RpcRoute.AGENT_PARAM,
                        List.of(node),
                        RpcRoute.CLIENT_IP_PARAM,
                        List.of(IpAddresses.shortest(dnsClient.address())));
        ApiResponse reply;
        try {
            reply = ask(QueryEndpoint.EXECUTE, query, params);
        } catch (ApiException e) {
            if (e.kind() == ApiException.Kind.NOT_FOUND) {
                return new QueryResult(List.of(), 0);
            }
            throw e;
        }
        QueryAnswer answer = Json.read(reply.body(), QueryAnswer.class);
        long ttl =
                answer.dns().ttl().isEmpty()
                        ? ttl(answer.service())
                        : GoDuration.parse(answer.dns().ttl()).toSeconds();
        return new QueryResult(instances(answer.nodes(), zone, ttl), ttl);
    }

    @Nullable Node node(String name) {
        ApiResponse reply = ask(CatalogEndpoint.NODE, name);
        return parsed(
                new Key(CatalogEndpoint.NODE, name, ""),
                reply,
                () -> {
                    JsonNode node = reply.found() ? Json.tree(reply.body()).get("Node") : null;
                    return node == null || !node.isObject()
                            ? null
                            : Json.read(Json.write(node), Node.class);
                });
    }

    /** Returns whether any node name ends with a dot followed by {@code labels}. */
    boolean hasNodeBelow(String labels) {
        return isSuffix(labels, nodes().names());
    }

    /** Returns whether any prepared query name ends with a dot followed by {@code labels}. */
    boolean hasQueryBelow(String labels) {
        ApiResponse reply = ask(QueryEndpoint.LIST, "");
        var names = new ArrayList<String>();
        Json.tree(reply.body()).forEach(query -> names.add(query.path("Name").asText()));
        return isSuffix(labels, names);
    }

    private static boolean isSuffix(String labels, Collection<String> names) {
        String end = "." + labels;
        return names.stream()
                .anyMatch(name ->
                        name.regionMatches(
                                true, name.length() - end.length(), end, 0, end.length()));
    }

    /** Returns the node names by hex-encoded IP address. */
    Map<String, String> nodeAddresses() {
        return nodes().byAddress();
    }

    private Nodes nodes() {
        ApiResponse reply = ask(CatalogEndpoint.NODES, "");
        return parsed(
                new Key(CatalogEndpoint.NODES, "", ""),
                reply,
                () -> {
                    var names = new ArrayList<String>();
                    var byAddress = new HashMap<String, String>();
                    for (Node node : Json.read(reply.body(), Node[].class)) {
                        names.add(node.node());
                        put(byAddress, node.address(), node.node());
                    }
                    return new Nodes(names, byAddress);
                });
    }

    /**
     * Returns the service names by hex-encoded IP address, for instances that have a service
     * address. This reads all instances, so concurrent calls are coalesced: one read serves every
     * caller that arrived before it started.
     */
    Map<String, String> serviceAddresses() {
        long asked = System.nanoTime();
        synchronized (this) {
            if (addressesRead - asked < 0) {
                long began = System.nanoTime();
                ApiResponse nodes = ask(UiEndpoint.NODES, "");
                var names = new HashMap<String, String>();
                for (JsonNode node : Json.tree(nodes.body())) {
                    for (JsonNode service : node.path("Services")) {
                        put(
                                names,
                                service.path("Address").asText(),
                                service.path("Service").asText());
                    }
                }
                addresses = names;
                addressesRead = began;
            }
            return addresses;
        }
    }

    private static void put(Map<String, String> names, String address, String name) {
        byte[] ip = DnsNames.address(address);
        if (ip != null) {
            names.putIfAbsent(DnsNames.hex(ip), name);
        }
    }

    /**
     * Returns the cached value if the index is unchanged, and otherwise parses the response and
     * caches the value. The cast is safe because each route has one value type.
     */
    @SuppressWarnings("unchecked")
    private <T extends @Nullable Object> T parsed(Key key, ApiResponse reply, Supplier<T> parse) {
        Cached before = cache.get(key);
        if (before != null && before.index() == reply.index()) {
            return (T) before.value();
        }
        T value = parse.get();
        // Empty results are not cached, so that queries for nonexistent names cannot fill the
        // cache.
        if (value != null && !(value instanceof List<?> list && list.isEmpty())) {
            long keyBytes = Strings.heapBytes(key.name()) + Strings.heapBytes(key.zone());
            cache.put(key, new Cached(reply.index(), value), keyBytes + reply.body().length);
        }
        return value;
    }

    private ApiResponse ask(RpcRoute route, String name) {
        return ask(route, name, Map.of());
    }

    private ApiResponse ask(RpcRoute route, String name, Map<String, List<String>> params) {
        if (!config.allowStale()) {
            return ask(route, name, params, Consistency.DEFAULT);
        }
        ApiResponse reply = ask(route, name, params, Consistency.STALE);
        return isTooOld(reply) ? ask(route, name, params, Consistency.DEFAULT) : reply;
    }

    private boolean isTooOld(ApiResponse reply) {
        return reply.lastContactMillis() > config.maxStale().toMillis();
    }

    private ApiResponse ask(
            RpcRoute route,
            String name,
            Map<String, List<String>> params,
            Consistency consistency) {
        var request = ServerRequest.of(route, name, params).with(consistency);
        boolean mayBeCached = isFar && consistency == Consistency.STALE;
        ApiResponse now = mayBeCached ? lastAnswers.find(request) : serverClient.tryQuery(request);
        if (now != null && !(mayBeCached && isTooOld(now))) {
            return now;
        }
        if (!mayWait) {
            throw WouldBlockException.INSTANCE;
        }
        try {
            ApiResponse reply = serverClient.call(request, isFar ? FAR_LIMIT : LIMIT);
            // Empty responses are not cached, so that queries for nonexistent names cannot evict
            // useful entries.
            if (mayBeCached && reply.body().length > "[]\n".length()) {
                lastAnswers.keep(null, serverClient, request, reply);
            }
            return reply;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new ApiException(ApiException.Kind.INTERNAL, "interrupted", e);
        }
    }
}
