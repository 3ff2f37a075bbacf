package registry.agent.http;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import org.jspecify.annotations.Nullable;

/**
 * A handle that interrupts a request's thread when the client disconnects or the agent shuts down.
 * Thread-safe.
 */
final class RequestCancellation {

    @GuardedBy("this")
    private boolean canceled;

    @GuardedBy("this")
    private @Nullable Thread thread;

    /**
     * Makes the current thread the target of cancellation. Interrupts it immediately if the request
     * is already canceled.
     */
    synchronized void begin() {
        thread = Thread.currentThread();
        if (canceled) {
            thread.interrupt();
        }
    }

    /** Ends the cancelable section and clears the current thread's interrupt status. */
    synchronized void end() {
        thread = null;
        Thread.interrupted();
    }

    /**
     * Cancels the request, because the client has closed or half-closed the connection or the agent
     * is shutting down.
     */
    synchronized void cancel() {
        canceled = true;
        if (thread != null) {
            thread.interrupt();
        }
    }
}
