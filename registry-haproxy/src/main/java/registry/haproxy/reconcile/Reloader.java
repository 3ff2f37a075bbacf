package registry.haproxy.reconcile;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.json.GoDuration;
import registry.haproxy.config.ControllerConfig.HaproxyConfig;
import registry.haproxy.runtime.MasterCli;
import registry.haproxy.runtime.RuntimeApi.Session;

/**
 * The state machine that writes {@code haproxy.cfg} and reloads HAProxy when the structure changes.
 * HAProxy loses reload requests that arrive close together, so only one reload runs at a time,
 * including any that an operator started. Each call of {@link #step} advances by at most one of
 * these steps:
 *
 * <ol>
 *   <li>Validate the new configuration with {@code haproxy -c}.
 *   <li>When the last reload is two seconds old and no stick table entries would be lost, back up
 *       the file, write the new one, and request a reload.
 *   <li>Wait until the new worker reports the new version and the master lists that worker. If the
 *       request appears to be lost, send it again, up to three attempts in total.
 * </ol>
 *
 * <p>A configuration that is invalid or never takes effect is retried after 30 seconds. If HAProxy
 * fails to load a validated configuration, the backup is restored, and reloads are retried with
 * exponential backoff.
 *
 * <p>Thread-safe. No call waits for a reload to complete, but {@link #step} and {@link
 * #prepareStart} can block for seconds in {@code haproxy -c}. The accessors never block.
 */
public final class Reloader {
    private static final Logger LOG = LoggerFactory.getLogger(Reloader.class);

    private static final Duration MIN_RELOAD_INTERVAL = Duration.ofSeconds(2);
    private static final Duration RELOAD_TIMEOUT = Duration.ofSeconds(2);
    private static final Duration SEND_RETRY_DELAY = Duration.ofMillis(300);
    // This timeout is long because loading a configuration with many certificates is slow. The
    // HAProxy master does not respond while it loads the configuration.
    private static final Duration LOAD_TIMEOUT = Duration.ofMinutes(2);
    private static final int MAX_ATTEMPTS = 3;
    private static final Duration MIN_RETRY_DELAY = Duration.ofSeconds(30);
    private static final Duration MAX_RETRY_DELAY = Duration.ofHours(1);

    private final ConfigFile file;
    private final Path socketDirectory;
    private final StateFiles stateFiles;
    private final @Nullable MasterCli master;
    private final LongSupplier nanoTime;

    private volatile @Nullable Pending pending;
    private volatile @Nullable Rejected rejected;

    @GuardedBy("this")
    private long lastReload;

    private final AtomicLong reloads = new AtomicLong();

    /**
     * The PID of the worker in the previous step; 0 before the first step and while HAProxy is not
     * running.
     */
    @GuardedBy("this")
    private long worker;

    /**
     * The configuration version that has passed {@code haproxy -c} and is waiting to be loaded, or
     * 0 if there is none.
     */
    @GuardedBy("this")
    private long validated;

    /** A reload that was requested but is not yet confirmed. */
    private record Pending(
            long version,
            int failedBefore,
            long startedAt,
            long sentAt,
            Duration timeout,
            int attempts) {}

    /**
     * A configuration that could not be applied. It is not retried before {@code retryAt}.
     *
     * @param version the rejected configuration version, or 0 to reject all versions. All versions
     *     are rejected after HAProxy fails to load a configuration, because the cause, such as a
     *     port in use, would affect other versions too.
     */
    private record Rejected(long version, String reason, Duration retryDelay, long retryAt) {}

    /**
     * Creates a reloader.
     *
     * @param master the master CLI, or null if there is none, in which case an operator must reload
     *     HAProxy
     */
    public Reloader(HaproxyConfig haproxy, @Nullable MasterCli master) {
        this(haproxy, master, System::nanoTime);
    }

    Reloader(HaproxyConfig haproxy, @Nullable MasterCli master, LongSupplier nanoTime) {
        this.file = new ConfigFile(haproxy);
        this.socketDirectory = Objects.requireNonNull(haproxy.socket().getParent());
        this.stateFiles = new StateFiles(haproxy);
        this.master = master;
        this.nanoTime = nanoTime;
        this.lastReload = nanoTime.getAsLong() - MIN_RELOAD_INTERVAL.toNanos();
    }

    @Nullable MasterCli master() {
        return master;
    }

    boolean isPending() {
        return pending != null;
    }

    long reloads() {
        return reloads.get();
    }

