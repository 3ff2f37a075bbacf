package registry.haproxy.reconcile;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.module.ModuleDescriptor.Version;
import java.nio.file.Files;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.common.limit.LogRateLimiter;
import registry.common.os.DurableFiles;
import registry.common.systemd.SystemdNotifier;
import registry.haproxy.catalog.DesiredState;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.runtime.Certificates;
import registry.haproxy.runtime.ErrorRateTracker;
import registry.haproxy.runtime.HaproxyProcess;
import registry.haproxy.runtime.HaproxyVersion;
import registry.haproxy.runtime.MasterCli;
import registry.haproxy.runtime.RuntimeApi;
import registry.haproxy.runtime.RuntimeApi.Session;
import registry.haproxy.runtime.ServerStateParser;
import registry.haproxy.runtime.Slot;
import registry.haproxy.runtime.SlotChange;
import registry.haproxy.runtime.Statistics;

/**
 * The control loop that makes HAProxy serve the {@link DesiredState}.
 *
 * <p>The loop is level-triggered. Each pass compares the desired state with what the running
 * HAProxy reports, not with the commands that were sent earlier, so a restart of either process or
 * a manual change needs no special handling. Instances and routes are changed through the runtime
 * API. Everything else, including the number of server slots, is the <em>structure</em> of the
 * configuration and requires a reload. The structure is identified by a {@linkplain
 * ConfigRenderer#version version} that HAProxy exposes in the variable {@code proc.cfgver}.
 *
 * <p>A pass runs when a service or the configuration changes, or when the {@link Schedule} is due:
 *
 * <ol>
 *   <li>Apply a new configuration, if there is one. At startup, wait up to three seconds for the
 *       registry, because its first responses determine the number of slots.
 *   <li>Connect to the current worker. If that fails, write the configuration files, start HAProxy
 *       if the controller supervises it, and continue with step 8.
 *   <li>Read HAProxy's servers. Read all of them in a full pass, if a poll is due, or if the worker
 *       has changed. Otherwise, read only those of the changed services. If the loop is idle and
 *       the servers are unchanged, steps 4 to 6 are usually skipped.
 *   <li>Compute a {@link SlotPlan} for each backend and send its commands. If a backend has too few
 *       slots, increase their number, which changes the structure. If HAProxy keeps rejecting a
 *       command, force a reload.
 *   <li>If all servers were read, render {@code haproxy.cfg} and the server state file. In the
 *       background, {@link ConfigUpdater} writes them and {@link Reloader} reloads HAProxy if its
 *       version differs from the desired one. Also abort requests to {@link UnresponsiveServers}
 *       and close drained connections in {@link OldWorkers}.
 *   <li>In a full pass, advance any {@link WriterHandover} and persist the desired state.
 *   <li>In a full pass, also update the {@link RouteMaps}, and check error rates, certificates and
 *       connection limits.
 *   <li>After a full pass or a failure, update the {@link StatusBoard}. Finally, notify the systemd
 *       watchdog.
 * </ol>
 *
 * <p>A full pass runs about once a second, and less often while nothing changes. An exception does
 * not stop the loop: it is reported as a problem, and the next pass retries.
 *
 * <p>All state is confined to the thread that calls {@link #run}. While that method runs, other
 * threads may call only {@link #wake} and {@link #updateConfig}.
 */
public final class Reconciler implements Runnable {
    private static final Logger LOG = LoggerFactory.getLogger(Reconciler.class);

    /** The controller warns about certificates that expire within this period. */
    private static final Duration CERTIFICATE_WARNING_PERIOD = Duration.ofDays(2);

    /**
     * The extra time for which the reconciler stays active after a server's drain time and connect
     * timeout have passed. The margin covers the rounding of HAProxy's timestamps and the delay
     * before a slot is freed.
     */
    private static final long TIMER_MARGIN_SECONDS = 5;

    private static final Pattern VERSION =
            Pattern.compile("proc\\.cfgver: type=sint value=<(\\d+)>");

