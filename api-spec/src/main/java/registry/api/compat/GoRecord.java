package registry.api.compat;

import com.fasterxml.jackson.annotation.JsonAlias;
import com.fasterxml.jackson.annotation.JsonFormat;
import com.fasterxml.jackson.annotation.JsonProperty;
import com.fasterxml.jackson.annotation.JsonUnwrapped;
import java.lang.reflect.Constructor;
import java.lang.reflect.Method;
import java.lang.reflect.RecordComponent;
import java.lang.reflect.Type;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.api.json.ConsulNamingStrategy;
import registry.api.json.Json;
import tools.jackson.databind.JsonNode;

/**
 * The reflection metadata that {@link RequestBodyDecoder} needs to instantiate a record. It is derived from the same
 * annotations that {@link Json} uses.
 */
record GoRecord(Constructor<?> constructor, List<Component> parts) {
    /** The cached description of each record class. */
    static final ClassValue<GoRecord> BY_CLASS = new ClassValue<>() {
        @Override
        protected GoRecord computeValue(Class<?> type) {
            return describe(type);
        }
    };

    /**
     * A component of the record.
     *
     * @param name the JSON field name
     * @param spellings the name and its aliases, normalized by {@link RequestBodyDecoder#normalizeName}
     * @param unwrapped whether the component's fields appear directly in the enclosing JSON object
     * @param acceptsSingleValue whether a string can stand for a list with one element
     * @param inherited the additional fields that this component collects. These are the components of the record types
     *     named in its {@link InheritsFields} annotation. The list is empty if there is no such annotation.
     * @param defaultValue the value to use if the field is missing
     */
    record Component(
            String name,
            List<String> spellings,
            Type type,
            boolean nullable,
            boolean unwrapped,
            boolean acceptsSingleValue,
            List<Component> inherited,
            @Nullable Object defaultValue) {
        boolean isRecord() {
            return type instanceof Class<?> plain && plain.isRecord();
        }
    }

    private static GoRecord describe(Class<?> type) {
        RecordComponent[] components = type.getRecordComponents();
        Class<?>[] types = Stream.of(components).map(RecordComponent::getType).toArray(Class<?>[]::new);
        try {
            Constructor<?> constructor = type.getDeclaredConstructor(types);
            constructor.setAccessible(true);
            return new GoRecord(
                    constructor,
                    Stream.of(components).map(GoRecord::describeComponent).toList());
        } catch (NoSuchMethodException e) {
            throw new IllegalArgumentException(e);
        }
    }

    private static Component describeComponent(RecordComponent component) {
        Method accessor = component.getAccessor();
        var property = accessor.getAnnotation(JsonProperty.class);
        var alias = accessor.getAnnotation(JsonAlias.class);
        String defaultJson = property == null ? "" : property.defaultValue();
        String name = ConsulNamingStrategy.of(component);
        Type type = component.getGenericType();
        boolean nullable = component.getAnnotatedType().isAnnotationPresent(Nullable.class);
        boolean unwrapped = accessor.isAnnotationPresent(JsonUnwrapped.class);
        var format = accessor.getAnnotation(JsonFormat.class);
        boolean acceptsSingleValue =
                format != null && List.of(format.with()).contains(JsonFormat.Feature.ACCEPT_SINGLE_VALUE_AS_ARRAY);
        var records = accessor.getAnnotation(InheritsFields.class);
        List<Component> inherited = Stream.of(records == null ? new Class<?>[0] : records.value())
                .flatMap(each -> BY_CLASS.get(each).parts().stream())
                .toList();
        JsonNode json = Json.tree((defaultJson.isEmpty() ? "null" : defaultJson).getBytes(StandardCharsets.UTF_8));
        return new Component(
                name,
                Stream.concat(Stream.of(name), alias == null ? Stream.of() : Stream.of(alias.value()))
                        .map(RequestBodyDecoder::normalizeName)
                        .toList(),
                type,
                nullable,
                unwrapped,
                acceptsSingleValue,
                inherited,
                nullable || unwrapped || !inherited.isEmpty() || type == Instant.class
                        ? null
                        : new GoValue(name, json).as(type));
    }

    Object instantiate(@Nullable Object[] values) {
        try {
            return constructor.newInstance(values);
        } catch (ReflectiveOperationException e) {
            throw new IllegalStateException(e);
        }
    }
}
