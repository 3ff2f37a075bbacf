package registry.rpc.transport;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.ProtocolException;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.ReentrantLock;
import org.apache.commons.io.IOUtils;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.common.limit.ClientQuota;
import registry.common.util.ByteArrays;
import registry.rpc.encryption.GossipKey;

/**
 * One TCP connection, seen from either end; requests and replies of both directions share it. No
 * method waits for the network: {@link #call} and {@link Request#reply} fill a bounded buffer that
 * one thread writes out; another thread reads.
 *
 * <p>A frame is its length (4) without these four bytes, kind (1), id of the call (8), type (1),
 * body; big-endian.
 */
public final class PeerConnection {
    /** Receives the requests of the other end. */
    public interface Handler {
        /** Called on the reader's thread: must not block. */
        void request(Request request);

        /** The longest request that is taken in. One that is longer is read over. */
        default int maxRequestBytes() {
            return Integer.MAX_VALUE;
        }

        /** Called before the first request. */
        default void opened(PeerConnection peerConnection) {}

        /** Called once, after the last request. */
        default void closed(PeerConnection peerConnection) {}
    }

    /** A refusal of a request by either end, also when a queue is full. */
    public static final class RequestRejectedException extends IOException {
        private static final long serialVersionUID = 1L;

        RequestRejectedException(String message) {
            super(message);
        }
    }

    /** A request of the other end. It is answered once, from any thread. */
    public final class Request {
        private final long id;
        private final byte type;
        private final AtomicBoolean answered = new AtomicBoolean();
        private byte[] body = ByteArrays.NONE;

        /** Of a large request, or of one of many. */
        private ClientQuota.@Nullable Permit permit;

        private @Nullable ApiException fault;

        private Request(long id, byte type) {
            this.id = id;
            this.type = type;
        }

        private void read(int length) throws IOException {
            if (length <= SMALL_BODY && activeBytes.get() <= SMALL_BODY) {
                body = readBody(length);
                return;
            }
            if (length > protocol.handler().maxRequestBytes()) {
                in.skipNBytes(length);
                fault = new ApiException(ApiException.Kind.TOO_LARGE, "rpc: too large");
                return;
            }
            try {
                permit = requests.take(address(), length);
                permits.add(permit);
                body = readBody(length);
            } catch (ApiException e) {
                in.skipNBytes(length);
                fault = e;
            } catch (InterruptedException e) {
                throw new InterruptedIOException();
            }
        }

        public byte type() {
            return type;
        }

        /**
         * @throws ApiException when it was too long, or there was no memory for it
         */
        public byte[] body() {
            if (fault != null) {
                throw fault;
            }
            return body;
        }

        public PeerConnection connection() {
            return PeerConnection.this;
        }

        /**
         * Answers. If the queue is full, the connection ends: the other end must not wait for a
         * lost answer.
         */
        public void reply(byte[] answer) {
            if (answer.length > protocol.maxFrameBytes() - HEAD) {
                refuse("the answer is too large");
                return;
            }
            answer(REPLY, answer);
        }

        public void refuse(String why) {
            answer(REFUSAL, why.getBytes(StandardCharsets.UTF_8));
        }

        private void answer(byte kind, byte[] bytes) {
            if (!answered.compareAndSet(false, true)) {
                return;
            }
            if (!send(kind, id, type, bytes, 0) && isOpen()) {
                close(new RequestRejectedException(peer + " does not read its answers"));
            }
            active.decrementAndGet();
            activeBytes.addAndGet(-body.length);
            if (permit != null) {
                permits.remove(permit);
                permit.close();
            }
        }
    }

    private record Pending(long deadline, CompletableFuture<byte[]> reply) {}

    private static final byte PING = 0;
    private static final byte PONG = 1;
    private static final byte REQUEST = 2;
    private static final byte REPLY = 3;
    private static final byte REFUSAL = 4;
    private static final int LENGTH = 4;
    private static final int HEAD = 10;
    private static final int SMALL_BUFFER = 8 << 10;
    private static final int LARGE_BUFFER = 128 << 10;
    private static final int SMALL_BODY = 16 << 10;
    private static final int MAX_ACTIVE = 12_000;

    /** How many times as long a silence leads to a ping at rest. */
    private static final int REST = 16;

    private final String peer;
    private final String cluster;
    private final int featureLevel;
    private final boolean ofServer;
    private final Protocol protocol;

    /** The TCP socket itself, also under TLS: closing it never waits. */
    private final Socket socket;

    private final DataInputStream in;
    private final OutputStream out;
    private final @Nullable GossipKey key;
    private final Runnable ended;
    private final long pingNanos;
    private final ClientQuota requests;

    /** Of requests that are not answered yet. */
    private final Set<ClientQuota.Permit> permits = ConcurrentHashMap.newKeySet();

