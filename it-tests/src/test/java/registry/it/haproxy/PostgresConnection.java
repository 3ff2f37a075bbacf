package registry.it.haproxy;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedInputStream;
import java.io.DataInputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.ByteBuffer;

/** A minimal PostgreSQL client that supports only protocol version 3.0, trust authentication and simple queries. */
final class PostgresConnection implements AutoCloseable {
    private static final int PROTOCOL_VERSION = 3 << 16;

    /**
     * The offset of the first value in the body of a DataRow message. The value follows the column count (2 bytes) and
     * its own length (4 bytes).
     */
    private static final int FIRST_VALUE_OFFSET = 6;

    private final Socket socket;
    private final DataInputStream in;

    PostgresConnection(int port) throws IOException {
        socket = new Socket(InetAddress.getLoopbackAddress(), port);
        try {
            socket.setSoTimeout(60_000);
            in = new DataInputStream(new BufferedInputStream(socket.getInputStream()));
            byte[] parameters = "user\0postgres\0\0".getBytes(UTF_8);
            int length = 8 + parameters.length;
            exchange(ByteBuffer.allocate(length)
                    .putInt(length)
                    .putInt(PROTOCOL_VERSION)
                    .put(parameters));
        } catch (IOException e) {
            socket.close();
            throw e;
        }
    }

    /**
     * Runs a statement and returns the value in the last row of the result, or an empty string if there are no rows.
     * The result must have at most one column.
     */
    String query(String sql) throws IOException {
        byte[] text = (sql + "\0").getBytes(UTF_8);
        return exchange(ByteBuffer.allocate(5 + text.length)
                .put((byte) 'Q')
                .putInt(4 + text.length)
                .put(text));
    }

    private String exchange(ByteBuffer message) throws IOException {
        socket.getOutputStream().write(message.array(), message.arrayOffset(), message.capacity());
        String value = "";
        while (true) {
            int type = in.readUnsignedByte();
            byte[] body = in.readNBytes(in.readInt() - 4);
            switch (type) {
                case 'D' -> value = new String(body, FIRST_VALUE_OFFSET, body.length - FIRST_VALUE_OFFSET, UTF_8);
                case 'E' -> throw new IOException(new String(body, UTF_8).replace('\0', ' '));
                case 'Z' -> {
                    return value;
                }
                default -> {}
            }
        }
    }

    @Override
    public void close() throws IOException {
        socket.close();
    }
}
