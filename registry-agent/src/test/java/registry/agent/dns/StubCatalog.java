package registry.agent.dns;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicInteger;
import registry.api.ApiException;
import registry.api.HealthCheck;
import registry.api.Node;
import registry.api.NodeService;
import registry.api.ServiceEntry;
import registry.api.Weights;
import registry.api.json.Json;
import registry.rpc.ApiResponse;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.server.catalog.CatalogEndpoint;
import registry.server.preparedquery.QueryEndpoint;

/** An in-memory catalog behind the {@link ServerClient} interface. */
final class StubCatalog implements ServerClient {
    private final Map<String, List<ServiceEntry>> services = new LinkedHashMap<>();
    private final Map<String, Node> nodes = new LinkedHashMap<>();
    private final Map<String, Map<String, Object>> queries = new LinkedHashMap<>();
    private final AtomicInteger reads = new AtomicInteger();
    private Map<String, List<String>> lastParams = Map.of();
    private String datacenter = "dc1";
    private long index = 10;
    private boolean up = true;
    private boolean allFound = true;
    private List<String> listed = List.of("far");

    void down() {
        up = false;
    }

    /** Simulates servers that have not yet discovered all datacenters. */
    void simulateIncompleteDiscovery() {
        allFound = false;
    }

    /** Simulates an agent that has not yet received the list of datacenters. */
    void forgetDatacenters() {
        listed = List.of();
    }

    /** Sets the datacenter of new nodes and of the results of new prepared queries. */
    StubCatalog datacenter(String name) {
        datacenter = name;
        return this;
    }

    StubCatalog node(String name, String address, Map<String, String> meta) {
        index++;
        nodes.put(
                name.toLowerCase(Locale.ROOT),
                new Node("", name, address, datacenter, null, new TreeMap<>(meta), null, 1, 1));
        return this;
    }

    /** Replaces the tagged addresses of an existing node with the given address. */
    StubCatalog tagged(String node, String tag, String address) {
        nodes.computeIfPresent(
                node,
                (_, old) -> new Node(
                        "",
                        old.node(),
                        old.address(),
                        "dc1",
                        new TreeMap<>(Map.of(tag, address)),
                        old.meta(),
                        null,
                        1,
                        1));
        return this;
    }

    /** Registers a service instance on an existing node. */
    StubCatalog service(String node, String name, String address, int port, String status, String... tags) {
        index++;
        var service = Json.read(
                Json.write(Map.of(
                        "ID", name + port,
                        "Service", name,
                        "Tags", tags,
                        "Address", address,
                        "Port", port,
                        "Weights", new Weights(5, 2))),
                NodeService.class);
        var check = Json.read(Json.write(Map.of("Node", node, "CheckID", "c", "Status", status)), HealthCheck.class);
        services.computeIfAbsent(name, _ -> new ArrayList<>())
                .add(new ServiceEntry(nodes.get(node.toLowerCase(Locale.ROOT)), service, List.of(check)));
        return this;
    }

    /** Removes all instances of a service. */
    StubCatalog deregister(String service) {
        index++;
        services.remove(service);
        return this;
    }

    /** Adds a prepared query that returns all instances of a service in order, regardless of their health. */
    StubCatalog query(String name, String service, String ttl) {
        queries.put(
                name,
                Map.of(
                        "Service",
                        service,
                        "Nodes",
                        services.getOrDefault(service, List.of()),
                        "Datacenter",
                        datacenter,
                        "DNS",
                        Map.of("TTL", ttl)));
        return this;
    }

    /** Returns the number of requests to {@code /v1/internal/ui/nodes}, which lists all service instances. */
    int reads() {
        return reads.get();
    }

    /** Returns the parameters of the last request. */
    Map<String, List<String>> lastParams() {
        return lastParams;
    }

    @Override
    public ApiResponse call(ServerRequest request) {
        lastParams = request.params();
        if (!up) {
            throw ApiException.noLeader();
        }
        if (request.route() == QueryEndpoint.EXECUTE && !queries.containsKey(request.name())) {
            throw ApiException.notFound("Query not found");
        }
        if (request.route() == CatalogEndpoint.NODE && !nodes.containsKey(request.name())) {
            return ApiResponse.json(Json.write(null)).withIndex(index);
        }
        return ApiResponse.json(Json.write(body(request))).withIndex(index);
    }

    private List<ServiceEntry> instances(ServerRequest request) {
        return services.getOrDefault(request.name(), List.of()).stream()
                .filter(entry -> entry.service().tags().containsAll(request.all("tag")))
                .filter(entry -> !request.has("passing")
                        || entry.checks().getFirst().status().equals(HealthCheck.PASSING))
                .toList();
    }

    private Object body(ServerRequest request) {
        return switch (request.route().name()) {
            case "GET /v1/health/service/" -> instances(request);
            case "GET /v1/query" ->
                queries.keySet().stream().map(name -> Map.of("Name", name)).toList();
            case "GET /v1/query/*/execute" -> queries.get(request.name());
            case "GET /v1/catalog/node/" -> {
                var body = new HashMap<String, Object>();
                body.put("Node", nodes.get(request.name()));
                yield body;
            }
            case "GET /v1/catalog/nodes" -> List.copyOf(nodes.values());
            case "GET /v1/internal/ui/nodes" -> {
                reads.incrementAndGet();
                yield services.values().stream()
                        .flatMap(List::stream)
                        .map(entry -> Map.of("Services", List.of(entry.service())))
                        .toList();
            }
            default -> throw new IllegalArgumentException(request.route().name());
        };
    }

    @Override
    public List<String> datacenters() {
        return listed;
    }

    /** Returns this catalog for the remote datacenter {@code far} while it is up, and throws otherwise. */
    @Override
    public ServerClient in(String datacenter) {
        if (up && datacenter.equals("far")) {
            return this;
        }
        throw allFound
                ? ApiException.noPathToDatacenter()
                : new ApiException(ApiException.Kind.UNREACHABLE, "not all have answered yet");
    }
}
