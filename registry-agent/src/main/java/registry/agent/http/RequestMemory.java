package registry.agent.http;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import org.eclipse.jetty.http.HttpField;
import org.eclipse.jetty.io.Connection;
import org.eclipse.jetty.io.EndPoint;
import org.eclipse.jetty.server.Request;
import org.eclipse.jetty.server.internal.HttpConnection;
import registry.api.json.Strings;

/**
 * The memory accounting of one HTTP request. The request, the part of its body that has arrived and the part of its
 * response that is waiting for the client are charged to its connection. A slow client therefore delays nobody else,
 * and loses its connection only when the budget for connections is exhausted.
 */
final class RequestMemory {

    /** The memory of a request without its content: Jetty's objects and a parked thread. */
    private static final int REQUEST_BYTES = 8 << 10;

    /**
     * The memory per character of the URL. It exists in raw and decoded forms, in watches and in the forwarded request,
     * with up to two bytes per character.
     */
    private static final int BYTES_PER_URL_CHARACTER = 16;

    private static final int BYTES_PER_PARAMETER = 160;

    /** The memory of the buffers that hold an HTTP/1 connection's unread input. */
    private static final int INPUT_BYTES = 8 << 10;

    /** The memory of the input buffers with TLS, for encrypted, decrypted and unparsed bytes. */
    private static final int TLS_INPUT_BYTES = 56 << 10;

    private final PerClientConnectionLimiter connections;
    private final Connection connection;
    private final long requestBytes;

    @GuardedBy("this")
    private long chargedBytes;

    @GuardedBy("this")
    private boolean completed;

    @GuardedBy("this")
    private boolean isInputCharged;

    private RequestMemory(PerClientConnectionLimiter connections, Request request) {
        this.connections = connections;
        connection = request.getConnectionMetaData().getConnection();
        requestBytes = sizeOf(request);
    }

    /** Charges a request to its connection until the request completes. May close the connection. */
    static RequestMemory chargeRequest(PerClientConnectionLimiter connections, Request request) {
        var memory = new RequestMemory(connections, request);
        memory.charge(memory.requestBytes);
        Request.addCompletionListener(request, _ -> memory.complete());
        if (memory.connection instanceof HttpConnection http1
                && !http1.isRequestBufferEmpty()
                && !BodyReader.hasBody(request)) {
            memory.chargeUnreadInput();
        }
        return memory;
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

    /**
     * Charges the buffers in which a large body or pipelined requests wait, once per request. An HTTP/2 connection
     * charges each frame instead.
     */
    void chargeUnreadInput() {
        synchronized (this) {
            if (isInputCharged || !(connection instanceof HttpConnection)) {
                return;
            }
            isInputCharged = true;
        }
        charge(connection.getEndPoint() instanceof EndPoint.Wrapper ? TLS_INPUT_BYTES : INPUT_BYTES);
    }

    private void complete() {
        long bytes;
        synchronized (this) {
            completed = true;
            bytes = chargedBytes;
        }
        connections.charge(connection, -bytes);
    }
}
