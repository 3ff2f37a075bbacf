package registry.haproxy.config;

import java.util.List;

/** The input file is wrong; the message has one line for each mistake, with file, line and path. */
public final class InvalidConfigException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    public InvalidConfigException(String problem) {
        super(problem, null, false, false);
    }

    public InvalidConfigException(List<String> problems) {
        this(String.join("\n", problems));
    }
}
