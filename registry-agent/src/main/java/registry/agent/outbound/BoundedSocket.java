package registry.agent.outbound;

import java.io.IOException;
import java.io.InputStream;
import java.io.InterruptedIOException;
import java.io.OutputStream;
import java.net.ConnectException;
import java.net.Proxy;
import java.net.Socket;
import java.net.SocketAddress;
import java.net.SocketTimeoutException;
import java.time.Duration;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import registry.common.task.Clock;

/**
 * A connection to the target of a check or watch handler, which may be hostile. The limits apply below TLS and all
 * other decoding, so they hold for every protocol:
 *
 * <ol>
 *   <li>The socket is closed at its deadline. Reads and writes then throw {@link SocketTimeoutException}.
 *   <li>Reads fail after {@link #MAX_INPUT_BYTES}.
 *   <li>After each {@link #SLICE_BYTES} of input, the reader pauses. A virtual thread whose socket always has data
 *       would otherwise keep its carrier thread, which RPC also needs. Readers pause one after the other, so the rate
 *       does not grow with the number of checks.
 * </ol>
 */
final class BoundedSocket extends Socket {
    /** The size of the largest body that an HTTP check reads, plus as much for its framing. */
    private static final int MAX_INPUT_BYTES = 2 << 20;

    /** More than a TLS handshake and a typical response, so most checks never pause. */
    private static final int SLICE_BYTES = 16 << 10;

    private static final Duration SLICE_DELAY = Duration.ofMillis(1);
    private static final Semaphore PAUSE = new Semaphore(1, true);

    private final long deadline;
    private volatile Clock.Timer expiry = () -> {};
    private int inputBytes;

    /** Creates an unconnected socket whose deadline is a {@link System#nanoTime} value. */
    BoundedSocket(long deadline) {
        super(Proxy.NO_PROXY);
        this.deadline = deadline;
    }

    @Override
    public void connect(SocketAddress address) throws IOException {
        connect(address, Math.clamp(remainingNanos() / 1_000_000, 1, Integer.MAX_VALUE));
        if (getLocalSocketAddress().equals(getRemoteSocketAddress())) {
            // Linux can choose a closed local port as the source port, and the socket then connects to itself.
            // Close it with a reset, because TIME_WAIT would keep the service from binding its port.
            setSoLinger(true, 0);
            close();
            throw new ConnectException("Connection refused");
        }
        expiry = Clock.SYSTEM.after(Duration.ofNanos(remainingNanos()), this::close);
    }

    @Override
    public void close() {
        expiry.cancel();
        try {
            super.close();
        } catch (IOException e) {
            // Nothing can be done about a failure to close.
        }
    }

    private long remainingNanos() {
        return deadline - System.nanoTime();
    }

    private IOException explain(IOException failure) {
        return remainingNanos() > 0 ? failure : timedOut();
    }

    private static IOException timedOut() {
        return new SocketTimeoutException("i/o timeout");
    }

    private void pause() throws IOException {
        try {
            if (!PAUSE.tryAcquire(remainingNanos(), TimeUnit.NANOSECONDS)) {
                throw timedOut();
            }
            try {
                Thread.sleep(SLICE_DELAY);
            } finally {
                PAUSE.release();
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException();
        }
    }

    @Override
    public InputStream getInputStream() throws IOException {
        InputStream in = super.getInputStream();
        return new InputStream() {
            @Override
            public int read() throws IOException {
                byte[] one = new byte[1];
                return read(one, 0, 1) < 0 ? -1 : one[0] & 0xFF;
            }

            @Override
            public int read(byte[] bytes, int offset, int length) throws IOException {
                if (inputBytes >= MAX_INPUT_BYTES) {
                    throw new IOException("the response exceeds " + MAX_INPUT_BYTES + " bytes");
                }
                int usedBytes = inputBytes % SLICE_BYTES;
                if (inputBytes > 0 && usedBytes == 0) {
                    pause();
                }
                try {
                    int count = in.read(bytes, offset, Math.min(length, SLICE_BYTES - usedBytes));
                    inputBytes += Math.max(0, count);
                    return count;
                } catch (IOException e) {
                    throw explain(e);
                }
            }

            @Override
            public int available() throws IOException {
                return in.available();
            }

            @Override
            public void close() {
                BoundedSocket.this.close();
            }
        };
    }

    @Override
    public OutputStream getOutputStream() throws IOException {
        OutputStream out = super.getOutputStream();
        return new OutputStream() {
            @Override
            public void write(int b) throws IOException {
                write(new byte[] {(byte) b}, 0, 1);
            }

            @Override
            public void write(byte[] bytes, int offset, int length) throws IOException {
                try {
                    out.write(bytes, offset, length);
                } catch (IOException e) {
                    throw explain(e);
                }
            }

            @Override
            public void close() {
                BoundedSocket.this.close();
            }
        };
    }
}
