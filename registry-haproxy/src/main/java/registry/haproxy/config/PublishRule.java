package registry.haproxy.config;

import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import registry.common.util.Sha256;
import registry.haproxy.config.ControllerConfig.Route;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;
import tools.jackson.databind.node.StringNode;

/**
 * A rule that creates a backend and a route for every service that has a tag.
 *
 * @param name the unique prefix of the rule's backends, such as {@code web:public:NAME.example.org}. It contains
 *     exactly two colons, so the names of two rules' backends cannot collide.
 * @param host the host name, in which {@code {name}} stands for the name of the service
 * @param path the path prefix, with the same placeholder
 * @param settings the keys that the rule shares with an entry in {@code services}
 */
public record PublishRule(String name, String tag, String frontend, String host, String path, ObjectNode settings) {
    static final String PLACEHOLDER = "{name}";

    /**
     * Returns the name of a rule. It depends only on the frontend, tag and route, which no other rule shares, so an
     * edit of the file cannot give a running backend to another rule. A hash is appended if the readable form is
     * ambiguous.
     */
    static String nameOf(JsonNode rule) {
        String tag = rule.get("tag").stringValue();
        String host = rule.get("host").stringValue().toLowerCase(Locale.ROOT);
        String route = host + rule.get("path").stringValue().replaceFirst("/$", "");
        String readableTag = tag.replaceAll("[^\\w.-]", "_");
        String readableRoute =
                route.replace(PLACEHOLDER, "NAME").replace("*", "ANY").replaceAll("[/~]", "_");
        String name = rule.get("frontend").stringValue() + ":" + readableTag + ":" + readableRoute;
        return readableTag.equals(tag) && route.matches("[^A-Z_~]*")
                ? name
                : name + ".H" + Sha256.hex((tag + " " + route).getBytes(StandardCharsets.UTF_8), 4);
    }

    /** Returns the name of the backend that the rule creates for a service. */
    public String backend(String service) {
        return backend(name, service);
    }

    public static String backend(String ruleName, String service) {
        return ruleName + ":" + service;
    }

    /** Returns whether a rule has created a backend. The key of a configured service cannot contain a colon. */
    public static boolean isPublished(String backend) {
        return backend.contains(":");
    }

    public boolean hasHostPerService() {
        return host.contains(PLACEHOLDER);
    }

    public boolean hasFilter() {
        return settings.has("filter");
    }

    /** Returns the route for a service, which has one host and one path. */
    public Route route(String service) {
        return new Route(
                frontend,
                List.of(host.replace(PLACEHOLDER, service).toLowerCase(Locale.ROOT)),
                List.of(path.replace(PLACEHOLDER, service)));
    }

    /**
     * Returns the entry that the rule generates for a service, followed by the entry for its backup datacenter, if any.
     * Their keys contain a colon, so they cannot collide with configured keys.
     *
     * @param keys the keys of the configured services. Any other {@code backup} value is treated as the name of a
     *     datacenter.
     */
    public List<ServiceConfig> services(String service, Set<String> keys) {
        Route route = route(service);
        String routeHost = route.hosts().getFirst();
        ObjectNode entry = settings.deepCopy().put("key", backend(service)).put("service", service);
        entry.set("route", ConfigReader.MAPPER.valueToTree(route));
        entry.withObject("/check").putIfAbsent("host", StringNode.valueOf(routeHost.equals("*") ? service : routeHost));
        JsonNode tags = settings.path("tags");
        entry.putArray("tags")
                .add(tag)
                .addAll(tags.isString() ? List.of(tags) : tags.valueStream().toList());
        // Service lookups ignore case, but ACLs do not. Require an exact match, so that a client
        // with permission to register "Shop" cannot receive the traffic of "shop".
        String nameFilter = "Service.Service == `" + service + "`";
        String ruleFilter = hasFilter() ? "(" + settings.get("filter").stringValue() + ") and " : "";
        entry.put("filter", ruleFilter + nameFilter);
        return ConfigReader.services(entry, keys);
    }
}
