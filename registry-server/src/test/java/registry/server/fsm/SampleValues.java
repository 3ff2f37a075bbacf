package registry.server.fsm;

import java.lang.reflect.AnnotatedParameterizedType;
import java.lang.reflect.AnnotatedType;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.RecordComponent;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.api.json.Json;
import registry.api.json.SinceLevel;
import registry.server.state.FeatureLevels;
import tools.jackson.databind.JsonNode;

/**
 * A generator of deterministic sample instances of a record type. Together, the samples cover every component and enum
 * constant of the type.
 *
 * <p>The value of a component depends on its position in the record and not on its name. Swapping the names of two
 * components therefore changes the encoded samples. Appending a component does not change the values of the existing
 * ones.
 */
final class SampleValues {
    /** The key of the single entry in each non-empty sample map. */
    static final String MAP_KEY = "key";

    /** The highest feature level whose record components and enum constants the samples use. */
    private final int featureLevel;

    /**
     * The index of the constant that this sample uses for each enum. The index wraps around if an enum has too few
     * constants.
     */
    private final int variant;

    /**
     * The number of samples needed to cover every enum constant. This is the size of the largest enum encountered so
     * far.
     */
    private int variantCount = 1;

    private SampleValues(int featureLevel, int variant) {
        this.featureLevel = featureLevel;
        this.variant = variant;
    }

    /**
     * Returns a minimal instance whose components are null, empty, zero or the first enum constant, followed by
     * instances that populate every component available at {@code featureLevel}. Each enum constant available at that
     * level occurs in at least one instance.
     */
    static List<Object> of(Class<?> type, int featureLevel) {
        List<Object> samples = new ArrayList<>(List.of(new SampleValues(featureLevel, 0).record(type, false)));
        int variantCount = 1;
        for (int variant = 0; variant < variantCount; variant++) {
            var generator = new SampleValues(featureLevel, variant);
            samples.add(generator.record(type, true));
            variantCount = generator.variantCount;
        }
        return samples;
    }

    private Object record(Class<?> type, boolean populated) {
        RecordComponent[] components = type.getRecordComponents();
        if (components == null) {
            throw new IllegalArgumentException("add a sample value for " + type.getName());
        }
        Object[] values = new Object[components.length];
        // Number only the fields that exist at this feature level. The numbers seed the sample
        // values, which must not change when a field is added at a higher level.
        int number = 0;
        for (int i = 0; i < values.length; i++) {
            SinceLevel since = components[i].getAnnotation(SinceLevel.class);
            boolean isSet = populated && (since == null || since.value() <= featureLevel);
            values[i] = value(components[i].getAnnotatedType(), isSet ? ++number : 0);
        }
        try {
            var constructor = type.getDeclaredConstructor(
                    Stream.of(components).map(RecordComponent::getType).toArray(Class<?>[]::new));
            constructor.setAccessible(true);
            return constructor.newInstance(values);
        } catch (ReflectiveOperationException e) {
            throw new IllegalArgumentException("failed to create a sample of " + type.getName(), e);
        }
    }

    /**
     * Returns a value that is derived from {@code seed}, or a null or empty value if the seed is 0. Enum constants are
     * selected by {@code variant} instead of the seed.
     */
    private @Nullable Object value(AnnotatedType annotated, int seed) {
        boolean isEmpty = seed == 0;
        if (isEmpty && annotated.isAnnotationPresent(Nullable.class)) {
            return null;
        }
        Class<?> type = (Class<?>)
                (annotated.getType() instanceof ParameterizedType generic ? generic.getRawType() : annotated.getType());
        if (type.isEnum()) {
            Object[] constants = Stream.of(type.getEnumConstants())
                    .filter(constant -> FeatureLevels.usedBy(constant) <= featureLevel)
                    .toArray();
            variantCount = Math.max(variantCount, constants.length);
            return constants[variant % constants.length];
        }
        if (type == JsonNode.class) {
            return Json.mapper().valueToTree(isEmpty ? Map.of() : Map.of(MAP_KEY, seed));
        }
        return switch (type.getSimpleName()) {
            case "boolean", "Boolean" -> Boolean.valueOf(!isEmpty);
            case "int", "Integer" -> Integer.valueOf(seed);
            case "long", "Long" -> Long.valueOf(seed);
            case "String" -> isEmpty ? "" : "s" + seed;
            case "byte[]" -> isEmpty ? new byte[0] : new byte[] {(byte) seed, -1};
            case "Duration" -> Duration.ofSeconds(seed);
            case "Instant" -> Instant.ofEpochMilli(seed);
            case "List" -> isEmpty ? List.of() : List.of(value(argument(annotated, 0), seed));
            case "Map", "SortedMap" ->
                new TreeMap<>(isEmpty ? Map.of() : Map.of(MAP_KEY, value(argument(annotated, 1), seed)));
            default -> record(type, !isEmpty);
        };
    }

    private static AnnotatedType argument(AnnotatedType generic, int position) {
        return ((AnnotatedParameterizedType) generic).getAnnotatedActualTypeArguments()[position];
    }
}
