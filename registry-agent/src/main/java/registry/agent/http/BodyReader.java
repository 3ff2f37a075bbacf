package registry.agent.http;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.eclipse.jetty.http.HttpHeader;
import org.eclipse.jetty.io.Content;
import org.eclipse.jetty.server.Request;
import registry.agent.config.AgentConfig.Limits;
import registry.agent.http.RouteMatch.Routed;
import registry.agent.http.route.Route;
import registry.api.ApiException;
import registry.common.limit.ClientQuota;
import registry.rpc.RouteFlag;

/**
 * Reads bodies of requests into memory, on threads that may wait. A body that is too long or too
 * slow is refused.
 */
final class BodyReader {
    /** What is still read of a refused body, so that its sender gets to see the answer. */
    private static final long MAX_DISCARDED = 8 << 20;

    /** The same of a request that was refused by its head. Source: Go's net/http */
    private static final long MAX_SKIPPED = 256 << 10;

    /** Smaller bodies are not counted. */
    private static final int SMALL = 4 << 10;

    private static final int TXN_GROWTH_FACTOR = 16;
    private static final int MAX_TXN_GROWTH = 64 << 10;
    private static final int PIECE = 16 << 10;
    private static final long GRACE_NANOS = TimeUnit.SECONDS.toNanos(30);

    /** The slowest that a body may come, after the grace. */
    private static final long MIN_BYTES_PER_SECOND = 1024;

    /** The attribute of a request with the permit for its body. */
    private static final String PERMIT = "registry.body";

    private final Limits limits;
    private final Dispatcher dispatcher;

    BodyReader(Limits limits, Dispatcher dispatcher) {
        this.limits = limits;
        this.dispatcher = dispatcher;
    }

    /** The length that the head tells; -1 for none. */
    private static long declared(Request request) {
        return request.getHeaders().getLongField(HttpHeader.CONTENT_LENGTH);
    }

    /** Whether a body follows the head. HTTP/2 has no head that tells it. */
    static boolean hasBody(Request request) {
        long declared = declared(request);
        return declared > 0
                || declared < 0
                        && (DisconnectWatch.isHttp2(request)
                                || request.getHeaders().contains(HttpHeader.TRANSFER_ENCODING));
    }

    /**
     * Reads the body of a request that is refused by its head: a client that sends it in a second
     * piece would find the connection closed, and no answer.
     *
     * @return whether the connection may stay
     */
    static boolean skip(Request request) {
        if (request.getHeaders().contains(HttpHeader.EXPECT) || declared(request) > MAX_SKIPPED) {
            return false;
        }
        long end = System.nanoTime() + GRACE_NANOS;
        var piece = new byte[SMALL];
        try (InputStream in = Content.Source.asInputStream(request)) {
            long total = 0;
            for (int read = in.read(piece); read >= 0; read = in.read(piece)) {
                total += read;
                if (total > MAX_SKIPPED || System.nanoTime() > end) {
                    return false;
                }
            }
            return true;
        } catch (IOException e) {
            return false;
        }
    }

    /** The request is carried out: its client may take any time to read the answer. */
    static void release(Request request) {
        if (request.getAttribute(PERMIT) instanceof ClientQuota.Permit permit) {
            permit.close();
        }
    }

    /**
     * All of the body. Unless it is small, it counts until {@link #release}.
     *
     * @throws ApiException when it is refused; the rest of it is not read then
     */
    byte[] read(Request request, Routed routed) throws IOException {
        Route route = routed.route();
        long declared = declared(request);
        boolean isAsked = request.getHeaders().contains(HttpHeader.EXPECT);
        if (declared > limit(route) + (isAsked ? 0 : MAX_DISCARDED)) {
            throw tooLarge(route, declared);
        }
        int limit = limit(route);
        InputStream in = Content.Source.asInputStream(request);
        var kept = new ByteArrayOutputStream();
        var piece = new byte[declared < 0 ? SMALL : Math.clamp(declared, 1, PIECE)];
        long begin = System.nanoTime();
        long total = 0;
        boolean isCounted = false;
        while (true) {
            if (!isCounted
                    && decodedSize(route, Math.max(total, declared)) > SMALL
                    && declared <= limit) {
                // Nobody sends all of it only to learn that the token is unknown.
                dispatcher.checkEarly(routed);
                take(request, routed.client(), decodedSize(route, declared < 0 ? limit : declared));
                isCounted = true;
            }
            int read = read(in, piece);
            if (read < 0) {
                break;
            }
            total += read;
            if (Math.max(total, declared) <= limit) {
                kept.write(piece, 0, read);
            } else {
                kept.reset();
            }
            if (total > limit + MAX_DISCARDED) {
                break;
            }
            long late = System.nanoTime() - begin - GRACE_NANOS;
            if (late > 0
                    && total != declared
                    && total < TimeUnit.NANOSECONDS.toSeconds(late) * MIN_BYTES_PER_SECOND) {
                throw tooSlow();
            }
        }
        if (total > limit) {
            throw tooLarge(route, total);
        }
        return kept.toByteArray();
    }

    /**
     * Estimates the size of a body after decoding. The operations of a transaction are filled in
     * with default values and serialized again, which can make a short body many times longer.
     */
    private static long decodedSize(Route route, long bytes) {
        return route.is(RouteFlag.TXN_BODY)
                ? bytes + Math.min(TXN_GROWTH_FACTOR * bytes, MAX_TXN_GROWTH)
                : bytes;
    }

    private static void take(Request request, Object client, long bytes) {
        try {
            ClientQuota.Permit permit = ClientQuota.HTTP_BODIES.take(client, bytes);
            request.setAttribute(PERMIT, permit);
            Request.addCompletionListener(request, failure -> permit.close());
        } catch (InterruptedException e) {
            throw ClientQuota.exhausted();
        }
    }

    private static int read(InputStream in, byte[] piece) throws IOException {
        try {
            return in.read(piece);
        } catch (IOException e) {
            if (e.getCause() instanceof TimeoutException) {
                throw tooSlow();
            }
            throw e;
        }
    }

    private static ApiException tooSlow() {
        return new ApiException(ApiException.Kind.SLOW, "Request body comes too slowly");
    }

    private int limit(Route route) {
        return limits.requests().maxBodyBytes(route.traits());
    }

    /**
     * Returns the error for a body that is longer than allowed.
     *
     * @param length the declared length, or the bytes read so far of a chunked body
     */
    private ApiException tooLarge(Route route, long length) {
        return limits.requests().bodyTooLarge(route.traits(), length);
    }
}
