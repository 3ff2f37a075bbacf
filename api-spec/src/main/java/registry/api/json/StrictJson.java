package registry.api.json;

import com.fasterxml.jackson.annotation.JsonUnwrapped;
import java.io.UncheckedIOException;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.RecordComponent;
import java.lang.reflect.Type;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.DeserializationFeature;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectReader;
import tools.jackson.databind.exc.InvalidFormatException;
import tools.jackson.databind.exc.UnrecognizedPropertyException;

/**
 * Reads JSON and rejects unknown fields and enum constants. Use it where ignoring data is unsafe, such as for the
 * commands in the Raft log.
 */
public final class StrictJson {
    /**
     * The reader for one type.
     *
     * @param hasUnwrapped whether the type contains a {@link JsonUnwrapped} component. Jackson does not report unknown
     *     fields in such a type, so a second pass checks for them.
     */
    private record Decoder(ObjectReader reader, boolean hasUnwrapped) {}

    private static final ClassValue<Decoder> DECODERS = new ClassValue<>() {
        @Override
        protected Decoder computeValue(Class<?> type) {
            return new Decoder(
                    Json.mapper().readerFor(type).with(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES),
                    hasUnwrapped(type, new HashSet<>()));
        }
    };

    private StrictJson() {}

    /**
     * Reads a record from the {@code length} bytes of {@code json} that start at {@code offset}.
     *
     * @throws UnknownFieldException if the JSON has an unknown field or enum constant
     * @throws UncheckedIOException if the JSON is invalid for any other reason
     */
    public static <T> T read(byte[] json, int offset, int length, Class<T> type) {
        Decoder decoder = DECODERS.get(type);
        T value;
        try {
            value = Json.read(decoder.reader(), json, offset, length, type);
        } catch (UnrecognizedPropertyException e) {
            throw unknownField(e.getPropertyName());
        } catch (JacksonException e) {
            if (e instanceof InvalidFormatException invalid
                    && invalid.getTargetType().isEnum()) {
                throw new UnknownFieldException("unknown enum constant \"%s\"".formatted(invalid.getValue()));
            }
            throw new UncheckedIOException(Json.checked(e));
        }
        if (decoder.hasUnwrapped()) {
            checkFields(Json.tree(json, offset, length), type);
        }
        return value;
    }

    private static boolean hasUnwrapped(Type type, Set<Class<?>> visited) {
        if (type instanceof ParameterizedType container) {
            return hasUnwrapped(elementType(container), visited);
        }
        if (type instanceof Class<?> record && record.isRecord() && visited.add(record)) {
            for (RecordComponent component : record.getRecordComponents()) {
                if (isUnwrapped(component) || hasUnwrapped(component.getGenericType(), visited)) {
                    return true;
                }
            }
        }
        return false;
    }

    private static void checkFields(JsonNode json, Type type) {
        if (type instanceof ParameterizedType container) {
            json.forEach(element -> checkFields(element, elementType(container)));
        } else if (type instanceof Class<?> record && record.isRecord()) {
            Map<String, Type> fields = fieldTypes(record);
            for (Map.Entry<String, JsonNode> field : json.properties()) {
                Type fieldType = fields.get(field.getKey());
                if (fieldType == null) {
                    throw unknownField(field.getKey());
                }
                checkFields(field.getValue(), fieldType);
            }
        }
    }

    private static Map<String, Type> fieldTypes(Class<?> record) {
        Map<String, Type> fields = new HashMap<>();
        for (RecordComponent component : record.getRecordComponents()) {
            if (isUnwrapped(component)) {
                fields.putAll(fieldTypes(component.getType()));
            } else {
                fields.put(ConsulNamingStrategy.of(component), component.getGenericType());
            }
        }
        return fields;
    }

    private static boolean isUnwrapped(RecordComponent component) {
        return component.getAccessor().isAnnotationPresent(JsonUnwrapped.class);
    }

    /** Returns the element type of a collection, or the value type of a map. */
    private static Type elementType(ParameterizedType container) {
        Type[] arguments = container.getActualTypeArguments();
        return arguments[arguments.length - 1];
    }

    private static UnknownFieldException unknownField(String name) {
        return new UnknownFieldException("unknown field \"%s\"".formatted(name));
    }
}
