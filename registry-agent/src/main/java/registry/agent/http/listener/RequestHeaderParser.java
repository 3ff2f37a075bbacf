package registry.agent.http.listener;

import java.nio.ByteBuffer;
import org.eclipse.jetty.http.HttpCompliance;
import org.eclipse.jetty.http.HttpException;
import org.eclipse.jetty.http.HttpParser;
import org.eclipse.jetty.http.HttpStatus;
import org.jspecify.annotations.Nullable;
import registry.common.limit.ClientQuota;

/**
 * Reads the heads of requests. One beyond the usual size counts until the request is answered, so
 * that a thousand clients may not send a megabyte each.
 */
final class RequestHeaderParser extends HttpParser {
    /** Larger ones are rare: they come with the cookies of single sign-on. */
    private static final int USUAL = 16 << 10;

    private final Object client;
    private int room = USUAL;
    private ClientQuota.@Nullable Permit permit;

    RequestHeaderParser(
            RequestHandler handler, int most, HttpCompliance compliance, Object client) {
        super(handler, most, compliance);
        this.client = client;
        // A cache of header fields would cost each connection 100 KB from its second request on.
        setHeaderCacheSize(0);
    }

    @Override
    public boolean parseNext(ByteBuffer buffer) {
        boolean ready = super.parseNext(buffer);
        if (getHeaderLength() <= room || ready) {
            return ready;
        }
        int next = 2 * getHeaderLength();
        ClientQuota.Permit larger = ClientQuota.HTTP_HEADS.tryTake(client, next);
        if (larger != null) {
            release();
            permit = larger;
            room = next;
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
            room = USUAL;
        }
    }
}