    private final DesiredState desired;
    private final RuntimeApi worker;
    private final Reloader reloader;
    private final @Nullable HaproxyProcess process;
    private final StatusBoard status;
    private final SystemdNotifier notifier;
    private final SlotLayout slotLayout;
    private final OldWorkers oldWorkers;
    private final ConfigUpdater configUpdater;
    private final BackgroundTask saveInstances;
    private final BackgroundTask saveReport;

    /**
     * The rate limiter for log messages about applied changes. Without it, a flapping instance
     * would produce thousands of lines.
     */
    private final LogRateLimiter changeLog = new LogRateLimiter(Duration.ofSeconds(10));

    private final BlockingQueue<String> changed = new LinkedBlockingQueue<>();

    private final Schedule schedule = new Schedule(System::nanoTime);
    private final ErrorRateTracker errorRates = new ErrorRateTracker();
    private volatile ControllerConfig config;
    private ConfigRenderer renderer;

    /** All servers as last read from HAProxy, by backend; empty while HAProxy is not running. */
    private Map<String, List<Slot>> lastServers = Map.of();

    /**
     * A counter that is incremented to force a reload when the structure of the HAProxy
     * configuration has not changed. The counter's low byte becomes the low byte of {@code
     * desiredVersion}.
     */
    private long forcedReloads;

    /** The configuration version that HAProxy should be running. */
    private long desiredVersion;

    /**
     * The configuration version that HAProxy is running, or 0 if HAProxy is not running a
     * configuration that the controller generated.
     */
    private long loadedVersion;

    /** The PID of the worker in the last pass; 0 while HAProxy is not running. */
    private long workerPid;

    /** The fingerprint of the last {@code show servers state} output. */
    private long serversFingerprint;

    /**
     * Whether the next full pass must run soon. This is true while slots are being freed or a
     * writer handover is pending, because both take several passes.
     */
    private boolean needsPassSoon;

    private boolean started;
    private boolean inSync;
    private boolean serving = true;

    /**
     * Creates a reconciler. Call {@link #run} to start it.
     *
     * @param process the supervisor for HAProxy, or null if the controller does not start HAProxy
     */
    public Reconciler(
            ControllerConfig config,
            DesiredState desired,
            RuntimeApi worker,
            Reloader reloader,
            @Nullable HaproxyProcess process,
            StatusBoard status,
            SystemdNotifier notifier) {
        this.config = config;
        this.renderer = new ConfigRenderer(config);
        this.desired = desired;
        this.slotLayout = new SlotLayout(desired);
        this.oldWorkers = new OldWorkers(desired);
        this.worker = worker;
        this.reloader = reloader;
        this.process = process;
        this.status = status;
        this.notifier = notifier;
        this.configUpdater = new ConfigUpdater(config.haproxy(), worker, reloader, slotLayout);
        this.saveInstances = new BackgroundTask("save-instances", desired::save);
        this.saveReport = new BackgroundTask("save-report", status::save);
    }

    /** Schedules a pass because the instances of a service may have changed. Does not block. */
    public void wake(String serviceKey) {
        changed.add(serviceKey);
    }

    /** Schedules a full pass with a new configuration. Does not block. */
    public void updateConfig(ControllerConfig next) {
        config = next;
        changed.add("");
    }

    /** Runs until the thread is interrupted. */
    @Override
    public void run() {
        while (!Thread.currentThread().isInterrupted()) {
            try {
                Set<String> dirty = awaitChanges();
                reconcile(dirty, dirty.contains("") || schedule.isFullDue());
            } catch (InterruptedException e) {
                return;
            }
        }
    }

    /**
     * Saves the instances once more, and waits for the three background tasks that write HAProxy's
     * files, the cached instances and the status report. Each task is interrupted if it does not
     * finish within four seconds. Call this after {@link #run} has returned.
     */
    public void finishWrites() throws InterruptedException {
        if (started) {
            // Instances may have changed since the last full pass saved them.
            saveInstances.request();
        }
        configUpdater.finish();
        saveInstances.finish();
        saveReport.finish();
    }

