package registry.server.catalog;

import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import java.util.stream.Stream;
import registry.api.Node;
import registry.api.NodeService;
import registry.rpc.ServerRequest;
import registry.server.state.Keys;
import registry.server.state.State;

/**
 * The {@code tag}, {@code node-meta} and {@code near} parameters of a query. A row must match every tag (ignoring case)
 * and every metadata pair (exactly). The rows of the node named by {@code near} are sorted first.
 */
public record InstanceSelector(List<String> tags, List<Map.Entry<String, String>> nodeMeta, String near) {
    public static InstanceSelector of(ServerRequest request) {
        List<Map.Entry<String, String>> pairs = new ArrayList<>();
        for (String pair : selector(request, "node-meta")) {
            int colon = pair.indexOf(':');
            pairs.add(colon < 0 ? Map.entry(pair, "") : Map.entry(pair.substring(0, colon), pair.substring(colon + 1)));
        }
        List<String> near = selector(request, "near");
        return new InstanceSelector(selector(request, "tag"), pairs, near.isEmpty() ? "" : near.getFirst());
    }

    /**
     * Returns the values of a parameter, or an empty list if the route does not support it. As in Consul, each route
     * supports a subset of the selectors and ignores the others.
     */
    private static List<String> selector(ServerRequest request, String param) {
        return request.route().accepts(param) ? request.all(param) : List.of();
    }

    /** Returns whether the selection depends on node metadata. */
    public boolean filtersByNode() {
        return !nodeMeta.isEmpty();
    }

    public Stream<Instance> instances(State state, String service) {
        return rows(state, CatalogTable.instancesOf(state, service), Instance::node)
                .filter(instance -> matches(instance.service()));
    }

    public <R> Stream<R> rows(State state, Collection<R> rows, Function<R, String> node) {
        return nearFirst(near, rows.stream().filter(row -> matches(state, node.apply(row))), node);
    }

    /**
     * Moves the rows of one node to the front, and otherwise keeps the order.
     *
     * @param near the node's name, or empty to leave the order unchanged
     */
    public static <R> Stream<R> nearFirst(String near, Stream<R> rows, Function<R, String> node) {
        String name = Keys.fold(near);
        return near.isEmpty()
                ? rows
                : rows.sorted(
                        Comparator.comparing(row -> !Keys.fold(node.apply(row)).equals(name)));
    }

    boolean matches(State state, String nodeName) {
        if (nodeMeta.isEmpty()) {
            return true;
        }
        Node node = CatalogTable.node(state, nodeName);
        Map<String, String> meta = node == null ? null : node.meta();
        if (meta == null) {
            return false;
        }
        for (Map.Entry<String, String> pair : nodeMeta) {
            if (!pair.getValue().equals(meta.get(pair.getKey()))) {
                return false;
            }
        }
        return true;
    }

    private boolean matches(NodeService service) {
        for (String tag : tags) {
            if (service.tags().stream().noneMatch(tag::equalsIgnoreCase)) {
                return false;
            }
        }
        return true;
    }
}
