package registry.common.os;

import java.io.IOException;

/** Thrown if an operation needs a thread that cannot be started. A later attempt may succeed. */
public final class ThreadLimitException extends IOException {
    ThreadLimitException() {
        super("failed to start a thread, probably because of a process limit; check TasksMax and ulimit -u");
    }
}
