package registry.agent.http;

import static java.nio.charset.StandardCharsets.US_ASCII;

import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.EOFException;
import java.io.IOException;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.util.List;

/** A raw HTTP/2 client connection (RFC 9113) that makes one request at a time, and can stall at any point. */
final class Http2Wire {
    private static final int DATA = 0;
    private static final int HEADERS = 1;
    private static final int RST_STREAM = 3;
    private static final int SETTINGS = 4;
    private static final int WINDOW_UPDATE = 8;
    private static final int CONTINUATION = 9;

    private static final int END_STREAM = 1;
    private static final int END_HEADERS = 4;

    private final Socket socket;
    private final DataInputStream in;
    private int stream = -1;

    /** Sends the connection preface on a socket that negotiates HTTP/2. */
    Http2Wire(Socket socket) throws IOException {
        this.socket = socket;
        in = new DataInputStream(socket.getInputStream());
        socket.getOutputStream().write("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".getBytes(US_ASCII));
        send(SETTINGS, 0, 0, new byte[0]);
    }

    void get(String target) throws IOException {
        startRequest("GET", target, END_STREAM | END_HEADERS);
    }

    /** Starts a request whose headers remain incomplete until {@link #endHeaders}. */
    void getWithoutEndOfHeaders(String target) throws IOException {
        startRequest("GET", target, END_STREAM);
    }

    void endHeaders() throws IOException {
        send(CONTINUATION, END_HEADERS, stream, new byte[0]);
    }

    void putWithoutEndOfBody(String target) throws IOException {
        startRequest("PUT", target, END_HEADERS);
        send(DATA, 0, stream, new byte[1]);
    }

    private void startRequest(String method, String target, int flags) throws IOException {
        var block = new ByteArrayOutputStream();
        for (var field : List.of(
                List.of(":method", method),
                List.of(":scheme", "https"),
                List.of(":authority", "localhost"),
                List.of(":path", target))) {
            // A literal field without indexing (RFC 7541, section 6.2.2), whose lengths must be below 127.
            block.write(0);
            for (String text : field) {
                block.write(text.length());
                block.writeBytes(text.getBytes(US_ASCII));
            }
        }
        stream += 2;
        send(HEADERS, flags, stream, block.toByteArray());
    }

    /**
     * Returns the body of the response to the last request. Only this method opens the flow control windows.
     *
     * @throws EOFException if the server resets the stream or closes the connection first
     */
    byte[] body() throws IOException {
        var body = new ByteArrayOutputStream();
        while (true) {
            int lengthAndType = in.readInt();
            int type = lengthAndType & 0xff;
            int flags = in.readUnsignedByte();
            boolean isForRequest = in.readInt() == stream;
            byte[] payload = in.readNBytes(lengthAndType >>> 8);
            if (!isForRequest) {
                continue;
            }
            if (type == RST_STREAM) {
                throw new EOFException("the stream was reset");
            }
            if (type == DATA && payload.length > 0) {
                body.writeBytes(payload);
                byte[] increment = ByteBuffer.allocate(4).putInt(payload.length).array();
                send(WINDOW_UPDATE, 0, 0, increment);
                send(WINDOW_UPDATE, 0, stream, increment);
            }
            if ((flags & END_STREAM) != 0) {
                return body.toByteArray();
            }
        }
    }

    private void send(int type, int flags, int streamId, byte[] payload) throws IOException {
        ByteBuffer frame = ByteBuffer.allocate(9 + payload.length)
                .putInt(payload.length << 8 | type)
                .put((byte) flags)
                .putInt(streamId)
                .put(payload);
        socket.getOutputStream().write(frame.array());
    }
}
