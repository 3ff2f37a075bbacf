package registry.agent.http;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import org.jspecify.annotations.Nullable;

/** What a thread does for a client, and ends when the client has gone. */
final class RequestCancellation {

    @GuardedBy("this")
    private boolean isOver;

    @GuardedBy("this")
    private @Nullable Thread thread;

    /** From now on this thread is interrupted when the client has gone. */
    synchronized void begin() {
        thread = Thread.currentThread();
        if (isOver) {
            thread.interrupt();
        }
    }

    /** What follows is not interrupted. */
    synchronized void end() {
        thread = null;
        Thread.interrupted();
    }

    /** The client has gone, or will at least send nothing more, or the agent stops. */
    synchronized void interrupt() {
        isOver = true;
        if (thread != null) {
            thread.interrupt();
        }
    }
}
