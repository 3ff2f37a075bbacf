package registry.agent;

import java.util.ArrayDeque;
import java.util.Deque;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A stack of resources that are closed in reverse order of registration. A failure to close one is logged and does not
 * affect the others. Not thread-safe.
 */
final class Closer implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(Closer.class);

    private final Deque<AutoCloseable> resources = new ArrayDeque<>();

    <T extends AutoCloseable> T register(T resource) {
        resources.push(resource);
        return resource;
    }

    /** Closes one resource immediately and removes it from the stack. */
    void close(AutoCloseable resource) {
        resources.remove(resource);
        try {
            resource.close();
        } catch (Exception e) {
            log.warn(
                    "failed to close component: component={} error={}",
                    resource.getClass().getSimpleName(),
                    e.getMessage());
        }
    }

    @Override
    public void close() {
        while (!resources.isEmpty()) {
            close(resources.getFirst());
        }
    }
}
