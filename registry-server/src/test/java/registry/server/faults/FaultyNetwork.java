package registry.server.faults;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedInputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executors;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;

/**
 * A set of TCP proxies between the servers. They drop, duplicate and delay frames according to the
 * {@link LinkCondition} of each link. Delays also reorder frames.
 */
final class FaultyNetwork implements AutoCloseable {
    /**
     * The faults on the link from one server to another. {@code lost}, {@code doubled} and {@code late} are the
     * probabilities that a frame is dropped, duplicated and delayed, respectively.
     */
    record LinkCondition(boolean cut, double lost, double doubled, double late, int lateMillis) {
        static final LinkCondition HEALTHY = new LinkCondition(false, 0, 0, 0, 0);
        static final LinkCondition CUT = new LinkCondition(true, 0, 0, 0, 0);
    }

    private record Link(String from, String to) {}

    private static final int HEADER_BYTES = 10;
    private static final int HANDSHAKE_PREFIX_BYTES = 6;
    private static final byte REQUEST = 2;
    private static final byte REPLY = 3;

    private final Map<Link, LinkCondition> conditions = new ConcurrentHashMap<>();
    private final Map<String, ServerProxy> proxies = new ConcurrentHashMap<>();
    private final Map<String, String> names = new ConcurrentHashMap<>();
    private final Map<String, Integer> ports = new ConcurrentHashMap<>();

    /** The incarnation number of each server, used to drop frames from a server that has crashed. */
    private final Map<String, AtomicLong> incarnations = new ConcurrentHashMap<>();

    private final Set<Socket> sockets = ConcurrentHashMap.newKeySet();
    private final ScheduledExecutorService scheduler = Executors.newScheduledThreadPool(1);
    private final RaftInvariantChecker invariants;
    private volatile boolean closed;

    /**
     * Creates a network without faults.
     *
     * @param invariants receives the intercepted Raft messages
     */
    FaultyNetwork(RaftInvariantChecker invariants) {
        this.invariants = invariants;
    }

    /**
     * Returns the port that a server advertises. This is the port of the proxy that intercepts its incoming
     * connections.
     */
    int advertisedPort(String server) {
        return proxies.computeIfAbsent(server, ServerProxy::new).socket.getLocalPort();
    }

    /** Records the port on which a server listens, and the IDs by which it introduces itself. */
    void up(String server, int port, String raftId) {
        names.put("id-" + server, server);
        names.put(raftId, server);
        ports.put(server, port);
    }

    /** Disconnects a server and drops any frames that it still sends. */
    void down(String server) {
        incarnation(server).incrementAndGet();
        ports.remove(server);
        proxies.values().forEach(proxy -> proxy.disconnect(server));
    }

    void setLink(String from, String to, LinkCondition next) {
        conditions.put(new Link(from, to), next);
    }

    private LinkCondition between(String from, String to) {
        return conditions.getOrDefault(new Link(from, to), LinkCondition.HEALTHY);
    }

    private AtomicLong incarnation(String server) {
        return incarnations.computeIfAbsent(server, name -> new AtomicLong());
    }

    /** A proxy for the connections to one server. The handshake identifies the caller. */
    private final class ServerProxy {
        private final String to;
        private final ServerSocket socket;
        private final Map<Socket, Link> open = new ConcurrentHashMap<>();

        ServerProxy(String to) {
            this.to = to;
            try {
                socket = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
            } catch (IOException e) {
                throw new IllegalStateException(e);
            }
            Thread.ofVirtual().name("proxy " + to).start(this::accept);
        }

        /** Closes the connections from and to a server. */
        void disconnect(String server) {
            open.forEach((connection, link) -> {
                if (link.from.equals(server) || link.to.equals(server)) {
                    closeQuietly(connection);
                }
            });
        }

        private void accept() {
            while (!closed) {
                try {
                    Socket caller = socket.accept();
                    sockets.add(caller);
                    Thread.ofVirtual().name("connection " + to).start(() -> identify(caller));
                } catch (IOException e) {
                    // The listener is closed, or the process is temporarily out of file descriptors.
                }
            }
        }

        private void identify(Socket caller) {
            try {
                var in = new DataInputStream(new BufferedInputStream(caller.getInputStream(), 1 << 16));
                in.mark(HANDSHAKE_PREFIX_BYTES + 2 * 256);
                in.skipNBytes(HANDSHAKE_PREFIX_BYTES);
                in.skipNBytes(in.readUnsignedByte()); // Skip the cluster ID.
                String id = new String(in.readNBytes(in.readUnsignedByte()), UTF_8);
                in.reset();
                String from = names.get(id);
                if (from == null) {
                    throw new IOException("unknown caller " + id);
                }
                connect(new Link(from, to), caller, in);
            } catch (IOException e) {
                forget(caller);
            }
        }

