package registry.agent.http;

import java.io.IOException;
import java.io.OutputStream;
import org.apache.commons.io.function.IOSupplier;
import org.jspecify.annotations.Nullable;

/**
 * The stream of a large response, which charges what it holds to the connection. It opens its target with the first
 * bytes, so a response that still waits for a server holds no buffers.
 */
final class MeteredStream extends OutputStream {
    private final RequestMemory memory;
    private final long bufferBytes;
    private final IOSupplier<OutputStream> open;
    private @Nullable OutputStream target;

    /**
     * Creates a stream.
     *
     * @param bufferBytes the memory of the open target and of the body's generator
     */
    MeteredStream(RequestMemory memory, long bufferBytes, IOSupplier<OutputStream> open) {
        this.memory = memory;
        this.bufferBytes = bufferBytes;
        this.open = open;
    }

    private OutputStream target() throws IOException {
        if (target == null) {
            memory.charge(bufferBytes);
            target = open.get();
        }
        return target;
    }

    @Override
    public void write(int b) throws IOException {
        target().write(b);
    }

    @Override
    public void write(byte[] bytes, int from, int length) throws IOException {
        if (length > 0) {
            memory.charge(bytes.length);
            target().write(bytes, from, length);
            memory.charge(-bytes.length);
        }
    }

    /** Frees the native memory of a response that may have been aborted. */
    void discard() {
        if (target instanceof Gzip.FastGzipStream gzip) {
            gzip.discard();
        }
    }

    @Override
    public void close() throws IOException {
        target().close();
    }
}
