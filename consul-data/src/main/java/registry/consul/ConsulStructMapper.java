package registry.consul;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.exc.MismatchedInputException;
import com.fasterxml.jackson.databind.node.ObjectNode;
import registry.api.CatalogRegistration;
import registry.api.KvPair;
import registry.api.Session;
import registry.api.json.GoDuration;
import registry.api.json.Json;
import registry.server.session.SessionEndpoint;

/** Makes structures of Consul, as rows and commands hold them, into the records here. */
final class ConsulStructMapper {
    private ConsulStructMapper() {}

    /**
     * @throws JsonProcessingException when the value is missing, or not of that type
     */
    static <T> T record(JsonNode value, Class<T> type) throws JsonProcessingException {
        for (JsonNode definition : value.findValues("Definition")) {
            // Of a check's definition only what is set counts.
            definition.properties().removeIf(member -> Json.isZero(member.getValue()));
        }
        T record = Json.mapper().treeToValue(value, type);
        if (record == null) {
            throw MismatchedInputException.from(null, type, "it is missing");
        }
        return record;
    }

    static CatalogRegistration registration(JsonNode row) throws JsonProcessingException {
        if (row.path("Check").isObject()) {
            ((ObjectNode) row).withArrayProperty("Checks").add(row.path("Check"));
        }
        return record(row, CatalogRegistration.class);
    }

    static KvPair pair(JsonNode entry) throws JsonProcessingException {
        KvPair pair = record(entry, KvPair.class);
        if (pair.value() != null && pair.value().length == 0) {
            pair = pair.withoutValue();
        }
        return "".equals(pair.session()) ? pair.released(pair.modifyIndex()) : pair;
    }

    /** A session with the checks it is bound to; Consul had them in another member before 1.7. */
    static Session session(JsonNode row) throws JsonProcessingException {
        if (row.path("NodeChecks").isEmpty() && !row.path("Checks").isEmpty()) {
            ((ObjectNode) row).set("NodeChecks", row.path("Checks"));
        }
        return record(row, Session.class);
    }

    /** How long the session lives without a renewal; 0 is unlimited. */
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
