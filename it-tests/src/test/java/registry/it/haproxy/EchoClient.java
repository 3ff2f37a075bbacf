package registry.it.haproxy;

import static java.nio.charset.StandardCharsets.US_ASCII;

import java.io.BufferedInputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.util.Map;

/**
 * One connection to an {@link EchoBackend} through HAProxy. Unlike the JDK's clients it never retries, so the test sees
 * every failure.
 */
final class EchoClient implements AutoCloseable {
    /** A masked text frame without payload (RFC 6455, section 5.2). */
    static final byte[] EMPTY_WEBSOCKET_FRAME = {(byte) 0x81, (byte) 0x80, 0, 0, 0, 0};

    private static final int READ_TIMEOUT_MILLIS = 60_000;

    // These are the frame types, flags and error codes of HTTP/2 (RFC 9113).
    private static final int DATA = 0;
    private static final int HEADERS = 1;
    private static final int RST_STREAM = 3;
    private static final int SETTINGS = 4;
    private static final int GOAWAY = 7;
    private static final int WINDOW_UPDATE = 8;
    private static final int END_STREAM = 1;
    private static final int ACK = 1;
    private static final int END_HEADERS = 4;
    private static final int REFUSED_STREAM = 7;

    enum Protocol {
        HTTP1,
        HTTP2,
        WEBSOCKET,
        TCP;

        /** Returns whether all messages of a connection go to the same instance. */
        boolean isTunnel() {
            return this == WEBSOCKET || this == TCP;
        }
    }

    /** Signals that the server did not process an HTTP/2 stream, so a retry is safe (RFC 9113, section 8.7). */
    static final class StreamRefusedException extends IOException {
        StreamRefusedException() {
            super("stream refused");
        }
    }

    private final Protocol protocol;
    private final String host;
    private final Socket socket;
    private final DataInputStream in;
    private int sent;
    private boolean reusable = true;

    EchoClient(Protocol protocol, int port, String host) throws IOException {
        this.protocol = protocol;
        this.host = host;
        socket = new Socket(InetAddress.getLoopbackAddress(), port);
        socket.setSoTimeout(READ_TIMEOUT_MILLIS);
        socket.setTcpNoDelay(true);
        in = new DataInputStream(new BufferedInputStream(socket.getInputStream()));
    }

    /**
     * Returns whether the connection can be used for another request. The result is false once the server has sent
     * {@code Connection: close} or a GOAWAY frame.
     */
    boolean isReusable() {
        return reusable;
    }

    /** Sends one message and returns the name of the instance that responded. */
    String ping() throws IOException {
        return send("GET", "/");
    }

    /**
     * Sends one message and returns the name of the instance that responded. The method and path apply only to HTTP.
     */
    String send(String method, String path) throws IOException {
        sent++;
        return switch (protocol) {
            case HTTP1 -> sendHttp1(method, path);
            case HTTP2 -> sendHttp2(method, path);
            case WEBSOCKET -> sendWebSocket();
            case TCP -> {
                write("ping\n");
                yield EchoBackend.readLine(in);
            }
        };
    }

    private String sendHttp1(String method, String path) throws IOException {
        write("%s %s HTTP/1.1\r\nHost: %s\r\nContent-Length: 0\r\n\r\n".formatted(method, path, host));
        Map<String, String> headers = readResponse(200);
        reusable = !"close".equals(headers.get("connection"));
        return new String(read(Integer.parseInt(headers.get("content-length"))), US_ASCII);
    }

    private String sendWebSocket() throws IOException {
        if (sent == 1) {
            write("GET / HTTP/1.1\r\nHost: "
                    + host
                    + "\r\nConnection: upgrade\r\nUpgrade: websocket\r\n"
                    + "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n");
            readResponse(101);
        }
        socket.getOutputStream().write(EMPTY_WEBSOCKET_FRAME);
        return new String(read(read(2)[1]), US_ASCII);
    }

    private Map<String, String> readResponse(int expectedStatus) throws IOException {
        String status = EchoBackend.readLine(in);
        if (!status.startsWith("HTTP/1.1 " + expectedStatus)) {
            throw new IOException(status);
        }
        return EchoBackend.readHeaders(in);
    }

    private String sendHttp2(String method, String path) throws IOException {
        if (sent == 1) {
            write("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
            writeFrame(SETTINGS, 0, 0, new byte[0]);
            writeFrame(
                    WINDOW_UPDATE, 0, 0, ByteBuffer.allocate(4).putInt(1 << 30).array());
        }
        var headers = new ByteArrayOutputStream();
        Map.of(":method", method, ":scheme", "http", ":authority", host, ":path", path)
                .forEach((name, value) -> {
                    // Encode a literal header field without indexing (RFC 7541, section 6.2.2).
                    headers.write(0);
                    headers.write(name.length());
                    headers.writeBytes(name.getBytes(US_ASCII));
                    headers.write(value.length());
                    headers.writeBytes(value.getBytes(US_ASCII));
                });
        int stream = 2 * sent - 1;
        writeFrame(HEADERS, END_STREAM | END_HEADERS, stream, headers.toByteArray());
        return readHttp2Body(stream);
    }

    /**
     * Reads the response body of an HTTP/2 stream. This client does not decode headers and therefore cannot see the
     * status code. Instead, it treats a body that is empty, starts with an HTML tag or contains a line break as an
     * HAProxy error page, and throws an exception.
     */
    private String readHttp2Body(int stream) throws IOException {
        var body = new StringBuilder();
        while (true) {
            int lengthAndType = in.readInt();
            int type = lengthAndType & 0xff;
            int flags = in.readUnsignedByte();
            boolean isRequestStream = in.readInt() == stream;
            ByteBuffer payload = ByteBuffer.wrap(read(lengthAndType >>> 8));
            if (type == SETTINGS && (flags & ACK) == 0) {
                writeFrame(SETTINGS, ACK, 0, new byte[0]);
            } else if (type == GOAWAY) {
                reusable = false;
                if (payload.getInt() < stream) {
                    throw new StreamRefusedException();
                }
            } else if (type == RST_STREAM && isRequestStream) {
                int code = payload.getInt();
                throw code == REFUSED_STREAM ? new StreamRefusedException() : new IOException("RST_STREAM " + code);
            } else if ((type == DATA || type == HEADERS) && isRequestStream) {
                body.append(type == DATA ? US_ASCII.decode(payload) : "");
                if ((flags & END_STREAM) != 0) {
                    if (body.isEmpty() || body.charAt(0) == '<' || body.indexOf("\n") >= 0) {
                        throw new IOException("error page: "
                                + body.toString().lines().findFirst().orElse(""));
                    }
                    return body.toString();
                }
            }
        }
    }

    private void writeFrame(int type, int flags, int stream, byte[] payload) {
        ByteBuffer frame = ByteBuffer.allocate(9 + payload.length);
        frame.putInt(payload.length << 8 | type)
                .put((byte) flags)
                .putInt(stream)
                .put(payload);
        try {
            socket.getOutputStream().write(frame.array());
        } catch (IOException e) {
            // The server may have sent GOAWAY and then closed the connection. Ignore the write error, so that the
            // caller can still read that frame. If there is no such frame, the read fails.
        }
    }

    private void write(String text) throws IOException {
        socket.getOutputStream().write(text.getBytes(US_ASCII));
    }

    private byte[] read(int length) throws IOException {
        byte[] bytes = new byte[length];
        in.readFully(bytes);
        return bytes;
    }

    @Override
    public void close() throws IOException {
        socket.close();
    }
}
