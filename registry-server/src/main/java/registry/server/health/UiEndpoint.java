package registry.server.health;

import com.fasterxml.jackson.annotation.JsonInclude;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import registry.api.HealthCheck;
import registry.api.Node;
import registry.api.NodeInfo;
import registry.api.NodeService;
import registry.api.ServiceEntry;
import registry.common.acl.Permission;
import registry.common.acl.Resource;
import registry.common.filter.Filter;
import registry.common.net.AddressKey;
import registry.rpc.ApiResponse;
import registry.rpc.RouteFlag;
import registry.rpc.ServerRequest;
import registry.server.catalog.CatalogTable;
import registry.server.catalog.IndexKeys;
import registry.server.catalog.Instance;
import registry.server.kv.KvTable;
import registry.server.rpc.ReadPlan;
import registry.server.rpc.ServerRoute;
import registry.server.rpc.TokenResolver;
import registry.server.session.SessionTable;
import registry.server.state.Keys;
import registry.server.state.State;

/**
 * The {@code /v1/internal/ui} endpoints. They serve nodes with their services and checks, service summaries, and the
 * current indexes. The node and service responses follow Consul 1.9.8.
 */
public final class UiEndpoint {
    /**
     * The parameter of {@link #NODES} for reverse DNS lookups. Its value is the {@link AddressKey} of an address or a
     * network. It reduces the response to one instance with a matching service address, without checks.
     */
    public static final String SERVICE_ADDRESS_PARAM = "_service-address";

    public static final ServerRoute<UiEndpoint> NODES = ServerRoute.query(
                    "/v1/internal/ui/nodes", UiEndpoint::nodes, "filter", SERVICE_ADDRESS_PARAM)
            .with(RouteFlag.NAMESPACED, RouteFlag.ADDRESSES);

    /** The internal route that returns the {@link Counts} for a server's metrics. */
    public static final ServerRoute<UiEndpoint> COUNTS = ServerRoute.unfilteredQuery(
            "Internal.Counts",
            ServerRoute.Check.needs(Permission.read(Resource.OPERATOR, "")),
            (_, _) -> ReadPlan.now((state, _) -> count(state)));

    public static final List<ServerRoute<UiEndpoint>> ROUTES = List.of(
            NODES,
            COUNTS,
            ServerRoute.query("/v1/internal/ui/node/", UiEndpoint::node)
                    .with(RouteFlag.NAMESPACED, RouteFlag.ADDRESSES, RouteFlag.OF_NODE),
            ServerRoute.query("/v1/internal/ui/services", UiEndpoint::services, "filter")
                    .with(RouteFlag.NAMESPACED),
            ServerRoute.query("/v1/internal/ui/indexes", UiEndpoint::indexes).with(RouteFlag.NAMESPACED));

    private static final String EXTERNAL_SOURCE = "external-source";

    private static final List<String> CATALOG_KEYS = List.of(IndexKeys.NODES, IndexKeys.SERVICES, IndexKeys.CHECKS);

    /** The index keys whose maximum is reported as the catalog's index. */
    private static final List<String> CATALOG_AND_HISTORY_KEYS =
            List.of(IndexKeys.NODES, IndexKeys.SERVICES, IndexKeys.CHECKS, IndexKeys.HISTORY);

    public record Counts(int nodes, int services, int serviceInstances, int kvEntries) {}

    /** Counts the nodes, services, instances and KV entries. */
    public static Counts count(State state) {
        var instances = state.table(CatalogTable.INSTANCES);
        return new Counts(
                state.table(CatalogTable.NODES).rows().size(),
                instances.groups(CatalogTable.BY_NAME).size(),
                instances.rows().size(),
                state.table(KvTable.PAIRS).rows().size());
    }

    /** Serves {@code /v1/internal/ui/nodes}, sorted by name. */
    ReadPlan nodes(ServerRequest request) {
        String addressKey = request.first(SERVICE_ADDRESS_PARAM);
        if (!addressKey.isEmpty()) {
            return query((state, _) -> firstInstanceAt(state, addressKey));
        }
        Predicate<NodeInfo> filter = Filter.of(request.first("filter"), NodeInfo.class);
        return query((state, _) -> state.table(CatalogTable.NODES).rows().values().stream()
                .map(node -> info(state, node))
                .filter(filter)
                .toList());
    }

    /**
     * Serves {@code /v1/internal/ui/node/NAME}: the node with its services and checks, or status 404 if the node does
     * not exist.
     */
    ReadPlan node(ServerRequest request) {
        String name = request.name("node name");
        return query((state, _) -> {
            Node node = CatalogTable.node(state, name);
            return node == null ? ApiResponse.empty(404) : info(state, node);
        });
    }

    /** Skips the instances on nodes that the caller may not read. */
    private static List<NodeInfo> firstInstanceAt(State state, String addressKey) {
        return state.table(CatalogTable.INSTANCES)
                .inGroupsBelow(CatalogTable.BY_ADDRESS, addressKey)
                .filter(instance -> CatalogTable.node(state, instance.node()) != null)
                .limit(1)
                .map(instance -> info(CatalogTable.nodeOf(state, instance), List.of(instance), List.of()))
                .toList();
    }

