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
import registry.server.raft.RaftStorage;

/**
 * A set of TCP proxies between the servers. They drop, duplicate, delay and thereby reorder frames
 * according to the {@link LinkCondition} for each pair of servers and direction.
 */
final class FaultyNetwork implements AutoCloseable {
    /**
     * The faults on the link from one server to another. {@code lost}, {@code doubled} and {@code
     * late} are probabilities per frame.
     */
    record Weather(boolean cut, double lost, double doubled, double late, int lateMillis) {
        static final Weather FINE = new Weather(false, 0, 0, 0, 0);
        static final Weather CUT = new Weather(true, 0, 0, 0, 0);
    }

    private record Way(String from, String to) {}

    private static final int HEAD = 10;
    private static final int HELLO_FIXED = 6;
    private static final byte REQUEST = 2;
    private static final byte REPLY = 3;

    private final Map<Way, Weather> weather = new ConcurrentHashMap<>();
    private final Map<String, Door> doors = new ConcurrentHashMap<>();
    private final Map<String, Integer> ports = new ConcurrentHashMap<>();

    /**
     * The incarnation number of each server, used to drop frames from a server that has crashed.
     */
    private final Map<String, AtomicLong> lives = new ConcurrentHashMap<>();

    private final Set<Socket> sockets = ConcurrentHashMap.newKeySet();
    private final ScheduledExecutorService later = Executors.newScheduledThreadPool(1);
    private final RaftInvariantChecker promises;
    private volatile boolean closed;

    /**
     * Creates a network without faults.
     *
     * @param invariants receives the intercepted Raft messages
     */
    FaultyNetwork(RaftInvariantChecker promises) {
        this.promises = promises;
    }

    /** Returns the port that a server advertises, at which its connections are intercepted. */
    int advertisedPort(String server) {
        return doors.computeIfAbsent(server, Door::new).socket.getLocalPort();
    }

    /** Records the port on which a server listens. */
    void up(String server, int port) {
        ports.put(server, port);
    }

    /** Disconnects a server and drops any frames that it still sends. */
    void down(String server) {
        life(server).incrementAndGet();
        ports.remove(server);
        doors.values().forEach(door -> door.hangUp(server));
    }

    void weather(String from, String to, Weather next) {
        weather.put(new Way(from, to), next);
    }

    private Weather between(String from, String to) {
        return weather.getOrDefault(new Way(from, to), Weather.FINE);
    }

    private AtomicLong life(String server) {
        return lives.computeIfAbsent(server, name -> new AtomicLong());
    }

    /** A proxy for the connections to one server. The handshake identifies the caller. */
    private final class Door {
        private final String to;
        private final ServerSocket socket;
        private final Map<Socket, Way> open = new ConcurrentHashMap<>();

        Door(String to) {
            this.to = to;
            try {
                socket = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
            } catch (IOException e) {
                throw new IllegalStateException(e);
            }
            Thread.ofVirtual().name("proxy " + to).start(this::accept);
        }