    private Set<String> awaitChanges() throws InterruptedException {
        Set<String> dirty = new HashSet<>();
        String first = changed.poll(schedule.nanosUntilNextPass(), TimeUnit.NANOSECONDS);
        if (first != null) {
            dirty.add(first);
            changed.drainTo(dirty);
        }
        return dirty;
    }

    /**
     * Runs one pass, as described in the class comment. Failures are reported in the status instead
     * of being thrown, so that bad data cannot stop the controller.
     *
     * @param dirty the keys of the services whose instances may have changed
     * @param full whether to run a full pass
     */
    public void reconcile(Set<String> dirty, boolean full) {
        applyNewConfig();
        if (!started) {
            if (!mayStart()) {
                schedule.scheduleAll(Schedule.RETRY_DELAY);
                return;
            }
            started = true;
            schedule.recordHaproxyResponse();
        }
        List<String> problems = new ArrayList<>();
        boolean converged = false;
        serving |= full;
        try {
            converged = syncWorker(dirty, full, problems);
        } catch (IOException | UncheckedIOException e) {
            if (Thread.currentThread().isInterrupted()) {
                // The controller is stopping, and the interrupt has closed a socket or file.
                return;
            }
            schedule.recordActivity();
            problems.add(DurableFiles.explain(e));
            serving &= !schedule.isHaproxyDown();
            schedule.scheduleAll(Schedule.SERVER_POLL_INTERVAL);
        } catch (RuntimeException e) {
            LOG.error("reconciliation failed unexpectedly", e);
            problems.add(e.toString());
            schedule.scheduleAll(Schedule.FULL_PASS_INTERVAL);
        }
        if (full) {
            Optional.ofNullable(configUpdater.failure()).ifPresent(problems::add);
            inSync =
                    converged
                            && problems.isEmpty()
                            && loadedVersion == desiredVersion
                            && !reloader.isPending();
        }
        if (full || !problems.isEmpty()) {
            report(problems);
        }
        notifier.alive();
    }

    private void applyNewConfig() {
        if (renderer.config() != config) {
            // Retry a rejected HAProxy configuration only if registry-haproxy's own configuration
            // file was reloaded. Publishing a service also replaces the config object, but must not
            // cause a retry. Otherwise, each newly published service would make HAProxy try again
            // to bind a port that is in use.
            if (renderer.config().haproxy() != config.haproxy()) {
                reloader.clearRejection();
            }
            renderer = new ConfigRenderer(config, renderer.haproxyVersion());
            desiredVersion = 0;
            schedule.recordConfigChange();
        }
    }

    /**
     * Returns whether the instances of all services are known, or the wait for the registry has
     * timed out. The reconciler waits for the registry because the first response for a service
     * determines its number of slots.
     */
    private boolean isReady() {
        return isComplete() || schedule.hasWaitedForRegistry(false);
    }

    private boolean isComplete() {
        return config.services().stream().allMatch(desired::isKnown);
    }

    /**
     * Returns whether the first pass can run. Even if the instances of all services are cached, the
     * first pass waits briefly for the registry, because the cache may be outdated.
     */
    private boolean mayStart() {
        return isReady()
                && (config.services().stream().allMatch(desired::wasQueried)
                        || schedule.hasWaitedForRegistry(true));
    }

    /**
     * Runs steps 2 to 7 of a pass, as listed in the class comment, and schedules the next pass.
     * Returns true if HAProxy is running and no server needed a change.
     */
    private boolean syncWorker(Set<String> dirty, boolean full, List<String> problems)
            throws IOException {
        Session session;
        try {
            session = worker.connect();
        } catch (IOException e) {
            if (Thread.currentThread().isInterrupted()) {
                throw e;
            }
            handleHaproxyDown(problems);
            return false;
        }
        try (session) {
            boolean isUnchanged =
                    dirty.isEmpty() && schedule.canSkipComparison() && isUnchanged(session);
            boolean converged = isUnchanged || reconcileServers(session, dirty, full, problems);
            schedule.recordHaproxyResponse();
            if (full) {
                updateRoutes(session, problems);
                checkHealth(session, problems);
            }
            boolean isReloading =
                    reloader.isPending()
                            || loadedVersion != desiredVersion && reloader.rejection() == null;
            if (full || isReloading) {
                configUpdater.requestStep();
            }
            if (!converged
                    || !dirty.isEmpty()
                    || loadedVersion != desiredVersion
                    || reloader.isPending()) {
                schedule.recordActivity();
            }
            Duration probeDelay =
                    isUnchanged ? Schedule.IDLE_INTERVAL : Schedule.SERVER_POLL_INTERVAL;
            schedule.scheduleProbe(isReloading ? Schedule.RETRY_DELAY : probeDelay);
            if (needsPassSoon || !isReady()) {
                schedule.scheduleFullPassSoon();
            } else if (full && converged && !isReloading) {
                schedule.scheduleRegularFullPass();
            } else if (full) {
                schedule.scheduleFullPass(Schedule.SERVER_POLL_INTERVAL);
            }
            return converged;
        }
    }

