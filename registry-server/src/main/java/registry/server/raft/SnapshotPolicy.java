package registry.server.raft;

import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;

/**
 * The policy for when to take a snapshot, based on the total size of the commands applied since the
 * last one.
 */
final class SnapshotPolicy {
    /** The write rate, in bytes per second, below which the server counts as idle. */
    private static final long QUIET_BYTES = 512 << 10;

    /**
     * The log size below which an early snapshot is not worthwhile. Replaying 1,000 registrations
     * takes about 0.1 s.
     */
    private static final long FEW_BYTES = 1 << 20;

    /** The snapshot size from which early snapshots are no longer taken. */
    private static final long SMALL_STATE_BYTES = 16 << 20;

    private final long snapshotBytes;
    private final Runnable request;
    private final AtomicLong applied = new AtomicLong();
    private final AtomicBoolean requested = new AtomicBoolean();
    private volatile long snapshotSize;
    private long appliedASecondAgo;

    /**
     * Creates a policy.
     *
     * @param snapshotBytes the value of {@code raft_snapshot_bytes}
     * @param request called when a snapshot is due, and not again until {@link
     *     #onSnapshotFinished}; must not block
     */
    SnapshotPolicy(long snapshotBytes, Runnable request) {
        this.snapshotBytes = snapshotBytes;
        this.request = request;
    }

    /** Returns the total size of the commands applied since the last snapshot. */
    long bytesSinceSnapshot() {
        return applied.get();
    }

    void applied(int bytes) {
        applied.addAndGet(bytes);
    }

    /** Requests a snapshot if enough log has accumulated. */
    void look() {
        // The threshold grows with the state, so that writing snapshots does not dominate the I/O.
        if (applied.get() >= Math.max(snapshotBytes, snapshotSize)) {
            requestOnce();
        }
    }

    /**
     * Requests an early snapshot if the state is small and the server is idle. This shortens
     * restarts, because loading a small snapshot is faster than replaying the log. Call this every
     * second.
     */
    void lookForQuiet() {
        long bytes = applied.get();
        boolean quiet = bytes - appliedASecondAgo < QUIET_BYTES;
        appliedASecondAgo = bytes;
        if (quiet
                && snapshotSize < SMALL_STATE_BYTES
                && bytes >= Math.max(FEW_BYTES, snapshotSize / 2)) {
            requestOnce();
        }
    }

    private void requestOnce() {
        if (requested.compareAndSet(false, true)) {
            request.run();
        }
    }

    /** Records the start of a snapshot that covers {@code coveredBytes} of the log. */
    void begun(long covered) {
        applied.addAndGet(-covered);
    }

    void written(long size) {
        snapshotSize = size;
    }

    /** Records that the state was restored from a snapshot of {@code size} bytes. */
    void loaded(long size) {
        applied.set(0);
        snapshotSize = size;
    }

    /**
     * Records that the requested snapshot has finished or was skipped. Unless it succeeded, the
     * threshold is not checked again until the next command or idle check.
     */
    void ended(boolean well) {
        requested.set(false);
        if (well) {
            look();
        }
    }
}
