package registry.agent.process;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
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
        boolean isBundled = executable().filter(Signals::isInInstallation).isPresent();
        install("TERM", () -> {
            // A package upgrade replaces the bundled runtime and restarts the agent, which must stay in the cluster.
            // An update of the host's Java does not announce a restart.
            boolean isUpgrade =
                    isBundled && executable().filter(Files::notExists).isPresent();
            onShutdownSignal(shutdown, "terminated", config.leaveOnTerminate() && !isUpgrade);
        });
    }

    /** Returns the path of this process's executable. Linux appends " (deleted)" once the file has been replaced. */
    private static Optional<Path> executable() {
        try {
            return Optional.of(Files.readSymbolicLink(Path.of("/proc/self/exe")));
        } catch (IOException unknown) {
            return Optional.empty();
        }
    }

    /** Returns whether the executable is in {@code runtime/bin} of an installation of registry. */
    private static boolean isInInstallation(Path executable) {
        return Files.exists(executable.resolveSibling("../../lib/launcher.sh"));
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