    /**
     * Allows a rejected configuration to be retried immediately, because the cause may have been
     * fixed.
     */
    void clearRejection() {
        rejected = null;
    }

    /**
     * Returns why the last configuration was rejected, or null if there is no outstanding
     * rejection.
     */
    @Nullable String rejection() {
        Rejected last = rejected;
        return last == null ? null : last.reason();
    }

    /**
     * Writes the files for an HAProxy that is not running. An existing configuration file is kept
     * if {@code complete} is false and the file has the same version as {@code config}. The file is
     * also kept if the new configuration is rejected, or if a reload may still be in progress.
     *
     * @param complete whether the instances of all services are known
     */
    synchronized void prepareStart(RenderedConfig config, boolean complete) throws IOException {
        if (isWaitingForLoad()) {
            return;
        }
        pending = null;
        worker = 0;
        boolean sameStructure = file.version() == config.version();
        if (!complete && sameStructure || isRejected(config.version())) {
            return;
        }
        if (!sameStructure) {
            if (rejectIfInvalid(config)) {
                return;
            }
            file.backUp();
        }
        rejected = null;
        write(config);
    }

    /**
     * Returns whether a pending reload may be the reason why no worker responds. In HAProxy 3.1 and
     * later, all workers are unresponsive while the new worker tries to bind a port that is in use.
     */
    @GuardedBy("this")
    private boolean isWaitingForLoad() {
        Pending reload = pending;
        if (reload == null || master == null) {
            return false;
        }
        long age = nanoTime.getAsLong() - reload.sentAt();
        try {
            return age < RELOAD_TIMEOUT.toNanos()
                    || age < LOAD_TIMEOUT.toNanos() && master.processes().old().contains(worker);
        } catch (IOException e) {
            return false;
        }
    }

    /**
     * Performs the next step toward writing {@code desired} to disk and loading it into HAProxy.
     *
     * @param running the configuration that HAProxy is running, rendered with the current servers,
     *     or null if it is not known. While {@code desired} is rejected, {@code running} is written
     *     to disk instead.
     * @param loaded the configuration version that the worker of {@code session} is running, or 0
     *     if the worker does not report a version
     */
    synchronized void step(
            RenderedConfig desired, @Nullable RenderedConfig running, long loaded, Session session)
            throws IOException {
        long pid = session.info("Pid");
        if (worker != 0 && worker != pid) {
            // A new PID means that HAProxy was reloaded, possibly by an operator. Delay the next
            // reload, so that the old worker has time to transfer its stick tables.
            lastReload = nanoTime.getAsLong();
        }
        worker = pid;
        if (pending != null && master != null) {
            verify(master, pending, loaded);
        } else if (loaded == desired.version()) {
            rejected = null;
            write(desired);
        } else if (isRejected(desired.version())) {
            if (running != null && running.version() == loaded && file.version() == loaded) {
                write(running);
            }
        } else if (validated != desired.version()) {
            // Leave the reload to the next step, because the servers may have changed during
            // validation.
            validated = rejectIfInvalid(desired) ? 0 : desired.version();
        } else if (nanoTime.getAsLong() - lastReload >= MIN_RELOAD_INTERVAL.toNanos()
                && !StickTables.wouldLoseEntries(session)) {
            startReload(desired, loaded);
        }
    }

    private void write(RenderedConfig config) throws IOException {
        stateFiles.write(config);
        file.write(config.text());
    }

    @GuardedBy("this")
    private void startReload(RenderedConfig config, long loaded) throws IOException {
        MasterCli.Processes processes = master == null ? null : master.processes();
        if (processes != null && processes.isReplacing(worker)) {
            return;
        }
        validated = 0;
        if (file.version() == loaded) {
            file.backUp();
        }
        write(config);
        long version = config.version();
        if (master == null || processes == null) {
            reject(
                    version,
                    ("reload HAProxy manually to apply %s, or set haproxy.master_socket to "
                                    + "enable automatic reloads")
                            .formatted(file.path()),
                    MIN_RETRY_DELAY);
            return;
        }
        LOG.info("reloading HAProxy: config_version={}", version);
        long now = nanoTime.getAsLong();
        send(master, new Pending(version, processes.failed(), now, now, RELOAD_TIMEOUT, 0));
    }

