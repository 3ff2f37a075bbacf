package registry.server.rpc;

import java.io.IOException;
import java.io.OutputStream;
import java.lang.ref.WeakReference;
import org.jspecify.annotations.Nullable;
import registry.rpc.StreamingBody;

/**
 * A large body that holds no memory while it waits for its client. Its bytes normally stay in the
 * {@link ResponseCache}. If they have been garbage collected, the body is generated again.
 */
record WeakBody(WeakReference<byte[]> reference, StreamingBody generator) implements StreamingBody {

    @Override
    public byte @Nullable [] bytes() {
        return reference.get();
    }

    @Override
    public void writeTo(OutputStream out) throws IOException {
        byte[] bytes = bytes();
        if (bytes == null) {
            generator.writeTo(out);
        } else {
            out.write(bytes);
        }
    }
}
