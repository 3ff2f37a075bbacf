package registry.api.compat;

import org.jspecify.annotations.Nullable;

/** Parses booleans as Go does. See pkg.go.dev/strconv#ParseBool. */
public final class GoBool {
    private GoBool() {}

    /**
     * Parses {@code 1}, {@code t}, {@code T}, {@code true}, {@code True} and {@code TRUE} as true, and {@code 0},
     * {@code f}, {@code F}, {@code false}, {@code False} and {@code FALSE} as false. Returns null for any other string.
     */
    public static @Nullable Boolean parse(String text) {
        return switch (text) {
            case "1", "t", "T", "true", "TRUE", "True" -> true;
            case "0", "f", "F", "false", "FALSE", "False" -> false;
            default -> null;
        };
    }
}
