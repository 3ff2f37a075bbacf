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
 * The agent's signal handlers, which follow Consul 1.9.8. SIGHUP reloads the configuration, and SIGUSR1 logs the
 * metrics. Both are deferred until the agent has started.
 *
 * <p>SIGINT and SIGTERM stop the agent. The configuration determines whether the agent leaves the cluster first. A
 * second SIGINT or SIGTERM makes the agent exit immediately with status 1.
 */
public final class Signals {
    private static final Logger log = LoggerFactory.getLogger(Signals.class);

    private record Actions(Runnable reload, Runnable logMetrics) {}

    private final CompletableFuture<Actions> started = new CompletableFuture<>();

    private Signals() {}

    /** Installs the SIGHUP, SIGUSR1 and SIGALRM handlers. Call this before reading the configuration. */
    public static Signals installStartupHandlers() {
        var signals = new Signals();
        install("HUP", () -> signals.started.join().reload().run());
        install("USR1", () -> signals.started.join().logMetrics().run());
        // Consul ignores this signal, which supervisors such as runit can send.
        install("ALRM", () -> {});
        return signals;
    }

    /** Installs the SIGINT and SIGTERM handlers, which request an orderly shutdown. */
    public void installShutdownHandlers(Shutdown shutdown, ProcessConfig config) {
        install("INT", () -> onShutdownSignal(shutdown, "interrupt", !config.skipLeaveOnInterrupt()));
        install(
                "TERM",
                () -> onShutdownSignal(shutdown, "terminated", config.leaveOnTerminate() && !isExecutableReplaced()));
    }

    /**
     * Returns whether this process's executable has been replaced, as in a package upgrade. In that case, SIGTERM does
     * not make the agent leave the cluster, because the new version is about to start.
     */
    private static boolean isExecutableReplaced() {
        try {
            return Files.notExists(Files.readSymbolicLink(Path.of("/proc/self/exe")));
        } catch (IOException unknown) {
            return false;
        }
    }

    /**
     * Sets the actions for SIGHUP and SIGUSR1. Call this once the agent has started. Signals that arrived during
     * startup are handled at that point.
     */
    public void started(Runnable reload, Runnable logMetrics) {
        started.complete(new Actions(reload, logMetrics));
    }

    private static void install(String signal, Runnable action) {
        try {
            SignalHandler.install(signal, action);
        } catch (ReflectiveOperationException e) {
            log.warn("failed to install signal handler: signal={} error=\"{}\"", signal, e.toString());
        }
    }

    private static void onShutdownSignal(Shutdown shutdown, String name, boolean gracefully) {
        log.info("caught signal: signal={} graceful={}", name, gracefully);
        if (!shutdown.requestBySignal(gracefully)) {
            Runtime.getRuntime().halt(1);
        }
    }
}
