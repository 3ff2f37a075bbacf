package registry.cli;

/** A distributed lock in the KV store, compatible with the locks of Consul's client libraries. */
interface ClusterLock {
    /**
     * Blocks until the lock is acquired. To be able to cancel the wait by interruption, call this
     * method on a virtual thread.
     *
     * @throws CommandException if the state of the lock cannot be determined, or if the key is used
     *     for another purpose
     */
    void acquire() throws InterruptedException;

    /** Blocks until the lock is lost. Must be called after {@link #acquire}. */
    void awaitLoss() throws InterruptedException;

    /** Releases the lock. May be called even if the lock is not held. */
    void release();

    /** Deletes the lock's keys from the KV store. Returns false if other clients still use them. */
    boolean cleanUp();
}
