package registry.agent.http.listener;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.nio.ByteBuffer;
import java.util.function.LongConsumer;
import org.eclipse.jetty.http.HttpCompliance;
import org.eclipse.jetty.http.HttpException;
import org.eclipse.jetty.http.HttpParser;
import org.eclipse.jetty.http.HttpStatus;
import org.jspecify.annotations.Nullable;
import registry.common.limit.ClientQuota;
import registry.common.limit.MemoryPool;

/**
 * An HTTP parser that accounts for the memory of request headers. Jetty's parser never shrinks its
 * buffers, so a connection stays charged for the largest headers that it has received. Unusually
 * large headers also reserve memory until their request completes.
 */
final class RequestHeaderParser extends HttpParser {
    /** The size above which headers reserve memory. Such headers usually have sign-on cookies. */
    private static final int SMALL_HEADER_BYTES = 16 << 10;

    /** The memory per byte of the headers. A buffer doubles in size and has two-byte characters. */
    private static final int BYTES_PER_BYTE = 4;

    private static final int BYTES_PER_FIELD = 128;

    /** The granularity of the charge. The connection's own size includes the first step. */
    private static final int STEP_BYTES = 1 << 10;

    private final LongConsumer connection;
    private int fields;
    private long chargedBytes = STEP_BYTES;
    private final Object client;
    private volatile int allowedBytes = SMALL_HEADER_BYTES;

    @GuardedBy("this")
    private ClientQuota.@Nullable Permit permit;

    @GuardedBy("this")
    private boolean isConnectionClosed;

    /**
     * Creates a parser.
     *
     * @param connection adds bytes to the connection's size
     */
    RequestHeaderParser(
            RequestHandler handler,
            int maxHeaderBytes,
            HttpCompliance compliance,
            Object client,
            LongConsumer connection) {
        super(handler, maxHeaderBytes, compliance);
        this.connection = connection;
        this.client = client;
        // Disable Jetty's header cache. It would allocate 100 KB for each connection that serves
        // more than one request.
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
        if (getHeaderLength() <= allowedBytes || ready) {
            return ready;
        }
        if (!reserve(2 * getHeaderLength())) {
            buffer.position(buffer.limit());
            badMessage(new HttpException.RuntimeException(HttpStatus.SERVICE_UNAVAILABLE_503));
        }
        return false;
    }

    void countField() {
        fields++;
    }

    @Override
    public void reset() {
        super.reset();
        fields = 0;
        release();
    }

    /** Releases the reservation permanently. Any thread may call this, also during parsing. */
    synchronized void onConnectionClosed() {
        isConnectionClosed = true;
        release();
    }

    /** Replaces the reservation. Returns false if the pool has no room for it. */
    private synchronized boolean reserve(int headerBytes) {
        release();
        if (isConnectionClosed) {
            return true;
        }
        permit = MemoryPool.HTTP_HEADERS.tryReserve(client, (long) BYTES_PER_BYTE * headerBytes);
        if (permit != null) {
            allowedBytes = headerBytes;
        }
        return permit != null;
    }

    private synchronized void release() {
        if (permit != null) {
            permit.close();
            permit = null;
            allowedBytes = SMALL_HEADER_BYTES;
        }
    }
}
