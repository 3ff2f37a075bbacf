package registry.haproxy.reconcile;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.HaproxyReport.Applied;
import registry.common.limit.LogRateLimiter;
import registry.common.os.DurableFiles;
import registry.common.task.Clock;
import registry.common.task.Loop;
import registry.haproxy.catalog.DesiredState;
import registry.haproxy.catalog.DesiredState.View;
import registry.haproxy.catalog.Endpoint;
import registry.haproxy.catalog.ServerWeights.Health;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.config.StoredJson;
import registry.haproxy.reconcile.Configurations.Renderers;
import registry.haproxy.reload.ConfigWriter;
import registry.haproxy.reload.HaproxyProbe;
import registry.haproxy.reload.Observation;
import registry.haproxy.reload.Observation.Validation;
import registry.haproxy.reload.OldWorkers;
import registry.haproxy.reload.ReloadState;
import registry.haproxy.render.ConfigRenderer;
import registry.haproxy.render.Structure;
import registry.haproxy.runtime.Certificates;
import registry.haproxy.runtime.MasterCli;
import registry.haproxy.runtime.RuntimeApi.Session;
import registry.haproxy.runtime.Slot;
import registry.haproxy.runtime.SlotChange;
import registry.haproxy.runtime.Worker;
import registry.haproxy.status.PassResult;
import registry.haproxy.status.StatusBoard;
import registry.haproxy.status.StatusMonitor;

/**
 * The control loop that makes HAProxy serve the {@link DesiredState}. A pass runs on every change and twice a second,
 * and has three steps:
 *
 * <ol>
 *   <li><b>Observe</b> HAProxy, its master and the progress of the background work.
 *   <li><b>Plan</b> the changes; see {@link Plan}.
 *   <li><b>Apply</b> the plan. Commands go to HAProxy directly. Validation, the certificate scan, the
 *       {@link ConfigWriter} and the {@link StatusMonitor} run in the background, so that they do not delay server
 *       changes. Only a reload waits for the files.
 * </ol>
 *
 * <p>The loop is level-triggered. It compares the desired state with what HAProxy reports, not with the commands that
 * it sent earlier, so a restart of either process or a manual change needs no special handling. Only
 * {@link SlotHistory} remembers earlier states of the servers. The public methods are thread-safe. All other state
 * belongs to the loop.
 */