    /**
     * Compares HAProxy's servers with the desired state and corrects the differences. Returns true
     * if there were no differences.
     */
    private boolean reconcileServers(
            Session session, Set<String> dirty, boolean full, List<String> problems)
            throws IOException {
        loadedVersion = readLoadedVersion(session);
        schedule.recordHaproxyResponse();
        boolean isNewWorker = detectNewWorker(session);
        if (isNewWorker && loadedVersion == desiredVersion) {
            Map<String, List<Slot>> previous = lastServers;
            apply(
                    session,
                    ServerStates.missedFailures(renderer, previous, readAllServers(session)),
                    problems);
        }
        // Between full passes, periodically read the state of all servers to see the results of
        // HAProxy's own health checks.
        boolean all = full || isNewWorker || schedule.areServersDue();
        Map<String, List<Slot>> actual =
                all ? readAllServers(session) : readServers(dirty, session);
        List<SlotPlan> plans = SlotPlan.all(renderer, desired, actual, session);
        boolean converged = plans.stream().allMatch(SlotPlan::isEmpty);
        if (all && converged) {
            schedule.clearErrors();
        }
        growBackends(plans, actual, problems);
        apply(session, SlotPlan.changes(WriterHandover.withoutNewWriters(plans)), problems);
        if (isNewWorker && !full) {
            updateRoutes(session, problems);
        }
        if (all) {
            actual.putAll(readServers(changedServices(plans), session));
            apply(
                    session,
                    UnresponsiveServers.shutdowns(renderer, desired, actual, session),
                    problems);
            updateFiles(actual);
            closeInOldWorkers(actual);
            if (isNewWorker || hasRunningTimers(actual)) {
                schedule.recordActivity();
            }
            schedule.scheduleServerPoll(Schedule.SERVER_POLL_INTERVAL);
        }
        if (full) {
            handOverWriters(session, plans, problems);
            saveInstances.request();
            schedule.recordComparison();
        }
        needsPassSoon =
                plans.stream()
                        .anyMatch(plan -> plan.isMakingRoom() || WriterHandover.isPending(plan));
        return converged;
    }

    private void updateRoutes(Session session, List<String> problems) throws IOException {
        apply(session, renderer.routes().changes(session, lastServers.keySet()), problems);
    }

    /**
     * Returns whether a backend is waiting for a timer, such as a drain time, a slow start or the
     * {@code on_empty} time. The reconciler must not become idle while such a timer is running.
     */
    private boolean hasRunningTimers(Map<String, List<Slot>> actual) {
        for (ServiceConfig service : renderer.config().services()) {
            long longestWait =
                    service.drain().plus(config.haproxy().timeout().connect()).toSeconds();
            Predicate<Slot> isWaiting =
                    slot ->
                            (slot.isDraining()
                                            || slot.hasTimedOut()
                                            || !slot.isInService() && !slot.isUnused())
                                    && slot.sinceChange() <= longestWait + TIMER_MARGIN_SECONDS;
            if (desired.view(service).stale()
                    || actual.getOrDefault(service.key(), List.of()).stream()
                            .anyMatch(isWaiting.or(Slot::isWarmingUp))) {
                return true;
            }
        }
        return oldWorkers.isDraining();
    }