        /** Closes the connections from and to a server. */
        void hangUp(String server) {
            open.forEach((connection, way) -> {
                if (way.from.equals(server) || way.to.equals(server)) {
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
                    // The listener is closed, or the process is temporarily out of file
                    // descriptors.
                }
            }
        }

        private void identify(Socket caller) {
            try {
                var in =
                        new DataInputStream(
                                new BufferedInputStream(caller.getInputStream(), 1 << 16));
                in.mark(HELLO_FIXED + 2 * 256);
                in.skipNBytes(HELLO_FIXED);
                in.skipNBytes(in.readUnsignedByte()); // Skip the cluster ID.
                String id = new String(in.readNBytes(in.readUnsignedByte()), UTF_8);
                in.reset();
                String from =
                        doors.keySet().stream()
                                .filter(name ->
                                        id.equals("id-" + name)
                                                || RaftStorage.belongsToNode(id, name))
                                .findFirst()
                                .orElseThrow(() -> new IOException("unknown caller " + id));
                connect(new Way(from, to), caller, in);
            } catch (IOException e) {
                forget(caller);
            }
        }

        private void connect(Way way, Socket caller, InputStream fromCaller) {
            open.put(caller, way);
            Integer port = ports.get(way.to);
            boolean cut = between(way.from, way.to).cut() || between(way.to, way.from).cut();
            if (port == null || cut) {
                forget(caller);
                return;
            }
            Socket called = new Socket();
            sockets.add(called);
            open.put(called, way);
            try {
                caller.setTcpNoDelay(true);
                called.setTcpNoDelay(true);
                called.connect(new InetSocketAddress(InetAddress.getLoopbackAddress(), port));
                Map<Long, Object> questions = new ConcurrentHashMap<>();
                var there = new Pipe(way, fromCaller, called, questions);
                var back =
                        new Pipe(
                                new Way(way.to, way.from),
                                called.getInputStream(),
                                caller,
                                questions);
                Thread.ofVirtual().name("pipe " + way).start(() -> run(back, called, caller));
                run(there, caller, called);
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
        private final Way way;
        private final DataInputStream in;
        private final DataOutputStream out;
        private final Map<Long, Object> questions;
        private final long lifeOfSender;

        Pipe(Way way, InputStream from, Socket to, Map<Long, Object> questions) throws IOException {
            this.way = way;
            this.in = new DataInputStream(new BufferedInputStream(from, 1 << 16));
            this.out = new DataOutputStream(to.getOutputStream());
            this.questions = questions;
            this.lifeOfSender = life(way.from).get();
        }

        void run() throws IOException {
            passHello();
            while (true) {
                byte[] frame = new byte[in.readInt()];
                in.readFully(frame);
                pass(frame);
            }
        }

        private void passHello() throws IOException {
            out.write(in.readNBytes(HELLO_FIXED));
            for (int i = 0; i < 3; i++) {
                int length = in.readUnsignedByte();
                out.writeByte(length);
                out.write(in.readNBytes(length));
            }
            out.flush();
        }

        private void pass(byte[] frame) throws IOException {
            Weather now = between(way.from, way.to);
            if (life(way.from).get() != lifeOfSender) {
                throw new IOException("the sender has crashed");
            }
            overhear(frame);
            var random = ThreadLocalRandom.current();
            if (now.cut() || random.nextDouble() < now.lost()) {
                return;
            }
            int copies = random.nextDouble() < now.doubled() ? 2 : 1;
            for (int i = 0; i < copies; i++) {
                if (random.nextDouble() < now.late()) {
                    int millis = 1 + random.nextInt(now.lateMillis());
                    try {
                        later.schedule(() -> writeLate(frame), millis, TimeUnit.MILLISECONDS);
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
            byte[] whole = new byte[Integer.BYTES + frame.length];
            java.nio.ByteBuffer.wrap(whole).putInt(frame.length).put(frame);
            synchronized (out) {
                out.write(whole);
            }
        }

        private void overhear(byte[] frame) {
            if (frame.length < HEAD) {
                return;
            }
            byte kind = frame[0];
            long id = java.nio.ByteBuffer.wrap(frame).getLong(1);
            byte[] body = java.util.Arrays.copyOfRange(frame, HEAD, frame.length);
            if (kind == REQUEST) {
                Object asked = promises.asked(frame[HEAD - 1], body);
                if (asked != null) {
                    questions.put(id, asked);
                }
            } else if (kind == REPLY) {
                @Nullable Object asked = questions.remove(id);
                if (asked != null) {
                    promises.answered(way.from, asked, body);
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
        for (Door door : doors.values()) {
            try {
                door.socket.close();
            } catch (IOException e) {
                // Errors on close do not matter here.
            }
        }
        sockets.forEach(FaultyNetwork::closeQuietly);
        later.shutdownNow();
    }
}
