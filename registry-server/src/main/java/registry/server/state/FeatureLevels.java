package registry.server.state;

import java.lang.reflect.AnnotatedElement;
import java.lang.reflect.Field;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.RecordComponent;
import java.lang.reflect.Type;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import registry.api.json.SinceLevel;

/**
 * Computes the feature level that a command, a row or a state needs.
 *
 * <p>A feature level identifies the commands, fields and tables that a server understands. A server supports one level
 * and all lower ones. The {@linkplain State#featureLevel level of the state} is the highest level of any command
 * applied so far.
 */
public final class FeatureLevels {
    /** The level of the first release, which every server supports. */
    public static final int BASE = 1;

    /**
     * A record component that is annotated with {@link SinceLevel}, or whose type contains an annotated field or enum
     * constant.
     */
    private record LeveledField(Field field, int level) {}

    private static final ClassValue<List<LeveledField>> LEVELED_FIELDS = new ClassValue<>() {
        @Override
        protected List<LeveledField> computeValue(Class<?> type) {
            return leveledFields(type);
        }
    };

    private FeatureLevels() {}

    /**
     * Returns the highest {@link SinceLevel} among the non-empty fields and the enum constants in a value, including
     * nested values.
     */
    public static int usedBy(@Nullable Object value) {
        return switch (value) {
            case Record record -> usedByFields(record);
            case Enum<?> constant -> levelOf(field(constant.getDeclaringClass(), constant.name()));
            case Collection<?> elements ->
                elements.stream().mapToInt(FeatureLevels::usedBy).max().orElse(BASE);
            case Map<?, ?> map -> usedBy(map.values());
            case null, default -> BASE;
        };
    }

    /**
     * Returns the highest feature level that the data in a state requires. This is the maximum over the declared levels
     * of all non-empty tables and the levels that their rows use.
     */
    public static int usedByRows(StateView state) {
        int level = BASE;
        for (var table : state.tables().entrySet()) {
            Collection<?> rows = table.getValue().rows().values();
            if (!rows.isEmpty()) {
                level = Math.max(level, Math.max(table.getKey().featureLevel(), usedBy(rows)));
            }
        }
        return level;
    }

    /** Returns the highest {@link SinceLevel} that any value of a type can use. */
    public static int declaredBy(Type type) {
        return declaredBy(type, new HashSet<>());
    }

    /** Returns the error message for a server that is too old for its cluster. */
    public static String tooOldMessage(int required, int supported) {
        return "the cluster requires feature level %d, but this server supports only level %d; upgrade this server"
                .formatted(required, supported);
    }

    private static int declaredBy(Type type, Set<Class<?>> visited) {
        int level = BASE;
        if (type instanceof ParameterizedType generic) {
            for (Type argument : generic.getActualTypeArguments()) {
                level = Math.max(level, declaredBy(argument, visited));
            }
        } else if (type instanceof Class<?> raw && raw.isEnum()) {
            for (Field constant : raw.getFields()) {
                level = Math.max(level, levelOf(constant));
            }
        } else if (type instanceof Class<?> raw && raw.isRecord() && visited.add(raw)) {
            for (RecordComponent component : raw.getRecordComponents()) {
                int nested = declaredBy(component.getGenericType(), visited);
                level = Math.max(level, Math.max(levelOf(component), nested));
            }
        }
        return level;
    }

    private static List<LeveledField> leveledFields(Class<?> type) {
        List<LeveledField> fields = new ArrayList<>();
        for (RecordComponent component : type.getRecordComponents()) {
            if (levelOf(component) > BASE || declaredBy(component.getGenericType()) > BASE) {
                Field field = field(type, component.getName());
                field.setAccessible(true);
                fields.add(new LeveledField(field, levelOf(component)));
            }
        }
        return List.copyOf(fields);
    }

    private static int usedByFields(Record record) {
        int level = BASE;
        for (LeveledField leveled : LEVELED_FIELDS.get(record.getClass())) {
            Object value;
            try {
                value = leveled.field().get(record);
            } catch (IllegalAccessException e) {
                throw new IllegalStateException(e);
            }
            if (!isUnset(value, leveled.field().getType())) {
                level = Math.max(level, Math.max(leveled.level(), usedBy(value)));
            }
        }
        return level;
    }

    private static boolean isUnset(@Nullable Object value, Class<?> declaredType) {
        return switch (value) {
            case null -> true;
            case String text -> text.isEmpty();
            case byte[] bytes -> bytes.length == 0;
            case Collection<?> elements -> elements.isEmpty();
            case Map<?, ?> map -> map.isEmpty();
            case Boolean truth -> declaredType.isPrimitive() && !truth;
            case Number number -> declaredType.isPrimitive() && number.doubleValue() == 0;
            default -> false;
        };
    }

    private static int levelOf(AnnotatedElement element) {
        SinceLevel since = element.getAnnotation(SinceLevel.class);
        return since == null ? BASE : since.value();
    }

    private static Field field(Class<?> owner, String name) {
        try {
            return owner.getDeclaredField(name);
        } catch (NoSuchFieldException e) {
            throw new IllegalStateException(e);
        }
    }
}