    /**
     * Returns whether HAProxy appears unchanged since the last pass. Always checks that the worker
     * has the same PID. If a server poll is due, also checks that the output of {@code show servers
     * state} has the same fingerprint.
     */
    private boolean isUnchanged(Session session) throws IOException {
        if (session.info("Pid") != workerPid) {
            return false;
        }
        if (schedule.areServersDue()) {
            String reply = session.send("show servers state");
            if (ServerStateParser.fingerprint(reply) != serversFingerprint) {
                return false;
            }
            schedule.scheduleServerPoll(Schedule.IDLE_INTERVAL);
        }
        return true;
    }

    /**
     * Returns whether the worker's PID has changed since the last pass. If it has, this method
     * records the new PID and the worker's HAProxy version, and the caller must compare all of the
     * worker's servers with the desired state.
     */
    private boolean detectNewWorker(Session session) throws IOException {
        long pid = session.info("Pid");
        if (pid == workerPid) {
            return false;
        }
        useHaproxyVersion(HaproxyVersion.parse(session.send("show info")));
        workerPid = pid;
        return true;
    }

    private void handOverWriters(Session session, List<SlotPlan> plans, List<String> problems)
            throws IOException {
        // A new writer is normally put into service only after haproxy.cfg has been updated. Do
        // not wait for that update if the file cannot be written, because a full disk must not
        // leave the service without a writer.
        boolean cannotWrite = configUpdater.failure() != null;
        List<SlotPlan> ready =
                plans.stream()
                        .filter(WriterHandover::isPending)
                        .filter(plan -> cannotWrite || configUpdater.isWritten(plan.service()))
                        .toList();
        // This check must come after isWritten(), because the background step that wrote
        // haproxy.cfg may also have started a reload.
        if (!reloader.isPending()) {
            apply(session, WriterHandover.advance(ready, session, reloader.master()), problems);
        }
    }

    private static Set<String> changedServices(List<SlotPlan> plans) {
        return plans.stream()
                .filter(plan -> !plan.isEmpty())
                .map(plan -> plan.service().key())
                .collect(Collectors.toSet());
    }

    private void closeInOldWorkers(Map<String, List<Slot>> actual) {
        MasterCli master = reloader.master();
        // The master does not respond while it loads a configuration.
        if (master != null && !reloader.isPending()) {
            try {
                oldWorkers.closeDueConnections(
                        master,
                        workerPid,
                        renderer,
                        actual,
                        loadedVersion == desiredVersion,
                        System.nanoTime());
            } catch (IOException | UncheckedIOException e) {
                LOG.debug(
                        "failed to query or close connections in old workers: error=\"{}\"",
                        e.toString());
            }
        }
    }

    /**
     * Checks for problems that affect clients even when the servers are in sync: failed requests,
     * expiring or changed certificates, connection limits, and frontends that do not accept
     * connections.
     */
    private void checkHealth(Session session, List<String> problems) throws IOException {
        long startNanos = System.nanoTime();
        errorRates.sample(session, startNanos);
        schedule.addPollTime(System.nanoTime() - startNanos);
        if (schedule.tryStartCertificateCheck()) {
            status.setExpiringCertificates(
                    Certificates.expiringBefore(
                            Instant.now().plus(CERTIFICATE_WARNING_PERIOD), session));
            if (Certificates.haveChanged(renderer.text(), session)) {
                forceReload("certificate file changed");
            }
        }
        long open = session.info("CurrConns");
        if (open > 0 && open >= session.info("Maxconn")) {
            recordOutage(
                    problems,
                    ("HAProxy has reached its connection limit with %d open connections; increase "
                                    + "haproxy.max_connections, or increase maxconn if you set it "
                                    + "in HAProxy's global section")
                            .formatted(open));
        }
        // Skip this check during a reload, because the session may belong to the old worker, whose
        // frontends are stopped. A reload can also start in the background during the query.
        List<String> closed =
                reloader.isPending() ? List.of() : Statistics.closedFrontends(session);
        if (!reloader.isPending()) {
            closed.forEach(message -> recordOutage(problems, message));
        }
    }

