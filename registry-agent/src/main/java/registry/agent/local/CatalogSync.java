package registry.agent.local;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.ApiException;
import registry.api.CatalogDeregistration;
import registry.api.CatalogRegistration;
import registry.api.HealthCheck;
import registry.api.Node;
import registry.api.NodeService;
import registry.api.json.Json;
import registry.common.limit.LogRateLimiter;
import registry.rpc.ApiResponse;
import registry.rpc.RpcRoute;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.rpc.TokenContext;
import registry.server.catalog.CatalogEndpoint;
import registry.server.health.HealthEndpoint;

/**
 * The anti-entropy process, which keeps this node's catalog entries equal to the local state.
 *
 * <p>The unit of synchronization is a <em>group</em>: a service with its checks, or the node-level
 * checks (see {@link LocalTables}). For each group, this class remembers the state that the servers
 * last acknowledged, and sends only the difference from the desired local state. One background
 * thread runs the following steps:
 *
 * <ol>
 *   <li><b>Full sync.</b> Read this node's services and checks from the catalog and record them as
 *       acknowledged. Then push every group that exists locally or in the catalog, which also
 *       deregisters entries that the agent does not know. A full sync runs at startup and then
 *       every four minutes plus up to one minute of jitter. While the node is missing from the
 *       catalog, a full sync runs every second.
 *   <li><b>Watch.</b> Start blocking queries on the node's services and checks. If either query
 *       returns, schedule a full sync after a debounce delay, so that external changes to the
 *       catalog are reverted within seconds.
 *   <li><b>Partial sync.</b> Until the next full sync is due, push the groups that change locally,
 *       without reading the catalog.
 *   <li><b>Retry.</b> After a transient failure, such as a missing leader, wait one second and
 *       return to step 1. If the servers reject a group, for example because of ACLs, report the
 *       reason to the rejection listener, continue with the other groups, and return to step 1
 *       within 30 seconds.
 * </ol>
 *
 * <p>A change made through the HTTP API is pushed on the request thread by {@link #syncNow}, so
 * that it is normally in the catalog when the request returns.
 *
 * <p>This class is thread-safe. A per-group lock serializes the pushes of each group.
 */
