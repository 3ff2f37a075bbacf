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
import registry.agent.http.listener.ConnectionMemory;
import registry.agent.http.route.Route;
import registry.api.ApiException;
import registry.common.limit.ClientQuota;
import registry.common.limit.MemoryPool;
import registry.rpc.RouteFlag;

/**
 * The middleware that reads request bodies into memory. It enforces size limits, a minimum transfer
 * rate and a per-client memory quota. Reads block, so they must not run on a selector thread.
 */
final class BodyReader {
    /**
     * How many bytes beyond the size limit are still read and discarded. Draining an oversized body
     * lets the client receive the error response.
     */
    private static final long MAX_DRAINED_EXCESS_BYTES = 8 << 20;

    /**
     * The maximum number of body bytes to drain after a request was rejected based on its headers.
     * The value matches Go's net/http.
     */
    private static final long MAX_DRAINED_BYTES = 256 << 10;

    /** The size after decoding up to which a body needs no reservation before it is read. */
    private static final int SMALL_BODY_BYTES = 4 << 10;

    /** The value of {@link #SMALL_BODY_BYTES} for check updates, whose output has up to 4 KiB. */
    private static final int SMALL_CHECK_UPDATE_BYTES = 16 << 10;

    /** The copies of a write that exist until it is applied: bytes, strings, JSON and log entry. */
    private static final int COPIES_PER_BODY = 6;

    /** The copies of a body that is being read: the read buffer and a buffer that doubles. */
    private static final int COPIES_WHILE_READING = 3;

    private static final int TXN_GROWTH_FACTOR = 16;
    private static final int MAX_TXN_GROWTH = 64 << 10;
    private static final int CHUNK_BYTES = 16 << 10;
    private static final long GRACE_PERIOD_NANOS = TimeUnit.SECONDS.toNanos(30);

    /**
     * The minimum average rate at which a client must send the body once the grace period has
     * ended.
     */
    private static final long MIN_BYTES_PER_SECOND = 1024;

    /** The request attribute that holds the quota permit for the body. */
    private static final String PERMIT_ATTRIBUTE = "registry.body";

    private final Limits limits;
    private final Dispatcher dispatcher;

    BodyReader(Limits limits, Dispatcher dispatcher) {
        this.limits = limits;
        this.dispatcher = dispatcher;
    }

    /** Returns the {@code Content-Length}, or -1 if the header is absent. */
    private static long contentLength(Request request) {
        return request.getHeaders().getLongField(HttpHeader.CONTENT_LENGTH);
    }

    /**
     * Returns whether the request may have a body. An HTTP/2 request without {@code Content-Length}
     * is assumed to have one.
     */
    static boolean hasBody(Request request) {
        long contentLength = contentLength(request);
        return contentLength > 0
                || contentLength < 0
                        && (DisconnectWatch.isHttp2(request)
                                || request.getHeaders().contains(HttpHeader.TRANSFER_ENCODING));
    }

    /**
     * Drains the body of a request that was rejected based on its headers. Otherwise, a client that
     * is still sending the body would see a closed connection instead of the response.
     *
     * @return whether the connection can be kept open
     */
    static boolean drain(Request request) {
        if (request.getHeaders().contains(HttpHeader.EXPECT)
                || contentLength(request) > MAX_DRAINED_BYTES) {
            return false;
        }
        long deadlineNanos = System.nanoTime() + GRACE_PERIOD_NANOS;
        var chunk = new byte[SMALL_BODY_BYTES];
        try (InputStream in = Content.Source.asInputStream(request)) {
            long total = 0;
            for (int read = in.read(chunk); read >= 0; read = in.read(chunk)) {
                total += read;
                if (total > MAX_DRAINED_BYTES || System.nanoTime() > deadlineNanos) {
                    return false;
                }
            }
            return true;
        } catch (IOException e) {
            return false;
        }
    }

    /**
     * Releases the quota that the request body holds. This is called as soon as the handler
     * returns, not when the request completes, because the client may take arbitrarily long to read
     * the response.
     */
    static void release(Request request) {
        if (request.getAttribute(PERMIT_ATTRIBUTE) instanceof ClientQuota.Permit permit) {
            permit.close();
        }
    }

