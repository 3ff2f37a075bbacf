package registry.cli.terminal;

import java.util.List;
import java.util.function.Consumer;
import registry.common.os.Signal;
import registry.common.os.SignalHandler;

/**
 * Handles SIGINT and SIGTERM for the commands that run until they are stopped. In Consul, such a stop is a success,
 * whereas the JVM would exit with 128 plus the signal's number.
 */
public final class StopSignals {
    private StopSignals() {}

    /** Makes the process exit with status 0 on either signal. */
    public static void exitSuccessfully() {
        handle(_ -> System.exit(0));
    }

    /** Runs {@code action} on another thread on either signal, instead of exiting. */
    public static void handle(Consumer<Signal> action) {
        for (Signal signal : List.of(Signal.INT, Signal.TERM)) {
            try {
                SignalHandler.install(signal.name(), () -> action.accept(signal));
            } catch (ReflectiveOperationException e) {
                // The JVM handles no signals with -Xrs. The signal then ends the process.
            }
        }
    }
}
