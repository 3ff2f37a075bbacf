package registry.haproxy.reload;

import java.io.IOException;
import java.lang.module.ModuleDescriptor.Version;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.HaproxyConfig;
import registry.haproxy.runtime.HaproxyProcess;
import registry.haproxy.runtime.HaproxyVersion;
import registry.haproxy.runtime.MasterCli;
import registry.haproxy.runtime.MasterCli.Processes;
import registry.haproxy.runtime.RuntimeApi;
import registry.haproxy.runtime.RuntimeApi.Session;
import registry.haproxy.runtime.UnixRuntimeApi;
import registry.haproxy.runtime.Worker;

/** The reconciler's access to HAProxy's processes. Not thread-safe. */
public final class HaproxyProbe {
    private static final Logger log = LoggerFactory.getLogger(HaproxyProbe.class);

    /**
     * The timeout of the queries in every pass. The master does not respond while it loads a configuration, and that
     * must not delay server changes.
     */
    private static final Duration PROBE_TIMEOUT = Duration.ofMillis(200);

    private static final Duration COMMAND_TIMEOUT = Duration.ofSeconds(1);
    private static final Duration WORKER_DOWN_TIMEOUT = Duration.ofSeconds(2);
    private static final Duration MASTER_DOWN_TIMEOUT = Duration.ofSeconds(10);

    private final HaproxyConfig config;
    private final RuntimeApi api;
    private final AtomicLong reloadRequests = new AtomicLong();
    private final @Nullable Path masterSocket;
    private final @Nullable MasterCli master;
    private final @Nullable MasterCli masterProbe;
    private final @Nullable HaproxyProcess process;

    /** Whether HAProxy is known to have a master socket. The default one counts once it has accepted a connection. */
    private boolean hasMaster;

    private @Nullable Worker worker;
    private @Nullable Worker lastSeen;
    private Optional<Version> version = Optional.empty();
    private @Nullable Long workerSilentSince;
    private @Nullable Long masterSilentSince;

    /** A session with the current worker. The session is null if no worker responds. */
    public record Connection(@Nullable Session session) implements AutoCloseable {
        @Override
        public void close() {
            if (session != null) {
                session.close();
            }
        }
    }

    /**
     * Creates a probe.
     *
     * @param masterSocket the master socket, or null if an operator reloads HAProxy
     * @param process the supervisor, or null if the controller does not start HAProxy
     */
    public HaproxyProbe(
            HaproxyConfig config, RuntimeApi api, @Nullable Path masterSocket, @Nullable HaproxyProcess process) {
        this.config = config;
        this.api = api;
        this.masterSocket = masterSocket;
        this.master = MasterCli.of(masterSocket, COMMAND_TIMEOUT);
        this.masterProbe = MasterCli.of(masterSocket, PROBE_TIMEOUT);
        this.process = process;
        this.hasMaster = masterSocket != null
                && (process != null || config.installation().masterSocket() != null);
    }

    public RuntimeApi api() {
        return api;
    }

    /** Returns the master, or null if an operator reloads HAProxy. */
    public @Nullable MasterCli master() {
        return hasMaster ? master : null;
    }

    /** Returns the worker of the last observation, or null if none responded. */
    public @Nullable Worker worker() {
        return worker;
    }

    /** Returns the version of HAProxy, if an observation has revealed it. */
    public Optional<Version> version() {
        return version;
    }

    public Connection connect() throws IOException {
        try {
            return new Connection(api.connect());
        } catch (IOException e) {
            if (Thread.currentThread().isInterrupted()) {
                throw e;
            }
            return new Connection(null);
        }
    }

    /**
     * Queries the worker and the master, and updates what {@link #worker}, {@link #version}, {@link #outage} and
     * {@link #masterProblem} return.
     *
     * @param correction applied to the worker's snapshot before it is stored or returned
     */
    public Observation observe(
            Connection connection,
            ControllerConfig controllerConfig,
            UnaryOperator<Worker> correction,
            ConfigWriter.Written written,
            Observation.@Nullable Validation validation,
            long now)
            throws IOException {
        Worker previous = lastSeen;
        boolean wasUp = worker != null;
        if (workerSilentSince == null || (process != null && !process.hasRun())) {
            workerSilentSince = now;
        }
        worker = connection.session() == null
                ? null
                : correction.apply(Worker.read(connection.session(), controllerConfig));
        if (worker != null) {
            lastSeen = worker;
            version = worker.haproxyVersion();
            workerSilentSince = null;
        } else if (wasUp) {
            // HAProxy may have been stopped for an upgrade.
            version = HaproxyVersion.ofBinary(config.installation().binary());
        }
        Processes processes = null;
        try {
            processes = masterProbe == null ? null : masterProbe.processes();
            hasMaster |= processes != null;
        } catch (IOException e) {
            hasMaster |= UnixRuntimeApi.isReadTimeout(e);
            log.debug("HAProxy master is not responding: error=\"{}\"", e.toString());
        }
        if (processes != null || worker == null || !hasMaster) {
            masterSilentSince = null;
        } else if (masterSilentSince == null) {
            masterSilentSince = now;
        }
        // An HAProxy with the user's file may be running without a socket that reveals it.
        boolean isTakeover = lastSeen != null
                ? lastSeen.version() == 0
                : process == null
                        && written.version() == 0
                        && Files.exists(config.installation().config());
        return new Observation(worker, previous, isTakeover, hasMaster, processes, written, validation);
    }

    /** Returns why HAProxy counts as down, or null if it does not. */
    public @Nullable String outage(long now) {
        return workerSilentSince != null && now - workerSilentSince >= WORKER_DOWN_TIMEOUT.toNanos()
                ? "HAProxy is not responding on " + config.installation().socket()
                : null;
    }

    /** Returns a problem if HAProxy is running but its master cannot be reached. */
    public @Nullable String masterProblem(boolean isLoading, long now) {
        if (masterSocket == null || masterSilentSince == null) {
            return null;
        }
        boolean isOverdue = !isLoading && now - masterSilentSince >= MASTER_DOWN_TIMEOUT.toNanos();
        return isOverdue || Files.notExists(masterSocket)
                ? ("HAProxy's master is not responding on %1$s, which blocks reloads and writer "
                                + "changes; restart HAProxy with -W -S %1$s, or correct haproxy.master_socket")
                        .formatted(masterSocket)
                : null;
    }

    /** Requests a reload. The request can be lost, so the caller must look for a new worker. */
    public void reload() {
        reloadRequests.incrementAndGet();
        try {
            Objects.requireNonNull(masterProbe).reload();
        } catch (IOException e) {
            log.debug("failed to request a reload: error=\"{}\"", e.toString());
        }
    }

    /** Returns the number of calls to {@link #reload}. Any thread may call this method. */
    public long reloadRequests() {
        return reloadRequests.get();
    }

    /** Returns why HAProxy failed to load its configuration. */
    public String loadError() {
        return Objects.requireNonNull(master).loadError();
    }

    public void startIfSupervised() throws IOException {
        if (process != null && Files.exists(config.installation().config())) {
            process.ensureRunning();
        }
    }
}
