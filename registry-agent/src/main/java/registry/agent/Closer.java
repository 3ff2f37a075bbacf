package registry.agent;

import java.util.ArrayDeque;
import java.util.Deque;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A stack of resources that are closed in reverse order of registration. A failure to close one is
 * logged and does not affect the others. Not thread-safe.
 */
final class Closer implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(Closer.class);

    private final Deque<AutoCloseable> opened = new ArrayDeque<>();

    <T extends AutoCloseable> T own(T part) {
        opened.push(part);
        return part;
    }

    /** Closes one resource immediately and removes it from the stack. */
    void close(AutoCloseable part) {
        opened.remove(part);
        try {
            part.close();
        } catch (Exception e) {
            log.warn(
                    "failed to close component: component={} error={}",
                    part.getClass().getSimpleName(),
                    e.getMessage());
        }
    }

    @Override
    public void close() {
        while (!opened.isEmpty()) {
            close(opened.getFirst());
        }
    }
}
