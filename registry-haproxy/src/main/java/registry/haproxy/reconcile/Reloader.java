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
 * Writes haproxy.cfg and reloads HAProxy when the structure has changed. HAProxy loses reloads that
 * follow each other closely. So there is one at a time, it counts only when the new worker reports
 * the new version and the master lists that worker, and it is requested again until then. No reload
 * starts while another one runs, including one that an operator has started.
 *
 * <p>Thread-safe. No call waits for a reload, but {@link #step} and {@link #prepareStart} can block
 * for seconds in {@code haproxy -c}. The accessors never block.
 */
public final class Reloader {
    private static final Logger LOG = LoggerFactory.getLogger(Reloader.class);

    private static final Duration APART = Duration.ofSeconds(2);
    private static final Duration PATIENCE = Duration.ofSeconds(2);
    private static final Duration REFUSED_PATIENCE = Duration.ofMillis(300);
    // While it reads its files, which takes long with many certificates, the master is silent.
    private static final Duration LONGEST_LOAD = Duration.ofMinutes(2);
    private static final int MOST_TRIES = 3;
    private static final Duration REJECTED = Duration.ofSeconds(30);
    private static final Duration LONGEST_REJECTED = Duration.ofHours(1);

    private final ConfigFile file;
    private final Path socketFolder;
    private final StateFiles stateFiles;
    private final @Nullable MasterCli master;
    private final LongSupplier nanoTime;

    private volatile @Nullable Pending pending;
    private volatile @Nullable Rejected rejected;

    @GuardedBy("this")
    private long lastReload;

    private final AtomicLong reloads = new AtomicLong();

    /** The worker of the previous step; 0 before the first one. */
    @GuardedBy("this")
    private long worker;

    /** The version that has passed {@code haproxy -c} and is waiting for its reload; 0 for none. */
    @GuardedBy("this")
    private long validated;

    /** A reload that was requested and has not happened yet. */
    private record Pending(
            long version, int failedBefore, long begun, long sent, Duration patience, int tries) {}

    /**
     * @param version 0 for all: another one would meet the same taken port
     */
    private record Rejected(long version, String why, Duration pause, long until) {}

    /**
     * @param master null when HAProxy has none; then somebody else has to reload it
     */
    public Reloader(HaproxyConfig haproxy, @Nullable MasterCli master) {
        this(haproxy, master, System::nanoTime);
    }

    Reloader(HaproxyConfig haproxy, @Nullable MasterCli master, LongSupplier nanoTime) {
        this.file = new ConfigFile(haproxy);
        this.socketFolder = Objects.requireNonNull(haproxy.socket().getParent());
        this.stateFiles = new StateFiles(haproxy);
        this.master = master;
        this.nanoTime = nanoTime;
        this.lastReload = nanoTime.getAsLong() - APART.toNanos();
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

    /** What was rejected is tried again at once: somebody may have removed the cause. */
    void forgetRejection() {
        rejected = null;
    }

    /** Why the present structure does not run; null when it does or is on its way. */
    @Nullable String rejection() {
        Rejected last = rejected;
        return last == null ? null : last.why();
    }

    /**
     * Writes the file for a HAProxy that does not run.
     *
     * @param complete whether all members are known; if not, an existing file of the same structure
     *     is better than {@code config}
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
            file.keepGood();
        }
        rejected = null;
        write(config);
    }

    /**
     * Returns whether a requested reload explains why no worker responds. In HAProxy 3.1 and later,
     * none does while the new worker retries a port that is in use.
     */
    @GuardedBy("this")
    private boolean isWaitingForLoad() {
        Pending reload = pending;
        if (reload == null || master == null) {
            return false;
        }
        long age = nanoTime.getAsLong() - reload.sent();
        try {
            return age < PATIENCE.toNanos()
                    || age < LONGEST_LOAD.toNanos() && master.look().old().contains(worker);
        } catch (IOException e) {
            return false;
        }
    }

    /**
     * Takes one step toward having {@code wanted} on disk and in the running process.
     *
     * @param running the structure that HAProxy runs, with the current servers, to keep on disk
     *     while {@code wanted} is rejected; null if it is not known
     * @param loaded the version that the worker behind {@code session} reports; 0 for none
     */
    synchronized void step(
            RenderedConfig wanted, @Nullable RenderedConfig running, long loaded, Session session)
            throws IOException {
        long pid = session.info("Pid");
        if (worker != 0 && worker != pid) {
            // After any reload, the old worker needs time to hand over its stick tables.
            lastReload = nanoTime.getAsLong();
        }
        worker = pid;
        if (pending != null && master != null) {
            verify(master, pending, loaded);
        } else if (loaded == wanted.version()) {
            rejected = null;
            write(wanted);
        } else if (isRejected(wanted.version())) {
            if (running != null && running.version() == loaded && file.version() == loaded) {
                write(running);
            }
        } else if (validated != wanted.version()) {
            // The reload is left to the next step, which has the servers as they are by then.
            validated = rejectIfInvalid(wanted) ? 0 : wanted.version();
        } else if (nanoTime.getAsLong() - lastReload >= APART.toNanos()
                && !StickTables.wouldLoseEntries(session)) {
            begin(wanted, loaded);
        }
    }

    private void write(RenderedConfig config) throws IOException {
        stateFiles.write(config);
        file.write(config.text());
    }

    @GuardedBy("this")
    private void begin(RenderedConfig config, long loaded) throws IOException {
        MasterCli.Processes processes = master == null ? null : master.look();
        if (processes != null && processes.isReplacing(worker)) {
            return;
        }
        validated = 0;
        if (file.version() == loaded) {
            file.keepGood();
        }
        write(config);
        long version = config.version();
        if (master == null || processes == null) {
            reject(
                    version,
                    "HAProxy has to be reloaded by hand to read %s, since haproxy.master_socket is not set"
                            .formatted(file.path()),
                    REJECTED);
            return;
        }
        LOG.info("reloading HAProxy config_version={}", version);
        long now = nanoTime.getAsLong();
        send(master, new Pending(version, processes.failed(), now, now, PATIENCE, 0));
    }

    /** Requests a reload, also once more. */
    @GuardedBy("this")
    private void send(MasterCli to, Pending reload) {
        lastReload = nanoTime.getAsLong();
        Duration patience = PATIENCE;
        try {
            to.reload();
        } catch (IOException e) {
            patience = REFUSED_PATIENCE;
        }
        pending =
                new Pending(
                        reload.version(),
                        reload.failedBefore(),
                        reload.begun(),
                        nanoTime.getAsLong(),
                        patience,
                        reload.tries() + 1);
    }

    @GuardedBy("this")
    private void verify(MasterCli asked, Pending waiting, long loaded) throws IOException {
        MasterCli.Processes seen = null;
        try {
            seen = asked.look();
        } catch (IOException e) {
            LOG.debug("the master does not answer yet: {}", e.toString());
        }
        long now = nanoTime.getAsLong();
        if (seen != null && loaded == waiting.version() && seen.workers().contains(worker)) {
            pending = null;
            reloads.incrementAndGet();
            lastReload = now;
            Duration took = Duration.ofNanos(now - waiting.begun()).truncatedTo(ChronoUnit.MILLIS);
            LOG.info("HAProxy runs config_version={} after {}", loaded, GoDuration.format(took));
        } else if (seen != null && hasFailed(seen, waiting, now)) {
            pending = null;
            file.restoreGood();
            reject(
                    0,
                    "HAProxy could not load the configuration: " + asked.whyNotLoaded(),
                    afterFailedLoad());
        } else if (now - waiting.sent()
                < (seen == null || seen.isReplacing(worker) ? LONGEST_LOAD : waiting.patience())
                        .toNanos()) {
            return;
        } else if (waiting.tries() == MOST_TRIES) {
            pending = null;
            reject(
                    waiting.version(),
                    "HAProxy was reloaded and does not run %s: it has to be started with -f and this file, and a container has to share its folder"
                            .formatted(file.path()),
                    REJECTED);
        } else {
            LOG.warn(
                    "HAProxy has lost a reload, asking again config_version={}", waiting.version());
            send(asked, waiting);
        }
    }

    /**
     * HAProxy 3.2 does not count consecutive failures, but it lists no current worker after one.
     */
    private static boolean hasFailed(MasterCli.Processes seen, Pending reload, long now) {
        return seen.failed() > reload.failedBefore()
                || seen.failed() > 0
                        && seen.workers().isEmpty()
                        && now - reload.sent() >= PATIENCE.toNanos();
    }

    private boolean rejectIfInvalid(RenderedConfig config) throws IOException {
        stateFiles.write(config);
        // HAProxy would end at its next start, and "haproxy -c" does not look.
        String problem =
                Files.isDirectory(socketFolder)
                        ? file.validate(config.text())
                        : "haproxy.socket: there is no directory " + socketFolder;
        if (problem != null) {
            reject(config.version(), problem, REJECTED);
        }
        return problem != null;
    }

    /**
     * Each time longer: while HAProxy tries for two seconds to bind a port that is taken, it
     * accepts no connection on any other.
     */
    private Duration afterFailedLoad() {
        Rejected last = rejected;
        if (last == null || last.version() != 0) {
            return REJECTED;
        }
        Duration twice = last.pause().multipliedBy(2);
        return twice.compareTo(LONGEST_REJECTED) < 0 ? twice : LONGEST_REJECTED;
    }

    private void reject(long version, String why, Duration pause) {
        LOG.error("the configuration is not loaded: {}", why);
        rejected = new Rejected(version, why, pause, nanoTime.getAsLong() + pause.toNanos());
    }

    private boolean isRejected(long version) {
        Rejected last = rejected;
        return last != null
                && (last.version() == 0 || last.version() == version)
                && nanoTime.getAsLong() - last.until() < 0;
    }
}
