package registry.cli.terminal;

import java.util.List;
import registry.common.os.SignalHandler;

/**
 * Handles SIGINT and SIGTERM for the commands that run until they are stopped. In Consul, such a stop is a success,
 * whereas the JVM would exit with 128 plus the signal's number.
 */
public final class StopSignals {
    private StopSignals() {}

    /** Makes the process exit with status 0 on either signal. */
    public static void exitSuccessfully() {
        handle(() -> System.exit(0));
    }

    /** Runs {@code action} on another thread on either signal, instead of exiting. */
    public static void handle(Runnable action) {
        for (String signal : List.of("INT", "TERM")) {
            try {
                SignalHandler.install(signal, action);
            } catch (ReflectiveOperationException e) {
                // The JVM handles no signals with -Xrs. The signal then ends the process.
            }
        }
    }
}
