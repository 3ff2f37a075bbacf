package registry.rpc.transport;

import java.io.BufferedOutputStream;
import java.io.DataInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.ProtocolException;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.LongConsumer;
import org.apache.commons.io.IOUtils;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.common.encryption.GossipKey;
import registry.common.util.ByteArrays;

/**
 * A TCP connection that multiplexes requests and replies in both directions. {@link #call} and {@link Request#reply}
 * append to a bounded send queue and never perform network I/O. One thread writes the queue to the socket, and another
 * reads incoming frames. This class is thread-safe.
 *
 * <p>A frame consists of the length of the remainder (4 bytes), the frame kind (1), the call ID (8), the message type
 * (1) and the body. All numbers are big-endian.
 */
public final class PeerConnection {
    /** The receiver of a connection's incoming requests and lifecycle events. */
    public interface Handler {
        /**
         * Receives a request from the peer. The implementation may reply to the request or reject it later, from any
         * thread. This method is called on the reader thread and must not block.
         */
        void request(Request request);

        /**
         * Returns the maximum size of a request body, in bytes. A larger body is skipped, and {@link Request#body} then
         * throws.
         */
        default int maxRequestBytes() {
            return Integer.MAX_VALUE;
        }

        /** Signals that the connection is open. Called before the first request. */
        default void opened(PeerConnection peerConnection) {}

        /** Signals that the connection has closed. Called once. */
        default void closed(PeerConnection peerConnection) {}
    }

    /**
     * An exception indicating that the peer rejected a request, or that a message could not be sent because it is too
     * large or the local send queue is full.
     */
    public static final class RequestRejectedException extends IOException {
        private final boolean overloaded;

        RequestRejectedException(String message, boolean overloaded) {
            super(message);
            this.overloaded = overloaded;
        }

        /** Returns whether the peer is busy or the request did not fit in the local send queue. */
        public boolean isOverloaded() {
            return overloaded;
        }
    }

    /** An incoming request. Any thread may reply to it or reject it, and only the first response counts. */
    public final class Request {
        private final long id;
        private final byte type;
        private final AtomicBoolean responded = new AtomicBoolean();
        private byte[] body = ByteArrays.NONE;

        /** The size with which this request counts toward the connection's limits. */
        private final AtomicLong size = new AtomicLong();

        private boolean isTooLarge;

        private Request(long id, byte type) {
            this.id = id;
            this.type = type;
        }

        private void read(int length) throws IOException {
            isTooLarge = length > protocol.handler().maxRequestBytes();
            if (isTooLarge) {
                in.skipNBytes(length);
            } else {
                body = readBody(length, capacity -> resize(REQUEST_OVERHEAD_BYTES + capacity));
            }
        }

        private void resize(long bytes) {
            long deltaBytes = bytes - size.getAndSet(bytes);
            long after = activeBytes.addAndGet(deltaBytes);
            long charge = Math.max(after, PREPAID_BYTES) - Math.max(after - deltaBytes, PREPAID_BYTES);
            if (charge != 0) {
                onResize.accept(charge);
            }
        }

        /**
         * Discards the body, which the handler has decoded. Must be called before the response.
         *
         * @param retainedBytes the memory to charge to the connection until the response, or 0 if the handler accounts
         *     for the request itself
         */
        public void release(long retainedBytes) {
            body = ByteArrays.NONE;
            resize(retainedBytes);
        }

        public byte type() {
            return type;
        }

        /**
         * Returns the request body.
         *
         * @throws ApiException if the body was skipped because it exceeded the size limit
         */
        public byte[] body() {
            if (isTooLarge) {
                throw new ApiException(ApiException.Kind.TOO_LARGE, "rpc: request too large");
            }
            return body;
        }

        public PeerConnection connection() {
            return PeerConnection.this;
        }

        /**
         * Sends the reply without blocking. If the send queue is full, the connection is closed, so that the peer does
         * not wait for a dropped reply. A reply that exceeds the frame size limit is replaced by a rejection.
         */
        public void reply(byte[] response) {
            if (response.length > protocol.maxFrameBytes() - HEADER_BYTES) {
                reject("response too large");
                return;
            }
            respond(REPLY, response);
        }

        public void reject(String reason) {
            respond(REJECTION, reason.getBytes(StandardCharsets.UTF_8));
        }

        private void respond(byte kind, byte[] bytes) {
            if (!responded.compareAndSet(false, true)) {
                return;
            }
            if (!send(kind, id, type, bytes, 0) && isOpen()) {
                close(new RequestRejectedException(
                        "failed to send a response: " + peer + " is not reading from the connection", false));
            }
            release(0);
        }
    }

