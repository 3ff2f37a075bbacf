package registry.api.compat;

import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.JsonNodeFactory;
import tools.jackson.databind.node.ObjectNode;

/**
 * Converts API responses to the JSON that Consul's watches pass to their handlers, in which unset fields have Go's zero
 * values. The shapes were recorded from Consul 1.9.8.
 */
public final class WatchJsonDefaults {
    private static final ObjectNode DEFINITION = JsonNodeFactory.instance
            .objectNode()
            .put("Interval", "0s")
            .put("Timeout", "0s")
            .put("DeregisterCriticalServiceAfter", "0s")
            .put("HTTP", "")
            .putNull("Header")
            .put("Method", "")
            .put("Body", "")
            .put("TLSSkipVerify", false)
            .put("TCP", "");

    private WatchJsonDefaults() {}

    /**
     * Returns a copy of a key-value pair. If the pair has no {@code Session} field, the copy has that field with an
     * empty string.
     */
    public static JsonNode pair(JsonNode pair) {
        var shaped = (ObjectNode) pair.deepCopy();
        return shaped.put("Session", pair.path("Session").asString(""));
    }

    public static JsonNode pairs(JsonNode pairs) {
        ArrayNode all = JsonNodeFactory.instance.arrayNode();
        pairs.forEach(pair -> all.add(pair(pair)));
        return all;
    }

    /**
     * Fills in the missing fields of each check definition in a list of service entries. The list is modified in place.
     */
    public static JsonNode fillInEntries(JsonNode entries) {
        entries.forEach(entry -> fillInChecks(entry.path("Checks")));
        return entries;
    }

    /**
     * Adds default values for the fields that are missing from each check's {@code Definition}. Modifies the list in
     * place and returns it.
     */
    public static JsonNode fillInChecks(JsonNode checks) {
        for (JsonNode check : checks) {
            if (check.path("Definition") instanceof ObjectNode given) {
                ((ObjectNode) check).set("Definition", DEFINITION.deepCopy().setAll(given));
            }
        }
        return checks;
    }
}
