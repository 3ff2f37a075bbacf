package registry.agent.http.route;

import registry.common.task.Cancellation;

/** The state of the HTTP request that the current thread serves. */
public final class RequestContext {
    private static final ScopedValue<Cancellation> ABANDONED = ScopedValue.newInstance();

    private RequestContext() {}

    /** Runs a task for a request that is abandoned when {@code abandoned} is canceled. */
    public static void run(Cancellation abandoned, Runnable task) {
        ScopedValue.where(ABANDONED, abandoned).run(task);
    }

    /**
     * Throws if a response can no longer be delivered. An interrupt alone does not prove that, because it also ends the
     * wait of a client that still expects a response, for example one with pipelined requests.
     */
    public static void throwIfAbandoned() throws InterruptedException {
        if (ABANDONED.isBound() && ABANDONED.get().isCanceled()) {
            throw new InterruptedException();
        }
    }
}
