package registry.agent.http.listener;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.HashMap;
import java.util.concurrent.atomic.AtomicInteger;
import org.eclipse.jetty.http.HttpFields;
import org.eclipse.jetty.http.HttpVersion;
import org.eclipse.jetty.http.MetaData;
import org.eclipse.jetty.http2.ErrorCode;
import org.eclipse.jetty.http2.HTTP2Stream;
import org.eclipse.jetty.http2.SessionContainer;
import org.eclipse.jetty.http2.api.Stream;
import org.eclipse.jetty.http2.api.server.ServerSessionListener;
import org.eclipse.jetty.http2.frames.DataFrame;
import org.eclipse.jetty.http2.frames.HeadersFrame;
import org.eclipse.jetty.http2.frames.SettingsFrame;
import org.eclipse.jetty.http2.frames.WindowUpdateFrame;
import org.eclipse.jetty.http2.generator.Generator;
import org.eclipse.jetty.http2.parser.ServerParser;
import org.eclipse.jetty.http2.server.HTTP2ServerConnectionFactory;
import org.eclipse.jetty.http2.server.internal.HTTP2ServerConnection;
import org.eclipse.jetty.http2.server.internal.HTTP2ServerSession;
import org.eclipse.jetty.io.Connection;
import org.eclipse.jetty.io.EndPoint;
import org.eclipse.jetty.io.EofException;
import org.eclipse.jetty.server.Connector;
import org.eclipse.jetty.server.HttpConfiguration;
import org.eclipse.jetty.util.BufferUtil;
import org.eclipse.jetty.util.Callback;

/**
 * A factory for HTTP/2 connections on which everything that a client sends is counted, discarded or rejected. Flow
 * control is not enough, because it limits only the payload of DATA frames.
 *
 * <ul>
 *   <li>A DATA frame is copied, and charged to the connection until it is read or its stream closes. Jetty would keep a
 *       whole input buffer for each frame.
 *   <li>Trailers, unknown settings and the details of malformed requests are discarded.
 *   <li>{@link Http2Backlog} charges the connection's queues and incomplete headers.
 * </ul>
 */
final class Http2Connections extends HTTP2ServerConnectionFactory {
    /** The maximum number of concurrent requests on one connection. */
    static final int MAX_STREAMS = 1_000;

    private static final int STREAM_WINDOW_BYTES = 64 << 10;

    /** The memory of a DATA frame without its payload. */
    private static final int DATA_FRAME_BYTES = 192;

    private static final String UNREAD_DATA_ATTRIBUTE = "registry.unreadData";

    private final ConnectionMemory memory;

    Http2Connections(HttpConfiguration configuration, ConnectionMemory memory) {
        super(configuration);
        this.memory = memory;
        setMaxConcurrentStreams(MAX_STREAMS);
        setInitialStreamRecvWindow(STREAM_WINDOW_BYTES);
    }

    /** Assembles a connection as the superclass does, which has no hooks for its parts. */
    @Override
    public Connection newConnection(Connector connector, EndPoint endPoint) {
        HttpConfiguration configuration = getHttpConfiguration();
        var backlog = new Http2Backlog(bytes -> memory.charge(endPoint.getConnection(), bytes));
        var parser = new ServerParser(backlog.headerBuffers(), configuration.getRequestHeaderSize(), backlog);
        var generator = new Generator(
                connector.getByteBufferPool(), isUseOutputDirectByteBuffers(), getMaxHeaderBlockFragment());
        generator
                .getHpackEncoder()
                .setMaxHeaderListSize(
                        Math.max(configuration.getResponseHeaderSize(), configuration.getMaxResponseHeaderSize()));
        ServerSessionListener listener = new StreamListener(endPoint);
        var session =
                new HTTP2ServerSession(
                        connector.getScheduler(),
                        endPoint,
                        parser,
                        generator,
                        listener,
                        getFlowControlStrategyFactory().newFlowControlStrategy()) {
                    @Override
                    public void onWindowUpdate(HTTP2Stream stream, WindowUpdateFrame frame) {
                        super.onWindowUpdate(stream, frame);
                        backlog.countWindowUpdate();
                    }

                    // After a GOAWAY, Jetty would keep the connection until its requests end.
                    @Override
                    public void onShutdown() {
                        super.onShutdown();
                        disconnect();
                    }
                };
        session.setMaxLocalStreams(getMaxConcurrentStreams());
        session.setMaxRemoteStreams(getMaxConcurrentStreams());
        session.setMaxEncoderTableCapacity(getMaxEncoderTableCapacity());
        session.setStreamIdleTimeout(configuration.getIdleTimeout());
        session.setInitialSessionRecvWindow(getInitialSessionRecvWindow());
        session.setWriteThreshold(configuration.getOutputBufferSize());
        session.setConnectProtocolEnabled(isConnectProtocolEnabled());
        backlog.watch(session);
        var connection = new Http2Connection(connector, endPoint, session, listener, backlog);
        connection.setUseInputDirectByteBuffers(isUseInputDirectByteBuffers());
        connection.setUseOutputDirectByteBuffers(isUseOutputDirectByteBuffers());
        // Jetty would keep a channel for each stream that was ever open at the same time.
        connection.setRecycleHttpChannels(false);
        connection.addEventListener(getBean(SessionContainer.class));
        parser.init(connection);
        return configure(connection, connector, endPoint);
    }