    /**
     * Reads the whole body. A large body counts toward the client's quota until {@link #release} is
     * called or the request completes.
     *
     * @throws ApiException if the body is too large or too slow, the token is denied, or the quota
     *     is exhausted. Part of the body may remain unread.
     */
    byte[] read(Request request, Routed routed, RequestMemory memory) throws IOException {
        Route route = routed.route();
        long contentLength = contentLength(request);
        boolean expectsContinue = request.getHeaders().contains(HttpHeader.EXPECT);
        if (contentLength > limit(route) + (expectsContinue ? 0 : MAX_DRAINED_EXCESS_BYTES)) {
            throw tooLarge(route, contentLength);
        }
        int limit = limit(route);
        InputStream in = Content.Source.asInputStream(request);
        var body = new ByteArrayOutputStream();
        var chunk =
                new byte
                        [contentLength < 0
                                ? SMALL_BODY_BYTES
                                : Math.clamp(contentLength, 1, CHUNK_BYTES)];
        long startNanos = System.nanoTime();
        long total = 0;
        int smallBytes =
                route.is(RouteFlag.CHECK_UPDATE) ? SMALL_CHECK_UPDATE_BYTES : SMALL_BODY_BYTES;
        long bufferedBytes = contentLength < 0 ? smallBytes : Math.min(contentLength, CHUNK_BYTES);
        // Jetty buffers an HTTP/2 body while this thread waits for memory or for the token.
        long unreadBytes =
                DisconnectWatch.isHttp2(request)
                        ? Math.min(
                                contentLength < 0 ? limit : contentLength,
                                ConnectionMemory.HTTP2_STREAM_WINDOW_BYTES)
                        : 0;
        long chargedBytes = COPIES_WHILE_READING * bufferedBytes + unreadBytes;
        memory.charge(chargedBytes);
        boolean hasPermit = false;
        while (true) {
            if (!hasPermit
                    && decodedSize(route, Math.max(total, contentLength)) > smallBytes
                    && contentLength <= limit) {
                // Check the token first, so that the client does not upload a large body only to
                // be denied.
                dispatcher.authorizeEarly(routed);
                long size = decodedSize(route, contentLength < 0 ? limit : contentLength);
                ClientQuota.Permit permit =
                        memory.reserve(
                                MemoryPool.HTTP_BODIES, routed.client(), COPIES_PER_BODY * size);
                request.setAttribute(PERMIT_ATTRIBUTE, permit);
                Request.addCompletionListener(request, failure -> permit.close());
                hasPermit = true;
            }
            int read = read(in, chunk);
            if (read < 0) {
                break;
            }
            total += read;
            if (Math.max(total, contentLength) <= limit) {
                body.write(chunk, 0, read);
            } else {
                body.reset();
            }
            if (total > limit + MAX_DRAINED_EXCESS_BYTES) {
                break;
            }
            long nanosAfterGrace = System.nanoTime() - startNanos - GRACE_PERIOD_NANOS;
            if (nanosAfterGrace > 0
                    && total != contentLength
                    && total
                            < TimeUnit.NANOSECONDS.toSeconds(nanosAfterGrace)
                                    * MIN_BYTES_PER_SECOND) {
                throw tooSlow();
            }
        }
        if (total > limit) {
            throw tooLarge(route, total);
        }
        memory.charge((hasPermit ? 0 : total) - chargedBytes);
        return body.toByteArray();
    }

    /**
     * Estimates the size of a body after decoding. Only a transaction is assumed to grow. The agent
     * fills in the omitted fields of each operation and serializes the transaction again, which can
     * make a short body many times larger.
     */
    private static long decodedSize(Route route, long bytes) {
        return route.is(RouteFlag.TXN_BODY)
                ? bytes + Math.min(TXN_GROWTH_FACTOR * bytes, MAX_TXN_GROWTH)
                : bytes;
    }

    /** Returns the memory that a handler needs for a body that has no reservation of its own. */
    static long unreservedBytes(Request request, Routed routed) {
        return request.getAttribute(PERMIT_ATTRIBUTE) == null
                ? COPIES_PER_BODY * decodedSize(routed.route(), routed.request().body().length)
                : 0;
    }

    private static int read(InputStream in, byte[] chunk) throws IOException {
        try {
            return in.read(chunk);
        } catch (IOException e) {
            if (e.getCause() instanceof TimeoutException) {
                throw tooSlow();
            }
            throw e;
        }
    }

    private static ApiException tooSlow() {
        return new ApiException(
                ApiException.Kind.SLOW,
                "Timed out reading the request body: the client is sending too slowly");
    }

    private int limit(Route route) {
        return limits.requests().maxBodyBytes(route.flags());
    }

    /**
     * Returns the error for a body that exceeds the size limit.
     *
     * @param length the declared length of the body, or the number of bytes read so far
     */
    private ApiException tooLarge(Route route, long length) {
        return limits.requests().bodyTooLarge(route.flags(), length);
    }
}
