package registry.api.json;

import java.util.Locale;

/** The JSON form of enums to which a newer version may add constants. */
public final class LowercaseEnums {
    private LowercaseEnums() {}

    public static String format(Enum<?> constant) {
        return constant.name().toLowerCase(Locale.ROOT);
    }

    /** Returns the constant with this name, or the fallback if this version does not know it. */
    public static <E extends Enum<E>> E parse(String value, E fallback) {
        for (E constant : fallback.getDeclaringClass().getEnumConstants()) {
            if (constant.name().equalsIgnoreCase(value)) {
                return constant;
            }
        }
        return fallback;
    }
}
