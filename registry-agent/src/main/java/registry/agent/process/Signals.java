package registry.agent.process;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.agent.config.AgentConfig.ProcessConfig;
import registry.common.os.SignalHandler;

/**
 * SIGHUP reloads, and SIGUSR1 writes the metrics to the log: both as soon as the agent has started.
 * SIGINT and SIGTERM end the agent, gracefully or not as configured; the second of them ends it at
 * once with exit code 1. Source: Consul 1.9.8.
 */
public final class Signals {
    private static final Logger log = LoggerFactory.getLogger(Signals.class);

    private record Actions(Runnable reload, Runnable logMetrics) {}

    private final CompletableFuture<Actions> started = new CompletableFuture<>();

    /** Begins to listen; has to return before the configuration is read. */
    public Signals() {
        on("HUP", () -> started.join().reload().run());
        on("USR1", () -> started.join().logMetrics().run());
    }

    /** From now on signals end the agent in order. */
    public void end(Shutdown shutdown, ProcessConfig config) {
        on("INT", () -> end(shutdown, "interrupt", !config.skipLeaveOnInterrupt()));
        on("TERM", () -> end(shutdown, "terminated", config.leaveOnTerminate() && !isReplaced()));
    }

    /** Whether a package has brought another version, which starts when this process has ended. */
    private static boolean isReplaced() {
        try {
            return Files.notExists(Files.readSymbolicLink(Path.of("/proc/self/exe")));
        } catch (IOException unknown) {
            return false;
        }
    }

    /** The agent can do what signals ask for. */
    public void started(Runnable reload, Runnable logMetrics) {
        started.complete(new Actions(reload, logMetrics));
    }

    private static void on(String signal, Runnable action) {
        try {
            SignalHandler.install(signal, action);
        } catch (ReflectiveOperationException e) {
            log.warn("signal not handled: signal={} error={}", signal, e.toString());
        }
    }

    private static void end(Shutdown shutdown, String name, boolean gracefully) {
        log.info("caught signal: signal={} graceful={}", name, gracefully);
        if (!shutdown.requestBySignal(gracefully)) {
            Runtime.getRuntime().halt(1);
        }
    }
}
