package registry.it;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.ValueLayout;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.StandardProtocolFamily;
import java.net.StandardSocketOptions;
import java.nio.ByteBuffer;
import java.nio.channels.DatagramChannel;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.file.Path;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;

/**
 * A factory for sockets inside a network namespace, and a TCP proxy to one port in that namespace. A socket permanently
 * belongs to the namespace of the thread that created it. A dedicated thread therefore enters the namespace and creates
 * the sockets, which any thread can then use.
 *
 * <p>Requires root. The JVM should run with {@code --enable-native-access=ALL-UNNAMED}.
 */
final class NamespaceSockets implements AutoCloseable {
    private static final int CLONE_NEWNET = 0x40000000;
    private static final int BUFFER_BYTES = 65_536;

    private final ExecutorService namespaceExecutor = Executors.newSingleThreadExecutor(
            Thread.ofPlatform().daemon().name("netns").factory());
    private final ServerSocketChannel proxyListener;
    private final int port;

    /**
     * Enters the namespace and starts the proxy. The proxy listens on a free port of 127.0.0.1 outside the namespace.
     *
     * @param namespace the path of the network namespace, such as {@code /run/netns/NAME}
     * @param port the destination port. The proxy forwards connections to this port of 127.0.0.1 inside the namespace.
     */
    NamespaceSockets(Path namespace, int port) throws IOException {
        this.port = port;
        callInNamespace(() -> {
            enter(namespace);
            return true;
        });
        proxyListener = ServerSocketChannel.open(StandardProtocolFamily.INET);
        proxyListener.bind(new InetSocketAddress(InetAddress.getLoopbackAddress(), Ports.free(1)[0]));
        Thread.ofVirtual().name("netns-accept").start(this::accept);
    }

    /** Returns the proxy's port on the host's 127.0.0.1. */
    int proxyPort() throws IOException {
        return ((InetSocketAddress) proxyListener.getLocalAddress()).getPort();
    }

    /** Opens a TCP listener in the namespace. */
    ServerSocketChannel listen(InetSocketAddress address) throws IOException {
        return callInNamespace(
                () -> ServerSocketChannel.open(StandardProtocolFamily.INET).bind(address));
    }

    /** Opens an unconnected TCP socket in the namespace. */
    SocketChannel openSocketChannel() throws IOException {
        return callInNamespace(() -> SocketChannel.open(StandardProtocolFamily.INET));
    }

    /** Opens a UDP socket in the namespace. */
    DatagramChannel openDatagramChannel() throws IOException {
        return callInNamespace(() -> DatagramChannel.open(StandardProtocolFamily.INET));
    }

    private <T> T callInNamespace(Callable<T> action) throws IOException {
        try {
            return namespaceExecutor.submit(action).get();
        } catch (ExecutionException e) {
            throw new IOException("operation failed in the network namespace", e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IOException("interrupted", e);
        }
    }

    @SuppressWarnings("restricted")
    private static void enter(Path namespace) throws IOException {
        var linker = Linker.nativeLinker();
        var lookup = linker.defaultLookup();
        var open = linker.downcallHandle(
                lookup.find("open").orElseThrow(),
                FunctionDescriptor.of(ValueLayout.JAVA_INT, ValueLayout.ADDRESS, ValueLayout.JAVA_INT),
                Linker.Option.firstVariadicArg(2));
        var twoIntArguments = FunctionDescriptor.of(ValueLayout.JAVA_INT, ValueLayout.JAVA_INT, ValueLayout.JAVA_INT);
        var setns = linker.downcallHandle(lookup.find("setns").orElseThrow(), twoIntArguments);
        var close = linker.downcallHandle(
                lookup.find("close").orElseThrow(), FunctionDescriptor.of(ValueLayout.JAVA_INT, ValueLayout.JAVA_INT));
        try (var arena = Arena.ofConfined()) {
            int file = (int) open.invokeExact(arena.allocateFrom(namespace.toString()), 0);
            if (file < 0) {
                throw new IOException("failed to open network namespace " + namespace);
            }
            int result = (int) setns.invokeExact(file, CLONE_NEWNET);
            int ignored = (int) close.invokeExact(file);
            if (result != 0) {
                throw new IOException("failed to enter network namespace " + namespace);
            }
        } catch (IOException e) {
            throw e;
        } catch (Throwable e) {
            throw new IOException("failed to enter network namespace " + namespace, e);
        }
    }

    private void accept() {
        try {
            while (true) {
                SocketChannel caller = proxyListener.accept();
                Thread.ofVirtual().name("netns-relay").start(() -> relay(caller));
            }
        } catch (IOException closed) {
            // The proxy has been closed.
        }
    }

    /**
     * Proxies one connection. The socket is created on the namespace thread but connected on the calling thread,
     * because connecting blocks if a paused agent has a full listen backlog.
     */
    private void relay(SocketChannel caller) {
        try (caller;
                SocketChannel agent = callInNamespace(() -> SocketChannel.open(StandardProtocolFamily.INET))) {
            try {
                caller.setOption(StandardSocketOptions.TCP_NODELAY, true);
                agent.setOption(StandardSocketOptions.TCP_NODELAY, true);
                agent.connect(new InetSocketAddress("127.0.0.1", port));
                Thread responsePump = Thread.ofVirtual().name("netns-response").start(() -> pump(agent, caller));
                pump(caller, agent);
                responsePump.join();
            } catch (IOException e) {
                // Report the failed connection to the caller as a TCP reset.
                caller.setOption(StandardSocketOptions.SO_LINGER, 0);
            }
        } catch (IOException ignored) {
            // One side has disconnected, and both sockets are now closed.
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private static void pump(SocketChannel from, SocketChannel to) {
        var buffer = ByteBuffer.allocate(BUFFER_BYTES);
        try {
            while (from.read(buffer) >= 0) {
                buffer.flip();
                while (buffer.hasRemaining()) {
                    to.write(buffer);
                }
                buffer.clear();
            }
            to.shutdownOutput();
        } catch (IOException broken) {
            close(from);
            close(to);
        }
    }

    private static void close(SocketChannel channel) {
        try {
            channel.close();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @Override
    public void close() throws IOException {
        proxyListener.close();
        namespaceExecutor.shutdownNow();
    }
}
