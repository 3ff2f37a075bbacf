package registry.agent.check;

import java.io.BufferedInputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.eclipse.jetty.http.HttpField;
import org.eclipse.jetty.http.MetaData;
import org.eclipse.jetty.http2.hpack.HpackDecoder;
import org.eclipse.jetty.http2.hpack.HpackEncoder;
import org.eclipse.jetty.http2.hpack.HpackException;
import registry.common.net.HostPort;
import registry.common.util.ByteArrays;

/**
 * A minimal HTTP/2 client that sends one request or one ping per connection (RFC 9113). Header
 * blocks are encoded and decoded by Jetty's HPACK implementation.
 */
final class Http2Connection implements AutoCloseable {
    // Frame types.
    private static final int DATA = 0;
    private static final int HEADERS = 1;
    private static final int RST_STREAM = 3;
    private static final int SETTINGS = 4;
    private static final int PING = 6;
    private static final int GOAWAY = 7;
    private static final int CONTINUATION = 9;

    // Frame flags.
    private static final int ACK = 0x01;
    private static final int END_STREAM = 0x01;
    private static final int END_HEADERS = 0x04;
    private static final int PADDED = 0x08;
    private static final int PRIORITY = 0x20;

    private static final int PRIORITY_BYTES = 5;
    private static final int REQUEST_STREAM = 1;

    private static final byte[] PREFACE =
            "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".getBytes(StandardCharsets.US_ASCII);
    private static final byte[] PING_PAYLOAD = "registry".getBytes(StandardCharsets.US_ASCII);

    /** The default of SETTINGS_MAX_FRAME_SIZE, which this client does not raise. */
    private static final int MAX_FRAME_BYTES = 16 << 10;

    /** The size limit that applies separately to each header block and to the response body. */
    private static final int MAX_CONTENT_BYTES = 16 << 10;

    /**
     * A complete response. Field names are in lower case.
     *
     * @param trailers the header block that ended the stream; empty if a DATA frame ended it
     */
    record Response(
            int status, Map<String, String> headers, byte[] body, Map<String, String> trailers) {}

    private record Frame(int type, int flags, int stream, byte[] payload) {
        boolean has(int flag) {
            return (flags & flag) != 0;
        }

        /** Returns the 32-bit field at an offset of the payload. */
        int intAt(int offset) throws IOException {
            if (payload.length < offset + Integer.BYTES) {
                throw malformed();
            }
            return ByteBuffer.wrap(payload).getInt(offset);
        }

        /** Appends the payload without its padding and priority fields. */
        void appendContentTo(ByteArrayOutputStream out) throws IOException {
            boolean padded = type != CONTINUATION && has(PADDED);
            int start = (padded ? 1 : 0) + (type == HEADERS && has(PRIORITY) ? PRIORITY_BYTES : 0);
            int end = payload.length - (padded && payload.length > 0 ? payload[0] & 0xFF : 0);
            if (start > end) {
                throw malformed();
            }
            if (out.size() + end - start > MAX_CONTENT_BYTES) {
                throw new IOException("the response exceeds " + MAX_CONTENT_BYTES + " bytes");
            }
            out.write(payload, start, end - start);
        }
    }

    private final Socket socket;
    private final DataInputStream in;
    private final long deadline;

    private Http2Connection(Socket socket, long deadline) throws IOException {
        this.socket = socket;
        this.in = new DataInputStream(new BufferedInputStream(socket.getInputStream(), 2048));
        this.deadline = deadline;
    }

    /**
     * Connects to {@code host:port} and performs the TLS handshake if requested. No HTTP/2 data is
     * sent yet.
     */
    static Http2Connection connect(String address, boolean useTls, Check.Context context)
            throws IOException, InterruptedException {
        Duration timeout = context.timeout();
        long deadline = System.nanoTime() + timeout.toNanos();
        HostPort to = HostPort.parse(address, -1);
        Socket plain = TcpDialer.connect(to.host(), to.port(), timeout);
        try {
            return new Http2Connection(
                    useTls ? CheckTls.wrap(plain, to.host(), context.tls(), timeout, "h2") : plain,
                    deadline);
        } catch (IOException e) {
            plain.close();
            throw e;
        }
    }

    /** Sends a PING frame and blocks until the server acknowledges it. */
    void ping() throws IOException {
        sendWithPreface(new Frame(PING, 0, 0, PING_PAYLOAD));
        Frame frame;
        do {
            frame = read();
            // A GOAWAY frame with error code 0 announces a graceful shutdown. Keep waiting in that
            // case, because the server still acknowledges pings.
            if (frame.type == GOAWAY && frame.intAt(4) != 0) {
                throw goAway(frame);
            }
        } while (frame.type != PING
                || !frame.has(ACK)
                || !Arrays.equals(frame.payload, PING_PAYLOAD));
    }

    /** Sends a request whose headers and body each fit in one frame, and reads the response. */
    Response call(List<Map.Entry<String, String>> headers, byte[] body) throws IOException {
        var encoder = new HpackEncoder();
        ByteBuffer block = ByteBuffer.allocate(MAX_FRAME_BYTES);
        headers.forEach(
                field -> encoder.encode(block, new HttpField(field.getKey(), field.getValue())));
        sendWithPreface(
                new Frame(
                        HEADERS,
                        END_HEADERS,
                        REQUEST_STREAM,
                        ByteArrays.readRemaining(block.flip())),
                new Frame(DATA, END_STREAM, REQUEST_STREAM, body));
        return readResponse();
    }

