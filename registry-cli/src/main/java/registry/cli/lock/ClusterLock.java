package registry.cli.lock;

import registry.cli.terminal.CommandException;

/** A distributed lock in the KV store, compatible with the locks of Consul's client libraries. */
interface ClusterLock {
    /**
     * Blocks until the lock is acquired. Call this method on a virtual thread, so that an interrupt also cancels a
     * pending request.
     *
     * @param onBusy called each time an attempt finds that the lock is not available
     * @throws CommandException if a request fails, if the session is invalidated while waiting, or if the key is used
     *     for another purpose
     */
    void acquire(Runnable onBusy) throws InterruptedException;

    /**
     * Blocks until the lock is lost, or until reading the lock has failed and no retries remain. Must be called after
     * {@link #acquire}.
     */
    void awaitLoss() throws InterruptedException;

    /** Releases the lock, and returns whether it was still held. */
    boolean release();

    /** Deletes the lock key from the KV store. Returns false if another client still uses the lock. */
    boolean cleanUp();
}
