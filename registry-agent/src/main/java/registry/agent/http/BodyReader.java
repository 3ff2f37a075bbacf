package registry.agent.http;

import java.io.IOException;
import java.io.InputStream;
import java.util.Arrays;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.eclipse.jetty.http.HttpHeader;
import org.eclipse.jetty.io.Content;
import org.eclipse.jetty.server.Request;
import registry.agent.config.AgentConfig.Limits;
import registry.agent.http.RouteMatch.Routed;
import registry.agent.http.route.Route;
import registry.api.ApiException;
import registry.rpc.RouteFlag;

/**
 * The middleware that reads request bodies into memory. It enforces size limits and a minimum transfer rate. Reads
 * block, so they must not run on a selector thread.
 */
final class BodyReader {
    /**
     * How many bytes beyond the size limit are still read and discarded. Draining an oversized body lets the client
     * receive the error response.
     */
    private static final long MAX_DRAINED_EXCESS_BYTES = 8 << 20;

    /**
     * The maximum number of body bytes to drain after a request was rejected based on its headers. The value matches
     * Go's net/http.
     */
    private static final long MAX_DRAINED_BYTES = 256 << 10;

    /** The size up to which a body is read without checking the token first. */
    private static final int SMALL_BODY_BYTES = 4 << 10;

    private static final int TXN_GROWTH_FACTOR = 16;
    private static final int MAX_TXN_GROWTH = 64 << 10;
    private static final long GRACE_PERIOD_NANOS = TimeUnit.SECONDS.toNanos(30);

    /** The minimum average rate at which a client must send the body once the grace period has ended. */
    private static final long MIN_BYTES_PER_SECOND = 1024;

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
     * Returns whether the request may have a body. An HTTP/2 request without {@code Content-Length} is assumed to have
     * one.
     */
    static boolean hasBody(Request request) {
        long contentLength = contentLength(request);
        return contentLength > 0
                || (contentLength < 0
                        && (DisconnectWatch.isHttp2(request)
                                || request.getHeaders().contains(HttpHeader.TRANSFER_ENCODING)));
    }

    /**
     * Drains the body of a request that was rejected based on its headers. Otherwise, a client that is still sending
     * the body would see a closed connection instead of the response.
     *
     * @return whether the connection can be kept open
     */
    static boolean drain(Request request) {
        if (request.getHeaders().contains(HttpHeader.EXPECT) || contentLength(request) > MAX_DRAINED_BYTES) {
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
     * Reads the whole body. Its buffer grows as bytes arrive, and is charged to the connection.
     *
     * @throws ApiException if the body is too large or too slow, or the token is denied. Part of the body may remain
     *     unread.
     */
    byte[] read(Request request, Routed routed, RequestMemory memory) throws IOException {
        Route route = routed.route();
        long contentLength = contentLength(request);
        boolean expectsContinue = request.getHeaders().contains(HttpHeader.EXPECT);
        if (contentLength > limit(route) + (expectsContinue ? 0 : MAX_DRAINED_EXCESS_BYTES)) {
            throw tooLarge(route, contentLength);
        }
        int limit = limit(route);
        // One spare byte lets the last read find the end of the body.
        long maxCapacity = (contentLength < 0 ? limit : contentLength) + 1;
        var body = new byte[(int) Math.min(maxCapacity, SMALL_BODY_BYTES)];
        memory.charge(body.length);
        InputStream in = Content.Source.asInputStream(request);
        long startNanos = System.nanoTime();
        long total = 0;
        boolean isAuthorized = false;
        while (total <= limit + MAX_DRAINED_EXCESS_BYTES) {
            long knownLength = Math.max(total, contentLength);
            boolean isDraining = knownLength > limit;
            if (!isAuthorized && !isDraining && knownLength > SMALL_BODY_BYTES) {
                memory.chargeUnreadInput();
                // The client should not upload a large body only to be denied.
                dispatcher.authorizeEarly(routed);
                isAuthorized = true;
            }
            if (!isDraining && total == body.length) {
                int capacity = (int) Math.min(maxCapacity, 2 * total);
                memory.charge(capacity - total);
                body = Arrays.copyOf(body, capacity);
            }
            int read = read(in, body, isDraining ? 0 : (int) total);
            if (read < 0) {
                break;
            }
            total += read;
            long nanosAfterGrace = System.nanoTime() - startNanos - GRACE_PERIOD_NANOS;
            if (nanosAfterGrace > 0
                    && total != contentLength
                    && total < TimeUnit.NANOSECONDS.toSeconds(nanosAfterGrace) * MIN_BYTES_PER_SECOND) {
                throw tooSlow();
            }
        }
        if (total > limit) {
            throw tooLarge(route, total);
        }
        // Jetty discards the rest of a body when its stream is reset. A concurrent read can then
        // find the end of the body before it finds the failure.
        Content.Chunk end = request.read();
        if (end != null && Content.Chunk.isFailure(end)) {
            throw new IOException("failed to read the request body", end.getFailure());
        }
        memory.charge(total - body.length);
        return Arrays.copyOf(body, (int) total);
    }

    /**
     * Estimates the size of a body after decoding. Only a transaction is assumed to grow. The agent fills in the
     * omitted fields of each operation and serializes the transaction again, which can make a short body many times
     * larger.
     */
    static long decodedSize(Route route, long bytes) {
        return route.is(RouteFlag.TXN_BODY) ? bytes + Math.min(TXN_GROWTH_FACTOR * bytes, MAX_TXN_GROWTH) : bytes;
    }

    private static int read(InputStream in, byte[] buffer, int offset) throws IOException {
        try {
            return in.read(buffer, offset, buffer.length - offset);
        } catch (IOException e) {
            if (e.getCause() instanceof TimeoutException) {
                throw tooSlow();
            }
            throw e;
        }
    }

    private static ApiException tooSlow() {
        return new ApiException(
                ApiException.Kind.SLOW, "Timed out reading the request body: the client is sending too slowly");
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
