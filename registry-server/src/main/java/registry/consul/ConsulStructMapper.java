package registry.consul;

import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import registry.api.CatalogRegistration;
import registry.api.KvPair;
import registry.api.PreparedQuery;
import registry.api.Session;
import registry.api.duration.GoDuration;
import registry.api.json.Json;
import registry.server.session.SessionEndpoint;
import registry.server.state.Keys;
import tools.jackson.core.JacksonException;
import tools.jackson.core.JsonParser;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.exc.MismatchedInputException;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.BinaryNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Converts the Go structs in Consul's rows and commands to the registry's records. A conversion may modify its input.
 */
final class ConsulStructMapper {
    private ConsulStructMapper() {}

    /**
     * Converts the JSON form of a Go struct to an instance of {@code type}.
     *
     * @throws JacksonException if the value is missing or cannot be converted to {@code type}
     */
    static <T> T record(JsonNode value, Class<T> type) {
        for (JsonNode definition : value.findValues("Definition")) {
            // Keep only the fields of a check definition that are set.
            definition.properties().removeIf(field -> Json.isZero(field.getValue()));
        }
        T record = Json.mapper().treeToValue(value, type);
        if (record == null) {
            throw MismatchedInputException.from((JsonParser) null, type, "missing value");
        }
        return record;
    }

    static CatalogRegistration registration(JsonNode row, Map<String, Integer> skipped) {
        keepDefaultPort(row.path("Service"), skipped);
        if (row.path("Check").isObject()) {
            ((ObjectNode) row).withArrayProperty("Checks").add(row.path("Check"));
        }
        return record(row, CatalogRegistration.class);
    }

    /**
     * Replaces the named {@code Ports} of a service, which Consul 1.22 introduced, with its default port.
     *
     * @return whether the service had other ports
     */
    static boolean keepDefaultPort(JsonNode service) {
        if (!(service instanceof ObjectNode row && row.remove("Ports") instanceof ArrayNode ports)) {
            return false;
        }
        ports.valueStream()
                .filter(port -> port.path("Default").booleanValue(false))
                .forEach(port -> row.set("Port", port.path("Port")));
        return ports.size() > 1;
    }

    /** Calls {@link #keepDefaultPort(JsonNode)}, and counts a service that had other ports in {@code skipped}. */
    static void keepDefaultPort(JsonNode service, Map<String, Integer> skipped) {
        if (keepDefaultPort(service)) {
            ImportReport.count(skipped, "additional ports of services");
        }
    }

    /** Converts a key. Consul stores the ID of its session in the case that the client used. */
    static KvPair pair(JsonNode entry) {
        if (entry instanceof ObjectNode row && row.path("Session").isString()) {
            row.put("Session", Keys.fold(row.path("Session").asString("")));
        }
        String escapedKey = null;
        if (entry instanceof ObjectNode row && row.path("Key") instanceof BinaryNode key) {
            // The mapper would replace the escapes.
            escapedKey = InvalidKeys.escape(key.binaryValue());
            row.put("Key", "");
        }
        KvPair pair = record(entry, KvPair.class);
        if (escapedKey != null) {
            pair = new KvPair(
                    pair.lockIndex(),
                    escapedKey,
                    pair.flags(),
                    pair.value(),
                    pair.session(),
                    pair.createIndex(),
                    pair.modifyIndex());
        }
        if (pair.value() != null && pair.value().length == 0) {
            pair = pair.withoutValue();
        }
        return "".equals(pair.session()) ? pair.released(pair.modifyIndex()) : pair;
    }

    /** Converts a prepared query. Consul stores its ID and session in the case that the last update used. */
    static PreparedQuery query(JsonNode row, Map<String, Integer> skipped) {
        ForeignData.removeFailoverTargets(row, skipped);
        PreparedQuery query = record(row, PreparedQuery.class);
        return query.withId(Keys.fold(query.id())).withSession(Keys.fold(query.session()));
    }

    /**
     * Converts a session. Before Consul 1.7, its checks were in {@code Checks} instead of {@code NodeChecks}. Later
     * versions can use both fields.
     */
    static Session session(JsonNode row) {
        if (!row.path("Checks").isEmpty()) {
            List<JsonNode> checks = Stream.of("Checks", "NodeChecks")
                    .flatMap(field -> row.path(field).valueStream())
                    .distinct()
                    .toList();
            ((ObjectNode) row).putArray("NodeChecks").addAll(checks);
        }
        return record(row, Session.class);
    }

    /** Returns the number of milliseconds that the session lasts without a renewal, or 0 if it has no valid TTL. */
    static long graceMillis(Session session) {
        try {
            return session.ttl().isEmpty()
                    ? 0
                    : GoDuration.parse(session.ttl()).toMillis() * SessionEndpoint.GRACE_TTLS;
        } catch (IllegalArgumentException e) {
            return 0;
        }
    }
}
