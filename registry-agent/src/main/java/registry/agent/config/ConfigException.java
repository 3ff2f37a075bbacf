package registry.agent.config;

import org.jspecify.annotations.Nullable;

/**
 * An error in the configuration. Where possible, the message names the file, the key, the invalid value and the
 * expected value. It never quotes a value that may be a secret.
 */
public sealed class ConfigException extends RuntimeException permits NotConfiguredException {
    public ConfigException(String message) {
        super(message);
    }

    static void throwIf(boolean condition, String format, @Nullable Object... values) {
        if (condition) {
            throw new ConfigException(format.formatted(values));
        }
    }
}