    private void useHaproxyVersion(Optional<Version> haproxy) {
        haproxy.filter(detected -> !detected.equals(renderer.haproxyVersion()))
                .ifPresent(detected -> renderer = new ConfigRenderer(renderer.config(), detected));
    }

    /**
     * Handles an HAProxy that is not running. Writes the files that HAProxy needs to start, and
     * starts the process if the controller supervises it.
     */
    private void handleHaproxyDown(List<String> problems) throws IOException {
        loadedVersion = 0;
        workerPid = 0;
        saveInstances.request();
        if (!lastServers.isEmpty()) {
            // HAProxy may have been upgraded while it was stopped.
            useHaproxyVersion(HaproxyVersion.ofBinary(config.haproxy().binary()));
        }
        lastServers = Map.of();
        schedule.scheduleAll(Schedule.RETRY_DELAY);
        try {
            updateVersion();
            configUpdater.prepareStart(renderer, desiredVersion, isComplete());
        } catch (IOException e) {
            if (Thread.currentThread().isInterrupted()) {
                throw e;
            }
            // Continue, because starting HAProxy with outdated files is better than not starting
            // it.
            problems.add(DurableFiles.explain(e));
        }
        if (process != null && !process.hasRun()) {
            schedule.recordHaproxyResponse();
        }
        if (schedule.isHaproxyDown()) {
            recordOutage(problems, "HAProxy is not responding on " + config.haproxy().socket());
        }
        if (process != null && Files.exists(config.haproxy().config())) {
            process.ensureRunning();
        }
    }

    /** Records a problem that prevents HAProxy from serving clients. */
    private void recordOutage(List<String> problems, String message) {
        problems.addFirst(message);
        serving = false;
    }

    private Map<String, List<Slot>> readAllServers(Session session) throws IOException {
        long startNanos = System.nanoTime();
        String reply = session.send("show servers state");
        Map<String, List<Slot>> actual = Slot.parse(reply);
        long fingerprint = ServerStateParser.fingerprint(reply);
        if (fingerprint != serversFingerprint) {
            serversFingerprint = fingerprint;
            schedule.recordActivity();
        }
        // HAProxy may still be running the user's original configuration. In that case, record the
        // health check state of the user-defined servers too, so that it survives the first
        // reload.
        configUpdater.observe(loadedVersion == 0 ? Slot.parseAll(reply) : actual);
        schedule.recordPollTime(System.nanoTime() - startNanos);
        if (loadedVersion > 0 && loadedVersion == desiredVersion) {
            // "show servers state" omits backends that have no servers. Add an empty entry for
            // each dynamic backend that is missing, so that servers can be added to it.
            config.services().stream()
                    .filter(ServiceConfig::dynamic)
                    .forEach(service -> actual.putIfAbsent(service.key(), List.of()));
        }
        lastServers = actual;
        return actual;
    }

    private Map<String, List<Slot>> readServers(Set<String> dirty, Session session)
            throws IOException {
        Map<String, List<Slot>> actual = new LinkedHashMap<>();
        for (ServiceConfig service : config.services()) {
            if (dirty.contains(service.key())) {
                String reply = session.send("show servers state " + service.key());
                if (!reply.equals("Can't find backend.")) {
                    actual.put(service.key(), List.of());
                    actual.putAll(Slot.parse(reply));
                }
            }
        }
        return actual;
    }