    private final ConcurrentHashMap<Long, Pending> pending = new ConcurrentHashMap<>();
    private final AtomicLong ids = new AtomicLong();
    private final AtomicInteger active = new AtomicInteger();
    private final AtomicLong activeBytes = new AtomicLong();
    private final AtomicReference<@Nullable Exception> closed = new AtomicReference<>();
    private final ReentrantLock lock = new ReentrantLock();
    private final Condition filled = lock.newCondition();
    private final Condition room = lock.newCondition();

    @GuardedBy("lock")
    private ByteArrayOutputStream queue = new ByteArrayOutputStream(SMALL_BUFFER);

    /** When the last frame was complete. One that does not end is silence. */
    private volatile long lastRead = System.nanoTime();

    /** Whether a request or a ping was sent since the last frame has come. */
    private volatile boolean awaited;

    private long lastPing;

    /**
     * @param ofServer whether the other end came here, and may be a server
     * @param ended called before the handler when the connection has ended
     * @param pingNanos a ping is sent after so much silence
     */
    PeerConnection(
            PeerHandshake handshake,
            Protocol protocol,
            PeerStream stream,
            boolean ofServer,
            Runnable ended,
            long pingNanos) {
        this.peer = handshake.from();
        this.cluster = handshake.cluster();
        this.featureLevel = handshake.featureLevel();
        this.ofServer = ofServer;
        this.protocol = protocol;
        this.socket = stream.socket();
        this.in = new DataInputStream(stream.in());
        this.out = stream.out();
        this.key = stream.key();
        this.ended = ended;
        this.pingNanos = pingNanos;
        this.requests =
                protocol.isOfServers() ? ClientQuota.RAFT_REQUESTS : ClientQuota.RPC_REQUESTS;
    }

    void start() {
        protocol.handler().opened(this);
        protocol.threads().newThread(this::writeLoop).start();
        protocol.threads().newThread(this::readLoop).start();
    }

    /** Returns the gossip key that authenticated this connection, or null. */
    @Nullable GossipKey key() {
        return key;
    }

    /** Returns the cluster ID in the peer's handshake. */
    String cluster() {
        return cluster;
    }

    /** Returns the {@link Protocol#featureLevel} in the peer's handshake. */
    public int featureLevel() {
        return featureLevel;
    }

    Protocol protocol() {
        return protocol;
    }

    /** ID of the other end, from its handshake. */
    public String peer() {
        return peer;
    }

    /** Whether the other end came here, and may be a server of this datacenter. */
    public boolean isOfServer() {
        return ofServer;
    }

    /** Of the other end. */
    public InetAddress address() {
        return socket.getInetAddress();
    }

    public boolean isOpen() {
        return closed.get() == null;
    }

    /**
     * Sends a request. The future fails with {@link TimeoutException} after {@code timeoutMillis},
     * or a tenth of a second later, with {@link RequestRejectedException} when a queue is full or
     * the other end refuses, and with the cause when the connection ends.
     *
     * @param waitMillis how long to wait for room in the queue; callers that must not block, as
     *     Raft, timers and readers, pass 0
     */
    public CompletableFuture<byte[]> call(
            byte type, byte[] body, long timeoutMillis, long waitMillis) {
        long id = ids.incrementAndGet();
        long deadline = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(timeoutMillis);
        Pending call = new Pending(deadline, new CompletableFuture<>());
        await(System.nanoTime());
        // Before it is sent: its reply may be here before send returns.
        pending.put(id, call);
        if (!send(REQUEST, id, type, body, waitMillis) && pending.remove(id) != null) {
            Exception why = closed.get();
            call.reply.completeExceptionally(
                    why == null
                            ? new RequestRejectedException("no room for a message to " + peer)
                            : why);
        }
        return call.reply;
    }

    /** The other end is about to be asked. At rest, its silence until now says nothing. */
    private void await(long now) {
        if (isResting()) {
            lastRead = now;
        }
        awaited = true;
    }

    private boolean send(byte kind, long id, byte type, byte[] body, long waitMillis) {
        int need = LENGTH + HEAD + body.length;
        if (need - LENGTH > protocol.maxFrameBytes()) {
            return false;
        }
        lock.lock();
        try {
            long left = TimeUnit.MILLISECONDS.toNanos(waitMillis);
            while (isOpen() && (long) queue.size() + need > protocol.maxQueueBytes()) {
                if (left <= 0) {
                    return false;
                }
                left = room.awaitNanos(left);
            }
            if (!isOpen()) {
                return false;
            }
            ByteBuffer head = ByteBuffer.allocate(LENGTH + HEAD);
            head.putInt(need - LENGTH).put(kind).putLong(id).put(type);
            queue.writeBytes(head.array());
            queue.writeBytes(body);
            filled.signal();
            return true;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return false;
        } finally {
            lock.unlock();
        }
    }

