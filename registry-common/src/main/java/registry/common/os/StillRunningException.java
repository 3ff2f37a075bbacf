package registry.common.os;

import java.io.IOException;

/** Thrown instead of starting a command while an earlier run has {@link Survivors}. */
public final class StillRunningException extends IOException {
    StillRunningException(String pids) {
        super("the command was not started, because an earlier run could not be killed and is still running: pid="
                + pids);
    }
}