    /**
     * The input of a WAN connection, on which any bytes restart the read timeout while a call is pending. They need not
     * belong to that call, whose reply may be queued behind them. The accepting side makes no calls, so a slow sender
     * of requests gains no time.
     */
    private final class WanInput extends InputStream {
        private final InputStream source;

        WanInput(InputStream source) {
            this.source = source;
        }

        @Override
        public int read() throws IOException {
            return source.read();
        }

        @Override
        public int read(byte[] buffer, int offset, int length) throws IOException {
            int count = source.read(buffer, offset, length);
            if (!pending.isEmpty()) {
                lastRead = System.nanoTime();
            }
            return count;
        }
    }

    private record Pending(long deadline, CompletableFuture<byte[]> reply) {}

    private static final byte PING = 0;
    private static final byte PONG = 1;
    private static final byte REQUEST = 2;
    private static final byte REPLY = 3;
    private static final byte REJECTION = 4;
    private static final int LENGTH_BYTES = Integer.BYTES;

    /** The frame kind, the call ID and the message type. */
    private static final int HEADER_BYTES = Byte.BYTES + Long.BYTES + Byte.BYTES;

    /** The size of a connection's read buffer and of its write buffer. */
    static final int BUFFER_BYTES = 8 << 10;

    /** The size that is added to each request for its objects and its thread. */
    private static final int REQUEST_OVERHEAD_BYTES = 2 << 10;

    /** The size of a body's buffer before any of its bytes have arrived. */
    private static final int INITIAL_BODY_BYTES = 160 << 10;

    /** The size of the requests that are part of the connection, and therefore never evict one. */
    private static final int PREPAID_BYTES = 16 << 10;

    /** The memory of a connection with its buffers and its threads. */
    static final int CONNECTION_BYTES = (40 << 10) + PREPAID_BYTES;

    /** The size of the queued replies above which no more requests are read. */
    private static final int MAX_REPLY_BACKLOG_BYTES = 1 << 20;

    /** The rejection reason that signals overload to the peer. It is part of the wire format. */
    private static final String BUSY_REASON = "busy";

    /** The factor by which the ping interval is extended while a connection is idle. */
    private static final int IDLE_PING_FACTOR = 16;

    private final String peer;
    private final String cluster;
    private final int featureLevel;
    private final boolean fromServer;
    private final Protocol protocol;

    /** The underlying TCP socket, even if TLS is used. Unlike a TLS socket, it can be closed without blocking. */
    private final Socket socket;

    private final DataInputStream in;
    private final OutputStream out;
    private final @Nullable GossipKey key;
    private final Runnable onClose;
    private final long pingIntervalNanos;
    private final LongConsumer onResize;
    private final SendQueue queue;

    private final ConcurrentHashMap<Long, Pending> pending = new ConcurrentHashMap<>();
    private final AtomicLong ids = new AtomicLong();
    private final AtomicLong activeBytes = new AtomicLong();
    private final AtomicReference<@Nullable Exception> closed = new AtomicReference<>();

    /**
     * The {@link System#nanoTime} at which the last complete frame arrived or the read timeout was restarted. A partial
     * frame counts as activity only in {@link WanInput}.
     */
    private volatile long lastRead = System.nanoTime();

    /** Whether a request or a ping has been sent since the last frame arrived. */
    private volatile boolean expectingResponse;

    private long lastPing;

    /**
     * Creates a connection whose threads are not yet running.
     *
     * @param fromServer whether this is an incoming connection from a peer that was admitted as a server
     * @param onClose called when the connection closes, before the handler is notified
     * @param onResize receives each change in the memory that the peer makes this connection hold
     * @param pingIntervalNanos the time without an incoming frame after which a ping is sent. It is multiplied by
     *     {@code IDLE_PING_FACTOR} while the connection is idle.
     */
    PeerConnection(
            PeerHandshake handshake,
            Protocol protocol,
            PeerStream stream,
            boolean fromServer,
            Runnable onClose,
            LongConsumer onResize,
            long pingIntervalNanos) {
        this.peer = handshake.from();
        this.cluster = handshake.cluster();
        this.featureLevel = handshake.featureLevel();
        this.fromServer = fromServer;
        this.protocol = protocol;
        this.socket = stream.socket();
        this.in = new DataInputStream(protocol.isWan() ? new WanInput(stream.in()) : stream.in());
        this.out = stream.out();
        this.key = stream.key();
        this.onClose = onClose;
        this.pingIntervalNanos = pingIntervalNanos;
        this.onResize = onResize;
        this.queue = new SendQueue(protocol.maxQueueBytes(), onResize);
    }