public final class Reconciler implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(Reconciler.class);

    private static final Duration PASS_INTERVAL = Duration.ofMillis(500);

    /** The interval between passes while a change that takes several passes is in progress. */
    private static final Duration BUSY_INTERVAL = Duration.ofMillis(100);

    private static final Duration CACHE_REFRESH_TIMEOUT = Duration.ofSeconds(1);

    /** The time for which a command must keep failing before it causes a reload. */
    private static final Duration ERROR_RELOAD_DELAY = Duration.ofSeconds(3);

    private static final Duration ERROR_RELOAD_INTERVAL = Duration.ofMinutes(10);

    private static final Duration CERTIFICATE_CHECK_INTERVAL = Duration.ofMinutes(1);

    /** Longer than the two seconds for which HAProxy tries to bind a port that is in use. */
    private static final Duration STOP_TIMEOUT = Duration.ofSeconds(4);

    private final DesiredState desired;
    private final Consumer<ControllerConfig> watch;
    private final HaproxyProbe haproxy;
    private final Clock clock;
    private final Runnable onPass;
    private final Consumer<Throwable> onCrash;
    private final Loop loop;
    private final ConfigWriter writer;
    private final Loop validator;
    private final Loop certificateScanner;
    private final OldWorkers oldWorkers;
    private final StatusMonitor monitor;
    private final SlotHistory history = new SlotHistory();
    private final TransitionalServices transitional = new TransitionalServices();

    // Without a limit, a flapping instance would produce thousands of log lines.
    private final LogRateLimiter changeLog = new LogRateLimiter(Duration.ofSeconds(10));

    /** The time at which each command that keeps failing causes a reload. */
    private final Map<String, Long> reloadDueAt = new HashMap<>();

    private final Configurations configurations;
    private final long startedAt;
    private final Path triedEditFile;

    private EditState edit;
    private Renderers configs;
    private @Nullable String savedTriedEdit;
    private volatile List<ServiceConfig> running = List.of();
    private @Nullable ControllerConfig watched;
    private ReloadState reload;
    private @Nullable Plan lastPlan;
    private CompletableFuture<Validation> validation = new CompletableFuture<>();
    private @Nullable CompletableFuture<Boolean> certificateScan;
    private long certificatesDueAt;
    private long changeCount;

    /** The result of the last pass that saw all workers, and no reload that could undo a server change. */
    private Map<String, Applied> applied = Map.of();

    /** Closed while {@link ReloadState#isUnconfirmed}. */
    private volatile CountDownLatch confirmation = new CountDownLatch(0);

    /**
     * Creates a reconciler. Blocks like {@link Configurations#update}. Call {@link #start} to start it.
     *
     * @param watch receives the services to watch, which are those of both configurations and of HAProxy
     * @param onPass called after each pass
     * @param onCrash called if a pass fails in a way that cannot be reported as a problem
     */
    public Reconciler(
            ControllerConfig config,
            DesiredState desired,
            Consumer<ControllerConfig> watch,
            HaproxyProbe haproxy,
            StatusBoard status,
            Clock clock,
            Runnable onPass,
            Consumer<Throwable> onCrash)
            throws IOException {
        this.desired = desired;
        this.watch = watch;
        this.haproxy = haproxy;
        this.clock = clock;
        this.onPass = onPass;
        this.onCrash = onCrash;
        this.loop = new Loop("reconciler", clock, this::step);
        this.writer = new ConfigWriter(config, clock);
        this.validator = new Loop("config-validator", clock, _ -> Loop.UNTIL_WOKEN);
        this.certificateScanner = new Loop("certificate-scanner", clock, _ -> Loop.UNTIL_WOKEN);
        this.oldWorkers = new OldWorkers(config.dataDir());
        this.monitor = new StatusMonitor(haproxy.api(), desired, oldWorkers, status, clock);
        this.reload = writer.restore(clock.nanos());
        this.configurations = new Configurations(config, reload.running(), desired, loop::wake);
        this.startedAt = clock.nanos();
        this.certificatesDueAt = startedAt;
        this.triedEditFile = config.dataDir().resolve("tried-edit.json");
        this.savedTriedEdit = StoredJson.read(triedEditFile, String.class);
        Structure structure = reload.running();
        boolean isFirst = structure == null || structure.source() == null;
        this.edit = EditState.start(configurations.reading(), savedTriedEdit, isFirst, startedAt);
        // The running services get the saved instances, before an edit can look them up.
        desired.setRunning(structure == null ? List.of() : structure.services());
        this.configs = choose();
    }

    /** Starts the watches and the passes. */
    public void start() {
        watchServices();
        loop.start();
    }

    /** Schedules a pass because the instances of a service have changed. */
    public void wake() {
        loop.wake();
    }

    public Configurations configurations() {
        return configurations;
    }

    /** Returns the services that HAProxy runs or, if they are not known, those of the configuration. */
    public List<ServiceConfig> services() {
        return running;
    }

    private Duration step(long now) {
        try {
            configure(now);
            if (lastPlan == null && !mayStart(now)) {
                return BUSY_INTERVAL;
            }
            Duration delay = pass(now);
            onPass.run();
            return delay;
        } catch (RuntimeException | Error e) {
            onCrash.accept(e);
            return Loop.RETRY_DELAY;
        }
    }

    private void configure(long now) {
        var reading = configurations.reading();
        if (reading.number() != edit.reading().number()) {
            if (reading.fingerprint() != null) {
                reload = reload.retrying();
                certificatesDueAt = now;
                certificateScan = null;
            }
            edit = edit.read(reading, now);
        }
        configs = choose();
        watchServices();
    }

    private Renderers choose() {
        boolean isTakeover = lastPlan != null && lastPlan.seen().isTakeover();
        return configurations.follow(edit.reading(), reload.running(), isTakeover, haproxy.version());
    }

    private void watchServices() {
        Structure structure = reload.running();
        List<ServiceConfig> current =
                structure == null ? configs.current().config().services() : structure.services();
        if (!current.equals(running)) {
            desired.setRunning(current);
        }
        running = current;
        ControllerConfig file = edit.reading().file().config();
        List<ServiceConfig> all = new ArrayList<>(current);
        List<ServiceConfig> onDisk =
                reload.onDisk() == null ? current : reload.onDisk().services();
        Stream.of(onDisk, configurations.services(), edit.isRefused() ? current : file.services())
                .filter(services -> !services.equals(current))
                .forEach(all::addAll);
        ControllerConfig next = file.with(all, List.of());
        if (!next.equals(watched)) {
            watched = next;
            watch.accept(next);
        }
    }

    /** Returns whether the registry has responded, or has had enough time to do so. */
    private boolean mayStart(long now) {
        List<View> views = running.stream().map(desired::view).toList();
        Duration timeout =
                views.stream().allMatch(View::isKnown) ? CACHE_REFRESH_TIMEOUT : EditState.FIRST_RESPONSE_TIMEOUT;
        return views.stream().allMatch(view -> view.lastResponseAt() != null) || now - startedAt >= timeout.toNanos();
    }

    /** Runs one pass, and returns the delay until the next. A failure is reported as a problem. */
    private Duration pass(long now) {
        List<String> problems = new ArrayList<>();
        boolean isBusy = true;
        boolean isServed = false;
        String hang = null;
        try (Session session = haproxy.connect()) {
            Observation seen = haproxy.observe(
                    session,
                    configs.current().config(),
                    worker -> history.observe(worker, configs.current()::checkInterval, now),
                    writer.written(),
                    validation.getNow(null),
                    reload,
                    now);
            if (!haproxy.version().equals(configs.current().haproxyVersion())) {
                configs = choose();
            }
            Worker worker = seen.worker();
            if (session != null && worker != null) {
                forgetDeadInstances(worker);
                reloadIfFilesChanged(session, worker, now);
            }
            var usable = Plan.usable(seen.lastKnown());
            Plan plan = new Planner(configs, services -> desired.views(services, usable), seen, edit, reload, history)
                    .plan(now);
            lastPlan = plan;
            isBusy = apply(plan, seen, session, problems, now);
            isServed = certificatesDueAt - now > 0 && plan.isServed();
        } catch (IOException e) {
            if (Thread.currentThread().isInterrupted()) {
                return Loop.UNTIL_WOKEN;
            }
            problems.add(DurableFiles.explain(e));
            hang = haproxy.outage(now);
        } catch (RuntimeException e) {
            if (changeLog.tryAcquire(e.toString())) {
                log.error("reconciliation failed unexpectedly", e);
            }
            problems.add(e.toString());
            isBusy = false;
        }
        report(problems, isServed, hang, now);
        return isBusy ? BUSY_INTERVAL : PASS_INTERVAL;
    }

    /**
     * Reports the servers that are down to the desired state. {@link SlotHistory} has removed the results of a slot's
     * former instances from the snapshot.
     */
    private void forgetDeadInstances(Worker worker) {
        Structure loaded = reload.structureOf(worker);
        for (ServiceConfig service : loaded == null ? running : loaded.services()) {
            for (Slot slot : worker.allServers().getOrDefault(service.key(), List.of())) {
                if (slot.isInService()
                        && slot.health() == Health.FAILED
                        && slot.isManaged()
                        && desired.recordDown(service, slot.endpoint())) {
                    if (changeLog.tryAcquire(service.key() + " " + slot.endpoint())) {
                        log.info(
                                "forgot kept instance that HAProxy has down: service={} address={}",
                                service.key(),
                                slot.endpoint());
                    }
                    // Until the state is saved, a crash would bring the instance back.
                    monitor.wake();
                }
            }
        }
    }

    /** Forces a reload if the worker may have loaded other certificates or another file than those on disk. */
    private void reloadIfFilesChanged(Session session, Worker worker, long now) throws IOException {
        Structure loaded = reload.running();
        if (loaded == null || loaded.version() != worker.version() || reload.isLoading()) {
            certificateScan = null;
            return;
        }
        if (writer.takeRevertedChange()) {
            forceReload("haproxy.cfg was changed manually");
        }
        if (certificateScan == null && now - certificatesDueAt >= 0) {
            var text = new StringBuilder(configs.current().otherFiles()).append(loaded.text());
            loaded.backends().values().forEach(backend -> text.append(backend.options()));
            var scan = Certificates.scanForChanges(text.toString(), session, clock.now());
            certificateScan = submit(certificateScanner, scan);
        } else if (certificateScan != null && certificateScan.isDone()) {
            if (certificateScan.resultNow()) {
                forceReload("certificate file changed");
            }
            certificateScan = null;
            certificatesDueAt = now + CERTIFICATE_CHECK_INTERVAL.toNanos();
        }
    }

    /** Runs a task on another loop, unless it is canceled first. Its result causes a pass. */
    private <T> CompletableFuture<T> submit(Loop background, Supplier<T> task) {
        var result = new CompletableFuture<T>();
        background.start();
        background.execute(() -> {
            if (!result.isCancelled() && result.complete(task.get())) {
                loop.wake();
            }
        });
        return result;
    }

    /** Applies a plan, and returns whether the next pass should follow soon. */
    private boolean apply(Plan plan, Observation seen, @Nullable Session session, List<String> problems, long now)
            throws IOException {
        problems.addAll(plan.problems());
        ReloadState before = reload;
        reload = plan.reload();
        edit = plan.edit();
        ConfigWriter.Contents files = plan.files();
        if (files != null) {
            writer.write(files);
        } else if (before.onDisk() != null && reload.onDisk() == null) {
            writer.restoreBackup();
        }
        advanceReload(plan, before);
        // Saved before the request, an edit that was never tried would count as failed after a crash.
        saveTriedEdit(problems);
        Structure loaded = reload.running();
        if (loaded != null && (before.running() == null || !loaded.hasSameSource(before.running()))) {
            log.info("accepted configuration: config_version={}", loaded.version());
            loop.wake();
        }
        Worker worker = seen.worker();
        if (session == null || worker == null) {
            ConfigWriter.Written written = seen.written();
            boolean hasFiles = files == null
                    || written.failure() != null
                    || (written.layout() != null
                            && written.version() == files.structure().version());
            if (hasFiles && reload.isIdle()) {
                haproxy.startIfSupervised();
            }
            return true;
        }
        List<SlotChange> changes = plan.changes();
        if (changes.isEmpty()) {
            reloadDueAt.clear();
        }
        boolean hasChanged = send(plan, session, changes, problems, now);
        MasterCli master = haproxy.master();
        if (send(plan, session, WriterHandover.advance(plan.safeHandovers(), session, master), problems, now)) {
            // Until the next pass lists the new writer in the file, a reload would lose it.
            loop.wake();
        }
        plan.slotPlans().forEach(history::recordAdmissions);
        if (plan.reloadReason() != null) {
            forceReload(plan.reloadReason());
        }
        if (master != null && seen.processes() != null && loaded != null && !reload.isLoading()) {
            oldWorkers.closeDueConnections(master, seen.processes(), worker, loaded, plan.services(), now);
            if (oldWorkers.hasReadOldWorkers() && !seen.processes().isReplacing(worker.pid())) {
                recordApplied(plan, worker, loaded, oldWorkers.addressesInUse(seen.processes(), worker), now);
            }
        } else if (master == null && loaded != null) {
            recordApplied(plan, worker, loaded, Map.of(), now);
        }
        // Save the result of a first check promptly, because a reload would discard it.
        boolean awaitsCheck =
                worker.servers().values().stream().flatMap(List::stream).anyMatch(Slot::isAwaitingCheck);
        return hasChanged
                || awaitsCheck
                || !reload.isIdle()
                || !plan.handovers().isEmpty();
    }

    private void recordApplied(
            Plan plan, Worker worker, Structure loaded, Map<String, Set<Endpoint>> usedByOldWorkers, long now) {
        ConfigRenderer renderer = configs.current();
        // Only the master knows whether there are old workers. Without it, an instance is busy for its whole drain.
        boolean hasMaster = plan.seen().hasMaster();
        applied = new AppliedState(
                        worker,
                        plan.reservePlans(),
                        usedByOldWorkers,
                        backend -> !hasMaster || renderer.usesDrainingServers(backend))
                .of(plan.services());
        Set<String> inUse = new HashSet<>(usedByOldWorkers.keySet());
        loaded.services().forEach(service -> inUse.add(service.key()));
        if (!hasMaster) {
            transitional.keepForDrain(configsOf(plan), now);
            transitional.keepForDrain(loaded.services(), now);
        }
        transitional.retain(configsOf(plan), applied, inUse, now);
    }

    private static List<ServiceConfig> configsOf(Plan plan) {
        return plan.services().stream().map(View::service).toList();
    }

    private void saveTriedEdit(List<String> problems) {
        String tried = edit.triedEdit();
        try {
            if (tried == null && savedTriedEdit != null) {
                Files.deleteIfExists(triedEditFile);
            } else if (tried != null && !tried.equals(savedTriedEdit)) {
                StoredJson.write(triedEditFile, tried);
            }
            savedTriedEdit = tried;
        } catch (IOException e) {
            problems.add(DurableFiles.explain(e));
        }
    }

    private void advanceReload(Plan plan, ReloadState before) {
        long version = reload.onDisk() == null ? 0 : reload.onDisk().version();
        if (reload.action() == ReloadState.Action.VALIDATE) {
            ControllerConfig config = configs.current().config();
            validation.cancel(false);
            validation = submit(validator, () -> Validation.of(config, plan.target()));
        } else if (reload.reloads() != before.reloads()) {
            log.info("reloaded HAProxy: config_version={}", version);
        }
        if (before.isLoading() && edit.isRefused()) {
            // The operator may restart HAProxy as soon as the verdict is out.
            writer.flush();
        }
        if (!reload.isUnconfirmed()) {
            confirmation.countDown();
        } else if (confirmation.getCount() == 0) {
            confirmation = new CountDownLatch(1);
        }
        if (reload.action() == ReloadState.Action.RELOAD) {
            String event = before.isLoading() ? "HAProxy reload did not take effect, retrying" : "reloading HAProxy";
            log.info("{}: config_version={}", event, version);
            // The new worker would undo any server change that is not in the file yet.
            writer.flush();
            monitor.expectReload();
            haproxy.reload();
        }
    }

    /** Sends changes to HAProxy, and returns whether any succeeded. */
    private boolean send(Plan plan, Session session, List<SlotChange> changes, List<String> problems, long now)
            throws IOException {
        long countBefore = changeCount;
        for (SlotChange change : changes) {
            String error = change.apply(session);
            if (error == null) {
                changeCount++;
                if (changeLog.tryAcquire(change.description())) {
                    log.info("{}", change.description());
                }
                continue;
            }
            problems.add(error);
            long delay = ERROR_RELOAD_DELAY.toNanos();
            long dueAt = reloadDueAt.computeIfAbsent(error, _ -> plan.hasStarvedServer() ? now : now + delay);
            if (now - dueAt >= 0 && reload.isIdle() && reload.rejection() == null) {
                reloadDueAt.put(error, now + ERROR_RELOAD_INTERVAL.toNanos());
                forceReload(error);
            }
        }
        return changeCount != countBefore;
    }

    private void forceReload(String reason) {
        if (!reload.isReloadForced() && reload.running() != null) {
            log.info("scheduled HAProxy reload: reason=\"{}\"", reason);
            reload = reload.forcingReload();
        }
    }

    /** Ends a pass. {@code hang} is why a running HAProxy could not be queried, or null. */
    private void report(List<String> problems, boolean isServed, @Nullable String hang, long now) {
        String diskProblem = writer.written().failure();
        String masterProblem = haproxy.masterProblem(reload.isLoading(), now);
        Stream.of(diskProblem, masterProblem).filter(Objects::nonNull).forEach(problems::add);
        String unresponsive = hang != null || reload.isIdle() ? hang : masterProblem;
        String obstacle = diskProblem != null ? diskProblem : unresponsive;
        edit = edit.settle(isServed, obstacle);
        // The status shows only the first problem, and a failed reload can be the cause of the others.
        problems.addAll(0, edit.problems(reload));
        String outage = haproxy.outage(now);
        Structure loaded = reload.running();
        Structure target = lastPlan == null ? null : lastPlan.target();
        boolean needsOperator = obstacle == null && reload.isIdle() && !haproxy.isStarting();
        monitor.update(new PassResult(
                configs.current(),
                target == null ? 0 : (loaded == null || loaded.hasSameSource(target) ? target : loaded).version(),
                lastPlan == null ? List.of() : lastPlan.services(),
                applied,
                lastPlan == null
                        ? List.of()
                        : transitional.update(
                                configsOf(lastPlan), lastPlan.target().services()),
                lastPlan == null ? null : lastPlan.seen().worker(),
                lastPlan != null && lastPlan.isConverged() && !reload.isLoading() && problems.isEmpty(),
                reload.reloads(),
                reload.isLoading(),
                changeCount,
                outage,
                problems,
                edit.limitProblem(),
                edit.verdict(ProcessHandle.current().pid(), reload, needsOperator ? outage : obstacle)));
    }

    /** Waits for a reload in progress, whose file HAProxy may be unable to start with. Then stops the passes. */
    @Override
    public void close() {
        try {
            var _ = confirmation.await(STOP_TIMEOUT.toNanos(), TimeUnit.NANOSECONDS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        loop.close();
        validator.close();
        certificateScanner.close();
        writer.close();
        monitor.close();
    }
}
