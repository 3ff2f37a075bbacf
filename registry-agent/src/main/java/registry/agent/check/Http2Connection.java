package registry.agent.check;

import java.io.ByteArrayOutputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.io.InterruptedIOException;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.eclipse.jetty.http.HttpFields;
import org.eclipse.jetty.http.MetaData;
import org.eclipse.jetty.http2.ErrorCode;
import org.eclipse.jetty.http2.frames.DataFrame;
import org.eclipse.jetty.http2.frames.Frame;
import org.eclipse.jetty.http2.frames.GoAwayFrame;
import org.eclipse.jetty.http2.frames.HeadersFrame;
import org.eclipse.jetty.http2.frames.PingFrame;
import org.eclipse.jetty.http2.frames.PrefaceFrame;
import org.eclipse.jetty.http2.frames.ResetFrame;
import org.eclipse.jetty.http2.frames.SettingsFrame;
import org.eclipse.jetty.http2.generator.Generator;
import org.eclipse.jetty.http2.hpack.HpackException;
import org.eclipse.jetty.http2.parser.Parser;
import org.eclipse.jetty.io.ByteBufferPool;
import org.eclipse.jetty.io.RetainableByteBuffer;
import org.jspecify.annotations.Nullable;
import registry.agent.outbound.OutboundTls;
import registry.agent.outbound.TcpDialer;
import registry.common.net.HostPort;
import registry.common.util.ByteArrays;

/**
 * A minimal HTTP/2 client that sends one request or one ping per connection (RFC 9113). Frames are parsed and generated
 * by Jetty. Jetty's own client is not used, because the socket must come from {@link TcpDialer}.
 */
final class Http2Connection implements AutoCloseable {

    private static final int REQUEST_STREAM = 1;
    private static final String INVALID_HEADERS = "invalid HTTP/2 headers";
    private static final String MALFORMED = "the response is not valid HTTP/2";

    private static final byte[] PING_PAYLOAD = "registry".getBytes(StandardCharsets.US_ASCII);

    /** The size limit that applies separately to each header block and to the response body. */
    private static final int MAX_CONTENT_BYTES = 16 << 10;

    /**
     * A complete response.
     *
     * @param status 0 if the headers are malformed
     * @param headers empty if they are malformed. This does not fail the call, because gRPC servers send metadata with
     *     leading or trailing spaces, which RFC 9113, section 8.2.1 forbids.
     * @param trailers the header block that ended the stream; empty if a DATA frame ended it
     */
    record Response(int status, HttpFields headers, byte[] body, HttpFields trailers) {}

    private final Socket socket;
    private final Generator generator = new Generator(ByteBufferPool.NON_POOLING, false, 0);
    private final Parser parser = new Parser(ByteBufferPool.NON_POOLING, MAX_CONTENT_BYTES);

    private Http2Connection(Socket socket) {
        this.socket = socket;
        generator.getHpackEncoder().setTableCapacity(0);
    }

    /** Connects to {@code host:port} and performs the TLS handshake if requested. No HTTP/2 data is sent yet. */
    static Http2Connection connect(String address, boolean useTls, Check.Context context)
            throws IOException, InterruptedException {
        HostPort to = HostPort.parse(address, -1);
        Socket plain = TcpDialer.connect(to.host(), to.port(), context.timeout());
        try {
            return new Http2Connection(useTls ? OutboundTls.wrap(plain, to.host(), context.tls(), "h2") : plain);
        } catch (IOException e) {
            plain.close();
            throw e;
        }
    }

    /** Sends a PING frame and blocks until the server acknowledges it. */
    void ping() throws IOException {
        new Ping().run(new PingFrame(PING_PAYLOAD, false));
    }

    /** Sends a request whose body fits in one frame, and reads the response. */
    Response call(MetaData.Request request, byte[] body) throws IOException {
        return new Call()
                .run(
                        new HeadersFrame(REQUEST_STREAM, request, null, false),
                        new DataFrame(REQUEST_STREAM, ByteBuffer.wrap(body), true));
    }

    private void send(List<Frame> frames) throws IOException {
        var bytes = new RetainableByteBuffer.DynamicCapacity();
        try {
            for (Frame frame : frames) {
                if (frame instanceof DataFrame data) {
                    generator.data(bytes, data, data.remaining());
                } else {
                    generator.control(bytes, frame);
                }
            }
        } catch (HpackException e) {
            throw new IOException(INVALID_HEADERS + ": " + e.getMessage(), e);
        }
        socket.getOutputStream().write(bytes.takeByteArray());
    }

