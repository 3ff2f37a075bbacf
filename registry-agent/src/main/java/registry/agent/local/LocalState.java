package registry.agent.local;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.CountDownLatch;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.agent.check.CheckDefinition;
import registry.agent.check.CheckKind;
import registry.agent.check.CheckResult;
import registry.agent.check.CheckScheduler;
import registry.agent.check.Timers;
import registry.agent.config.AgentConfig;
import registry.agent.config.AgentConfig.Definitions;
import registry.agent.config.DefinitionValidator;
import registry.agent.config.ServiceDefinition;
import registry.api.AgentService;
import registry.api.ApiException;
import registry.api.HealthCheck;
import registry.api.Node;
import registry.common.os.HeapMonitor;
import registry.rpc.ServerClient;

/**
 * The services and checks of this node with their results, stored in RocksDB. Safe for any thread:
 * {@link LocalTables} has the tables, {@link LocalChecks} carries out each change of them, and
 * {@link CatalogSync} takes it to the catalogue.
 */
public final class LocalState implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(LocalState.class);
    private static final Duration STOP_LIMIT = Duration.ofSeconds(2);
    private static final Duration REAP_INTERVAL = Duration.ofSeconds(30);
    private static final Duration MIN_REAP_AFTER = Duration.ofMinutes(1);

    /**
     * Where a definition came from: a file's wins over the API's of the same id, and is forgotten
     * when the file forgets it.
     */
    public enum Source {
        FILE,
        API
    }

    private final AgentConfig config;
    private final LocalStore store;
    private final ServerClient serverClient;
    private final Timers timers;
    private final LocalTables localTables;
    private final CheckScheduler scheduler;
    private final CatalogSync catalogSync;
    private final LocalChecks localChecks;
    private final DefinitionLoader loader;

    /** Opens when all stored services and checks are loaded; earlier calls wait. */
    private final CountDownLatch loaded = new CountDownLatch(1);

    private volatile boolean closed;

    /**
     * @param node as {@link AgentConfig#catalogNode}
     * @param store outlives this; so do {@code serverClient} and {@code timers}
     * @param serviceToken secret for services without a token; empty for that of the agent
     */
    public LocalState(
            AgentConfig config,
            Node node,
            LocalStore store,
            ServerClient serverClient,
            Function<Source, String> serviceToken,
            Timers timers,
            RandomGenerator random) {
        this.config = config;
        this.store = store;
        this.serverClient = serverClient;
        this.timers = timers;
        this.localTables = new LocalTables(node, serviceToken);
        this.scheduler =
                new CheckScheduler(
                        CheckKind.ALL,
                        random,
                        config.checks().outputMaxSize(),
                        config.checks().tls());
        this.catalogSync = new CatalogSync(localTables, serverClient, random);
        this.localChecks =
                new LocalChecks(
                        config.node().name(),
                        config.checks(),
                        localTables,
                        store,
                        scheduler,
                        serverClient,
                        catalogSync,
                        timers,
                        random);
        this.loader =
                new DefinitionLoader(config.checks(), localTables, store, localChecks, timers);
    }

    /** The listener gets why the servers refuse what, by the ID of the service, "" for the node. */
    public void onRefusals(Consumer<Map<String, String>> listener) {
        catalogSync.onRefusals(listener);
    }

    /** Limits the output of alias checks registered through the API. Call before {@link #start}. */
    public void restrictAliases(AliasPermissions permissions) {
        localChecks.restrictAliases(permissions);
    }

    /** {@link #load Loads}, then keeps the catalogue equal to what is here. Called once. */
    public void start(Definitions files) {
        load(files);
        startSync();
    }

    /** Starts anti-entropy and the deregistration of critical services. Called once. */
    public void startSync() {
        reapLater();
        catalogSync.start(localChecks::restoreFailures);
    }

    /** Looks for services to deregister now and then, from an interval on. */
    private void reapLater() {
        timers.after(
                REAP_INTERVAL,
                () -> {
                    Thread.ofVirtual().name("reaper").start(this::reap);
                    reapLater();
                });
    }

    /** Deregisters services that were critical for {@code deregister_critical_service_after}. */
    private void reap() {
        for (LocalCheck check : localTables.allChecks()) {
            String service = check.definition.serviceId();
            Duration after = check.definition.deregisterCriticalServiceAfter();
            if (after == null || !after.isPositive() || service.isEmpty()) {
                continue;
            }
            Duration limit = after.compareTo(MIN_REAP_AFTER) < 0 ? MIN_REAP_AFTER : after;
            if (localTables.with(() -> check.criticalNanos(timers.nanos())) > limit.toNanos()
                    && removeService(service)) {
                log.info(
                        "deregistered service with critical health: service={} check={} after={}",
                        service,
                        check.id(),
                        limit);
            }
        }
    }

    /**
     * Takes up what files define and what the API registered before the last stop, with the results
     * they had, and starts the checks. All other methods wait for it.
     *
     * @throws ApiException REFUSED when a definition of a file is not possible here
     */
    public void load(Definitions files) {
        loader.load(files);
        loaded.countDown();
        localChecks.followAliases();
    }

    /**
     * Applies the definitions of files. An unchanged definition is not touched and keeps its state.
     * Nothing changes when this throws.
     *
     * @throws ApiException REFUSED when a definition is not allowed here
     */
    public void reload(Definitions files) {
        awaitLoaded();
        loader.reload(files);
        catalogSync.sendSoon();
    }

    public void updateNode(Node node) {
        localTables.node(node);
        catalogSync.sendSoon();
    }

    /** Applies from the next result on; stored output stays. */
    public void discardCheckOutput(boolean discard) {
        localChecks.discardOutput(discard);
    }

    public SortedMap<String, AgentService> services() {
        awaitLoaded();
        return localTables.services();
    }

    public Optional<AgentService> service(String id) {
        awaitLoaded();
        return Optional.ofNullable(localTables.service(id));
    }

    public Optional<String> serviceName(String id) {
        awaitLoaded();
        return Optional.ofNullable(localTables.serviceEntry(id))
                .map(service -> service.definition.name());
    }

    /** Calls back on the thread that made a change, until what is answered is run. */
    public Runnable watchServices(Runnable changed) {
        return localTables.watch(changed);
    }

    /** All checks by id, as the catalogue shows them; indexes 0. */
    public SortedMap<String, HealthCheck> checks() {
        awaitLoaded();
        return localTables.checks();
    }

    /** The checks that count for a service: those of the node first, then its own. */
    public List<HealthCheck> checksOf(String serviceId) {
        awaitLoaded();
        return localTables.checksOf(serviceId);
    }

    /**
     * Adds or replaces a service with its checks, durably, then pushes it to the catalogue before
     * it returns (a failed push is only logged: anti-entropy repeats it).
     *
     * @param replaceExistingChecks removes checks of the service that the definition does not list
     * @throws ApiException REFUSED when it has a script check, and the API may not register one
     */
    public void addService(ServiceDefinition definition, boolean replaceExistingChecks) {
        awaitLoaded();
        List<CheckDefinition> checks = CheckIds.ofService(definition);
        loader.admit(definition, checks, Source.API);
        requireHeap();
        if (!replaceExistingChecks) {
            requireRoom(definition.id(), checks);
        }
        change(
                definition.id(),
                () ->
                        localTables.putService(
                                definition, checks, Source.API, replaceExistingChecks, false),
                changes -> changes.putService(definition));
    }

    /** Removes a service and its checks; false when there is none. */
    public boolean removeService(String id) {
        awaitLoaded();
        return change(
                id, () -> localTables.removeService(id), changes -> changes.deleteService(id));
    }

    /**
     * @throws ApiException NOT_FOUND {@code ServiceID "x" does not exist}; REFUSED a script check
     *     that is not allowed
     */
    public void addCheck(CheckDefinition definition) {
        awaitLoaded();
        CheckDefinition check = CheckIds.named(definition);
        loader.admit(check, Source.API);
        if (!HealthCheck.isMaintenance(check.id())) {
            requireHeap();
        }
        String service = check.serviceId();
        requireRoom(service, List.of(check));
        if (!change(service, () -> localTables.putCheck(check, Source.API, false), changes -> {})) {
            throw ApiException.notFound("ServiceID \"" + service + "\" does not exist");
        }
    }

    /** Rejects a registration while seven eighths of the heap are in use. */
    private static void requireHeap() {
        HeapMonitor heap = HeapMonitor.ofProcess();
        if (heap.checkExceeds(heap.max() / 8 * 7)) {
            throw ApiException.refused(
                    "the agent's heap is too full for more services or checks: deregister some, or set %s",
                    HeapMonitor.setting(2 * heap.max()));
        }
    }

    /** What a service has already stays. */
    private void requireRoom(String serviceId, List<CheckDefinition> more) {
        LocalService service = localTables.serviceEntry(serviceId);
        long added =
                more.stream()
                        .filter(check -> !HealthCheck.isMaintenance(check.id()))
                        .map(check -> localTables.checksDefinedAs(check.id()).stream())
                        .filter(known -> known.noneMatch(check -> check.isOf(serviceId)))
                        .count();
        if (service != null
                && added > 0
                && service.checkIds.size() + added > DefinitionValidator.MAX_CHECKS) {
            throw ApiException.badRequest(DefinitionValidator.TOO_MANY_CHECKS);
        }
    }

    /** The checks that an id stands for, in any case: more than one if services define the same. */
    public List<HealthCheck> checksNamed(String checkId) {
        awaitLoaded();
        return localTables.checksNamed(checkId);
    }

    public boolean hasCheck(String checkId) {
        awaitLoaded();
        return !localTables.checksDefinedAs(checkId).isEmpty();
    }

    /** Runs a check now instead of after its interval; false when it has none. */
    public boolean runCheck(String checkId) {
        awaitLoaded();
        LocalCheck check = localTables.checkEntry(checkId);
        CheckScheduler.Job job = check == null ? null : localTables.with(() -> check.job);
        return job != null && job.runNow();
    }

    /** Removes a check; false when there is none. */
    public boolean removeCheck(String checkId) {
        awaitLoaded();
        List<LocalCheck> found = localTables.checksDefinedAs(checkId);
        if (found.isEmpty()) {
            return false;
        }
        CheckDefinition check = found.getFirst().definition;
        return change(check.serviceId(), () -> localTables.removeCheck(check.id()), changes -> {});
    }

    /**
     * Changes something of a service, or of the node if its id is empty; durable and, if servers
     * take it, in the catalogue when this returns. False if there was nothing to change.
     */
    private boolean change(
            String serviceId,
            Supplier<LocalTables.@Nullable ChangeSet> change,
            Consumer<LocalStore.Changes> more) {
        CompletionStage<Long> submitted = localChecks.change(change, more);
        if (submitted == null) {
            return false;
        }
        if (!config.node().server()) {
            // Sync in parallel with the RPC. On a server, syncing the Raft log also syncs this
            // write.
            CompletableFuture.runAsync(() -> store.sync(submitted), Thread::startVirtualThread);
        }
        catalogSync.sendNow(LocalTables.group(serviceId));
        store.sync(submitted);
        return true;
    }

    /**
     * Reports a TTL check. Output beyond the check's limit is cut. A new state is in the catalogue
     * when this returns, unless no server leads.
     *
     * @param status passing, warning or critical
     * @throws ApiException REFUSED {@code CheckID "x" does not have associated TTL}
     */
    public void updateTtl(String checkId, String status, String output) {
        awaitLoaded();
        List<LocalCheck> checks = ttlChecks(checkId);
        if (checks.isEmpty()) {
            throw ApiException.refused("CheckID \"" + checkId + "\" does not have associated TTL");
        }
        boolean anyChanged = false;
        for (LocalCheck check : checks) {
            boolean changed = localChecks.updateTtl(check, new CheckResult(status, output));
            anyChanged |= changed;
            if (changed && !serverClient.leader().isEmpty()) {
                catalogSync.sendNow(check.group());
            }
        }
        if (anyChanged) {
            // An acknowledged update should survive kill -9, but a hung disk must not block the
            // application's next update.
            store.flushUnlessStalled();
        }
    }

    /** When two services have given a check the same ID, a report may mean either. */
    private List<LocalCheck> ttlChecks(String checkId) {
        return localTables.checksDefinedAs(checkId).stream().filter(LocalCheck::isTtl).toList();
    }

    /**
     * No call may see or change half-loaded definitions: a registration would be taken for one from
     * a file.
     */
    private void awaitLoaded() {
        try {
            loaded.await();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        if (closed) {
            throw new ApiException(ApiException.Kind.INTERNAL, "the agent is stopping");
        }
    }

    /** Stops registering anything in the catalogue: this node is about to be removed from it. */
    public void stopSync() throws InterruptedException {
        catalogSync.close();
    }

    /** Ends checks and anti-entropy; the catalogue keeps what it has. */
    @Override
    public void close() throws InterruptedException {
        closed = true;
        loaded.countDown();
        localChecks.close();
        catalogSync.close();
        scheduler.awaitStopped(STOP_LIMIT);
        store.flush();
    }
}