    /** Sends a reload request and records the attempt. */
    @GuardedBy("this")
    private void send(MasterCli cli, Pending reload) {
        lastReload = nanoTime.getAsLong();
        // Report the reload as pending before HAProxy can stop the old worker's frontends.
        pending = reload;
        Duration timeout = RELOAD_TIMEOUT;
        try {
            cli.reload();
        } catch (IOException e) {
            timeout = SEND_RETRY_DELAY;
        }
        pending =
                new Pending(
                        reload.version(),
                        reload.failedBefore(),
                        reload.startedAt(),
                        nanoTime.getAsLong(),
                        timeout,
                        reload.attempts() + 1);
    }

    @GuardedBy("this")
    private void verify(MasterCli cli, Pending reload, long loaded) throws IOException {
        MasterCli.Processes processes = null;
        try {
            processes = cli.processes();
        } catch (IOException e) {
            LOG.debug("HAProxy master is not responding yet: error=\"{}\"", e.toString());
        }
        long now = nanoTime.getAsLong();
        if (processes != null
                && loaded == reload.version()
                && processes.workers().contains(worker)) {
            pending = null;
            reloads.incrementAndGet();
            lastReload = now;
            Duration elapsed =
                    Duration.ofNanos(now - reload.startedAt()).truncatedTo(ChronoUnit.MILLIS);
            LOG.info(
                    "reloaded HAProxy: config_version={} duration={}",
                    loaded,
                    GoDuration.format(elapsed));
        } else if (processes != null && hasFailed(processes, reload, now)) {
            pending = null;
            file.restoreBackup();
            reject(
                    0,
                    "HAProxy could not load the configuration: " + cli.loadError(),
                    nextBackoffDelay());
        } else if (now - reload.sentAt()
                < (processes == null || processes.isReplacing(worker)
                                ? LOAD_TIMEOUT
                                : reload.timeout())
                        .toNanos()) {
            return;
        } else if (reload.attempts() == MAX_ATTEMPTS) {
            pending = null;
            reject(
                    reload.version(),
                    ("HAProxy did not load %s after repeated reload requests; check that the "
                                    + "master responds on haproxy.master_socket and that HAProxy is "
                                    + "started with -f for this file. In a container, mount the file's "
                                    + "directory instead of the file itself")
                            .formatted(file.path()),
                    MIN_RETRY_DELAY);
        } else {
            LOG.warn(
                    "HAProxy reload did not take effect, retrying: config_version={}",
                    reload.version());
            send(cli, reload);
        }
    }

    /**
     * Returns whether the reload failed. Normally a failure increases the master's failure count,
     * but HAProxy 3.2 does not increase it for consecutive failures. The reload therefore also
     * counts as failed if the count is nonzero and the master still lists no current worker two
     * seconds after the request.
     */
    private static boolean hasFailed(MasterCli.Processes processes, Pending reload, long now) {
        return processes.failed() > reload.failedBefore()
                || processes.failed() > 0
                        && processes.workers().isEmpty()
                        && now - reload.sentAt() >= RELOAD_TIMEOUT.toNanos();
    }

    private boolean rejectIfInvalid(RenderedConfig config) throws IOException {
        stateFiles.write(config);
        // HAProxy cannot start if the directory of its socket is missing. Check for the directory
        // here, because "haproxy -c" does not.
        String problem =
                Files.isDirectory(socketDirectory)
                        ? file.validate(config.text())
                        : "haproxy.socket: directory does not exist: " + socketDirectory;
        if (problem != null) {
            reject(config.version(), problem, MIN_RETRY_DELAY);
        }
        return problem != null;
    }

    /**
     * Returns the retry delay after a failed load. The delay doubles after each failure, up to one
     * hour. The delay is long because a retry is disruptive if another process is using one of the
     * configured ports. HAProxy then spends two seconds trying to bind that port, and accepts no
     * connections on its other ports during that time.
     */
    private Duration nextBackoffDelay() {
        Rejected last = rejected;
        if (last == null || last.version() != 0) {
            return MIN_RETRY_DELAY;
        }
        Duration doubled = last.retryDelay().multipliedBy(2);
        return doubled.compareTo(MAX_RETRY_DELAY) < 0 ? doubled : MAX_RETRY_DELAY;
    }

    private void reject(long version, String reason, Duration retryDelay) {
        LOG.error("failed to apply HAProxy configuration: error=\"{}\"", reason);
        rejected =
                new Rejected(
                        version, reason, retryDelay, nanoTime.getAsLong() + retryDelay.toNanos());
    }

    private boolean isRejected(long version) {
        Rejected last = rejected;
        return last != null
                && (last.version() == 0 || last.version() == version)
                && nanoTime.getAsLong() - last.retryAt() < 0;
    }
}
