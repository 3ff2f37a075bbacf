package registry.api.compat;

import com.fasterxml.jackson.annotation.JsonIgnoreProperties;
import com.fasterxml.jackson.core.JsonFactory;
import com.fasterxml.jackson.core.JsonParser;
import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.core.io.JsonEOFException;
import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.Function;
import java.util.function.IntConsumer;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.api.json.IgnoresUnknownFields;
import registry.api.json.Json;

/**
 * A JSON object of a request, read as Go decodes it into a struct: names in any case, null as
 * absent, unknown members refused. All errors are 400 and begin with {@code Request decode failed:
 * }. Source: Consul 1.9.8.
 */
public final class RequestBodyDecoder {
    /**
     * Names and values, brackets included, of a body. No honest one has that many, and each may
     * become an object with dozens of components.
     */
    private static final int MAX_TOKENS = 1 << 16;

    private static final JsonFactory FACTORY = factory();

    /** Values that a member without a value has, too. */
    private static final Set<Object> NOTHING =
            Set.of("", Duration.ZERO, Json.mapper().createObjectNode());

    /** Current clients always send them, but their features do not exist here. */
    private static final Set<String> UNSUPPORTED =
            Set.of(
                    "namespace",
                    "partition",
                    "peername",
                    "ports",
                    "osservice",
                    "exposedport",
                    "sessionname",
                    "proxyhttp",
                    "proxygrpc",
                    "peer",
                    "samenessgroup");

    /** Members by name, in lower case and without underscores. */
    private final Map<String, GoValue> unread = new LinkedHashMap<>();

    private RequestBodyDecoder(GoValue object) {
        String path = object.path().isEmpty() ? "" : object.path() + ".";
        object.object()
                .properties()
                .forEach(entry ->
                        unread.put(
                                spelling(entry.getKey()),
                                new GoValue(path + entry.getKey(), entry.getValue())));
    }

    /** Both {@code ServiceID} and {@code service_id} are understood. */
    static String spelling(String name) {
        return name.toLowerCase(Locale.ROOT).replace("_", "");
    }

    static ApiException fault(String text) {
        return ApiException.badRequest("Request decode failed: " + text);
    }

    private static JsonFactory factory() {
        JsonFactory limited = Json.mapper().getFactory().copy();
        return limited.setStreamReadConstraints(
                limited.streamReadConstraints().rebuild().maxTokenCount(MAX_TOKENS).build());
    }

    private static GoValue parse(byte[] json) {
        try (JsonParser parser = FACTORY.createParser(json)) {
            JsonNode node = Json.mapper().readTree(parser);
            if (node == null) {
                throw fault("EOF");
            }
            return new GoValue("", node);
        } catch (IOException e) {
            throw fault(e);
        }
    }

    private static ApiException fault(IOException cause) {
        return fault(
                switch (cause) {
                    case JsonEOFException _ -> "unexpected EOF";
                    case JsonProcessingException e -> e.getOriginalMessage();
                    default -> String.valueOf(cause.getMessage());
                });
    }

    /**
     * Reads an object with {@code reader}, which must read all members that are allowed.
     *
     * @throws ApiException BAD_REQUEST that says what was expected
     */
    public static <T> T read(byte[] json, Function<RequestBodyDecoder, T> reader) {
        return read(parse(json), reader);
    }

    static <T> T read(GoValue object, Function<RequestBodyDecoder, T> reader) {
        var body = new RequestBodyDecoder(object);
        T value = reader.apply(body);
        body.refuseUnread();
        return value;
    }

    /**
     * Reads the body of an internal RPC, which an agent wrote with {@link Json#write}. Any peer can
     * send one, so it has the same limits as the body of an HTTP request.
     *
     * @throws ApiException BAD_REQUEST if it is not an object of that type
     */
    public static <T> T readInternal(byte[] json, Class<T> type) {
        try (JsonParser parser = FACTORY.createParser(json)) {
            T value = Json.mapper().readValue(parser, type);
            if (value == null) {
                throw fault("expected an object, not null");
            }
            return value;
        } catch (IOException e) {
            throw fault(e);
        }
    }

    /** The same for a body that may be missing, as an object without members. */
    public static <T> T readOptional(byte[] json, Function<RequestBodyDecoder, T> reader) {
        return read(json.length == 0 ? new byte[] {'{', '}'} : json, reader);
    }