    /** A listener for the server's frames. The first result or failure ends the exchange. */
    private abstract class Exchange<T> implements Parser.Listener {
        final CompletableFuture<T> result = new CompletableFuture<>();

        T run(Frame... request) throws IOException {
            parser.init(this);
            List<Frame> frames = new ArrayList<>(List.of(new PrefaceFrame(), new SettingsFrame(Map.of(), false)));
            frames.addAll(List.of(request));
            send(frames);
            byte[] buffer = new byte[2048];
            InputStream in = socket.getInputStream();
            while (!result.isDone()) {
                int count = in.read(buffer);
                if (count < 0) {
                    throw new EOFException();
                }
                parser.parse(ByteBuffer.wrap(buffer, 0, count));
            }
            if (result.isCompletedExceptionally()) {
                throw (IOException) result.exceptionNow();
            }
            return result.resultNow();
        }

        void fail(String message) {
            result.completeExceptionally(new IOException(message));
        }

        @Override
        public void onSettings(SettingsFrame frame) {
            if (!frame.isReply()) {
                acknowledge(new SettingsFrame(Map.of(), true));
            }
        }

        @Override
        public void onPing(PingFrame frame) {
            if (!frame.isReply()) {
                acknowledge(new PingFrame(frame.getPayload(), true));
            }
        }

        private void acknowledge(Frame reply) {
            try {
                send(List.of(reply));
            } catch (IOException e) {
                // The server may have sent its response and closed the connection. If the response
                // is incomplete, a later read fails.
            }
        }

        @Override
        public void onGoAway(GoAwayFrame frame) {
            fail("the server sent GOAWAY with error code " + frame.getError());
        }

        @Override
        public void onStreamFailure(int stream, int error, String reason) {
            onConnectionFailure(error, reason);
        }

        @Override
        public void onConnectionFailure(int error, String reason) {
            fail(reason.equals("invalid_hpack_block") ? INVALID_HEADERS : MALFORMED + ": " + reason);
        }
    }

    private final class Ping extends Exchange<PingFrame> {
        @Override
        public void onPing(PingFrame frame) {
            super.onPing(frame);
            if (frame.isReply() && Arrays.equals(frame.getPayload(), PING_PAYLOAD)) {
                result.complete(frame);
            }
        }

        @Override
        public void onGoAway(GoAwayFrame frame) {
            // During a graceful shutdown, the server still acknowledges pings.
            if (frame.getError() != ErrorCode.NO_ERROR.code) {
                super.onGoAway(frame);
            }
        }
    }

    private final class Call extends Exchange<Response> {
        private final ByteArrayOutputStream body = new ByteArrayOutputStream();
        private MetaData.@Nullable Response response;

        @Override
        public void onHeaders(HeadersFrame frame) {
            if (frame.getMetaData() instanceof MetaData.Failed failed && frame.isEndStream()) {
                fail(INVALID_HEADERS + ": " + failed.getFailure().getMessage());
            } else if (frame.getMetaData() instanceof MetaData.Response headers) {
                response = headers;
            }
            advance(
                    frame.getStreamId(),
                    frame.isEndStream(),
                    frame.getMetaData().getHttpFields());
        }

        @Override
        public void onData(DataFrame frame) {
            body.writeBytes(ByteArrays.readRemaining(frame.getByteBuffer()));
            advance(frame.getStreamId(), frame.isEndStream(), HttpFields.EMPTY);
        }

        private void advance(int stream, boolean isLast, HttpFields trailers) {
            if (response == null || stream != REQUEST_STREAM) {
                fail(MALFORMED);
            } else if (body.size() > MAX_CONTENT_BYTES) {
                fail("the response exceeds " + MAX_CONTENT_BYTES + " bytes");
            } else if (isLast) {
                result.complete(
                        new Response(response.getStatus(), response.getHttpFields(), body.toByteArray(), trailers));
            }
        }

        @Override
        public void onReset(ResetFrame frame) {
            fail("the server sent RST_STREAM with error code " + frame.getError());
        }

        @Override
        public void onGoAway(GoAwayFrame frame) {
            // The server may still process the streams up to this ID.
            if (frame.getLastStreamId() < REQUEST_STREAM) {
                super.onGoAway(frame);
            }
        }
    }

    @Override
    public void close() throws IOException {
        socket.close();
    }

    /** Returns the check output for an I/O error, using Go's wording for a timeout. */
    static String reason(IOException e) {
        return switch (e) {
            case InterruptedIOException _ -> "context deadline exceeded";
            case EOFException _ -> "the server closed the connection without a full response";
            default -> String.valueOf(e.getMessage());
        };
    }
}
