package registry.api.compat;

import com.fasterxml.jackson.annotation.JsonIgnoreProperties;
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
import tools.jackson.core.JacksonException;
import tools.jackson.core.JsonParser;
import tools.jackson.core.ObjectReadContext;
import tools.jackson.core.exc.UnexpectedEndOfInputException;
import tools.jackson.core.json.JsonFactory;
import tools.jackson.databind.JsonNode;

/**
 * Decodes a JSON request body as Consul 1.9.8 decodes it into a Go struct. Field names are matched regardless of case
 * and underscores. A field whose value is null is read as if it were missing, but {@code has} still reports it. Unknown
 * fields are rejected by default. Decoding errors have status 400, and their messages start with {@code Request decode
 * failed:}.
 */
public final class RequestBodyDecoder {
    private static final String ERROR_PREFIX = "Request decode failed: ";

    /**
     * The maximum number of JSON tokens in a body. The limit bounds memory use, because each token can cause the
     * allocation of an object with dozens of fields. Legitimate requests stay far below it.
     */
    private static final int MAX_TOKENS = 1 << 16;

    private static final JsonFactory FACTORY = factory();

    /**
     * The values that count as empty. A nullable record component is set to null if its field has one of these values.
     */
    private static final Set<Object> EMPTY_VALUES =
            Set.of("", Duration.ZERO, Json.mapper().createObjectNode());

    /**
     * The fields of unsupported Consul features. Current Consul clients may send these fields even if they do not use
     * the features. Such a field is therefore accepted if it is unset or has the value {@code default}.
     */
    private static final Set<String> UNSUPPORTED = Set.of(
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
            "samenessgroup",
            "oidcdiscoveryurl",
            "oidcdiscoverycacert");

    /** The fields that have not been read yet, by normalized name. */
    private final Map<String, GoValue> unread = new LinkedHashMap<>();

    private RequestBodyDecoder(GoValue object) {
        String path = object.path().isEmpty() ? "" : object.path() + ".";
        object.object()
                .properties()
                .forEach(entry -> unread.put(
                        normalizeName(entry.getKey()), new GoValue(path + entry.getKey(), entry.getValue())));
    }

    /** Normalizes a field name, so that {@code ServiceID} and {@code service_id} are equivalent. */
    static String normalizeName(String name) {
        return name.toLowerCase(Locale.ROOT).replace("_", "");
    }

    static ApiException decodeError(String text) {
        return ApiException.badRequest(ERROR_PREFIX + text);
    }

    /**
     * Replaces the prefix of a decoding error, for an endpoint where Consul has another one. Returns any other error
     * unchanged.
     */
    public static ApiException withErrorPrefix(String prefix, ApiException error) {
        return error.text().startsWith(ERROR_PREFIX)
                ? new ApiException(error.kind(), prefix + error.text().substring(ERROR_PREFIX.length()), error)
                : error;
    }

    private static JsonFactory factory() {
        JsonFactory factory = Json.mapper().tokenStreamFactory();
        return factory.rebuild()
                .streamReadConstraints(factory.streamReadConstraints()
                        .rebuild()
                        .maxTokenCount(MAX_TOKENS)
                        .build())
                .build();
    }

    private static GoValue parse(byte[] json) {
        try (JsonParser parser = FACTORY.createParser(ObjectReadContext.empty(), json)) {
            JsonNode node = Json.mapper().readTree(parser);
            if (node == null) {
                throw decodeError("EOF");
            }
            return new GoValue("", node);
        } catch (JacksonException e) {
            throw decodeError(e);
        }
    }

    private static ApiException decodeError(JacksonException cause) {
        return decodeError(cause instanceof UnexpectedEndOfInputException ? "unexpected EOF" : Json.message(cause));
    }

    /**
     * Parses a JSON object and passes a decoder for its fields to {@code reader}. Returns the result of {@code reader}.
     * Any field that {@code reader} neither reads nor ignores counts as unknown.
     *
     * @throws ApiException with {@code BAD_REQUEST} if the JSON is invalid or has an unknown field
     */
    public static <T> T read(byte[] json, Function<RequestBodyDecoder, T> reader) {
        return read(parse(json), reader);
    }

    static <T> T read(GoValue object, Function<RequestBodyDecoder, T> reader) {
        var body = new RequestBodyDecoder(object);
        T value = reader.apply(body);
        body.rejectUnknownFields();
        return value;
    }

    /**
     * Reads the body of an internal RPC, which an agent wrote with {@link Json#write}. Any peer can send an RPC, so the
     * limits for HTTP request bodies also apply here.
     *
     * @throws ApiException with {@code BAD_REQUEST} if the body is not a valid object of the given type
     */
    public static <T> T readInternal(byte[] json, Class<T> type) {
        try (JsonParser parser = FACTORY.createParser(ObjectReadContext.empty(), json)) {
            T value = Json.mapper().readValue(parser, type);
            if (value == null) {
                throw decodeError("expected an object, not null");
            }
            return value;
        } catch (JacksonException e) {
            throw decodeError(e);
        }
    }

    /** Reads an object as {@link #read(byte[], Function)} does, but treats an empty body as an empty object. */
    public static <T> T readOptional(byte[] json, Function<RequestBodyDecoder, T> reader) {
        return read(json.length == 0 ? new byte[] {'{', '}'} : json, reader);
    }

