package registry.haproxy.reload;

import java.io.IOException;
import java.lang.module.ModuleDescriptor.Version;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.UnaryOperator;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.common.os.SystemError;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.HaproxyConfig;
import registry.haproxy.config.ControllerConfig.Installation;
import registry.haproxy.render.Structure;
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

    private static final Pattern BIND =
            Pattern.compile("(?m)^\\h*bind\\h+\\*?([\\d.]*|\\[[\\p{XDigit}:.]+]):(\\d{1,5})\\b");

    private final Installation installation;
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
    private Version version;
    private @Nullable Long workerSilentSince;
    private @Nullable Long masterSilentSince;
    private long fileVersion;

    /** The number of supervised starts when a worker last responded, or the file last got another version. */
    private long earlierStarts;

    /**
     * Creates a probe.
     *
     * @param masterSocket the master socket, or null if an operator reloads HAProxy
     * @param process the supervisor, or null if the controller does not start HAProxy
     */
    public HaproxyProbe(
            HaproxyConfig config, RuntimeApi api, @Nullable Path masterSocket, @Nullable HaproxyProcess process) {
        this.installation = config.installation();
        this.api = api;
        this.masterSocket = masterSocket;
        this.master = MasterCli.of(masterSocket, COMMAND_TIMEOUT);
        this.masterProbe = MasterCli.of(masterSocket, PROBE_TIMEOUT);
        this.process = process;
        this.version = HaproxyVersion.ofBinary(installation.binary()).orElse(HaproxyVersion.MIN_SUPPORTED);
        this.hasMaster = masterSocket != null && (process != null || installation.masterSocket() != null);
    }

    public RuntimeApi api() {
        return api;
    }

    /** Returns the master, or null if an operator reloads HAProxy. */
    public @Nullable MasterCli master() {
        return hasMaster ? master : null;
    }

    /** Returns the version of the running HAProxy, or else of the installed one. */
    public Version version() {
        return version;
    }

    /** Returns a session with the current worker, or null if none responds. */
    public @Nullable Session connect() throws IOException {
        try {
            return api.connect();
        } catch (IOException e) {
            if (Thread.currentThread().isInterrupted()) {
                throw e;
            }
            return null;
        }
    }

    /**
     * Queries the worker and the master, and updates what {@link #version}, {@link #outage} and {@link #masterProblem}
     * return.
     *
     * @param correction applied to the worker's snapshot before it is stored or returned
     */
    public Observation observe(
            @Nullable Session session,
            ControllerConfig controllerConfig,
            UnaryOperator<Worker> correction,
            ConfigWriter.Written written,
            Observation.@Nullable Validation validation,
            ReloadState reload,
            long now)
            throws IOException {
        Worker previous = lastSeen;
        boolean wasUp = worker != null;
        if (workerSilentSince == null || (process != null && process.starts() == 0)) {
            workerSilentSince = now;
        }
        worker = session == null ? null : correction.apply(Worker.read(session, controllerConfig));
        if (worker != null) {
            lastSeen = worker;
            version = worker.haproxyVersion().orElse(version);
            workerSilentSince = null;
        } else if (wasUp) {
            // HAProxy may have been stopped for an upgrade.
            version = HaproxyVersion.ofBinary(installation.binary()).orElse(version);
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
                : process == null && written.version() == 0 && Files.exists(installation.config());
        Structure onDisk = reload.onDisk();
        boolean isSameFile = onDisk != null && onDisk.version() == fileVersion;
        fileVersion = written.version();
        if (process != null && (worker != null || !isSameFile)) {
            earlierStarts = process.starts();
        }
        String loadError = master != null && reload.isLoading() && processes != null && processes.failed() > 0
                ? master.loadError()
                : null;
        boolean cannotStart = onDisk != null
                && isSameFile
                && processes == null
                && outage(now) != null
                && !isStarting()
                && (process != null || hasPortInUse(onDisk));
        return new Observation(
                worker, previous, isTakeover, hasMaster, processes, written, validation, loadError, cannotStart);
    }

    /** Returns whether HAProxy is supervised, and has not yet failed to start with its file. */
    public boolean isStarting() {
        return process != null && process.starts() - earlierStarts < 2;
    }

    /** Finds the usual cause of a failed start. A socket that does not listen cannot disturb a starting HAProxy. */
    private static boolean hasPortInUse(Structure structure) {
        return BIND.matcher(structure.text()).results().anyMatch(bind -> {
            try (var socket = new Socket()) {
                socket.setReuseAddress(true);
                String host = bind.group(1).isEmpty() ? "0.0.0.0" : bind.group(1);
                socket.bind(new InetSocketAddress(host, Integer.parseInt(bind.group(2))));
                return false;
            } catch (IOException e) {
                return SystemError.ADDRESS_IN_USE.matches(e);
            }
        });
    }

    /** Returns why HAProxy counts as down, or null if it does not. */
    public @Nullable String outage(long now) {
        return workerSilentSince != null && now - workerSilentSince >= WORKER_DOWN_TIMEOUT.toNanos()
                ? "HAProxy is not responding on " + installation.socket()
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

    public void startIfSupervised() throws IOException {
        if (process != null && Files.exists(installation.config())) {
            process.ensureRunning();
        }
    }
}
