package registry.rpc;

import java.io.IOException;
import java.io.OutputStream;

/** The body of an answer, which is made while somebody takes it. */
@FunctionalInterface
public interface StreamingBody {
    /**
     * Writes all of it, and waits for {@code out} as long as that takes. Does not close {@code
     * out}.
     */
    void writeTo(OutputStream out) throws IOException;
}
