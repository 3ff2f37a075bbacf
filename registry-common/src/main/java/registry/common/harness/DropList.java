package registry.common.harness;

import java.io.FilterInputStream;
import java.io.FilterOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.InterruptedIOException;
import java.io.OutputStream;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.SocketAddress;
import java.net.SocketException;
import java.net.SocketTimeoutException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * The ports that an agent of {@code registry test-cluster} cannot reach because of a simulated partition. All agents of
 * such a cluster share one IP address, so a port identifies a peer.
 *
 * <p>The list consists of one empty file per port in the {@link AgentDirectory}. A change therefore takes effect
 * immediately, even in an agent that is frozen or starting. Each agent drops only the traffic that it initiates, so a
 * partition needs entries on both sides.
 */
public final class DropList {
    private static final int POLL_INTERVAL_MILLIS = 10;

    private static final @Nullable DropList LOCAL =
            AgentDirectory.ofThisProcess().map(DropList::new).orElse(null);

    private final Path directory;

    /** Opens the list of the agent that has the given {@link AgentDirectory}. */
    public DropList(Path directory) {
        this.directory = directory;
    }

    /** Returns whether this process must discard a message to a port. */
    public static boolean drops(int port) {
        return LOCAL != null && LOCAL.contains(port);
    }

    /** Returns an unconnected socket for a connection from this process to another agent. */
    public static Socket newSocket() {
        return LOCAL == null ? new Socket() : LOCAL.createSocket();
    }

    /** Adds a port to the list or removes it. */
    public void set(int port, boolean isDropped) throws IOException {
        if (isDropped) {
            Files.write(file(port), new byte[0]);
        } else {
            Files.deleteIfExists(file(port));
        }
    }

    private boolean contains(int port) {
        return Files.exists(file(port));
    }

    private Path file(int port) {
        return directory.resolve("drop-" + port);
    }

    Socket createSocket() {
        return new PartitionableSocket();
    }

    /**
     * A socket that behaves like TCP in a partition while the remote port is listed. Connecting times out, and data in
     * either direction is delayed until the partition heals.
     */
    private final class PartitionableSocket extends Socket {
        @Override
        public void connect(SocketAddress endpoint, int timeoutMillis) throws IOException {
            awaitReachable(((InetSocketAddress) endpoint).getPort(), timeoutMillis);
            super.connect(endpoint, timeoutMillis);
        }

        @Override
        public InputStream getInputStream() throws IOException {
            return new FilterInputStream(super.getInputStream()) {
                @Override
                public int read() throws IOException {
                    var one = new byte[1];
                    return read(one, 0, 1) < 0 ? -1 : one[0] & 0xff;
                }

                @Override
                public int read(byte[] bytes, int offset, int length) throws IOException {
                    // Wait afterward, because the partition may begin while the read is blocked.
                    int count = in.read(bytes, offset, length);
                    awaitReachable(getPort(), getSoTimeout());
                    return count;
                }
            };
        }

        @Override
        public OutputStream getOutputStream() throws IOException {
            return new FilterOutputStream(super.getOutputStream()) {
                @Override
                public void write(int value) throws IOException {
                    write(new byte[] {(byte) value}, 0, 1);
                }

                @Override
                public void write(byte[] bytes, int offset, int length) throws IOException {
                    awaitReachable(getPort(), 0);
                    out.write(bytes, offset, length);
                }
            };
        }

        /** Blocks while the port is listed. A timeout of 0 means no timeout. */
        private void awaitReachable(int port, int timeoutMillis) throws IOException {
            long startNanos = System.nanoTime();
            while (contains(port)) {
                if (isClosed()) {
                    throw new SocketException("Socket closed");
                }
                long elapsedMillis = TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - startNanos);
                if (timeoutMillis > 0 && elapsedMillis >= timeoutMillis) {
                    throw new SocketTimeoutException("timed out");
                }
                try {
                    Thread.sleep(POLL_INTERVAL_MILLIS);
                } catch (InterruptedException e) {
                    Thread.currentThread().interrupt();
                    throw new InterruptedIOException();
                }
            }
        }
    }
}
