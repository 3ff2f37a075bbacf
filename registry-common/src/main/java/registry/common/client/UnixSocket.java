package registry.common.client;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.ConnectException;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedByInterruptException;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.nio.channels.SocketChannel;
import java.nio.file.Path;
import java.util.Locale;

/** A {@link Socket} for a Unix domain socket. It adds the timeouts that the JDK's channels lack. */
public final class UnixSocket extends Socket {
    private final SocketChannel channel = SocketChannel.open(StandardProtocolFamily.UNIX);
    private final Selector selector = Selector.open();
    private long timeoutMillis;

    /**
     * Connects to the socket at {@code path}.
     *
     * @throws ConnectException if no process is listening or the listen backlog is full
     */
    public UnixSocket(Path path) throws IOException {
        try {
            channel.configureBlocking(false);
            channel.register(selector, 0);
            if (!channel.connect(UnixDomainSocketAddress.of(path))) {
                throw new IOException("the listen backlog is full");
            }
        } catch (IOException e) {
            close();
            String reason = String.valueOf(e.getMessage()).toLowerCase(Locale.ROOT);
            var refused = new ConnectException("dial unix " + path + ": connect: " + reason);
            refused.initCause(e);
            throw refused;
        }
    }

    @Override
    public InputStream getInputStream() {
        return new Input();
    }

    @Override
    public OutputStream getOutputStream() {
        return new Output();
    }

    @Override
    public void setSoTimeout(int millis) {
        timeoutMillis = millis;
    }

    @Override
    public void shutdownOutput() throws IOException {
        channel.shutdownOutput();
    }

    private void await(int operation) throws IOException {
        channel.keyFor(selector).interestOps(operation);
        if (selector.select(timeoutMillis) == 0) {
            throw Thread.currentThread().isInterrupted()
                    ? new ClosedByInterruptException()
                    : new SocketTimeoutException("Read timed out");
        }
        selector.selectedKeys().clear();
    }

    @Override
    public void close() throws IOException {
        channel.close();
        selector.close();
    }

    private final class Input extends InputStream {
        @Override
        public int read() throws IOException {
            byte[] one = new byte[1];
            return read(one, 0, 1) < 0 ? -1 : Byte.toUnsignedInt(one[0]);
        }

        @Override
        public int read(byte[] bytes, int offset, int length) throws IOException {
            ByteBuffer into = ByteBuffer.wrap(bytes, offset, length);
            int count = channel.read(into);
            while (count == 0 && length > 0) {
                await(SelectionKey.OP_READ);
                count = channel.read(into);
            }
            return count;
        }
    }

    private final class Output extends OutputStream {
        @Override
        public void write(int b) throws IOException {
            write(new byte[] {(byte) b});
        }

        @Override
        public void write(byte[] bytes, int offset, int length) throws IOException {
            ByteBuffer from = ByteBuffer.wrap(bytes, offset, length);
            while (from.hasRemaining()) {
                if (channel.write(from) == 0) {
                    await(SelectionKey.OP_WRITE);
                }
            }
        }
    }
}