    private static NodeInfo info(State state, Node node) {
        return info(node, CatalogTable.instancesOn(state, node.node()), CatalogTable.checksOn(state, node.node()));
    }

    private static NodeInfo info(Node node, List<Instance> instances, List<HealthCheck> checks) {
        List<NodeService> services = instances.stream().map(Instance::service).toList();
        return new NodeInfo(
                node.id(), node.node(), node.address(), node.taggedAddresses(), node.meta(), services, checks);
    }

    /** The summary of a service. The gateway and proxy fields are always empty or false. */
    private record Summary(
            @JsonInclude(JsonInclude.Include.NON_EMPTY) String kind,
            String name,
            String datacenter,
            @Nullable Collection<String> tags,
            Collection<String> nodes,
            @Nullable Collection<String> externalSources,
            int instanceCount,
            int checksPassing,
            int checksWarning,
            int checksCritical,
            Map<String, String> gatewayConfig,
            boolean connectedWithProxy,
            boolean connectedWithGateway) {}

    /** Serves {@code /v1/internal/ui/services}, sorted by name. */
    ReadPlan services(ServerRequest request) {
        Predicate<ServiceEntry> filter = Filter.of(request.first("filter"), ServiceEntry.class);
        return query((state, _) -> state.table(CatalogTable.INSTANCES).rows().values().stream()
                .map(instance -> CatalogTable.entry(state, instance))
                .filter(filter)
                .collect(Collectors.groupingBy(
                        entry -> entry.service().service(), () -> new TreeMap<>(Keys.BYTES), Collectors.toList()))
                .values()
                .stream()
                .map(UiEndpoint::summary)
                .toList());
    }

    private static Summary summary(List<ServiceEntry> entries) {
        Set<String> tags = new LinkedHashSet<>();
        Set<String> nodes = new LinkedHashSet<>();
        SortedSet<String> sources = new TreeSet<>();
        Set<String> counted = new HashSet<>();
        var states = new TreeMap<String, Integer>();
        for (ServiceEntry entry : entries) {
            NodeService service = entry.service();
            tags.addAll(service.tags());
            nodes.add(entry.node().node());
            String source = service.meta() == null ? null : service.meta().get(EXTERNAL_SOURCE);
            if (source != null && !source.isEmpty()) {
                sources.add(source);
            }
            for (HealthCheck check : entry.checks()) {
                // Count each node-level check once, even if the node has several instances.
                if (entries.size() == 1 || counted.add(Keys.join(Keys.fold(check.node()), check.checkId()))) {
                    states.merge(check.status(), 1, Integer::sum);
                }
            }
        }
        ServiceEntry first = entries.getFirst();
        NodeService service = first.service();
        return new Summary(
                service.kind(),
                /* name= */ service.service(),
                first.node().datacenter(),
                tags.isEmpty() ? null : tags,
                nodes,
                /* externalSources= */ sources.isEmpty() ? null : sources,
                /* instanceCount= */ entries.size(),
                /* checksPassing= */ states.getOrDefault(HealthCheck.PASSING, 0),
                /* checksWarning= */ states.getOrDefault(HealthCheck.WARNING, 0),
                /* checksCritical= */ states.getOrDefault(HealthCheck.CRITICAL, 0),
                /* gatewayConfig= */ Map.of(),
                /* connectedWithProxy= */ false,
                /* connectedWithGateway= */ false);
    }

    /**
     * The indexes of the catalog, the KV store, the sessions and the ACLs. The web UI uses them to watch all four with
     * one blocking query.
     */
    private record Indexes(long catalog, long keys, long sessions, long acl) {
        static Indexes of(State state) {
            return new Indexes(
                    CATALOG_AND_HISTORY_KEYS.stream()
                            .mapToLong(state::index)
                            .max()
                            .orElse(0),
                    KvTable.storeIndex(state),
                    state.index(SessionTable.SESSIONS.name()),
                    state.index(TokenResolver.SCOPE));
        }

        long last() {
            return Math.max(Math.max(catalog, keys), Math.max(sessions, acl));
        }
    }

    /** Serves {@code /v1/internal/ui/indexes}: the current {@link Indexes}. */
    ReadPlan indexes(ServerRequest request) {
        var watches = new ArrayList<>(CATALOG_AND_HISTORY_KEYS);
        watches.add(KvTable.watchTree(""));
        watches.add(SessionTable.SESSIONS.name());
        watches.add(TokenResolver.SCOPE);
        return ReadPlan.of(watches, state -> Indexes.of(state).last(), (state, _) -> Indexes.of(state));
    }

    private static ReadPlan query(ReadPlan.Query query) {
        return ReadPlan.of(
                CATALOG_KEYS,
                state -> CATALOG_KEYS.stream().mapToLong(state::index).max().orElse(0),
                query);
    }
}
