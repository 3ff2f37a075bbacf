package registry.agent.http.listener;

import java.nio.ByteBuffer;
import org.eclipse.jetty.http.HttpCompliance;
import org.eclipse.jetty.http.HttpException;
import org.eclipse.jetty.http.HttpParser;
import org.eclipse.jetty.http.HttpStatus;
import org.jspecify.annotations.Nullable;
import registry.common.limit.ClientQuota;

/**
 * An HTTP parser that charges unusually large headers to the client's quota until the request
 * completes. This bounds the memory that many connections with large headers can use.
 */
final class RequestHeaderParser extends HttpParser {
    /**
     * The size up to which a request's headers do not count toward the client's quota. Larger
     * headers are rare and usually contain single sign-on cookies.
     */
    private static final int UNMETERED_HEADER_BYTES = 16 << 10;

    private final Object client;
    private int allowedBytes = UNMETERED_HEADER_BYTES;
    private ClientQuota.@Nullable Permit permit;

    RequestHeaderParser(
            RequestHandler handler, int maxHeaderBytes, HttpCompliance compliance, Object client) {
        super(handler, maxHeaderBytes, compliance);
        this.client = client;
        // Disable Jetty's header cache. It would allocate 100 KB for each connection that serves
        // more than one request.
        setHeaderCacheSize(0);
    }

    @Override
    public boolean parseNext(ByteBuffer buffer) {
        boolean ready = super.parseNext(buffer);
        if (getHeaderLength() <= allowedBytes || ready) {
            return ready;
        }
        int next = 2 * getHeaderLength();
        ClientQuota.Permit larger = ClientQuota.HTTP_HEADERS.tryAcquire(client, next);
        if (larger != null) {
            release();
            permit = larger;
            allowedBytes = next;
        } else {
            buffer.position(buffer.limit());
            badMessage(new HttpException.RuntimeException(HttpStatus.SERVICE_UNAVAILABLE_503));
        }
        return false;
    }

    @Override
    public void reset() {
        super.reset();
        release();
    }

    void release() {
        if (permit != null) {
            permit.close();
            permit = null;
            allowedBytes = UNMETERED_HEADER_BYTES;
        }
    }
}