    /**
     * Requests more slots, or a reload that frees slots, for each backend whose instances do not
     * fit.
     */
    private void growBackends(
            List<SlotPlan> plans, Map<String, List<Slot>> actual, List<String> problems) {
        for (SlotPlan plan : plans) {
            ServiceConfig service = plan.service();
            if (plan.unplaced().isEmpty() || plan.isMakingRoom()) {
                continue;
            }
            List<Slot> slots = actual.getOrDefault(service.key(), List.of());
            long needed = slots.stream().filter(Slot::isInService).count() + plan.unplaced().size();
            if (!renderer.canReuseSlots(service) && needed <= slots.size()) {
                if (loadedVersion == desiredVersion) {
                    forceReload(
                            service.key()
                                    + ": no unused server slots remain; with \"http-reuse never\", "
                                    + "HAProxy older than 3.2 must reload to reassign a slot");
                }
            } else if (!slotLayout.grow(service, slots.size())) {
                int unplacedCount = plan.unplaced().size();
                String problem =
                        service.key()
                                + ": no free server slots for "
                                + unplacedCount
                                + " instances; a backend can have at most "
                                + SlotLayout.MAX_SLOTS
                                + " slots";
                problems.add(problem);
                if (service.dynamic()) {
                    // The backend may be full of old servers that could not be deleted at run
                    // time. A reload removes them.
                    reloadIfPersistent(problem);
                }
            }
        }
    }

    private void apply(Session session, List<SlotChange> changes, List<String> problems)
            throws IOException {
        for (SlotChange change : changes) {
            String error = change.apply(session);
            if (error == null) {
                status.recordChange();
                if (changeLog.allows(change.description())) {
                    LOG.info("{}", change.description());
                }
            } else {
                problems.add(error);
                reloadIfPersistent(error);
            }
        }
    }

    /**
     * Forces a reload if the same error has persisted for several seconds. Does nothing while a new
     * configuration is already waiting to be loaded.
     */
    private void reloadIfPersistent(String error) {
        if (loadedVersion == desiredVersion && schedule.tryStartReload(error)) {
            forceReload(error);
        }
    }

    /**
     * Forces a reload even though the structure of the configuration is unchanged. Changing the low
     * byte of {@code desiredVersion} makes the loaded configuration appear outdated.
     */
    private void forceReload(String reason) {
        LOG.info("scheduled HAProxy reload: reason=\"{}\"", reason);
        // Choose a new version even if a reload is in progress, because HAProxy may already have
        // read the configuration files for that reload.
        do {
            forcedReloads++;
        } while ((forcedReloads & 0xff) == (loadedVersion & 0xff));
        desiredVersion = desiredVersion & ~0xff | forcedReloads & 0xff;
    }

    private void updateFiles(Map<String, List<Slot>> actual) {
        slotLayout.observe(config.services(), actual);
        if (isReady() || loadedVersion == 0) {
            updateVersion();
            configUpdater.update(renderer, desiredVersion, loadedVersion, actual);
        }
    }

    /**
     * Updates {@link #desiredVersion} if the structure of the configuration has changed. If HAProxy
     * is already running a configuration with the new structure, the version of that configuration
     * becomes the desired version. This avoids a reload.
     */
    private void updateVersion() {
        long structure = renderer.version(slotLayout.counts(renderer.config().services()));
        if (!ConfigRenderer.isSameStructure(desiredVersion, structure)) {
            desiredVersion =
                    ConfigRenderer.isSameStructure(loadedVersion, structure)
                            ? loadedVersion
                            : structure;
        }
    }

    /**
     * Returns the configuration version that a worker is running, or 0 if its configuration was not
     * generated by the controller.
     */
    public static long readLoadedVersion(Session session) throws IOException {
        Matcher matcher = VERSION.matcher(session.send("get var proc.cfgver"));
        return matcher.matches() ? Long.parseLong(matcher.group(1)) : 0;
    }

    private void report(List<String> problems) {
        String rejection = reloader.rejection();
        if (rejection != null) {
            problems.add(rejection);
        }
        String saveError = saveInstances.failure();
        if (saveError != null) {
            problems.add("failed to save cached instances: " + saveError);
        }
        if (!problems.isEmpty()) {
            if (status.recordProblem(problems.getFirst(), serving)) {
                LOG.warn(
                        "reconciliation found problems: error=\"{}\"", String.join("; ", problems));
            }
        } else if (status.clearProblem()) {
            LOG.info("all reconciliation problems are resolved");
        }
        if (status.update(
                        config,
                        desired,
                        lastServers,
                        errorRates,
                        reloader,
                        desiredVersion,
                        loadedVersion,
                        inSync)
                || saveReport.failure() != null) {
            saveReport.request();
        }
    }
}