    /**
     * Reads an array of objects. A null element is treated as an empty object.
     *
     * @param sizeCheck receives the number of elements before they are read, and may throw to reject the request
     */
    public static <T> List<T> readList(byte[] json, Class<T> type, IntConsumer sizeCheck) {
        GoValue list = parse(json);
        JsonNode elements = list.expect("a list", list.json().isArray());
        sizeCheck.accept(elements.size());
        return elements.valueStream()
                .map(element -> read(new GoValue("", element), body -> body.record(type)))
                .toList();
    }

    /**
     * Rejects the request if the array in the field {@code name} has more than {@code maxSize} elements.
     *
     * @param message the error message
     */
    public void limit(String name, int maxSize, String message) {
        GoValue list = unread.get(normalizeName(name));
        if (list != null && list.json().size() > maxSize) {
            throw ApiException.badRequest(message);
        }
    }

    /** Returns whether the object has an unread field with this name. A field whose value is null counts as present. */
    public boolean has(String name) {
        return unread.containsKey(normalizeName(name));
    }

    /**
     * Decodes a record by reading one field for each of its components. Components of type {@code Instant} are always
     * null, because timestamps in a request are ignored. Any other component can be null only if it is
     * {@code @Nullable}.
     */
    public <T> T record(Class<T> type) {
        GoRecord description = GoRecord.BY_CLASS.get(type);
        var values = new @Nullable Object[description.parts().size()];
        for (int i = 0; i < values.length; i++) {
            values[i] = component(description.parts().get(i));
        }
        var ignored = type.getAnnotation(JsonIgnoreProperties.class);
        if (ignored != null) {
            ignore(ignored.value());
        }
        if (type.isAnnotationPresent(IgnoresUnknownFields.class)) {
            ignoreRest();
        }
        return type.cast(description.instantiate(values));
    }

    private @Nullable Object component(GoRecord.Component part) {
        if (part.unwrapped()) {
            return record((Class<?>) part.type());
        }
        if (!part.inherited().isEmpty()) {
            return rawFields(part.inherited());
        }
        GoValue value = take(part.spellings());
        if (part.type() == Instant.class) {
            return null; // Ignore timestamps in requests. Only servers and agents set them.
        }
        if (part.acceptsSingleValue() && value != null && value.json().isString()) {
            value = new GoValue(value.path(), Json.mapper().createArrayNode().add(value.json()));
        }
        if (part.nullable()) {
            if (value == null) {
                return null;
            }
            Object read = value.as(part.type());
            return EMPTY_VALUES.contains(read) || (read instanceof byte[] bytes && bytes.length == 0) ? null : read;
        }
        // Go clients encode an unset struct as an object in which every field has its zero value.
        // Treat such an object as a missing field.
        return value == null || (part.isRecord() && value.isUnset()) ? part.defaultValue() : value.as(part.type());
    }

    /**
     * Reads the JSON field for each of the given record components, and verifies that the value can be converted to the
     * component's type. Returns the unconverted JSON values, keyed by field name.
     */
    private Map<String, JsonNode> rawFields(List<GoRecord.Component> parts) {
        var fields = new HashMap<String, JsonNode>();
        for (GoRecord.Component part : parts) {
            GoValue value = take(part.spellings());
            if (value != null) {
                value.as(part.type());
                fields.put(part.name(), value.json());
            }
        }
        return fields;
    }

    /** Reads a string field. Returns an empty string if the field is missing or null. */
    public String text(String name) {
        return Objects.requireNonNullElse(optional(name, String.class), "");
    }

    /** Reads a field as the given type. Returns null if the field is missing or null. */
    public <T> @Nullable T optional(String name, Class<T> type) {
        GoValue value = take(List.of(normalizeName(name)));
        return value == null ? null : type.cast(value.as(type));
    }

    /** Reads an array field. Returns an empty list if the field is missing or null. */
    @SuppressWarnings("unchecked")
    public <T> List<T> list(String name, Class<T> type) {
        GoValue value = take(List.of(normalizeName(name)));
        return value == null ? List.of() : (List<T>) value.list(type);
    }

    /** Accepts and discards the given fields. */
    public void ignore(String... names) {
        for (String name : names) {
            unread.remove(normalizeName(name));
        }
    }

    /** Accepts and discards all remaining fields, whether known or unknown. */
    public void ignoreRest() {
        unread.clear();
    }

    /**
     * Reads a field that has several accepted spellings, and marks all the spellings as read. Returns the first value
     * that is not JSON null, or null if there is none.
     */
    private @Nullable GoValue take(List<String> spellings) {
        GoValue found = null;
        for (String spelling : spellings) {
            GoValue field = unread.remove(spelling);
            if (found == null && field != null && !field.json().isNull()) {
                found = field;
            }
        }
        return found;
    }

    private void rejectUnknownFields() {
        unread.forEach((name, field) -> {
            if (!UNSUPPORTED.contains(name)) {
                throw decodeError("json: unknown field \"" + field.name() + "\"");
            }
            if (!field.isUnset() && !field.json().asString("").equals("default")) {
                throw decodeError(field.name()
                        + " is set to "
                        + field.json()
                        + ", but this field is not supported; remove the field");
            }
        });
    }
}
