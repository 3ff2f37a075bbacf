package registry.haproxy.config;

import java.util.List;

/** The input file is wrong; the message has one line for each mistake, with file, line and path. */
public final class InputException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    public InputException(String problem) {
        super(problem, null, false, false);
    }

    public InputException(List<String> problems) {
        this(String.join("\n", problems));
    }
}
