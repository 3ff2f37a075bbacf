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
 * Makes HAProxy serve the desired state. Each pass compares the desired state with what the running
 * process reports, never with earlier commands, so a restart of either side needs no special case.
 * One thread runs the loop and owns everything here; other threads only {@link #wake} it or {@link
 * #replace} its input.
 */
public final class Engine implements Runnable {
    private static final Logger LOG = LoggerFactory.getLogger(Engine.class);

    /** How long before their end certificates are reported. */
    private static final Duration EXPIRES_SOON = Duration.ofDays(2);

    /** Covers the rounding of HAProxy's times, and the delay before a slot is freed. */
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

    /** A flapping instance would produce thousands of lines. */
    private final LogRateLimiter changeLog = new LogRateLimiter(Duration.ofSeconds(10));

    private final BlockingQueue<String> changed = new LinkedBlockingQueue<>();

    private final Schedule schedule = new Schedule(System::nanoTime);
    private final ErrorRateTracker failed = new ErrorRateTracker();
    private volatile ControllerConfig config;
    private ConfigRenderer renderer;

    /** All servers of the last look; empty while HAProxy does not run. */
    private Map<String, List<Slot>> seen = Map.of();

    /** Reloads of an unchanged structure: the last byte of its version. */
    private long reloads;

    /** The wanted version of the structure, and the one that HAProxy runs. */
    private long version;

    private long loaded;

    /** The PID of the worker in the last pass; 0 while HAProxy is not running. */
    private long workerPid;

    /** The fingerprint of all servers in the last look. */
    private long serversFingerprint;

    /** Whether the last comparison began a change that the next full pass continues. */
    private boolean needsPassSoon;

    private boolean started;
    private boolean inSync;
    private boolean serving = true;

    /**
     * @param process null when the companion does not start HAProxy
     */
    public Engine(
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

    /** Called when the members of the service may have changed. */
    public void wake(String serviceKey) {
        changed.add(serviceKey);
    }

    public void replace(ControllerConfig next) {
        config = next;
        changed.add("");
    }

    /** Runs until the thread is interrupted. */
    @Override
    public void run() {
        while (!Thread.currentThread().isInterrupted()) {
            try {
                Set<String> dirty = await();
                pass(dirty, dirty.contains("") || schedule.isFullDue());
            } catch (InterruptedException e) {
                return;
            }
        }
    }

    /** Waits for the background writes. Call this after {@link #run} has returned. */
    public void finishWrites() throws InterruptedException {
        configUpdater.finish();
        saveInstances.finish();
        saveReport.finish();
    }

    private Set<String> await() throws InterruptedException {
        Set<String> dirty = new HashSet<>();
        String first = changed.poll(schedule.pause(), TimeUnit.NANOSECONDS);
        if (first != null) {
            dirty.add(first);
            changed.drainTo(dirty);
        }
        return dirty;
    }

    /**
     * Whatever goes wrong in a pass is shown and tried again in the next: data must not end this
     * process.
     *
     * @param dirty keys of services whose members may have changed
     * @param full whether to look at the structure too
     */
    public void pass(Set<String> dirty, boolean full) {
        takeInput();
        if (!started) {
            if (!mayStart()) {
                schedule.lookAfter(Schedule.RETRY);
                return;
            }
            started = true;
            schedule.answered();
        }
        List<String> problems = new ArrayList<>();
        boolean quiet = false;
        serving |= full;
        try {
            quiet = reach(dirty, full, problems);
        } catch (IOException | UncheckedIOException e) {
            schedule.noteActivity();
            problems.add(DurableFiles.explain(e));
            serving &= !schedule.isHaproxyGone();
            schedule.lookAfter(Schedule.SERVERS);
        } catch (RuntimeException e) {
            LOG.error("a pass failed", e);
            problems.add(e.toString());
            schedule.lookAfter(Schedule.FULL);
        }
        if (full) {
            Optional.ofNullable(configUpdater.failure()).ifPresent(problems::add);
            inSync = quiet && problems.isEmpty() && loaded == version && !reloader.isPending();
        }
        if (full || !problems.isEmpty()) {
            report(problems);
        }
        notifier.alive();
    }

    private void takeInput() {
        if (renderer.config() != config) {
            // Services that publish themselves must not have HAProxy try a taken port again.
            if (renderer.config().haproxy() != config.haproxy()) {
                reloader.forgetRejection();
            }
            renderer = new ConfigRenderer(config, renderer.haproxyVersion());
            version = 0;
            schedule.replaced();
        }
    }

    /**
     * At the start, and for a new service, the first answers are worth a short wait: they decide
     * the number of slots.
     */
    private boolean isReady() {
        return isComplete() || schedule.hasWaitedForRegistry(false);
    }

    private boolean isComplete() {
        return config.services().stream().allMatch(desired::isKnown);
    }

    /** The stored state may be outdated, and current answers take only a moment. */
    private boolean mayStart() {
        return isReady()
                && (config.services().stream().allMatch(desired::isAsked)
                        || schedule.hasWaitedForRegistry(true));
    }

    /** Returns whether nothing had to be done. */
    private boolean reach(Set<String> dirty, boolean full, List<String> problems)
            throws IOException {
        Session session;
        try {
            session = worker.connect();
        } catch (IOException e) {
            awaitStart(problems);
            return false;
        }
        try (session) {
            boolean isUnchanged =
                    dirty.isEmpty() && schedule.canSkipComparison() && isUnchanged(session);
            boolean quiet = isUnchanged || reconcileServers(session, dirty, full, problems);
            schedule.answered();
            if (full) {
                updateRoutes(session, problems);
                inspect(session, problems);
            }
            boolean isReloading =
                    reloader.isPending() || loaded != version && reloader.rejection() == null;
            if (full || isReloading) {
                configUpdater.requestStep();
            }
            if (!quiet || !dirty.isEmpty() || loaded != version || reloader.isPending()) {
                schedule.noteActivity();
            }
            Duration probeDelay = isUnchanged ? Schedule.IDLE_INTERVAL : Schedule.SERVERS;
            schedule.probeAfter(isReloading ? Schedule.RETRY : probeDelay);
            if (needsPassSoon || !isReady()) {
                schedule.lookAtAllSoon();
            } else if (full && quiet && !isReloading) {
                schedule.lookAtAllLater();
            } else if (full) {
                schedule.lookAtAllAfter(Schedule.SERVERS);
            }
            return quiet;
        }
    }

    /** Compares servers with the desired state and changes them. Returns true if none differed. */
    private boolean reconcileServers(
            Session session, Set<String> dirty, boolean full, List<String> problems)
            throws IOException {
        loaded = version(session);
        schedule.answered();
        boolean isNewWorker = noteWorker(session);
        if (isNewWorker && loaded == version) {
            Map<String, List<Slot>> previous = seen;
            apply(
                    session,
                    ServerStates.missedFailures(renderer, previous, look(session)),
                    problems);
        }
        // Between the full passes the servers show what HAProxy itself has found out.
        boolean all = full || isNewWorker || schedule.areServersDue();
        Map<String, List<Slot>> actual = all ? look(session) : slotsOf(dirty, session);
        List<SlotPlan> plans = SlotPlan.all(renderer, desired, actual, session);
        boolean quiet = plans.stream().allMatch(SlotPlan::isDone);
        if (all && quiet) {
            schedule.nothingRefused();
        }
        growBackends(plans, actual, problems);
        apply(session, SlotPlan.changes(WriterHandover.withoutNewWriters(plans)), problems);
        if (isNewWorker && !full) {
            updateRoutes(session, problems);
        }
        if (all) {
            actual.putAll(slotsOf(changedServices(plans), session));
            apply(
                    session,
                    UnresponsiveServers.shutdowns(renderer, desired, actual, session),
                    problems);
            updateFiles(actual);
            closeInOldWorkers(actual);
            if (isNewWorker || hasRunningTimers(actual)) {
                schedule.noteActivity();
            }
            schedule.lookAtServersAfter(Schedule.SERVERS);
        }
        if (full) {
            handOverWriters(session, plans, problems);
            saveInstances.request();
            schedule.noteComparison();
        }
        needsPassSoon =
                plans.stream()
                        .anyMatch(plan -> plan.isMakingRoom() || WriterHandover.isPending(plan));
        return quiet;
    }

    private void updateRoutes(Session session, List<String> problems) throws IOException {
        apply(session, renderer.routes().changes(session, seen.keySet()), problems);
    }

    /** Returns whether the mere passing of time, such as a drain time, will require a change. */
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

    /** Returns whether the worker and, if they are due, its servers are as in the last look. */
    private boolean isUnchanged(Session session) throws IOException {
        if (session.info("Pid") != workerPid) {
            return false;
        }
        if (schedule.areServersDue()) {
            String reply = session.send("show servers state");
            if (ServerStateParser.fingerprint(reply) != serversFingerprint) {
                return false;
            }
            schedule.lookAtServersAfter(Schedule.IDLE_INTERVAL);
        }
        return true;
    }

    /** Returns whether the worker has changed, in which case all its servers must be compared. */
    private boolean noteWorker(Session session) throws IOException {
        long pid = session.info("Pid");
        if (pid == workerPid) {
            return false;
        }
        adaptTo(HaproxyVersion.parse(session.send("show info")));
        workerPid = pid;
        return true;
    }

    private void handOverWriters(Session session, List<SlotPlan> plans, List<String> problems)
            throws IOException {
        // A full disk must not leave the service without a writer.
        boolean cannotWrite = configUpdater.failure() != null;
        List<SlotPlan> ready =
                plans.stream()
                        .filter(WriterHandover::isPending)
                        .filter(plan -> cannotWrite || configUpdater.isWritten(plan.service()))
                        .toList();
        // Checked last, because the step that wrote the file may have started a reload.
        if (!reloader.isPending()) {
            apply(session, WriterHandover.advance(ready, session, reloader.master()), problems);
        }
    }

    private static Set<String> changedServices(List<SlotPlan> plans) {
        return plans.stream()
                .filter(plan -> !plan.isDone())
                .map(plan -> plan.service().key())
                .collect(Collectors.toSet());
    }

    private void closeInOldWorkers(Map<String, List<Slot>> actual) {
        MasterCli master = reloader.master();
        // The master does not respond while it loads a configuration.
        if (master != null && !reloader.isPending()) {
            try {
                oldWorkers.closeDueConnections(
                        master, workerPid, renderer, actual, loaded == version, System.nanoTime());
            } catch (IOException | UncheckedIOException e) {
                LOG.debug("failed to query old workers: error=\"{}\"", e.toString());
            }
        }
    }

    /** Looks for what clients notice although the servers are right. */
    private void inspect(Session session, List<String> problems) throws IOException {
        long begun = System.nanoTime();
        failed.look(session, begun);
        schedule.lookedLonger(System.nanoTime() - begun);
        if (schedule.takeCertificates()) {
            status.expiringCertificates(
                    Certificates.endingBefore(Instant.now().plus(EXPIRES_SOON), session));
            if (Certificates.haveChanged(renderer.text(), session)) {
                reload("a certificate has changed");
            }
        }
        long open = session.info("CurrConns");
        if (open > 0 && open >= session.info("Maxconn")) {
            outage(problems, "all %d connections are in use (maxconn)".formatted(open));
        }
        if (!reloader.isPending()) {
            // Else it may be the worker that leaves.
            Statistics.closedFrontends(session).forEach(each -> outage(problems, each));
        }
    }

    private void adaptTo(Optional<Version> haproxy) {
        haproxy.filter(version -> !version.equals(renderer.haproxyVersion()))
                .ifPresent(version -> renderer = new ConfigRenderer(renderer.config(), version));
    }

    /** Writes the files for a HAProxy that does not run, and starts it if that is ours to do. */
    private void awaitStart(List<String> problems) throws IOException {
        loaded = 0;
        workerPid = 0;
        saveInstances.request();
        if (!seen.isEmpty()) {
            // Another program may be installed when HAProxy starts again.
            adaptTo(HaproxyVersion.ofProgram(config.haproxy().binary()));
        }
        seen = Map.of();
        schedule.lookAfter(Schedule.RETRY);
        try {
            updateVersion();
            configUpdater.prepareStart(renderer, version, isComplete());
        } catch (IOException e) {
            // What is on disk already is better than no HAProxy.
            problems.add(DurableFiles.explain(e));
        }
        if (process != null && !process.hasRun()) {
            schedule.answered();
        }
        if (schedule.isHaproxyGone()) {
            outage(problems, "HAProxy does not answer on " + config.haproxy().socket());
        }
        if (process != null && Files.exists(config.haproxy().config())) {
            process.ensureRunning();
        }
    }

    /** Notes why clients get no answer. */
    private void outage(List<String> problems, String what) {
        problems.addFirst(what);
        serving = false;
    }

    private Map<String, List<Slot>> look(Session session) throws IOException {
        long begun = System.nanoTime();
        String reply = session.send("show servers state");
        Map<String, List<Slot>> actual = Slot.parse(reply);
        long fingerprint = ServerStateParser.fingerprint(reply);
        if (fingerprint != serversFingerprint) {
            serversFingerprint = fingerprint;
            schedule.noteActivity();
        }
        // When taking over from the user's own configuration, its servers have the check state.
        configUpdater.observe(loaded == 0 ? Slot.parseAll(reply) : actual);
        schedule.looked(System.nanoTime() - begun);
        if (loaded > 0 && loaded == version) {
            // A backend without servers has no line.
            config.services().stream()
                    .filter(ServiceConfig::dynamic)
                    .forEach(service -> actual.putIfAbsent(service.key(), List.of()));
        }
        seen = actual;
        return actual;
    }

    private Map<String, List<Slot>> slotsOf(Set<String> dirty, Session session) throws IOException {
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

    /** Sees to slots for members that have none, where those of others do not do. */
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
                if (loaded == version) {
                    reload(service.key() + ": all slots have been used");
                }
            } else if (!slotLayout.grow(service, slots.size())) {
                int more = plan.unplaced().size();
                String problem = service.key() + ": no slots for " + more + " instances";
                problems.add(problem);
                if (service.dynamic()) {
                    // They may be full of servers that could not be deleted.
                    reloadFor(problem);
                }
            }
        }
    }

    private void apply(Session session, List<SlotChange> changes, List<String> problems)
            throws IOException {
        for (SlotChange change : changes) {
            String refusal = change.apply(session);
            if (refusal == null) {
                status.changed();
                if (changeLog.allows(change.what())) {
                    LOG.info("{}", change.what());
                }
            } else {
                problems.add(refusal);
                reloadFor(refusal);
            }
        }
    }

    /** Has HAProxy reloaded if it goes on refusing this. */
    private void reloadFor(String refusal) {
        if (loaded == version && schedule.takeReload(refusal)) {
            reload(refusal);
        }
    }

    /** By another version of the same structure. */
    private void reload(String why) {
        LOG.info("HAProxy is to be reloaded: {}", why);
        // Not that of a reload that is under way: it may have read its files before.
        do {
            reloads++;
        } while ((reloads & 0xff) == (loaded & 0xff));
        version = version & ~0xff | reloads & 0xff;
    }

    private void updateFiles(Map<String, List<Slot>> actual) {
        slotLayout.observe(config.services(), actual);
        if (isReady() || loaded == 0) {
            updateVersion();
            configUpdater.update(renderer, version, loaded, actual);
        }
    }

    /** Sets {@link #version} to that of the current structure. */
    private void updateVersion() {
        long structure = renderer.version(slotLayout.counts(renderer.config().services()));
        if (!ConfigRenderer.isSameStructure(version, structure)) {
            version = ConfigRenderer.isSameStructure(loaded, structure) ? loaded : structure;
        }
    }

    /** The version that HAProxy runs; 0 for a configuration that is not ours. */
    public static long version(Session session) throws IOException {
        Matcher version = VERSION.matcher(session.send("get var proc.cfgver"));
        return version.matches() ? Long.parseLong(version.group(1)) : 0;
    }

    private void report(List<String> problems) {
        String rejection = reloader.rejection();
        if (rejection != null) {
            problems.add(rejection);
        }
        String saveError = saveInstances.failure();
        if (saveError != null) {
            problems.add("the last good answers: " + saveError);
        }
        if (!problems.isEmpty()) {
            if (status.trouble(problems.getFirst(), serving)) {
                LOG.warn("{}", String.join("; ", problems));
            }
        } else if (status.fine()) {
            LOG.info("HAProxy is in step again");
        }
        if (status.update(config, desired, seen, failed, reloader, version, loaded, inSync)
                || saveReport.failure() != null) {
            saveReport.request();
        }
    }
}
