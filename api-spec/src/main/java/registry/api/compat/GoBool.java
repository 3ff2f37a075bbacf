package registry.api.compat;

import org.jspecify.annotations.Nullable;

/** Parses booleans as Go does. See pkg.go.dev/strconv#ParseBool. */
public final class GoBool {
    private GoBool() {}

    /**
     * Returns the value of {@code 1}, {@code t}, {@code true}, {@code 0}, {@code f}, {@code false}
     * or a capitalized form of these, and null for any other string.
     */
    public static @Nullable Boolean parse(String text) {
        return switch (text) {
            case "1", "t", "T", "true", "TRUE", "True" -> true;
            case "0", "f", "F", "false", "FALSE", "False" -> false;
            default -> null;
        };
    }
}
