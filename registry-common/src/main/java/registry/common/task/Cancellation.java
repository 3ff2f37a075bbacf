package registry.common.task;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import org.jspecify.annotations.Nullable;

/** A handle that interrupts a request's thread when the client disconnects or the agent shuts down. Thread-safe. */
public final class Cancellation {

    @GuardedBy("this")
    private boolean canceled;

    @GuardedBy("this")
    private @Nullable Thread thread;

    /**
     * Makes the current thread the target of cancellation. Interrupts it immediately if the request is already
     * canceled.
     */
    public synchronized void begin() {
        thread = Thread.currentThread();
        if (canceled) {
            thread.interrupt();
        }
    }

    public synchronized boolean isCanceled() {
        return canceled;
    }

    /** Ends the cancelable section and clears the current thread's interrupt status. */
    public synchronized void end() {
        thread = null;
        Thread.interrupted();
    }

    /** Cancels the request. Does not block. */
    public synchronized void cancel() {
        canceled = true;
        if (thread != null) {
            thread.interrupt();
        }
    }
}
