package registry.agent.http.listener;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.LongConsumer;
import org.eclipse.jetty.http2.HTTP2Session;
import org.eclipse.jetty.io.AbstractEndPoint;
import org.eclipse.jetty.io.ByteBufferPool;
import org.eclipse.jetty.io.RateControl;
import org.eclipse.jetty.io.RetainableByteBuffer;
import org.jspecify.annotations.Nullable;

/**
 * The accounting of the memory that an HTTP/2 connection holds outside of its requests. While a client does not read,
 * Jetty queues the client's window updates and the replies to its control frames. Jetty's queues and tables never
 * shrink, so a connection stays charged for their largest size.
 *
 * <p>This class also replaces Jetty's rate limiter, which stores a timestamp for each frame. It is thread-safe.
 */
final class Http2Backlog implements RateControl {
    /** The limit for control frames, which lets a client cancel all of its queries together. */
    private static final int MAX_EVENTS_PER_SECOND = 4 * Http2Connections.MAX_STREAMS;

    /** The maximum number of frames that wait to be sent, as in Go's server. */
    private static final int MAX_QUEUED_FRAMES = 10_000;

    /**
     * The memory per stream or queued frame. It also covers a frame of the previous batch, which is still being
     * written.
     */
    private static final int ENTRY_BYTES = 256;

    private final LongConsumer connection;
    private final AtomicLong queueBytes = new AtomicLong();
    private final AtomicLong headerBytes = new AtomicLong();
    private volatile @Nullable HTTP2Session session;

    @GuardedBy("this")
    private long secondStartNanos = System.nanoTime();

    @GuardedBy("this")
    private int events;

    /** The window updates that have arrived during the current write. */
    @GuardedBy("this")
    private int windowUpdates;

    /** The bytes that the session had written before the current write. */
    @GuardedBy("this")
    private long writtenBytes;

    /**
     * Creates a backlog.
     *
     * @param connection adds bytes to the connection's size
     */
    Http2Backlog(LongConsumer connection) {
        this.connection = connection;
    }

    /** Sets the session, before it receives its first frame. */
    void watch(HTTP2Session watched) {
        session = watched;
    }

    /** Returns the allocator of the buffers in which the parser collects incomplete headers. */
    ByteBufferPool headerBuffers() {
        return new ByteBufferPool.Wrapper(ByteBufferPool.NON_POOLING) {
            @Override
            public RetainableByteBuffer.Mutable acquire(int size, boolean direct) {
                raise(headerBytes, size);
                return super.acquire(size, direct);
            }
        };
    }

    /** Counts a control frame, and returns false if the connection must be closed. */
    @Override
    public boolean onEvent(Object event) {
        update();
        return countEvent() <= MAX_EVENTS_PER_SECOND
                && Objects.requireNonNull(session).getFrameQueueSize() <= MAX_QUEUED_FRAMES;
    }

    private synchronized int countEvent() {
        long now = System.nanoTime();
        if (now - secondStartNanos >= TimeUnit.SECONDS.toNanos(1)) {
            secondStartNanos = now;
            events = 0;
        }
        return ++events;
    }

    void countWindowUpdate() {
        HTTP2Session current = Objects.requireNonNull(session);
        boolean isWriting = current.getEndPoint() instanceof AbstractEndPoint endPoint
                && endPoint.getWriteFlusher().isPending();
        long written = current.getBytesWritten();
        synchronized (this) {
            windowUpdates = isWriting && written == writtenBytes ? windowUpdates + 1 : 0;
            writtenBytes = written;
        }
        update();
    }

    /** Charges the connection if its queues have grown. This may close the connection. */
    void update() {
        HTTP2Session current = Objects.requireNonNull(session);
        long entries = (long) current.getStreamCount() + current.getFrameQueueSize();
        synchronized (this) {
            entries += windowUpdates;
        }
        raise(queueBytes, entries * ENTRY_BYTES);
    }

    private void raise(AtomicLong chargedBytes, long bytes) {
        long previous = chargedBytes.getAndAccumulate(bytes, Math::max);
        if (bytes > previous) {
            connection.accept(bytes - previous);
        }
    }
}
