package registry.rpc.transport;

import java.io.IOException;
import java.io.InputStream;
import java.util.function.LongConsumer;
import registry.common.limit.MemoryBudget;

/**
 * The input of an incoming TLS connection, which charges the memory of a large handshake. The JDK keeps objects for
 * each entry of the lists in a ClientHello. This class is not thread-safe.
 */
final class HandshakeInput extends InputStream {
    /** The size of an ordinary handshake with a client certificate, which needs no extra charge. */
    private static final int INCLUDED_BYTES = 4 << 10;

    private final InputStream in;
    private final LongConsumer charge;
    private long totalBytes;

    /**
     * Wraps the input of a socket.
     *
     * @param charge receives the additional memory. It must ignore calls after the handshake.
     */
    HandshakeInput(InputStream in, LongConsumer charge) {
        this.in = in;
        this.charge = charge;
    }

    @Override
    public int read() throws IOException {
        var one = new byte[1];
        return read(one, 0, 1) < 0 ? -1 : Byte.toUnsignedInt(one[0]);
    }

    @Override
    public int read(byte[] buffer, int offset, int length) throws IOException {
        int count = in.read(buffer, offset, length);
        totalBytes += Math.max(count, 0);
        long excessBytes = Math.min(count, totalBytes - INCLUDED_BYTES);
        if (excessBytes > 0) {
            charge.accept(excessBytes * MemoryBudget.BYTES_PER_TLS_HANDSHAKE_BYTE);
        }
        return count;
    }

    @Override
    public int available() throws IOException {
        return in.available();
    }
}
