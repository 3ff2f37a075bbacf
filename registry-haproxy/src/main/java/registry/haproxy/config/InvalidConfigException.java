package registry.haproxy.config;

import java.util.List;

/**
 * An exception for an unreadable or invalid configuration. The message has one line for each error, with the file name,
 * line number and key path where they are known.
 */
public final class InvalidConfigException extends RuntimeException {
    public InvalidConfigException(String problem) {
        super(problem, null, false, false);
    }

    public InvalidConfigException(List<String> problems) {
        this(String.join("\n", problems));
    }
}