    void start() {
        protocol.handler().opened(this);
        try {
            protocol.threads().newThread(this::writeLoop).start();
            protocol.threads().newThread(this::readLoop).start();
        } catch (OutOfMemoryError noThread) {
            close(new IOException("failed to start a thread for the connection", noThread));
        }
    }

    /** Returns the gossip key that authenticated this connection, or null if none was used. */
    @Nullable
    GossipKey key() {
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

    /** Returns the ID that the peer sent in its handshake. */
    public String peer() {
        return peer;
    }

    /** Returns whether this is an incoming connection from a peer that was admitted with the server role. */
    public boolean isFromServer() {
        return fromServer;
    }

    /** Returns the peer's IP address. */
    public InetAddress address() {
        return socket.getInetAddress();
    }

    /** Returns the memory of the incoming requests that are charged to this connection. */
    public long activeBytes() {
        return activeBytes.get();
    }

    public boolean isOpen() {
        return closed.get() == null;
    }

    /**
     * Sends a request and returns a future for the reply. The future can fail with:
     *
     * <ul>
     *   <li>{@link TimeoutException}, up to 100 ms after {@code timeoutMillis} has elapsed
     *   <li>{@link RequestRejectedException}, if the send queue is full, the request exceeds the frame size limit, or
     *       the peer rejects the request
     *   <li>the exception that closed the connection
     * </ul>
     *
     * @param body must not be modified afterward
     * @param waitMillis how long to wait for room in the send queue. Callers that must not block, such as Raft, timers
     *     and reader threads, pass 0.
     */
    public CompletableFuture<byte[]> call(byte type, byte[] body, long timeoutMillis, long waitMillis) {
        long id = ids.incrementAndGet();
        long deadline = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(timeoutMillis);
        Pending call = new Pending(deadline, new CompletableFuture<>());
        expectResponse(System.nanoTime());
        // Register the call first, because the reply may arrive before send() returns.
        pending.put(id, call);
        if (!send(REQUEST, id, type, body, waitMillis) && pending.remove(id) != null) {
            Exception cause = closed.get();
            call.reply.completeExceptionally(
                    cause == null
                            ? new RequestRejectedException(
                                    "the send queue is full or the request is too large: peer=" + peer, true)
                            : cause);
        }
        return call.reply;
    }

    /**
     * Records that a response is expected. On an idle connection this also restarts the read timeout, because the peer
     * had no reason to send anything.
     */
    private void expectResponse(long now) {
        if (isIdle()) {
            lastRead = now;
        }
        expectingResponse = true;
    }

    private boolean send(byte kind, long id, byte type, byte[] body, long waitMillis) {
        int frameBytes = LENGTH_BYTES + HEADER_BYTES + body.length;
        if (frameBytes - LENGTH_BYTES > protocol.maxFrameBytes()) {
            return false;
        }
        ByteBuffer header = ByteBuffer.allocate(LENGTH_BYTES + HEADER_BYTES);
        header.putInt(frameBytes - LENGTH_BYTES).put(kind).putLong(id).put(type);
        boolean isReply = kind != REQUEST && kind != PING;
        return queue.offer(new SendQueue.Frame(header.array(), body, isReply), waitMillis);
    }

    private void sendEmptyFrame(byte kind) {
        send(kind, /* id= */ 0, /* type= */ (byte) 0, ByteArrays.NONE, /* waitMillis= */ 0);
    }

    private void writeLoop() {
        try {
            queue.writeTo(new BufferedOutputStream(out, BUFFER_BYTES));
        } catch (IOException | InterruptedException e) {
            close(e);
        }
    }

    /**
     * Blocks while the peer is behind in reading its replies. The read timeout closes the connection if the peer makes
     * no progress. Raft connections are exempt, because a pause would delay heartbeats.
     */
    private void awaitRepliesSent() throws InterruptedException {
        while (!protocol.isServerOnly() && queue.replyBytes() > MAX_REPLY_BACKLOG_BYTES) {
            lastRead = System.nanoTime();
            expectingResponse = true;
            queue.awaitProgress(MAX_REPLY_BACKLOG_BYTES);
        }
    }

    private void readLoop() {
        try {
            while (true) {
                awaitRepliesSent();
                readFrame();
            }
        } catch (IOException | InterruptedException | RuntimeException e) {
            close(e);
        } catch (Error e) {
            close(new IOException(e));
            throw e;
        }
    }

    private void readFrame() throws IOException {
        int length = in.readInt() - HEADER_BYTES;
        if (length < 0 || length > protocol.maxFrameBytes() - HEADER_BYTES) {
            throw new ProtocolException("invalid frame length: " + (length + HEADER_BYTES) + " bytes");
        }
        byte kind = in.readByte();
        long id = in.readLong();
        byte type = in.readByte();
        var request = new Request(id, type);
        byte[] body = ByteArrays.NONE;
        if (kind == REQUEST) {
            request.read(length);
        } else if (pending.containsKey(id)) {
            body = readBody(length, _ -> {});
        } else {
            // The frame is a ping, a pong, or the response to a call that is no longer pending.
            in.skipNBytes(length);
        }
        lastRead = System.nanoTime();
        expectingResponse = false;
        switch (kind) {
            case PING -> sendEmptyFrame(PONG);
            case PONG -> {}
            case REQUEST -> accept(request);
            case REPLY, REJECTION -> {
                Pending call = pending.remove(id);
                if (call == null) {
                    // The call has already timed out or failed.
                    return;
                }
                if (kind == REPLY) {
                    call.reply.complete(body);
                } else {
                    call.reply.completeExceptionally(decodeRejection(body));
                }
            }
            default -> throw new ProtocolException("unknown frame kind: " + kind);
        }
    }

    /** Reads a body, allocating memory as bytes arrive instead of trusting the declared length. */
    private byte[] readBody(int length, LongConsumer onAllocate) throws IOException {
        byte[] body = ByteArrays.NONE;
        do {
            int filled = body.length;
            int capacity = Math.min(length, Math.max(INITIAL_BODY_BYTES, 2 * filled));
            onAllocate.accept(capacity);
            body = Arrays.copyOf(body, capacity);
            in.readFully(body, filled, capacity - filled);
        } while (body.length < length);
        return body;
    }

    private static RequestRejectedException decodeRejection(byte[] body) {
        String reason = new String(body, StandardCharsets.UTF_8);
        return new RequestRejectedException(reason, reason.equals(BUSY_REASON));
    }

    private void accept(Request request) {
        if (activeBytes.get() > protocol.maxQueueBytes()) {
            request.reject(BUSY_REASON);
        } else {
            protocol.handler().request(request);
        }
    }

    /**
     * Fails calls that have timed out, and sends a ping if one is due. Called by the timer thread of
     * {@link Connections}.
     *
     * <p>Also closes the connection if {@link #lastRead} is older than {@code readTimeoutNanos}. For a server-only
     * protocol, this timeout always applies. For other protocols, it applies only while a response is expected.
     */
    void tick(long now, long readTimeoutNanos) {
        pending.forEach((id, call) -> {
            if (now - call.deadline >= 0 && pending.remove(id) != null) {
                call.reply.completeExceptionally(new TimeoutException("timed out waiting for a reply from " + peer));
            }
        });
        boolean idle = isIdle();
        long intervalNanos = idle ? IDLE_PING_FACTOR * pingIntervalNanos : pingIntervalNanos;
        long sinceLastReadNanos = now - lastRead;
        if (!idle && sinceLastReadNanos > readTimeoutNanos) {
            close(new SocketTimeoutException(peer + " is not responding"));
        } else if (sinceLastReadNanos > intervalNanos && now - lastPing > intervalNanos) {
            lastPing = now;
            expectResponse(now);
            sendEmptyFrame(PING);
        }
    }

    private boolean isIdle() {
        return !protocol.isServerOnly() && !expectingResponse;
    }

    /**
     * Returns whether this connection is open, has been active recently, and leads to a different host than
     * {@code other}.
     *
     * @param since the {@code System.nanoTime} value after which a frame must have arrived for the connection to count
     *     as active
     */
    boolean isActiveOnOtherHost(Socket other, long since) {
        return isOpen() && lastRead - since > 0 && !host().equals(host(other));
    }

    /** Returns the peer's IP address as a string. */
    public String host() {
        return host(socket);
    }

    private static String host(Socket socket) {
        InetAddress address = socket.getInetAddress();
        return address == null ? "" : address.getHostAddress();
    }

    /** Restarts the read timeout after a pause of this process, during which no frames could be read. */
    void resetReadTimeout(long now) {
        lastRead = now;
    }

    /**
     * Closes the connection and fails all pending calls with {@code cause}. May be called on any thread and does not
     * block.
     */
    public void close(Exception cause) {
        if (!closed.compareAndSet(null, cause)) {
            return;
        }
        IOUtils.closeQuietly(socket);
        queue.close();
        for (Long id : pending.keySet()) {
            Pending call = pending.remove(id);
            if (call != null) {
                call.reply.completeExceptionally(cause);
            }
        }
        onClose.run();
        protocol.handler().closed(this);
    }
}