    private final class StreamListener extends HTTPServerSessionListener {
        StreamListener(EndPoint endPoint) {
            super(endPoint);
        }

        @Override
        public void onClosed(Stream stream) {
            if (stream.getAttribute(UNREAD_DATA_ATTRIBUTE) instanceof UnreadData unread) {
                unread.close();
            }
            if (stream.isReset()) {
                // Jetty does not fail the request if it resets a stream for a protocol error.
                onStreamFailure(stream, new EofException("reset"), Callback.NOOP);
            }
        }
    }

    private final class Http2Connection extends HTTP2ServerConnection {
        private final Http2Backlog backlog;

        Http2Connection(
                Connector connector,
                EndPoint endPoint,
                HTTP2ServerSession session,
                ServerSessionListener listener,
                Http2Backlog backlog) {
            super(connector, endPoint, Http2Connections.this.getHttpConfiguration(), session, listener);
            this.backlog = backlog;
        }

        @Override
        public void onHeaders(HeadersFrame frame) {
            HTTP2Stream stream = getSession().getStream(frame.getStreamId());
            if (stream != null && (stream.isLastDataReceived() || stream.isRemotelyClosed())) {
                // Jetty would queue each such frame (RFC 9113, section 5.1).
                onConnectionFailure(ErrorCode.STREAM_CLOSED_ERROR.code, "headers_after_end");
                return;
            }
            super.onHeaders(new HeadersFrame(
                    frame.getStreamId(), withoutUncountedParts(frame.getMetaData()), null, frame.isEndStream()));
            backlog.update();
        }

        private static MetaData withoutUncountedParts(MetaData headers) {
            if (!headers.isRequest() && !headers.isResponse()) {
                return new MetaData(HttpVersion.HTTP_2, HttpFields.EMPTY);
            }
            // The original failure quotes the request.
            return headers instanceof MetaData.Request request && isMalformed(request)
                    ? MetaData.Failed.newFailedMetaDataRequest(
                            HttpVersion.HTTP_2, new IllegalArgumentException("malformed headers"))
                    : headers;
        }

        /** Jetty accepts a fragment, which would select another key and would not count toward the request's size. */
        private static boolean isMalformed(MetaData.Request request) {
            return MetaData.Failed.getFailure(request) != null
                    || request.getHttpURI().getFragment() != null;
        }

        @Override
        public void onSettings(SettingsFrame frame) {
            var known = new HashMap<>(frame.getSettings());
            known.keySet().removeIf(key -> key > SettingsFrame.ENABLE_CONNECT_PROTOCOL);
            super.onSettings(new SettingsFrame(known, frame.isReply()));
        }

        @Override
        public void onData(DataFrame frame) {
            HTTP2Stream stream = getSession().getStream(frame.getStreamId());
            if (stream == null) {
                super.onData(frame);
                return;
            }
            UnreadData unread = stream.getAttribute(UNREAD_DATA_ATTRIBUTE) instanceof UnreadData existing
                    ? existing
                    : new UnreadData(this);
            stream.setAttribute(UNREAD_DATA_ATTRIBUTE, unread);
            var data = new CopiedData(frame, unread);
            getSession().onData(data);
            data.release();
            if (stream.isClosed()) {
                unread.close();
            }
        }
    }

    /**
     * The charge for one stream's DATA frames. It ends with the stream, because a reader that gives up does not release
     * its current frame.
     */
    private final class UnreadData {
        private final Connection connection;

        @GuardedBy("this")
        private long chargedBytes;

        @GuardedBy("this")
        private boolean closed;

        UnreadData(Connection connection) {
            this.connection = connection;
        }

        void charge(long deltaBytes) {
            synchronized (this) {
                if (closed) {
                    return;
                }
                chargedBytes += deltaBytes;
            }
            memory.charge(connection, deltaBytes);
        }

        void close() {
            long bytes;
            synchronized (this) {
                closed = true;
                bytes = chargedBytes;
                chargedBytes = 0;
            }
            memory.charge(connection, -bytes);
        }
    }

    /** A DATA frame with its own copy of the payload, which is charged until it is released. */
    private static final class CopiedData extends Stream.Data {
        private final UnreadData unread;
        private final int bytes;
        private final AtomicInteger references = new AtomicInteger(1);

        CopiedData(DataFrame frame, UnreadData unread) {
            super(new DataFrame(
                    frame.getStreamId(), BufferUtil.copy(frame.getByteBuffer()), frame.isEndStream(), frame.padding()));
            this.unread = unread;
            bytes = DATA_FRAME_BYTES + frame().remaining();
            unread.charge(bytes);
        }

        @Override
        public boolean canRetain() {
            return true;
        }

        @Override
        public void retain() {
            references.incrementAndGet();
        }

        @Override
        public boolean release() {
            boolean isLast = references.decrementAndGet() == 0;
            if (isLast) {
                unread.charge(-bytes);
            }
            return isLast;
        }
    }
}
