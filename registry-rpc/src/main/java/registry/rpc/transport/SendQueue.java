package registry.rpc.transport;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.IOException;
import java.io.OutputStream;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;

/**
 * The unsent frames of one connection. A frame counts until it has been written to the socket. This class is
 * thread-safe.
 */
final class SendQueue {

    private static final int FRAME_OVERHEAD_BYTES = 64;

    /** The maximum size of one write, so that the progress of a large frame is visible. */
    private static final int MAX_WRITE_BYTES = 128 << 10;

    /** The granularity in which the size of the replies is reported. */
    private static final int BACKLOG_STEP_BYTES = 8 << 10;

    // Frames are never compared.
    @SuppressWarnings("ArrayRecordComponent")
    record Frame(byte[] header, byte[] body, boolean isReply) {
        long size() {
            return (long) header.length + body.length + FRAME_OVERHEAD_BYTES;
        }
    }

    private final long maxBytes;
    private final LongConsumer onBacklog;
    private final ReentrantLock lock = new ReentrantLock();
    private final Condition notEmpty = lock.newCondition();
    private final Condition progress = lock.newCondition();

    @GuardedBy("lock")
    private final Queue<Frame> frames = new ArrayDeque<>();

    @GuardedBy("lock")
    private long bytes;

    @GuardedBy("lock")
    private boolean closed;

    /** The part of {@link #bytes} that belongs to replies. Modified under the lock. */
    private volatile long replyBytes;

    /**
     * Creates an empty queue.
     *
     * @param onBacklog receives each change in the size of the queued replies, and may close this queue
     */
    SendQueue(long maxBytes, LongConsumer onBacklog) {
        this.maxBytes = maxBytes;
        this.onBacklog = onBacklog;
    }

    /** Adds a frame. Returns false if the queue is closed or has no room within the given time. */
    boolean offer(Frame frame, long waitMillis) {
        long backlogChange;
        lock.lock();
        try {
            long remainingNanos = TimeUnit.MILLISECONDS.toNanos(waitMillis);
            while (!closed && bytes > 0 && bytes + frame.size() > maxBytes) {
                if (remainingNanos <= 0) {
                    return false;
                }
                remainingNanos = progress.awaitNanos(remainingNanos);
            }
            if (closed) {
                return false;
            }
            frames.add(frame);
            backlogChange = addBytes(frame, frame.size());
            notEmpty.signal();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return false;
        } finally {
            lock.unlock();
        }
        report(backlogChange);
        return true;
    }

    /** Updates the sizes and returns the change to report. */
    @GuardedBy("lock")
    private long addBytes(Frame frame, long deltaBytes) {
        long before = replyBytes;
        long after = frame.isReply() ? before + deltaBytes : before;
        bytes += deltaBytes;
        replyBytes = after;
        return (after / BACKLOG_STEP_BYTES - before / BACKLOG_STEP_BYTES) * BACKLOG_STEP_BYTES;
    }

    private void report(long backlogChange) {
        if (backlogChange != 0) {
            onBacklog.accept(backlogChange);
        }
    }

    /** Writes the frames as they arrive, until the queue is closed. */
    void writeTo(OutputStream out) throws IOException, InterruptedException {
        while (true) {
            Frame frame = next(false);
            if (frame == null) {
                out.flush();
                frame = next(true);
            }
            if (frame == null) {
                return;
            }
            out.write(frame.header());
            byte[] body = frame.body();
            for (int from = 0; from < body.length; from += MAX_WRITE_BYTES) {
                if (from > 0) {
                    recordWritten(frame, /* freedBytes= */ 0);
                }
                out.write(body, from, Math.min(MAX_WRITE_BYTES, body.length - from));
            }
            recordWritten(frame, frame.size());
        }
    }

    private @Nullable Frame next(boolean wait) throws InterruptedException {
        lock.lock();
        try {
            while (wait && !closed && frames.isEmpty()) {
                notEmpty.await();
            }
            return frames.poll();
        } finally {
            lock.unlock();
        }
    }

    private void recordWritten(Frame frame, long freedBytes) {
        long backlogChange;
        lock.lock();
        try {
            backlogChange = closed ? 0 : addBytes(frame, -freedBytes);
            progress.signalAll();
        } finally {
            lock.unlock();
        }
        report(backlogChange);
    }

    /** Returns the size of the queued replies, which is 0 after {@link #close}. */
    long replyBytes() {
        return replyBytes;
    }

    /** Blocks until more has been written, unless the replies already fit in the given size. */
    // The caller repeats the call in a loop.
    @SuppressWarnings("WaitNotInLoop")
    void awaitProgress(long maxReplyBytes) throws InterruptedException {
        lock.lock();
        try {
            if (replyBytes > maxReplyBytes) {
                progress.await();
            }
        } finally {
            lock.unlock();
        }
    }

    /** Discards the frames and wakes all waiting threads. */
    void close() {
        lock.lock();
        try {
            closed = true;
            frames.clear();
            replyBytes = 0;
            notEmpty.signal();
            progress.signalAll();
        } finally {
            lock.unlock();
        }
    }
}