    private void writeLoop() {
        var mine = new ByteArrayOutputStream(SMALL_BUFFER);
        try {
            while (true) {
                lock.lock();
                try {
                    while (queue.size() == 0) {
                        if (!isOpen()) {
                            return;
                        }
                        filled.await();
                    }
                    ByteArrayOutputStream full = queue;
                    queue = mine;
                    mine = full;
                    room.signalAll();
                } finally {
                    lock.unlock();
                }
                mine.writeTo(out);
                out.flush();
                if (mine.size() > LARGE_BUFFER) {
                    mine = new ByteArrayOutputStream(SMALL_BUFFER);
                }
                mine.reset();
            }
        } catch (IOException | InterruptedException e) {
            close(e);
        }
    }

    private void readLoop() {
        try {
            while (true) {
                readFrame();
            }
        } catch (IOException | RuntimeException e) {
            close(e);
        } catch (Error e) {
            close(new IOException(e));
            throw e;
        } finally {
            permits.forEach(ClientQuota.Permit::close);
        }
    }

    private void readFrame() throws IOException {
        int length = in.readInt() - HEAD;
        if (length < 0 || length > protocol.maxFrameBytes() - HEAD) {
            throw new ProtocolException("a frame of " + (length + HEAD) + " bytes");
        }
        byte kind = in.readByte();
        long id = in.readLong();
        byte type = in.readByte();
        var request = new Request(id, type);
        byte[] body = ByteArrays.NONE;
        if (kind == REQUEST) {
            request.read(length);
        } else if (pending.containsKey(id)) {
            body = readBody(length);
        } else {
            in.skipNBytes(length); // nobody waits for it any more
        }
        lastRead = System.nanoTime();
        awaited = false;
        switch (kind) {
            case PING -> send(PONG, 0, (byte) 0, ByteArrays.NONE, 0);
            case PONG -> {}
            case REQUEST -> accept(request);
            case REPLY, REFUSAL -> {
                Pending call = pending.remove(id);
                if (call == null) {
                    // Late: its deadline has passed.
                    return;
                }
                if (kind == REPLY) {
                    call.reply.complete(body);
                } else {
                    call.reply.completeExceptionally(
                            new RequestRejectedException(new String(body, StandardCharsets.UTF_8)));
                }
            }
            default -> throw new ProtocolException("a frame of kind " + kind);
        }
    }

    /** Allocates memory as bytes arrive, and not for a length that may be a lie. */
    private byte[] readBody(int length) throws IOException {
        byte[] body = in.readNBytes(length);
        if (body.length < length) {
            throw new EOFException();
        }
        return body;
    }

    private void accept(Request request) {
        boolean tooMany = active.incrementAndGet() > MAX_ACTIVE;
        boolean tooMuch = activeBytes.addAndGet(request.body.length) > protocol.maxQueueBytes();
        if (tooMany || tooMuch) {
            request.refuse("busy");
        } else {
            protocol.handler().request(request);
        }
    }

    /**
     * Called by the timer of {@link Connections}: ends calls whose time is over, and a connection
     * on which nothing has come for {@code silentNanos}; sends a ping before that.
     */
    void tick(long now, long silentNanos) {
        pending.forEach((id, call) -> {
            if (now - call.deadline >= 0 && pending.remove(id) != null) {
                call.reply.completeExceptionally(new TimeoutException("no reply from " + peer));
            }
        });
        boolean rests = isResting();
        long pause = rests ? REST * pingNanos : pingNanos;
        long silence = now - lastRead;
        if (!rests && silence > silentNanos) {
            close(new SocketTimeoutException(peer + " is silent"));
        } else if (silence > pause && now - lastPing > pause) {
            lastPing = now;
            await(now);
            send(PING, 0, (byte) 0, ByteArrays.NONE, 0);
        }
    }

    private boolean isResting() {
        return !protocol.isOfServers() && !awaited;
    }

    /** Whether something came after {@code since}, from another host than that of the socket. */
    boolean isFromElsewhere(Socket other, long since) {
        return isOpen() && lastRead - since > 0 && !host().equals(host(other));
    }

    /** Address of the other end. */
    public String host() {
        return host(socket);
    }

    private static String host(Socket socket) {
        InetAddress address = socket.getInetAddress();
        return address == null ? "" : address.getHostAddress();
    }

    /** After a pause of this process itself, in which nothing could be read. */
    void resetSilence(long now) {
        lastRead = now;
    }

    /** Ends the connection and fails all pending calls. Called on any thread; never blocks. */
    public void close(Exception why) {
        if (!closed.compareAndSet(null, why)) {
            return;
        }
        IOUtils.closeQuietly(socket);
        lock.lock();
        try {
            queue = new ByteArrayOutputStream(0);
            filled.signal();
            room.signalAll();
        } finally {
            lock.unlock();
        }
        for (Long id : pending.keySet()) {
            Pending call = pending.remove(id);
            if (call != null) {
                call.reply.completeExceptionally(why);
            }
        }
        ended.run();
        protocol.handler().closed(this);
    }
}
