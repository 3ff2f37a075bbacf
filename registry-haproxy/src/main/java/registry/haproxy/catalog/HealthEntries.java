package registry.haproxy.catalog;

import java.io.IOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.api.HealthCheck;
import registry.api.Node;
import registry.api.NodeService;
import registry.api.json.Json;
import registry.common.limit.DecodingMemory;
import registry.haproxy.config.LogSanitizer;
import tools.jackson.core.JacksonException;
import tools.jackson.core.JsonParser;
import tools.jackson.core.JsonToken;
import tools.jackson.core.TokenStreamContext;
import tools.jackson.core.util.JsonParserDelegate;
import tools.jackson.databind.DeserializationFeature;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectReader;

/**
 * The entries in the body of a response from {@code /v1/health/service/NAME}.
 *
 * @param malformed the entries with a value that does not fit its type, such as the 64-bit port that Consul accepts in
 *     a registration
 */
record HealthEntries(List<Entry> readable, List<SkippedInstance> malformed) {
    static final HealthEntries NONE = new HealthEntries(List.of(), List.of());

    private static final ObjectReader READER =
            Json.mapper().reader().without(DeserializationFeature.ACCEPT_FLOAT_AS_INT);

    /** The nesting depth of a check: in the checks of an entry in the array of entries. */
    private static final int CHECK_DEPTH = 4;

    private static final Set<String> USED_CHECK_FIELDS = Set.of("CheckID", "Status", "Output");

    /**
     * One instance.
     *
     * @param passingIndex the index at which the instance became healthy, or null if the query did not request it or
     *     the agent is Consul
     */
    record Entry(
            Node node,
            NodeService service,
            List<HealthCheck> checks,
            @Nullable Long passingIndex) {
        Entry {
            Objects.requireNonNull(node, "Node is missing");
            Objects.requireNonNull(service, "Service is missing");
            checks = List.copyOf(checks);
        }
    }

    /** Returns the entries whose checks are all passing or {@linkplain HealthCheck#isSilent silent}. */
    HealthEntries passingOrSilent() {
        List<Entry> selected = readable.stream()
                .filter(entry -> entry.checks().stream().allMatch(check -> check.isPassing() || check.isSilent()))
                .toList();
        return new HealthEntries(selected, List.of());
    }

    /**
     * Parses a response. Of each check, only the ID, the status and an output that
     * {@linkplain HealthCheck#marksMissingResult marks a missing result} are kept.
     *
     * @throws IOException if the body is not a JSON array, or is too large
     */
    static HealthEntries parse(byte[] body) throws IOException {
        try (var memory = new DecodingMemory();
                JsonParser parser = usedFields(body)) {
            memory.reserveFor(parser);
            return parseAll(body);
        } catch (ApiException e) {
            throw new IOException(e.text(), e);
        } catch (JacksonException e) {
            throw new IOException("response is not valid JSON: " + e.getOriginalMessage(), e);
        }
    }

    /** Returns a parser that skips the unused fields of checks, which are most of a response. */
    private static JsonParser usedFields(byte[] body) {
        return new JsonParserDelegate(Json.mapper().createParser(body)) {
            @Override
            public @Nullable JsonToken nextToken() {
                while (delegate.nextToken() == JsonToken.PROPERTY_NAME && isUnused(delegate.streamReadContext())) {
                    delegate.nextToken();
                    delegate.skipChildren();
                }
                return delegate.currentToken();
            }

            @Override
            public @Nullable String nextName() {
                return nextToken() == JsonToken.PROPERTY_NAME ? currentName() : null;
            }

            @Override
            public @Nullable String getString() {
                return isUnusedOutput(delegate) ? "" : delegate.getString();
            }

            @Override
            public int getStringLength() {
                return isUnusedOutput(delegate) ? 0 : delegate.getStringLength();
            }
        };
    }

    private static boolean isUnused(TokenStreamContext field) {
        return isInCheck(field) && !USED_CHECK_FIELDS.contains(field.currentName());
    }

    private static boolean isUnusedOutput(JsonParser parser) {
        return parser.hasToken(JsonToken.VALUE_STRING)
                && "Output".equals(parser.currentName())
                && isInCheck(parser.streamReadContext())
                && !HealthCheck.marksMissingResult(parser.getString());
    }

    private static boolean isInCheck(TokenStreamContext field) {
        return field.getNestingDepth() == CHECK_DEPTH
                && "Checks".equals(field.getParent().getParent().currentName());
    }

    private static HealthEntries parseAll(byte[] body) throws IOException {
        Entry[] entries;
        try (JsonParser parser = usedFields(body)) {
            entries = READER.forType(Entry[].class).readValue(parser);
        } catch (JacksonException e) {
            return parseEach(body);
        }
        return entries == null || Arrays.asList(entries).contains(null)
                ? parseEach(body)
                : new HealthEntries(List.of(entries), List.of());
    }

    /** Binds each entry separately, which is slower but isolates the malformed ones. */
    private static HealthEntries parseEach(byte[] body) throws IOException {
        JsonNode list;
        try (JsonParser parser = usedFields(body)) {
            list = READER.readTree(parser);
        }
        if (list == null || !list.isArray()) {
            throw new IOException("response is not a JSON array");
        }
        List<Entry> readable = new ArrayList<>();
        List<SkippedInstance> malformed = new ArrayList<>();
        for (JsonNode entry : list) {
            try {
                if (!entry.isNull()) {
                    readable.add(READER.treeToValue(entry, Entry.class));
                }
            } catch (JacksonException e) {
                String name = entry.at("/Node/Node").asString("") + "/"
                        + entry.at("/Service/ID").asString("");
                String reason = "malformed registration: " + e.getOriginalMessage();
                malformed.add(new SkippedInstance(LogSanitizer.of(name), LogSanitizer.of(reason)));
            }
        }
        return new HealthEntries(readable, malformed);
    }
}