        private void connect(Link link, Socket caller, InputStream fromCaller) {
            open.put(caller, link);
            Integer port = ports.get(link.to);
            boolean cut = between(link.from, link.to).cut()
                    || between(link.to, link.from).cut();
            if (port == null || cut) {
                forget(caller);
                return;
            }
            Socket called = new Socket();
            sockets.add(called);
            open.put(called, link);
            try {
                caller.setTcpNoDelay(true);
                called.setTcpNoDelay(true);
                called.connect(new InetSocketAddress(InetAddress.getLoopbackAddress(), port));
                Map<Long, Object> pendingRequests = new ConcurrentHashMap<>();
                var forward = new Pipe(link, fromCaller, called, pendingRequests);
                var backward = new Pipe(new Link(link.to, link.from), called.getInputStream(), caller, pendingRequests);
                Thread.ofVirtual().name("pipe " + link).start(() -> run(backward, called, caller));
                run(forward, caller, called);
            } catch (IOException e) {
                forget(caller);
                forget(called);
            }
        }

        private void run(Pipe pipe, Socket one, Socket other) {
            try {
                pipe.run();
            } catch (IOException e) {
                // One side has closed the connection.
            } finally {
                forget(one);
                forget(other);
            }
        }

        private void forget(Socket socket) {
            closeQuietly(socket);
            open.remove(socket);
            sockets.remove(socket);
        }
    }

    /** A forwarder for one direction of a connection. */
    private final class Pipe {
        private final Link link;
        private final DataInputStream in;
        private final DataOutputStream out;
        private final Map<Long, Object> pendingRequests;
        private final long senderIncarnation;

        Pipe(Link link, InputStream from, Socket to, Map<Long, Object> pendingRequests) throws IOException {
            this.link = link;
            this.in = new DataInputStream(new BufferedInputStream(from, 1 << 16));
            this.out = new DataOutputStream(to.getOutputStream());
            this.pendingRequests = pendingRequests;
            this.senderIncarnation = incarnation(link.from).get();
        }

        void run() throws IOException {
            forwardHandshake();
            while (true) {
                byte[] frame = new byte[in.readInt()];
                in.readFully(frame);
                forwardFrame(frame);
            }
        }

        private void forwardHandshake() throws IOException {
            out.write(in.readNBytes(HANDSHAKE_PREFIX_BYTES));
            for (int i = 0; i < 3; i++) {
                int length = in.readUnsignedByte();
                out.writeByte(length);
                out.write(in.readNBytes(length));
            }
            int featureLevel = in.readUnsignedByte();
            out.writeByte(featureLevel);
            out.flush();
        }

        private void forwardFrame(byte[] frame) throws IOException {
            LinkCondition condition = between(link.from, link.to);
            if (incarnation(link.from).get() != senderIncarnation) {
                throw new IOException("the sender has crashed");
            }
            inspect(frame);
            var random = ThreadLocalRandom.current();
            if (condition.cut() || random.nextDouble() < condition.lost()) {
                return;
            }
            int copies = random.nextDouble() < condition.doubled() ? 2 : 1;
            for (int i = 0; i < copies; i++) {
                if (random.nextDouble() < condition.late()) {
                    int millis = 1 + random.nextInt(condition.lateMillis());
                    try {
                        var _ = scheduler.schedule(() -> writeLate(frame), millis, TimeUnit.MILLISECONDS);
                    } catch (RejectedExecutionException closing) {
                        return;
                    }
                } else {
                    write(frame);
                }
            }
        }

        private void writeLate(byte[] frame) {
            try {
                write(frame);
            } catch (IOException e) {
                // The connection has been closed.
            }
        }

        private void write(byte[] frame) throws IOException {
            byte[] bytes = new byte[Integer.BYTES + frame.length];
            java.nio.ByteBuffer.wrap(bytes).putInt(frame.length).put(frame);
            synchronized (out) {
                out.write(bytes);
            }
        }

        private void inspect(byte[] frame) {
            if (frame.length < HEADER_BYTES) {
                return;
            }
            byte kind = frame[0];
            long id = java.nio.ByteBuffer.wrap(frame).getLong(1);
            byte[] body = java.util.Arrays.copyOfRange(frame, HEADER_BYTES, frame.length);
            if (kind == REQUEST) {
                Object request = invariants.onRequest(frame[HEADER_BYTES - 1], body);
                if (request != null) {
                    pendingRequests.put(id, request);
                }
            } else if (kind == REPLY) {
                @Nullable Object request = pendingRequests.remove(id);
                if (request != null) {
                    invariants.onResponse(link.from, request, body);
                }
            }
        }
    }

    private static void closeQuietly(Socket socket) {
        try {
            socket.close();
        } catch (IOException e) {
            // Errors on close do not matter here.
        }
    }

    @Override
    public void close() {
        closed = true;
        for (ServerProxy proxy : proxies.values()) {
            try {
                proxy.socket.close();
            } catch (IOException e) {
                // Errors on close do not matter here.
            }
        }
        sockets.forEach(FaultyNetwork::closeQuietly);
        scheduler.shutdownNow();
    }
}
