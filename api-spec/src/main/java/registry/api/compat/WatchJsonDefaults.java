package registry.api.compat;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;

/**
 * The JSON that Consul's own watches hand out: the API's answers, in which what is not set shows as
 * Go's zero. Seen in captures of Consul 1.9.8.
 */
public final class WatchJsonDefaults {
    private static final ObjectNode DEFINITION =
            JsonNodeFactory.instance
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

    /** A pair; its session is empty where there is none. */
    public static JsonNode pair(JsonNode pair) {
        ObjectNode shaped = pair.deepCopy();
        return shaped.put("Session", pair.path("Session").asText(""));
    }

    public static JsonNode pairs(JsonNode pairs) {
        ArrayNode all = JsonNodeFactory.instance.arrayNode();
        pairs.forEach(pair -> all.add(pair(pair)));
        return all;
    }

    /** Instances of a service with their nodes and checks. */
    public static JsonNode entries(JsonNode entries) {
        entries.forEach(entry -> checks(entry.path("Checks")));
        return entries;
    }

    /** The same list, whose checks have complete definitions. */
    public static JsonNode checks(JsonNode checks) {
        for (JsonNode check : checks) {
            if (check.path("Definition") instanceof ObjectNode given) {
                ((ObjectNode) check).set("Definition", DEFINITION.deepCopy().setAll(given));
            }
        }
        return checks;
    }
}
