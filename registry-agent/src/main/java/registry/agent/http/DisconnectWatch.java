package registry.agent.http;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.IOException;
import java.nio.ByteBuffer;
import org.eclipse.jetty.http.HttpVersion;
import org.eclipse.jetty.io.AbstractEndPoint;
import org.eclipse.jetty.io.Connection;
import org.eclipse.jetty.io.EndPoint;
import org.eclipse.jetty.server.HttpStream;
import org.eclipse.jetty.server.Request;
import org.eclipse.jetty.util.BufferUtil;
import org.eclipse.jetty.util.Callback;

/**
 * A detector for client disconnects during a blocking request.
 *
 * <p>Jetty does not read from an HTTP/1 connection while a request is being handled, so it would not notice a FIN or
 * RST until it writes the response. This class watches the socket for input during that time. Any bytes that arrive
 * belong to the next pipelined request and are passed to the connection's buffer.
 *
 * <p>A close cannot be distinguished from a half-close, after which the client still reads. Most requests therefore
 * only stop waiting, and get a response. For a blocking query, that would repeat the read for every watch of an
 * application that exits, so the watch closes the connection instead, which {@linkplain RequestThread abandons} the
 * request. It does not do so if pipelined requests are waiting, because they must be served in order.
 */
final class DisconnectWatch implements Callback {
    /**
     * The exception with which {@code stop} cancels the pending read callback. Jetty cancels a callback by failing it,
     * so the callback checks for this exception to distinguish a cancellation from a real disconnect.
     */
    private static final Throwable RESPONSE_COMPLETED = new Throwable("response completed", null, false, false) {};

    private static final int READ_BUFFER_BYTES = 4096;

    private final EndPoint endPoint;
    private final Connection connection;
    private final RequestMemory memory;
    private final boolean isBlockingQuery;
    private final Runnable onDisconnect;
    private final Runnable onFull;

    /** The number of read-ahead bytes that still fit in the connection's input buffer. */
    @GuardedBy("this")
    private int freeBytes;

    @GuardedBy("this")
    private boolean armed;

    @GuardedBy("this")
    private boolean done;

    private volatile boolean hasPipelined;

    private DisconnectWatch(
            Request request, RequestMemory memory, boolean isBlockingQuery, Runnable onDisconnect, Runnable onFull) {
        this.memory = memory;
        this.isBlockingQuery = isBlockingQuery;
        this.onFull = onFull;
        connection = request.getConnectionMetaData().getConnection();
        endPoint = connection.getEndPoint();
        this.onDisconnect = onDisconnect;
        freeBytes = request.getConnectionMetaData().getHttpConfiguration().getInputBufferSize();
    }

    /**
     * Starts watching an HTTP/1 connection. Must be called after the request's body has been read, and before the
     * response is written. The actions must not block, and may be called after the response has been sent.
     *
     * @param onDisconnect called when the client closes or half-closes the connection, unless the watch closes it
     * @param onFull called when pipelined requests have filled the buffer. A disconnect is then not detected until the
     *     response is written.
     */
    static void start(
            Request request, RequestMemory memory, boolean isBlockingQuery, Runnable onDisconnect, Runnable onFull) {
        var watch = new DisconnectWatch(request, memory, isBlockingQuery, onDisconnect, onFull);
        watch.keepPipelined();
        request.addHttpStreamWrapper(stream -> new StopOnCompletion(stream, watch));
        watch.arm();
        watch.chargePipelined();
    }

    static boolean isHttp2(Request request) {
        return request.getConnectionMetaData().getHttpVersion() == HttpVersion.HTTP_2;
    }

    private synchronized void keepPipelined() {
        if (connection instanceof Connection.UpgradeFrom from) {
            ByteBuffer pipelined = from.onUpgradeFrom();
            if (pipelined != null) {
                hasPipelined = true;
                freeBytes -= pipelined.remaining();
                ((Connection.UpgradeTo) connection).onUpgradeTo(pipelined);
            }
        }
    }

    private synchronized void arm() {
        if (done) {
            return;
        }
        if (freeBytes > 0) {
            armed = true;
            endPoint.tryFillInterested(this);
        } else {
            onFull.run();
        }
    }

    /**
     * Stops watching the socket, so that Jetty can register its own read callback. This method is called when the
     * response completes, before the connection reads its next request.
     */
    synchronized void stop() {
        if (done) {
            return;
        }
        done = true;
        if (armed && endPoint instanceof AbstractEndPoint abstractEndPoint) {
            abstractEndPoint.getFillInterest().onFail(RESPONSE_COMPLETED);
        }
    }

    /**
     * Called when the connection becomes readable, because either pipelined data has arrived or the client has closed
     * the connection.
     */
    @Override
    public void succeeded() {
        if (readAhead()) {
            disconnected();
        }
        chargePipelined();
    }

    private void disconnected() {
        if (isBlockingQuery && !hasPipelined) {
            endPoint.close();
        } else {
            onDisconnect.run();
        }
    }

    private void chargePipelined() {
        if (hasPipelined) {
            memory.chargeUnreadInput();
        }
    }

    @Override
    public void failed(Throwable cause) {
        if (cause != RESPONSE_COMPLETED) {
            disconnected();
        }
    }

    @Override
    public InvocationType getInvocationType() {
        return InvocationType.NON_BLOCKING;
    }

    /** Buffers the available input and returns whether the client has disconnected. */
    private synchronized boolean readAhead() {
        if (done || freeBytes <= 0) {
            return false;
        }
        ByteBuffer scratch = BufferUtil.allocate(Math.min(freeBytes, READ_BUFFER_BYTES));
        int filled;
        try {
            filled = endPoint.fill(scratch);
        } catch (IOException e) {
            return true;
        }
        if (filled < 0) {
            return true;
        }
        if (filled > 0) {
            hasPipelined = true;
            freeBytes -= filled;
            ((Connection.UpgradeTo) connection).onUpgradeTo(scratch);
        }
        arm();
        return false;
    }

    /** A stream wrapper that stops the watch when the exchange ends, before the connection is reused. */
    private static final class StopOnCompletion extends HttpStream.Wrapper {
        private final DisconnectWatch watch;

        StopOnCompletion(HttpStream stream, DisconnectWatch watch) {
            super(stream);
            this.watch = watch;
        }

        @Override
        public void succeeded() {
            watch.stop();
            super.succeeded();
        }

        @Override
        public void failed(Throwable cause) {
            watch.stop();
            super.failed(cause);
        }
    }
}
