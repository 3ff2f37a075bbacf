package registry.agent.http.listener;

import java.nio.ByteBuffer;
import java.util.function.LongConsumer;
import org.eclipse.jetty.http.HttpCompliance;
import org.eclipse.jetty.http.HttpParser;

/**
 * An HTTP parser that accounts for the memory of request headers. Jetty's parser never shrinks its buffers, so a
 * connection stays charged for the largest headers that it has received.
 */
final class RequestHeaderParser extends HttpParser {

    /** The memory per byte of the headers. A buffer doubles in size and has two-byte characters. */
    private static final int BYTES_PER_BYTE = 4;

    private static final int BYTES_PER_FIELD = 128;

    /** The granularity of the charge. The connection's own size includes the first step. */
    private static final int STEP_BYTES = 1 << 10;

    private final LongConsumer connection;
    private int fields;
    private long chargedBytes = STEP_BYTES;

    /**
     * Creates a parser.
     *
     * @param connection adds bytes to the connection's size
     */
    RequestHeaderParser(
            RequestHandler handler, int maxHeaderBytes, HttpCompliance compliance, LongConsumer connection) {
        super(handler, maxHeaderBytes, compliance);
        this.connection = connection;

        // Disable Jetty's header cache. It would allocate 100 KB for each connection that serves more than one request.
        setHeaderCacheSize(0);
    }

    @Override
    public boolean parseNext(ByteBuffer buffer) {
        boolean ready = super.parseNext(buffer);
        long bytes = (long) BYTES_PER_BYTE * getHeaderLength() + (long) BYTES_PER_FIELD * fields;
        if (bytes > chargedBytes) {
            long growth = bytes - chargedBytes + STEP_BYTES;
            chargedBytes += growth;
            connection.accept(growth);
        }
        return ready;
    }

    void countField() {
        fields++;
    }

    @Override
    public void reset() {
        super.reset();
        fields = 0;
    }
}