    /**
     * Reads a list of objects, those that are null as without members.
     *
     * @param size gets the number of elements before they are read, and may refuse it
     */
    public static <T> List<T> readList(byte[] json, Class<T> type, IntConsumer size) {
        GoValue list = parse(json);
        JsonNode elements = list.expect("a list", list.json().isArray());
        size.accept(elements.size());
        return elements.valueStream()
                .map(element -> read(new GoValue("", element), body -> body.record(type)))
                .toList();
    }

    /**
     * Refuses a list of more than {@code most} elements before they are read.
     *
     * @param fault the text of the refusal
     */
    public void limit(String name, int most, String fault) {
        GoValue list = unread.get(spelling(name));
        if (list != null && list.json().size() > most) {
            throw ApiException.badRequest(fault);
        }
    }

    /** Whether a member exists and was not read yet, even if it is null. */
    public boolean has(String name) {
        return unread.containsKey(spelling(name));
    }

    /**
     * Reads the members that a record has components for, by the names that the components have in
     * the API. A component is null only where it may be.
     */
    public <T> T record(Class<T> type) {
        GoRecord form = GoRecord.ALL.get(type);
        Object[] values = form.parts().stream().map(this::component).toArray();
        var ignored = type.getAnnotation(JsonIgnoreProperties.class);
        if (ignored != null) {
            ignore(ignored.value());
        }
        if (type.isAnnotationPresent(IgnoresUnknownFields.class)) {
            ignoreRest();
        }
        return type.cast(form.make(values));
    }

    private @Nullable Object component(GoRecord.Part part) {
        if (part.unwrapped()) {
            return record((Class<?>) part.type());
        }
        if (!part.others().isEmpty()) {
            return members(part.others());
        }
        GoValue value = take(part.spellings());
        if (part.type() == Instant.class) {
            return null; // noted by servers and agents themselves
        }
        if (part.nullable()) {
            Object read = value == null ? "" : value.as(part.type());
            return NOTHING.contains(read) || read instanceof byte[] bytes && bytes.length == 0
                    ? null
                    : read;
        }
        // Go's clients write a structure that nobody has filled in.
        return value == null || part.isRecord() && value.isUnset()
                ? part.absent()
                : value.as(part.type());
    }

    /** The members of these components, as they were sent. */
    private Map<String, JsonNode> members(List<GoRecord.Part> parts) {
        var members = new HashMap<String, JsonNode>();
        for (GoRecord.Part part : parts) {
            GoValue value = take(part.spellings());
            if (value != null) {
                value.as(part.type());
                members.put(part.name(), value.json());
            }
        }
        return members;
    }

    /** A text; "" when absent. */
    public String text(String name) {
        return Objects.requireNonNullElse(optional(name, String.class), "");
    }

    /** Null when absent. */
    public <T> @Nullable T optional(String name, Class<T> type) {
        GoValue value = take(List.of(spelling(name)));
        return value == null ? null : type.cast(value.as(type));
    }

    /** Empty when absent. */
    @SuppressWarnings("unchecked")
    public <T> List<T> list(String name, Class<T> type) {
        GoValue value = take(List.of(spelling(name)));
        return value == null ? List.of() : (List<T>) value.list(type);
    }

    /** Accepts members that have no meaning for a registry. */
    public void ignore(String... names) {
        for (String name : names) {
            unread.remove(spelling(name));
        }
    }

    /** Accepts all remaining members, known or unknown. */
    public void ignoreRest() {
        unread.clear();
    }

    /** The value under the first of the names that is there; null when none is, or JSON's null. */
    private @Nullable GoValue take(List<String> spellings) {
        GoValue found = null;
        for (String spelling : spellings) {
            GoValue member = unread.remove(spelling);
            if (found == null && member != null && !member.json().isNull()) {
                found = member;
            }
        }
        return found;
    }

    private void refuseUnread() {
        unread.forEach((name, member) -> {
            if (!UNSUPPORTED.contains(name)) {
                throw fault("json: unknown field \"" + member.name() + "\"");
            }
            if (!member.isUnset() && !member.json().asText().equals("default")) {
                throw fault(member.name() + " is not supported, expected none: " + member.json());
            }
        });
    }
}
