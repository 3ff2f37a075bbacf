package registry.haproxy.catalog;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectReader;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import registry.api.HealthCheck;
import registry.api.Node;
import registry.api.NodeService;
import registry.api.json.Json;
import registry.haproxy.config.LogSanitizer;

/**
 * The entries in the body of a response from {@code /v1/health/service/NAME}.
 *
 * @param malformed the entries with a value that does not fit its type, such as the 64-bit port
 *     that Consul accepts in a registration
 */
record HealthEntries(List<Entry> readable, List<SkippedInstance> malformed) {
    static final HealthEntries NONE = new HealthEntries(List.of(), List.of());

    private static final ObjectReader READER =
            Json.mapper().reader().without(DeserializationFeature.ACCEPT_FLOAT_AS_INT);

    /**
     * One instance.
     *
     * @param passingIndex the index at which the instance became healthy, or null if the query did
     *     not request it or the agent is Consul
     */
    record Entry(
            Node node, NodeService service, List<HealthCheck> checks, @Nullable Long passingIndex) {
        Entry {
            Objects.requireNonNull(node, "Node is missing");
            Objects.requireNonNull(service, "Service is missing");
            checks = List.copyOf(checks);
        }
    }

    /**
     * Parses a response.
     *
     * @throws IOException if the body is not a JSON array
     */
    static HealthEntries parse(byte[] body) throws IOException {
        Entry[] entries;
        try {
            entries = READER.readValue(body, Entry[].class);
        } catch (JsonProcessingException e) {
            return parseEach(body);
        }
        return entries == null || Arrays.asList(entries).contains(null)
                ? parseEach(body)
                : new HealthEntries(List.of(entries), List.of());
    }

    /** Binds each entry separately, which is slower but isolates the malformed ones. */
    private static HealthEntries parseEach(byte[] body) throws IOException {
        JsonNode list;
        try {
            list = READER.readTree(body);
        } catch (JsonProcessingException e) {
            throw new IOException("response is not valid JSON: " + e.getOriginalMessage(), e);
        }
        if (!list.isArray()) {
            throw new IOException("response is not a JSON array");
        }
        List<Entry> readable = new ArrayList<>();
        List<SkippedInstance> malformed = new ArrayList<>();
        for (JsonNode entry : list) {
            try {
                if (!entry.isNull()) {
                    readable.add(READER.treeToValue(entry, Entry.class));
                }
            } catch (JsonProcessingException e) {
                String name =
                        entry.at("/Node/Node").asText() + "/" + entry.at("/Service/ID").asText();
                String reason = "malformed registration: " + e.getOriginalMessage();
                malformed.add(new SkippedInstance(LogSanitizer.of(name), LogSanitizer.of(reason)));
            }
        }
        return new HealthEntries(readable, malformed);
    }
}
