package registry.cli.catalog;

import com.fasterxml.jackson.databind.JsonNode;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;
import registry.cli.client.AgentConnection;
import registry.cli.terminal.Terminal;
import registry.cli.terminal.TextTable;
import registry.common.cli.Flags;
import registry.common.client.UrlQuery;

/** The {@code registry catalog} subcommands. */
public final class CatalogCommands {
    private static final int SHORT_ID_LENGTH = 8;

    private CatalogCommands() {}

    public static void datacenters(Flags flags, Terminal terminal, AgentConnection agent) {
        agent.show(
                "Error listing datacenters",
                "/v1/catalog/datacenters",
                names -> {
                    names.forEach(name -> terminal.println(name.asText()));
                });
    }

    public static void listNodes(Flags flags, Terminal terminal, AgentConnection agent) {
        var urlQuery =
                nodeMeta(flags)
                        .addIfNotEmpty("near", flags.get("near"))
                        .addIfNotEmpty("filter", flags.get("filter"));
        String service = flags.get("service");
        String path =
                service.isEmpty()
                        ? "/v1/catalog/nodes"
                        : UrlQuery.path("/v1/catalog/service/", service);
        var nodes = new LinkedHashMap<String, JsonNode>();
        for (JsonNode node : agent.getJson("Error listing nodes", path, urlQuery)) {
            nodes.putIfAbsent(node.path("Node").asText(), node);
        }
        if (flags.isJson()) {
            terminal.printJson(nodes.values());
        } else if (nodes.isEmpty()) {
            terminal.printError("No nodes match the given query - try expanding your search.");
            agent.warnIfFiltered();
        } else {
            terminal.println(table(nodes.values(), flags.isOn("detailed")));
        }
    }

    private static String table(Collection<JsonNode> nodes, boolean detailed) {
        var header = List.of("Node", "ID", "Address", "DC", "TaggedAddresses", "Meta");
        var textTable = new TextTable(2).row(detailed ? header : header.subList(0, 4));
        for (JsonNode node : nodes) {
            String id = node.path("ID").asText("");
            var cells =
                    List.of(
                            node.path("Node").asText(""),
                            detailed || id.length() < SHORT_ID_LENGTH
                                    ? id
                                    : id.substring(0, SHORT_ID_LENGTH),
                            node.path("Address").asText(""),
                            node.path("Datacenter").asText(""),
                            pairs(node.path("TaggedAddresses")),
                            pairs(node.path(node.has("NodeMeta") ? "NodeMeta" : "Meta")));
            textTable.row(detailed ? cells : cells.subList(0, 4));
        }
        return textTable.text();
    }

    private static String pairs(JsonNode map) {
        return map.propertyStream()
                .map(pair -> pair.getKey() + "=" + pair.getValue().asText(""))
                .sorted()
                .collect(Collectors.joining(", "));
    }

    public static void listServices(Flags flags, Terminal terminal, AgentConnection agent) {
        var services = new TreeMap<String, Set<String>>();
        String node = flags.get("node");
        if (node.isEmpty()) {
            agent.getJson("Error listing services", "/v1/catalog/services", nodeMeta(flags))
                    .properties()
                    .forEach(service -> add(services, service.getKey(), service.getValue()));
        } else {
            agent.getJson(
                            "Error listing services for node",
                            UrlQuery.path("/v1/catalog/node/", node))
                    .path("Services")
                    .forEach(service ->
                            add(services, service.path("Service").asText(), service.path("Tags")));
        }
        if (flags.isJson()) {
            terminal.printJson(services);
        } else if (services.isEmpty()) {
            terminal.printError("No services match the given query - try expanding your search.");
            agent.warnIfFiltered();
        } else {
            var textTable = new TextTable(TextTable.WIDE);
            services.forEach((name, tags) ->
                    textTable.row(name, flags.isOn("tags") ? String.join(",", tags) : ""));
            terminal.println(textTable.text());
        }
    }

    private static void add(Map<String, Set<String>> services, String name, JsonNode tags) {
        Set<String> all = services.computeIfAbsent(name, _ -> new TreeSet<>());
        tags.forEach(tag -> all.add(tag.asText()));
    }

    private static UrlQuery nodeMeta(Flags flags) {
        var urlQuery = new UrlQuery();
        flags.all("node-meta")
                .forEach(pair -> urlQuery.add("node-meta", pair.replaceFirst("=", ":")));
        return urlQuery;
    }
}
