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
 * Watches the connection of one blocked HTTP/1 request for a disconnect of the client. Jetty reads
 * nothing while a request is being answered, so it would notice neither FIN nor RST before the
 * answer. The watch takes the read interest instead. Bytes that arrive in that time belong to the
 * next request, and it passes them to the connection's own buffer.
 */
final class DisconnectWatch implements Callback {
    /** What the watch's own interest is withdrawn with. */
    private static final Throwable ANSWERED =
            new Throwable("answered", null, false, false) {
                private static final long serialVersionUID = 1L;
            };

    private static final int SCRATCH = 4096;

    private final EndPoint endPoint;
    private final Connection connection;
    private final Runnable onGone;

    /** Bytes that the connection's buffer can still take. */
    @GuardedBy("this")
    private int room;

    @GuardedBy("this")
    private boolean armed;

    @GuardedBy("this")
    private boolean done;

    private DisconnectWatch(Request request, Runnable onGone) {
        connection = request.getConnectionMetaData().getConnection();
        endPoint = connection.getEndPoint();
        this.onGone = onGone;
        room = request.getConnectionMetaData().getHttpConfiguration().getInputBufferSize();
    }

    /**
     * Begins to watch the client of a request without a body, before the request can be answered.
     * When the buffer is full of pipelined requests, the answer comes first.
     *
     * @param onGone called when the client has disconnected, on a thread that must not be blocked;
     *     possibly also after the answer
     */
    static void begin(Request request, Runnable onGone) {
        if (isHttp2(request)) {
            request.addFailureListener(cause -> onGone.run());
            return;
        }
        var watch = new DisconnectWatch(request, onGone);
        watch.keepPipelined();
        request.addHttpStreamWrapper(stream -> new Stopping(stream, watch));
        watch.arm();
    }

    static boolean isHttp2(Request request) {
        return request.getConnectionMetaData().getHttpVersion() == HttpVersion.HTTP_2;
    }

    private synchronized void keepPipelined() {
        if (connection instanceof Connection.UpgradeFrom from) {
            ByteBuffer pipelined = from.onUpgradeFrom();
            if (pipelined != null) {
                room -= pipelined.remaining();
                ((Connection.UpgradeTo) connection).onUpgradeTo(pipelined);
            }
        }
    }

    private synchronized void arm() {
        if (!done && room > 0) {
            armed = true;
            endPoint.tryFillInterested(this);
        }
    }

    /** Gives the read interest back, just before the connection looks for its next request. */
    synchronized void stop() {
        if (done) {
            return;
        }
        done = true;
        if (armed && endPoint instanceof AbstractEndPoint own) {
            own.getFillInterest().onFail(ANSWERED);
        }
    }

    /** The connection is readable: bytes of a next request, or its end. */
    @Override
    public void succeeded() {
        if (readAhead()) {
            onGone.run();
        }
    }

    @Override
    public void failed(Throwable cause) {
        if (cause != ANSWERED) {
            onGone.run();
        }
    }

    @Override
    public InvocationType getInvocationType() {
        return InvocationType.NON_BLOCKING;
    }

    /** Returns whether the connection has ended. */
    private synchronized boolean readAhead() {
        if (done || room <= 0) {
            return false;
        }
        ByteBuffer scratch = BufferUtil.allocate(Math.min(room, SCRATCH));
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
            room -= filled;
            ((Connection.UpgradeTo) connection).onUpgradeTo(scratch);
        }
        if (room > 0) {
            endPoint.tryFillInterested(this);
        }
        return false;
    }

    /** Stops the watch at the end of the exchange, before the connection is used again. */
    private static final class Stopping extends HttpStream.Wrapper {
        private final DisconnectWatch watch;

        Stopping(HttpStream stream, DisconnectWatch watch) {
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
