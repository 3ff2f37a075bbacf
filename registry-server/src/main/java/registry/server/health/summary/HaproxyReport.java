package registry.server.health.summary;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.PropertyNamingStrategies;
import com.fasterxml.jackson.databind.json.JsonMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.UncheckedIOException;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.api.KvPair;
import registry.api.json.Json;

/**
 * The last status report that a registry-haproxy process published in the KV store.
 *
 * @param stopped whether this is the final report of a process that stopped normally
 */
record HaproxyReport(
        String node,
        @Nullable Instant reportedAt,
        boolean stopped,
        boolean inSync,
        @Nullable String problem,
        @Nullable Instant problemSince,
        boolean serving,
        Map<String, Instant> expiringCertificates,
        List<HaproxyBackend> services) {
    private static final JsonMapper MAPPER =
            Json.mapper()
                    .rebuild()
                    .propertyNamingStrategy(PropertyNamingStrategies.LOWER_CAMEL_CASE)
                    .build();

    /** Parses a KV entry. Returns an empty stream if the value is not a report. */
    static Stream<HaproxyReport> of(KvPair pair) {
        try {
            byte[] value = pair.value() == null ? new byte[0] : pair.value();
            if (Json.tree(value) instanceof ObjectNode json && json.hasNonNull("node")) {
                return Stream.of(MAPPER.treeToValue(json, HaproxyReport.class));
            }
        } catch (UncheckedIOException | JsonProcessingException notAReport) {
            // Other clients may also write keys under the prefix, so ignore values that are not
            // reports.
        }
        return Stream.of();
    }

    /** Returns whether HAProxy was serving requests at the time of this report. */
    boolean wasServing() {
        return serving || problem == null && !stopped;
    }
}
