package registry.server.raft;

import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;

/** The policy for when to take a snapshot, based on the total size of the commands applied since the last one. */
final class SnapshotPolicy {
    /** The write rate, in bytes per second, below which the server counts as idle. */
    private static final long IDLE_BYTES_PER_SECOND = 512 << 10;

    /**
     * The minimum log size for an early snapshot (see {@code requestIfIdle}). A smaller log is replayed quickly enough:
     * 1,000 registrations take about 0.1 s.
     */
    private static final long MIN_EARLY_SNAPSHOT_LOG_BYTES = 1 << 20;

    /**
     * The size limit for early snapshots. {@link #requestIfIdle} requests a snapshot only if the previous snapshot was
     * smaller than this.
     */
    private static final long SMALL_STATE_BYTES = 16 << 20;

    private final long snapshotBytes;
    private final Runnable request;
    private final AtomicLong appliedBytes = new AtomicLong();
    private final AtomicBoolean requested = new AtomicBoolean();
    private volatile long snapshotSize;
    private long appliedBytesAtLastCheck;

    /**
     * @param snapshotBytes the value of {@code raft_snapshot_bytes}
     * @param request called when a snapshot is due, and not again until {@link #onSnapshotFinished}; must not block
     */
    SnapshotPolicy(long snapshotBytes, Runnable request) {
        this.snapshotBytes = snapshotBytes;
        this.request = request;
    }

    /** Returns the total size of the commands applied since the last snapshot. */
    long bytesSinceSnapshot() {
        return appliedBytes.get();
    }

    void onApplied(int bytes) {
        appliedBytes.addAndGet(bytes);
    }

    /**
     * Requests a snapshot if the total size of the commands applied since the last snapshot has reached both
     * {@code raft_snapshot_bytes} and the size of that snapshot.
     */
    void requestIfDue() {
        // The threshold grows with the state, so that writing snapshots does not dominate the I/O.
        if (appliedBytes.get() >= Math.max(snapshotBytes, snapshotSize)) {
            requestOnce();
        }
    }

    /**
     * Requests an early snapshot if the state is small and the server is idle. This shortens restarts, because loading
     * a small snapshot is faster than replaying the log. Call this every second.
     */
    void requestIfIdle() {
        long bytes = appliedBytes.get();
        boolean idle = bytes - appliedBytesAtLastCheck < IDLE_BYTES_PER_SECOND;
        appliedBytesAtLastCheck = bytes;
        if (idle
                && snapshotSize < SMALL_STATE_BYTES
                && bytes >= Math.max(MIN_EARLY_SNAPSHOT_LOG_BYTES, snapshotSize / 2)) {
            requestOnce();
        }
    }

    private void requestOnce() {
        if (requested.compareAndSet(false, true)) {
            request.run();
        }
    }

    /** Records the start of a snapshot that covers {@code coveredBytes} of the log. */
    void onSnapshotStarted(long coveredBytes) {
        appliedBytes.addAndGet(-coveredBytes);
    }

    void onSnapshotWritten(long size) {
        snapshotSize = size;
    }

    /** Records that the state was restored from a snapshot of {@code size} bytes. */
    void onSnapshotLoaded(long size) {
        appliedBytes.set(0);
        snapshotSize = size;
    }

    /**
     * Records that the requested snapshot has finished or was skipped. After a successful snapshot, immediately
     * requests another one if it is already due. After a failed or skipped snapshot, the next request comes from
     * {@link #requestIfDue} or {@link #requestIfIdle}.
     */
    void onSnapshotFinished(boolean succeeded) {
        requested.set(false);
        if (succeeded) {
            requestIfDue();
        }
    }
}