final class CatalogSync implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(CatalogSync.class);

    /** The minimum interval between periodic full syncs. Jitter is added to spread the load. */
    private static final Duration FULL_SYNC_INTERVAL = Duration.ofMinutes(4);

    private static final Duration FULL_SYNC_JITTER = Duration.ofMinutes(1);

    /**
     * The delay before the next full sync if a sync has failed or the node is missing from the
     * catalog. No backoff is needed, because the RPC client already retries for several seconds. If
     * the servers reject a registration, {@link #REJECTED_RETRY_DELAY} applies instead.
     */
    private static final Duration RETRY_DELAY = Duration.ofSeconds(1);

    private static final Duration REJECTED_RETRY_DELAY = Duration.ofSeconds(30);

    /**
     * The maximum random delay before a full sync after a catalog watch fails. It prevents a
     * thundering herd when many agents lose the servers at the same time.
     */
    private static final Duration WATCH_FAILURE_JITTER = Duration.ofSeconds(5);

    /**
     * The debounce delay between a catalog change and the full sync that it triggers. While this
     * agent keeps pushing changes, the delay is extended, up to {@code MAX_DEBOUNCE_DELAY}.
     */
    private static final Duration DEBOUNCE_DELAY = Duration.ofSeconds(1);

    private static final Duration MAX_DEBOUNCE_DELAY = Duration.ofSeconds(5);

    /**
     * The maximum number of groups that a sync pushes concurrently. A group is one service with its
     * checks, or all node-level checks. Concurrent pushes can share an fsync of the Raft log.
     */
    private static final int MAX_CONCURRENT_PUSHES = 16;

    /**
     * The maximum number of times that one call to {@code push} sends a group (a service with its
     * checks, or the node-level checks). A group is sent again if it changes during the push.
     * Reaching the limit loses no change, because every change schedules another push.
     */
    private static final int MAX_PUSH_ROUNDS = 4;

    /**
     * The maximum number of checks in one registration request. A node can have any number of
     * checks, but the request size is limited.
     */
    private static final int MAX_CHECKS_PER_REQUEST = 256;

    private final LocalTables localTables;
    private final ServerClient serverClient;
    private final RandomGenerator random;
    private final Thread thread = Thread.ofVirtual().name("anti-entropy").unstarted(this::loop);
    private final LogRateLimiter warningLimiter = new LogRateLimiter(Duration.ofSeconds(10));

    /**
     * The locks that prevent concurrent pushes of the same group to the catalog. A group is either
     * one service with its checks, or all node-level checks.
     */
    private final StripedLocks pushLocks = new StripedLocks();

    /**
     * The state of each group as the servers last acknowledged it. A group is a service with its
     * checks, or the node-level checks. Until the first full sync, the map contains only the groups
     * in which a service or check has been registered or deregistered since startup.
     */
    private final Map<String, SyncEntry> acknowledged = new ConcurrentHashMap<>();

    /**
     * The rejection reason for each group that the servers currently reject. A group is either a
     * service with its checks, or all node-level checks.
     */
    private final Map<String, String> rejections = new ConcurrentHashMap<>();

    private volatile Consumer<Map<String, String>> rejectionListener = all -> {};

    private volatile @Nullable Node acknowledgedNode;
    private volatile long lastPushNanos = System.nanoTime();
    private volatile long nextFullSyncNanos;
    private volatile boolean closed;

    @GuardedBy("this")
    private final Set<String> changed = new LinkedHashSet<>();

    @GuardedBy("this")
    private boolean fullSyncRequested = true;

    // After start(), only the anti-entropy thread uses the following fields.
    private final List<Thread> watches = new ArrayList<>();
    private @Nullable Consumer<List<HealthCheck>> beforeFirstSync;

    CatalogSync(LocalTables localTables, ServerClient serverClient, RandomGenerator random) {
        this.localTables = localTables;
        this.serverClient = serverClient;
        this.random = random;
    }

    void onRejections(Consumer<Map<String, String>> listener) {
        rejectionListener = listener;
    }

    /**
     * Starts the anti-entropy thread.
     *
     * @param beforeFirstSync called once with this node's checks as they appear in the catalog,
     *     before the first full sync overwrites them
     */
    void start(Consumer<List<HealthCheck>> beforeFirstSync) {
        this.beforeFirstSync = beforeFirstSync;
        thread.start();
    }

    /**
     * Schedules a push of one group's local changes to the catalog. Does not block.
     *
     * @param group the lowercase service ID, or {@code LocalTables.NODE} for the node-level checks
     */
    synchronized void scheduleSync(String group) {
        changed.add(group);
        notifyAll();
    }

    /**
     * Schedules a partial sync of the node and of all known services and checks. Does not block.
     */
    synchronized void scheduleSync() {
        changed.add(LocalTables.NODE);
        changed.addAll(acknowledged.keySet());
        notifyAll();
    }

    private synchronized void requestFullSync() {
        fullSyncRequested = true;
        notifyAll();
    }

    /**
     * Marks the given services and checks as out of sync. The next push of their group then sends
     * them even if they equal the last acknowledged state. This is necessary because another client
     * may have changed them in the catalog since they were acknowledged.
     */
    void invalidate(Map<String, SyncEntry> touched) {
        touched.forEach(
                (group, changed) -> acknowledged.merge(group, changed.unknown(), SyncEntry::merge));
    }

    /**
     * Pushes the changes of a group and blocks until the servers respond. A failure is not thrown;
     * the background thread retries the push.
     */
    void syncNow(String group) {
        try {
            // This method runs on the thread of an HTTP request. Clear that request's token, so
            // that the push uses the same tokens as a push from the background thread.
            TokenContext.as(
                    "",
                    () -> {
                        push(group);
                        return group;
                    });
        } catch (ApiException e) {
            reportFailure(e);
            log.debug(
                    "anti-entropy full sync requested after failed push: service=\"{}\" error=\"{}\"",
                    group,
                    e.text());
            requestFullSync();
        }
    }

    private void loop() {
        log.debug("anti-entropy started");
        try {
            while (!closed) {
                Collection<String> groups = awaitChanges();
                try {
                    boolean fullSync = groups.isEmpty();
                    String type = fullSync ? "full" : "partial";
                    log.debug("anti-entropy sync started: type={}", type);
                    pushAll(fullSync ? beginFullSync() : groups, this::push);
                    log.debug("anti-entropy sync completed: type={}", type);
                } catch (RuntimeException e) {
                    if (closed) {
                        // The pushes failed because close() interrupted them.
                        return;
                    }
                    reportFailure(e);
                    log.debug(
                            "anti-entropy waiting to retry: delay_ms={} error=\"{}\"",
                            RETRY_DELAY.toMillis(),
                            e.getMessage());
                    Thread.sleep(RETRY_DELAY);
                    requestFullSync();
                }
            }
        } catch (InterruptedException e) {
            // close() interrupts this thread to stop it.
        } finally {
            watches.forEach(Thread::interrupt);
            log.debug("anti-entropy stopped");
        }
    }

    private void reportFailure(RuntimeException e) {
        if (e instanceof ApiException apiError && apiError.kind() == ApiException.Kind.FORBIDDEN) {
            recordRejection(LocalTables.NODE, apiError);
        }
        if (!(e instanceof ApiException apiError)) {
            log.error("anti-entropy sync failed unexpectedly", e);
        } else if (apiError.kind() != ApiException.Kind.NO_LEADER
                && warningLimiter.allows(apiError.text())) {
            log.warn(
                    apiError.kind() == ApiException.Kind.FORBIDDEN
                            ? "anti-entropy sync denied by ACLs; set acl.tokens.agent "
                                    + "to a valid token with a node identity for this "
                                    + "node: error=\"{}\""
                            : "anti-entropy sync failed, will retry: error=\"{}\"",
                    apiError.text());
        }
    }

    /**
     * Blocks until a group has changed or a full sync is due. Returns the changed groups, or an
     * empty list if a full sync is due.
     */
    private synchronized Collection<String> awaitChanges() throws InterruptedException {
        long remainingMillis = millisUntilFullSync();
        while (changed.isEmpty() && remainingMillis > 0) {
            wait(remainingMillis);
            remainingMillis = millisUntilFullSync();
        }
        List<String> groups = remainingMillis > 0 ? List.copyOf(changed) : List.of();
        changed.clear();
        fullSyncRequested = false;
        return groups;
    }

    @GuardedBy("this")
    private long millisUntilFullSync() {
        return fullSyncRequested ? 0 : (nextFullSyncNanos - System.nanoTime()) / 1_000_000;
    }

    /**
     * The response of {@code /v1/catalog/node-services}. Both fields are null for an unknown node.
     */
    record NodeView(@Nullable Node node, @Nullable List<NodeService> services) {}

    /**
     * Starts a full sync by reading the catalog, and returns the groups to push. A group is a
     * service with its checks, or the node-level checks. If this node's catalog entries are too
     * large to read in one response, this method returns all known groups, so that local changes
     * are still pushed.
     */
    private Collection<String> beginFullSync() throws InterruptedException {
        try {
            return readCatalog();
        } catch (ApiException e) {
            if (e.kind() != ApiException.Kind.TOO_LARGE) {
                throw e;
            }
            reportFailure(e);
            nextFullSyncNanos = System.nanoTime() + REJECTED_RETRY_DELAY.toNanos();
            localTables.groups().forEach(group -> acknowledged.putIfAbsent(group, SyncEntry.EMPTY));
            return List.copyOf(acknowledged.keySet());
        }
    }

    /**
     * Reads this node's catalog entries and schedules the next full sync. Stops the previous
     * watches, and starts new ones if the node is in the catalog.
     *
     * @return all groups that exist locally or in the catalog, or were previously acknowledged
     */
    private Collection<String> readCatalog() throws InterruptedException {
        watches.forEach(Thread::interrupt);
        watches.clear();
        Map<String, SyncEntry> before = Map.copyOf(acknowledged);
        ApiResponse services = read(CatalogEndpoint.NODE_SERVICES, 0);
        ApiResponse checks = read(HealthEndpoint.NODE, 0);
        var view = Json.read(services.body(), NodeView.class);
        acknowledgedNode = view.node() == null ? null : view.node().withIndexes(0, 0);
        HealthCheck[] catalogChecks = Json.read(checks.body(), HealthCheck[].class);
        if (beforeFirstSync != null) {
            beforeFirstSync.accept(List.of(catalogChecks));
            beforeFirstSync = null;
        }
        Map<String, SyncEntry> remote =
                SyncEntry.byGroup(
                        view.services() == null ? List.of() : view.services(), catalogChecks);
        if (!localTables.hasGroup(LocalTables.SERVICE_CONSUL)) {
            // The leader registers the "consul" service for each server, so do not deregister it.
            remote.remove(LocalTables.SERVICE_CONSUL);
        }
        Set<String> groups = localTables.groups();
        groups.addAll(remote.keySet());
        groups.addAll(before.keySet());
        for (String group : groups) {
            recordCatalogState(group, before.get(group), remote.get(group));
        }
        if (view.node() == null) {
            // The node is not in the catalog, so poll instead of starting watches. A blocking
            // query for an unknown node returns whenever any node registers, which happens often
            // when many nodes start at the same time.
            nextFullSyncNanos = System.nanoTime() + RETRY_DELAY.toNanos();
            log.debug("node not found in catalog, will retry anti-entropy sync");
            return groups;
        }
        nextFullSyncNanos =
                System.nanoTime()
                        + FULL_SYNC_INTERVAL.toNanos()
                        + random.nextLong(FULL_SYNC_JITTER.toNanos());
        watch(CatalogEndpoint.NODE_SERVICES, services.index());
        watch(HealthEndpoint.NODE, checks.index());
        log.debug(
                "anti-entropy watching catalog: services_index={} checks_index={}",
                services.index(),
                checks.index());
        return groups;
    }

    private ApiResponse read(RpcRoute route, long index) throws InterruptedException {
        return serverClient.call(
                ServerRequest.of(route, localTables.node().node())
                        .waiting(index, FULL_SYNC_INTERVAL.plus(FULL_SYNC_JITTER)));
    }

    /**
     * Records the state that a full sync has read from the catalog as the acknowledged state of a
     * group. Does nothing if the group was pushed or invalidated after the full sync began, because
     * the state that was read may then be stale.
     */
    private void recordCatalogState(
            String group, @Nullable SyncEntry before, @Nullable SyncEntry remote) {
        synchronized (localTables) {
            if (acknowledged.get(group) != before) {
                return;
            }
            if (remote != null) {
                localTables.mergeFromCatalog(group, before, remote);
            }
            SyncEntry next =
                    remote == null && localTables.hasGroup(group) ? SyncEntry.EMPTY : remote;
            // Compare again, because a push does not hold the lock when it records its result.
            acknowledged.compute(group, (_, current) -> current == before ? next : current);
        }
    }

    /**
     * Starts a background blocking query on this node's catalog entries. A full sync is requested
     * when the entries change, and also when the query times out or fails.
     */
    private void watch(RpcRoute route, long index) {
        Runnable watch =
                () -> {
                    try {
                        awaitChange(route, index);
                        log.debug(
                                "anti-entropy full sync requested by catalog watch: index={}",
                                index);
                        requestFullSync();
                    } catch (InterruptedException e) {
                        // Either the agent is shutting down, or a full sync is replacing this
                        // watch.
                    }
                };
        watches.add(Thread.ofVirtual().name("anti-entropy-watch").start(watch));
    }

    /**
     * Runs a blocking query on this node's catalog entries, and then waits for the debounce delay.
     * If the query fails, waits for a random delay instead.
     */
    private void awaitChange(RpcRoute route, long index) throws InterruptedException {
        try {
            read(route, index);
        } catch (ApiException e) {
            if (!Thread.currentThread().isInterrupted()) {
                log.debug("anti-entropy catalog watch failed: error=\"{}\"", e.text());
            }
            Thread.sleep(random.nextLong(WATCH_FAILURE_JITTER.toMillis()));
            return;
        }
        long deadlineNanos = System.nanoTime() + MAX_DEBOUNCE_DELAY.toNanos();
        do {
            Thread.sleep(DEBOUNCE_DELAY);
        } while (System.nanoTime() - lastPushNanos < DEBOUNCE_DELAY.toNanos()
                && System.nanoTime() - deadlineNanos < 0);
    }

    /**
     * Pushes the groups concurrently and blocks until all pushes have completed. A group that the
     * servers reject is retried by the next full sync.
     *
     * @throws ApiException if a push fails with a transient error or an internal server error.
     *     After a transient error, the remaining groups are skipped. After an internal error, they
     *     are still pushed.
     */
    static void pushAll(Collection<String> groups, Consumer<String> push) {
        var failure = new AtomicReference<@Nullable ApiException>();
        var threadFactory = Thread.ofVirtual().name("anti-entropy-push-", 0).factory();
        try (var threads = Executors.newFixedThreadPool(MAX_CONCURRENT_PUSHES, threadFactory)) {
            for (String group : groups) {
                threads.execute(() -> {
                    try {
                        if (!stopsPushes(failure.get())) {
                            push.accept(group);
                        }
                    } catch (ApiException e) {
                        failure.updateAndGet(earlier -> stopsPushes(earlier) ? earlier : e);
                    }
                });
            }
        }
        ApiException error = failure.get();
        if (error != null) {
            throw error;
        }
    }

    /**
     * Returns whether a failed push should cause the remaining groups to be skipped. This is true
     * after a transient error, but not after an internal server error, which may affect only one
     * group.
     */
    private static boolean stopsPushes(@Nullable ApiException failure) {
        return failure != null && failure.kind() != ApiException.Kind.INTERNAL;
    }

    private boolean isOutOfSync(String group, SyncEntry desired) {
        SyncEntry current = acknowledged.get(group);
        return current != null && (!current.equals(desired) || isNodeOutOfSync(group));
    }

    private boolean isNodeOutOfSync(String group) {
        return group.equals(LocalTables.NODE) && isNodeOutOfSync();
    }

    private boolean isNodeOutOfSync() {
        return !localTables.node().equals(acknowledgedNode);
    }

    /**
     * Syncs one group to the catalog. A group is a service with its checks, or the node-level
     * checks. Only the differences from the last acknowledged state are sent.
     */
    private void push(String group) {
        try {
            synchronized (pushLocks.of(group)) {
                SyncEntry desired = localTables.desiredState(group);
                for (int round = 0;
                        round < MAX_PUSH_ROUNDS && !closed && isOutOfSync(group, desired);
                        round++) {
                    SyncEntry current = acknowledged.getOrDefault(group, SyncEntry.EMPTY);
                    deregister(current, desired);
                    register(group, current, desired);
                    acknowledged.put(group, desired);
                    lastPushNanos = System.nanoTime();
                    desired = localTables.desiredState(group);
                }
            }
            if (rejections.remove(group) != null) {
                log.debug("anti-entropy synced previously rejected service: service=\"{}\"", group);
                rejectionListener.accept(rejections);
            }
        } catch (ApiException e) {
            switch (e.kind()) {
                case OVERLOADED, NO_LEADER, TIMEOUT, UNKNOWN, RESULT_LOST, INTERNAL -> throw e;
                default -> recordRejection(group, e);
            }
        } catch (RuntimeException e) {
            log.error(
                    "unexpected error while syncing service to catalog: service=\"{}\"", group, e);
        }
    }

    private void recordRejection(String group, ApiException e) {
        String reason =
                e.kind() == ApiException.Kind.FORBIDDEN
                        ? "permission denied (for details, run \"registry acl denials\")"
                        : e.text();
        if (!reason.equals(rejections.put(group, reason))) {
            log.warn(
                    "catalog rejected a change, will retry: {} error=\"{}\"",
                    group.equals(LocalTables.NODE)
                            ? "node=\"" + localTables.node().node() + "\""
                            : "service=\"" + group + "\"",
                    e.text());
            rejectionListener.accept(rejections);
        }
        synchronized (this) {
            nextFullSyncNanos =
                    Math.min(nextFullSyncNanos, System.nanoTime() + REJECTED_RETRY_DELAY.toNanos());
            notifyAll();
        }
    }

    private void deregister(SyncEntry current, SyncEntry desired) {
        if (current.service() != null && desired.service() == null) {
            deregister(current.service().id(), "");
            return;
        }
        for (String check : current.checks().keySet()) {
            // Do not deregister a check that has moved to another service.
            if (!desired.checks().containsKey(check) && localTables.checkEntry(check) == null) {
                deregister("", check);
            }
        }
    }

    private void deregister(String service, String check) {
        Node node = localTables.node();
        serverClient.write(
                CatalogEndpoint.DEREGISTER,
                new CatalogDeregistration(node.datacenter(), node.node(), service, check));
        log.info("deregistered from catalog: service=\"{}\" check=\"{}\"", service, check);
    }

    private void register(String group, SyncEntry current, SyncEntry desired) {
        NodeService service = desired.serviceNotIn(current);
        List<HealthCheck> checks = desired.checksNotIn(current);
        if (service == null && checks.isEmpty() && !isNodeOutOfSync(group)) {
            return;
        }
        try {
            int sent = 0;
            do {
                int end = Math.min(checks.size(), sent + MAX_CHECKS_PER_REQUEST);
                sendRegistration(
                        localTables.token(group),
                        sent == 0 ? service : null,
                        checks.subList(sent, end));
                sent = end;
            } while (sent < checks.size());
            log.debug("synced to catalog: service=\"{}\" checks={}", group, checks.size());
        } catch (ApiException e) {
            SyncEntry unknown = desired.unknown();
            acknowledged.put(
                    group,
                    service == null ? new SyncEntry(current.service(), unknown.checks()) : unknown);
            if (e.kind() != ApiException.Kind.REFUSED
                    || service != null
                    || desired.service() == null) {
                throw e;
            }
            // The checks may have been rejected because another client deregistered their service.
            // Retry with the service included.
            register(group, SyncEntry.EMPTY, desired);
        }
    }

    /**
     * Registers a service, checks or this node's data in the catalog. Changed node data is sent
     * along with a service, but not with an update that contains only checks.
     *
     * <p>A service's own token may lack write permission on the node. When such a token is used,
     * changed node data is therefore sent first, in a separate request with the agent's token. The
     * service is registered even if that request is denied. Registering a service requires only
     * that its node exists, and the leader registers a node for every gossip member.
     *
     * @param secret the ACL token, or an empty string to use the agent's token
     */
    private void sendRegistration(
            String secret, @Nullable NodeService service, List<HealthCheck> checks) {
        Node node = localTables.node();
        // Omit the node data from a request that updates only checks. The checks are then updated
        // even if the servers would reject the node data.
        boolean checksOnly = service == null && !checks.isEmpty();
        boolean withNode = isNodeOutOfSync() && !checksOnly;
        if (withNode && !secret.isEmpty()) {
            try {
                sendRegistration("", null, List.of());
            } catch (ApiException e) {
                if (e.kind() != ApiException.Kind.FORBIDDEN) {
                    throw e;
                }
                log.warn(
                        "failed to update node in catalog; set acl.tokens.agent to a "
                                + "valid token with a node identity for this node: "
                                + "error=\"{}\"",
                        e.text());
            }
            withNode = false;
        }
        // Omit the service tags from the checks, because the servers copy them from the service.
        List<HealthCheck> withoutTags =
                checks.stream().map(check -> check.with(c -> c.serviceTags = List.of())).toList();
        var registration = CatalogRegistration.on(node, service, withoutTags, !withNode);
        TokenContext.as(
                secret, () -> serverClient.write(CatalogEndpoint.REGISTER_OWN, registration));
        if (withNode) {
            acknowledgedNode = node;
        }
    }

    @Override
    public void close() throws InterruptedException {
        closed = true;
        thread.interrupt();
        thread.join();
    }
}
