package registry.agent.config;

import org.jspecify.annotations.Nullable;

/**
 * An invalid configuration. The message names the file, the key, the value and what was expected.
 */
public final class ConfigException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    public ConfigException(String message) {
        super(message);
    }

    static void throwIf(boolean condition, String format, @Nullable Object... values) {
        if (condition) {
            throw new ConfigException(format.formatted(values));
        }
    }
}
