package registry.agent.process;

import java.time.Duration;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * The shutdown state of the agent. Any thread can request a shutdown, and one thread waits for that request and
 * performs the shutdown. This class is thread-safe.
 */
public final class Shutdown {
    private static final Duration RESPONSE_TIMEOUT = Duration.ofSeconds(2);

    /**
     * A future that the first shutdown request completes. Its value is true if the agent should leave the cluster
     * before it stops.
     */
    private final CompletableFuture<Boolean> requested = new CompletableFuture<>();

    private final CompletableFuture<Void> left = new CompletableFuture<>();

    /**
     * The threads of the HTTP requests that have asked the agent to leave the cluster. Each thread waits until
     * {@link #left} completes, and then writes its response.
     */
    private final Queue<Thread> leaveRequests = new ConcurrentLinkedQueue<>();

    private final AtomicBoolean bySignal = new AtomicBoolean();

    /**
     * Requests shutdown without blocking. Only the first request takes effect.
     *
     * @param gracefully whether the agent leaves the cluster first
     */
    public void request(boolean gracefully) {
        requested.complete(gracefully);
    }

    /** Requests shutdown in response to a signal. Returns false if an earlier signal has already requested shutdown. */
    boolean requestBySignal(boolean gracefully) {
        boolean isFirst = bySignal.compareAndSet(false, true);
        request(gracefully);
        return isFirst;
    }

    /**
     * Requests a graceful shutdown and blocks until {@link #completeLeaveRequests} is called. By then, the agent has
     * normally left the cluster. It does not leave if a non-graceful shutdown was requested first.
     */
    public void requestAndWait() {
        leaveRequests.add(Thread.currentThread());
        request(true);
        left.join();
    }

    /** Blocks until shutdown is requested, and returns whether it should be graceful. */
    public boolean await() {
        return requested.join();
    }

    /** Runs an action when a signal requests the shutdown, or now if one has done so. */
    public void onSignal(Runnable action) {
        var _ = requested.thenRun(() -> {
            if (isBySignal()) {
                action.run();
            }
        });
    }

    public boolean isBySignal() {
        return bySignal.get();
    }

    /**
     * Releases the threads in {@link #requestAndWait}, and gives each up to two seconds to send its response before
     * connections are closed.
     */
    public void completeLeaveRequests() {
        left.complete(null);
        try {
            for (Thread request : leaveRequests) {
                request.join(RESPONSE_TIMEOUT);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
