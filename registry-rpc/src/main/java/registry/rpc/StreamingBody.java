package registry.rpc;

import java.io.IOException;
import java.io.OutputStream;

/** A response body that is generated while it is being sent. */
@FunctionalInterface
public interface StreamingBody {
    /** Writes the entire body, blocking whenever {@code out} blocks. Does not close {@code out}. */
    void writeTo(OutputStream out) throws IOException;
}
