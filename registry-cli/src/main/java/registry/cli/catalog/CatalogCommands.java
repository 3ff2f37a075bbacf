package registry.cli.catalog;

import static registry.cli.client.AgentConnection.decode;

import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import registry.api.CatalogNode;
import registry.api.CatalogService;
import registry.api.Node;
import registry.api.NodeService;
import registry.cli.client.AgentConnection;
import registry.cli.terminal.Terminal;
import registry.cli.terminal.TextTable;
import registry.common.cli.Flags;
import registry.common.client.UrlQuery;
import tools.jackson.databind.JsonNode;

/** The {@code registry catalog} subcommands. */
public final class CatalogCommands {
    private static final int SHORT_ID_LENGTH = 8;

    /** The number of columns of the node table without {@code -detailed}. */
    private static final int BRIEF_COLUMNS = 4;

    private CatalogCommands() {}

    public static void datacenters(Flags flags, Terminal terminal, AgentConnection agent) {
        agent.show(
                "Error listing datacenters",
                "/v1/catalog/datacenters",
                String[].class,
                names -> List.of(names).forEach(terminal::println));
    }

    public static void listNodes(Flags flags, Terminal terminal, AgentConnection agent) {
        var urlQuery =
                nodeMeta(flags).addIfNotEmpty("near", flags.get("near")).addIfNotEmpty("filter", flags.get("filter"));
        String service = flags.get("service");
        String path = service.isEmpty() ? "/v1/catalog/nodes" : UrlQuery.path("/v1/catalog/service/", service);
        JsonNode rows = agent.getJson("Error listing nodes", path, urlQuery);
        List<Node> nodes = rows.valueStream()
                .map(row -> service.isEmpty() ? decode(row, Node.class) : nodeOf(decode(row, CatalogService.class)))
                .toList();
        if (flags.isJson()) {
            terminal.printJson(rows);
        } else if (nodes.isEmpty()) {
            terminal.printError("No nodes match the given query - try expanding your search.");
            agent.warnIfFiltered();
        } else {
            terminal.println(table(nodes, flags.isOn("detailed")));
        }
    }

    private static Node nodeOf(CatalogService row) {
        return new Node(
                row.id(),
                row.node(),
                row.address(),
                row.datacenter(),
                row.taggedAddresses(),
                row.nodeMeta(),
                null,
                0,
                0);
    }

    private static String table(List<Node> nodes, boolean detailed) {
        var header = List.of("Node", "ID", "Address", "DC", "TaggedAddresses", "Meta");
        var textTable = new TextTable(2).row(detailed ? header : header.subList(0, BRIEF_COLUMNS));
        for (Node node : nodes) {
            String id = node.id();
            var cells = List.of(
                    node.node(),
                    detailed || id.length() < SHORT_ID_LENGTH ? id : id.substring(0, SHORT_ID_LENGTH),
                    node.address(),
                    node.datacenter(),
                    pairs(node.taggedAddresses()),
                    pairs(node.meta()));
            textTable.row(detailed ? cells : cells.subList(0, BRIEF_COLUMNS));
        }
        return textTable.text();
    }

    private static String pairs(@Nullable Map<String, String> map) {
        return Objects.requireNonNullElse(map, Map.<String, String>of()).entrySet().stream()
                .map(pair -> pair.getKey() + "=" + pair.getValue())
                .sorted()
                .collect(Collectors.joining(", "));
    }

    public static void listServices(Flags flags, Terminal terminal, AgentConnection agent) {
        var services = new TreeMap<String, Set<String>>();
        String node = flags.get("node");
        if (node.isEmpty()) {
            agent.getJson("Error listing services", "/v1/catalog/services", nodeMeta(flags))
                    .properties()
                    .forEach(service -> add(
                            services,
                            service.getKey(),
                            service.getValue()
                                    .valueStream()
                                    .map(JsonNode::asString)
                                    .toList()));
        } else {
            if (flags.isGiven("node-meta")) {
                terminal.printError("Warning: -node-meta has no effect with -node");
            }
            JsonNode response =
                    agent.getJson("Error listing services for node", UrlQuery.path("/v1/catalog/node/", node));
            if (!response.isNull()) {
                for (NodeService service :
                        decode(response, CatalogNode.class).services().values()) {
                    add(services, service.service(), service.tags());
                }
            }
        }
        if (flags.isJson()) {
            terminal.printJson(services);
        } else if (services.isEmpty()) {
            terminal.printError("No services match the given query - try expanding your search.");
            agent.warnIfFiltered();
        } else {
            var textTable = new TextTable(TextTable.WIDE);
            services.forEach((name, tags) -> textTable.row(name, flags.isOn("tags") ? String.join(",", tags) : ""));
            terminal.println(textTable.text());
        }
    }

    private static void add(Map<String, Set<String>> services, String name, List<String> tags) {
        services.computeIfAbsent(name, _ -> new TreeSet<>()).addAll(tags);
    }

    private static UrlQuery nodeMeta(Flags flags) {
        var urlQuery = new UrlQuery();
        flags.all("node-meta").forEach(pair -> urlQuery.add("node-meta", pair.replaceFirst("=", ":")));
        return urlQuery;
    }
}