    private Response readResponse() throws IOException {
        var decoder = new HpackDecoder(MAX_CONTENT_BYTES, System::nanoTime);
        Frame frame = readResponseFrame();
        MetaData block = readHeaderBlock(frame, decoder);
        if (!(block instanceof MetaData.Response responseHeaders)) {
            throw malformed();
        }
        var body = new ByteArrayOutputStream();
        while (!frame.has(END_STREAM)) {
            frame = readResponseFrame();
            if (frame.type == DATA) {
                frame.appendContentTo(body);
            } else {
                block = readHeaderBlock(frame, decoder);
            }
        }
        Map<String, String> trailers = frame.type == HEADERS ? fields(block) : Map.of();
        return new Response(
                responseHeaders.getStatus(), fields(responseHeaders), body.toByteArray(), trailers);
    }

    /** Returns the next HEADERS or DATA frame of the response. */
    private Frame readResponseFrame() throws IOException {
        while (true) {
            Frame frame = read();
            // A GOAWAY frame contains the ID of the last stream that the server may still process.
            // Fail only if that ID excludes this request's stream.
            if (frame.type == GOAWAY && (frame.intAt(0) & Integer.MAX_VALUE) < REQUEST_STREAM) {
                throw goAway(frame);
            }
            if (frame.stream == REQUEST_STREAM && frame.type == RST_STREAM) {
                throw new IOException(
                        "the server sent RST_STREAM with error code " + frame.intAt(0));
            }
            if (frame.stream == REQUEST_STREAM && (frame.type == HEADERS || frame.type == DATA)) {
                return frame;
            }
        }
    }

    /** Decodes a HEADERS frame together with the CONTINUATION frames that follow it. */
    private MetaData readHeaderBlock(Frame first, HpackDecoder decoder) throws IOException {
        var block = new ByteArrayOutputStream();
        Frame frame = first;
        for (int expected = HEADERS; frame.type == expected; expected = CONTINUATION) {
            frame.appendContentTo(block);
            if (frame.has(END_HEADERS)) {
                try {
                    return decoder.decode(ByteBuffer.wrap(block.toByteArray()));
                } catch (HpackException e) {
                    throw new IOException("invalid HTTP/2 headers: " + e.getMessage(), e);
                }
            }
            frame = read();
        }
        throw malformed();
    }

    private static Map<String, String> fields(MetaData block) {
        Map<String, String> fields = new HashMap<>();
        for (HttpField field : block.getHttpFields()) {
            fields.put(field.getLowerCaseName(), Objects.requireNonNullElse(field.getValue(), ""));
        }
        return fields;
    }

    private static IOException goAway(Frame frame) throws IOException {
        return new IOException("the server sent GOAWAY with error code " + frame.intAt(4));
    }

    private static IOException malformed() {
        return new IOException("the response is not valid HTTP/2");
    }

    /** Sends the connection preface and the given frames in one write. */
    private void sendWithPreface(Frame... frames) throws IOException {
        var all = new ByteArrayOutputStream();
        all.writeBytes(PREFACE);
        write(all, new Frame(SETTINGS, 0, 0, ByteArrays.NONE));
        for (Frame frame : frames) {
            write(all, frame);
        }
        socket.getOutputStream().write(all.toByteArray());
    }

    private static void write(ByteArrayOutputStream out, Frame frame) {
        int length = frame.payload.length;
        ByteBuffer header = ByteBuffer.allocate(9);
        header.put((byte) (length >> 16)).putShort((short) length);
        header.put((byte) frame.type).put((byte) frame.flags).putInt(frame.stream);
        out.writeBytes(header.array());
        out.writeBytes(frame.payload);
    }

    /**
     * Reads the next frame. Sends an acknowledgment for a SETTINGS or PING frame, unless the frame
     * is itself an acknowledgment.
     */
    private Frame read() throws IOException {
        long remainingMillis = (deadline - System.nanoTime()) / 1_000_000;
        if (remainingMillis <= 0) {
            throw new SocketTimeoutException();
        }
        socket.setSoTimeout((int) Math.min(remainingMillis, Integer.MAX_VALUE));
        int length = in.readUnsignedByte() << 16 | in.readUnsignedShort();
        int type = in.readUnsignedByte();
        int flags = in.readUnsignedByte();
        int stream = in.readInt() & Integer.MAX_VALUE;
        if (length > MAX_FRAME_BYTES) {
            throw malformed();
        }
        byte[] payload = new byte[length];
        in.readFully(payload);
        var frame = new Frame(type, flags, stream, payload);
        if ((type == SETTINGS || type == PING) && !frame.has(ACK)) {
            var ack = new ByteArrayOutputStream();
            write(ack, new Frame(type, ACK, 0, type == PING ? payload : new byte[0]));
            try {
                socket.getOutputStream().write(ack.toByteArray());
            } catch (IOException e) {
                // Ignore the write error, because the server may have sent its response and closed
                // the connection. If the response is incomplete, a later read fails.
            }
        }
        return frame;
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
