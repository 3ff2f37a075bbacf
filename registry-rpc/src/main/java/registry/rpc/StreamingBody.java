package registry.rpc;

import java.io.IOException;
import java.io.OutputStream;
import org.jspecify.annotations.Nullable;

/**
 * A response body that is generated while it is being sent.
 *
 * <p>A body that encodes a value in this process is <em>repeatable</em>: each call of {@link #writeTo} starts from the
 * beginning. A body that is fetched from a remote server, or that follows the agent's log, can be written only once.
 */
@FunctionalInterface
public interface StreamingBody {
    /** Writes the entire body, blocking whenever {@code out} blocks. Does not close {@code out}. */
    void writeTo(OutputStream out) throws IOException;

    /** Returns the whole body if it happens to be in memory, and otherwise null. */
    default byte @Nullable [] bytes() {
        return null;
    }

    /** Returns a lower bound for the size, which saves an attempt to buffer a body that cannot fit. */
    default long minBytes() {
        return 0;
    }
}
