package registry.cli;

/** A lock that processes of many machines share, as Consul's clients keep it in the KV store. */
interface ClusterLock {
    /**
     * Acquires the lock. Blocks while others hold it; an interrupt of a virtual thread ends that.
     *
     * @throws CommandException when the state of the lock is unknown, or the key is used for
     *     something else
     */
    void acquire() throws InterruptedException;

    /** Returns when the lock is lost; only after {@link #acquire}. Blocks. */
    void awaitLoss() throws InterruptedException;

    /** Lets go, in whatever state; the lock may have been lost before. */
    void release();

    /** Removes the lock's keys from the KV store; false when others use it. */
    boolean cleanUp();
}
