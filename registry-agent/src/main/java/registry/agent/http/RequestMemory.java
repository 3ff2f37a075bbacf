package registry.agent.http;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import org.eclipse.jetty.http.HttpField;
import org.eclipse.jetty.io.Connection;
import org.eclipse.jetty.server.Request;
import registry.agent.http.route.ApiRequest;
import registry.agent.http.route.Route;
import registry.api.ApiException;
import registry.api.json.Strings;
import registry.common.limit.ClientQuota;
import registry.common.limit.MemoryPool;
import registry.rpc.RouteFlag;

/**
 * The memory accounting of one HTTP request. While the client sets the pace, because it is sending
 * a small body or reading the response, the request is charged to its connection. A client that
 * stalls therefore loses connections instead of blocking other clients. While the handler runs, the
 * request also reserves memory in the {@linkplain #poolOf pool of its route}.
 */
final class RequestMemory {

    /** The memory of a request without its content: Jetty's objects and a parked thread. */
    private static final int REQUEST_BYTES = 8 << 10;

    /**
     * The memory per character of the URL. It exists in raw and decoded forms, in watches and in
     * the forwarded request, with up to two bytes per character.
     */
    private static final int BYTES_PER_URL_CHARACTER = 16;

    private static final int BYTES_PER_PARAMETER = 160;

    private final PerClientConnectionLimiter connections;
    private final Connection connection;
    private final long requestBytes;

    @GuardedBy("this")
    private long chargedBytes;

    @GuardedBy("this")
    private boolean completed;

    /** Charges a request to its connection until the request completes. */
    RequestMemory(PerClientConnectionLimiter connections, Request request) {
        this.connections = connections;
        connection = request.getConnectionMetaData().getConnection();
        requestBytes = sizeOf(request);
        charge(requestBytes);
        Request.addCompletionListener(request, _ -> complete());
    }

    private static long sizeOf(Request request) {
        String path = request.getHttpURI().getPath();
        String query = request.getHttpURI().getQuery();
        long bytes = REQUEST_BYTES + (path == null ? 0L : path.length()) * BYTES_PER_URL_CHARACTER;
        for (int i = 0; query != null && i < query.length(); i++) {
            bytes += query.charAt(i) == '&' ? BYTES_PER_PARAMETER : BYTES_PER_URL_CHARACTER;
        }
        for (HttpField field : request.getHeaders()) {
            bytes += Strings.heapBytes(field.getName());
            bytes += field.getValue() == null ? 0 : Strings.heapBytes(field.getValue());
        }
        return bytes;
    }

    /** Returns the pool to which a request is charged while its handler runs. */
    static MemoryPool poolOf(Route route, ApiRequest request) {
        if (request.isBlockingQuery() && (route.is(RouteFlag.READ) || route.is(RouteFlag.WAITS))) {
            return MemoryPool.HTTP_BLOCKING;
        }
        if (route.is(RouteFlag.PROBE) && !request.query().has("dc")) {
            return MemoryPool.HTTP_CONNECTIONS;
        }
        if (route.is(RouteFlag.CHECK_UPDATE)) {
            return MemoryPool.HTTP_CHECK_UPDATES;
        }
        return route.method().equals("GET") ? MemoryPool.HTTP_READS : MemoryPool.HTTP_WRITES;
    }

    /** Returns the size of the request without its body, in bytes. */
    long requestBytes() {
        return requestBytes;
    }

    /** Adds to the connection's size until the request completes. May close the connection. */
    void charge(long deltaBytes) {
        synchronized (this) {
            if (completed) {
                return;
            }
            chargedBytes += deltaBytes;
        }
        connections.charge(connection, deltaBytes);
    }

    private void complete() {
        long bytes;
        synchronized (this) {
            completed = true;
            bytes = chargedBytes;
        }
        connections.charge(connection, -bytes);
    }

    /**
     * Reserves memory, waiting for up to five seconds. The wait ends if the connection is evicted,
     * because nothing accounts for the waiting request from then on.
     *
     * @throws ApiException OVERLOADED if the memory is not available
     */
    ClientQuota.Permit reserve(MemoryPool pool, Object client, long bytes) {
        var wait = new RequestCancellation();
        connections.addWaiter(connection, wait);
        wait.begin();
        try {
            return pool.reserve(client, bytes);
        } catch (InterruptedException e) {
            throw pool.exhausted();
        } finally {
            wait.end();
            connections.removeWaiter(connection, wait);
        }
    }
}
