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
 * Keeps this node's entries in the catalogue equal to the local state. What {@link LocalTables}
 * wants of a group is compared with what the servers acknowledged last, and sent where it differs.
 * The catalogue itself is read at the start, soon after its entries of this node have changed, and
 * every five minutes.
 */
final class CatalogSync implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(CatalogSync.class);

    /** Between two comparisons, with a random part of {@link #SPREAD} that keeps agents apart. */
    private static final Duration INTERVAL = Duration.ofMinutes(4);

    private static final Duration SPREAD = Duration.ofMinutes(1);

    /**
     * After a failure, and until the catalogue has this node. A call fails only when no server has
     * taken it for seconds.
     */
    private static final Duration RETRY = Duration.ofSeconds(1);

    /** Until what the servers have refused is sent again. */
    private static final Duration REFUSED = Duration.ofSeconds(30);

    /** Agents that have lost the servers compare again within this time, not all at once. */
    private static final Duration AFTER_TROUBLE = Duration.ofSeconds(5);

    /** A changed catalogue is read when it has been quiet for so long: changes come in bursts. */
    private static final Duration SETTLE = Duration.ofSeconds(1);

    /** The longest that a comparison is put off for a burst. */
    private static final Duration MAX_BURST = Duration.ofSeconds(5);

    /** Groups sent at the same time: their log entries share a sync. */
    private static final int PARALLEL = 16;

    /** Results may come in while a group is sent. Each starts another push: no need to go on. */
    private static final int MAX_ROUNDS = 4;

    /** A node may have any number of checks, but a request is limited in size. */
    private static final int MAX_CHECKS_PER_REQUEST = 256;

    private final LocalTables localTables;
    private final ServerClient serverClient;
    private final RandomGenerator random;
    private final Thread thread = Thread.ofVirtual().name("anti-entropy").unstarted(this::loop);
    private final LogRateLimiter warnings = new LogRateLimiter(Duration.ofSeconds(10));

    /** Held for a group while it is sent. */
    private final StripedLocks sending = new StripedLocks();

    /**
     * What the servers took last, by group. Before the first comparison only groups that the API
     * has changed have an entry.
     */
    private final Map<String, SyncEntry> acknowledged = new ConcurrentHashMap<>();

    /** Why the servers do not take a group. */
    private final Map<String, String> refused = new ConcurrentHashMap<>();

    private volatile Consumer<Map<String, String>> refusals = all -> {};

    private volatile @Nullable Node acknowledgedNode;
    private volatile long lastSent = System.nanoTime();
    private volatile long nextComparison;
    private volatile boolean closed;

    @GuardedBy("this")
    private final Set<String> changed = new LinkedHashSet<>();

    @GuardedBy("this")
    private boolean compareNow = true;

    // Used by the loop only.
    private final List<Thread> watches = new ArrayList<>();
    private @Nullable Consumer<List<HealthCheck>> beforeFirstSync;

    CatalogSync(LocalTables localTables, ServerClient serverClient, RandomGenerator random) {
        this.localTables = localTables;
        this.serverClient = serverClient;
        this.random = random;
    }

    void onRefusals(Consumer<Map<String, String>> listener) {
        refusals = listener;
    }

    /**
     * Starts anti-entropy.
     *
     * @param beforeFirstSync receives the catalog's checks of this node before any is overwritten
     */
    void start(Consumer<List<HealthCheck>> beforeFirstSync) {
        this.beforeFirstSync = beforeFirstSync;
        thread.start();
    }

    /** Sends what has changed of a group. Never blocks. */
    synchronized void sendSoon(String group) {
        changed.add(group);
        notifyAll();
    }

    /** Sends all that has changed. Never blocks. */
    synchronized void sendSoon() {
        changed.add(LocalTables.NODE);
        changed.addAll(acknowledged.keySet());
        notifyAll();
    }

    private synchronized void compareSoon() {
        compareNow = true;
        notifyAll();
    }

    /**
     * Something was registered or removed here. It is sent when its group is sent next, whatever
     * the servers had: somebody may just have changed it there.
     */
    void forget(Map<String, SyncEntry> touched) {
        touched.forEach(
                (group, changed) -> acknowledged.merge(group, changed.unknown(), SyncEntry::with));
    }

    /**
     * Sends what has changed of a group, and blocks until the servers have it. What they do not
     * take now is sent again later.
     */
    void sendNow(String group) {
        try {
            // Not with the token of the request that made the change.
            TokenContext.as(
                    "",
                    () -> {
                        send(group);
                        return group;
                    });
        } catch (ApiException e) {
            warn(e);
            compareSoon();
        }
    }

    private void loop() {
        try {
            while (!closed) {
                Collection<String> groups = awaitChanges();
                try {
                    sendAll(groups.isEmpty() ? groupsToSync() : groups);
                } catch (RuntimeException e) {
                    warn(e);
                    Thread.sleep(RETRY);
                    compareSoon();
                }
            }
        } catch (InterruptedException e) {
            // Closed.
        } finally {
            watches.forEach(Thread::interrupt);
        }
    }

    private void warn(RuntimeException e) {
        if (e instanceof ApiException refusal && refusal.kind() == ApiException.Kind.FORBIDDEN) {
            refused(LocalTables.NODE, refusal);
        }
        if (!(e instanceof ApiException refusal)) {
            log.error("the catalogue can't be compared with in an unforeseen way", e);
        } else if (refusal.kind() != ApiException.Kind.NO_LEADER
                && warnings.allows(refusal.text())) {
            log.warn(
                    refusal.kind() == ApiException.Kind.FORBIDDEN
                            ? "nothing is registered: this agent needs encrypted gossip, or a token in acl.tokens.agent: error=\"{}\""
                            : "the catalogue is behind, will try again: error=\"{}\"",
                    refusal.text());
        }
    }

    /** The groups with new results; none when it is time for a comparison. */
    private synchronized Collection<String> awaitChanges() throws InterruptedException {
        long left = millisToComparison();
        while (changed.isEmpty() && left > 0) {
            wait(left);
            left = millisToComparison();
        }
        List<String> groups = left > 0 ? List.copyOf(changed) : List.of();
        changed.clear();
        compareNow = false;
        return groups;
    }

    @GuardedBy("this")
    private long millisToComparison() {
        return compareNow ? 0 : (nextComparison - System.nanoTime()) / 1_000_000;
    }

    /** What {@code Catalog.NodeServiceList} answers; nulls for an unknown node. */
    record NodeView(@Nullable Node node, @Nullable List<NodeService> services) {}

    /**
     * Compares with the catalog and returns the groups that may differ. If this node's entries are
     * too large to read, local changes must still be sent, so all local groups are returned.
     */
    private Collection<String> groupsToSync() throws InterruptedException {
        try {
            return compare();
        } catch (ApiException e) {
            if (e.kind() != ApiException.Kind.TOO_LARGE) {
                throw e;
            }
            warn(e);
            nextComparison = System.nanoTime() + REFUSED.toNanos();
            localTables
                    .groups()
                    .forEach(group -> acknowledged.putIfAbsent(group, SyncEntry.NOTHING));
            return List.copyOf(acknowledged.keySet());
        }
    }

    /** Reads what the catalogue has of this node; answers all groups that it or the node has. */
    private Collection<String> compare() throws InterruptedException {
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
        Map<String, SyncEntry> theirs =
                SyncEntry.byGroup(
                        view.services() == null ? List.of() : view.services(), catalogChecks);
        if (!localTables.has(LocalTables.SERVICE_CONSUL)) {
            // The leader registers it for each server.
            theirs.remove(LocalTables.SERVICE_CONSUL);
        }
        Set<String> groups = localTables.groups();
        groups.addAll(theirs.keySet());
        groups.addAll(before.keySet());
        for (String group : groups) {
            learn(group, before.get(group), theirs.get(group));
        }
        if (view.node() == null) {
            // Its index grows with every other node, too, of which many may come at once.
            nextComparison = System.nanoTime() + RETRY.toNanos();
            return groups;
        }
        nextComparison = System.nanoTime() + INTERVAL.toNanos() + random.nextLong(SPREAD.toNanos());
        watch(CatalogEndpoint.NODE_SERVICES, services.index());
        watch(HealthEndpoint.NODE, checks.index());
        return groups;
    }

    private ApiResponse read(RpcRoute route, long index) throws InterruptedException {
        return serverClient.call(
                ServerRequest.of(route, localTables.node().node())
                        .waiting(index, INTERVAL.plus(SPREAD)));
    }

    /**
     * Takes the catalogue's answer for acknowledged, unless the group was sent since the comparison
     * began: then the answer may be older.
     */
    private void learn(String group, @Nullable SyncEntry before, @Nullable SyncEntry theirs) {
        synchronized (localTables) {
            if (acknowledged.get(group) != before) {
                return;
            }
            if (theirs != null) {
                localTables.adopt(group, before, theirs);
            }
            if (theirs == null && !localTables.has(group)) {
                acknowledged.remove(group);
            } else {
                acknowledged.put(group, theirs == null ? SyncEntry.NOTHING : theirs);
            }
        }
    }

    /** Asks for a comparison soon after the catalogue's entries of this node have changed. */
    private void watch(RpcRoute route, long index) {
        Runnable watch =
                () -> {
                    try {
                        awaitChange(route, index);
                        compareSoon();
                    } catch (InterruptedException e) {
                        // The next comparison watches again.
                    }
                };
        watches.add(Thread.ofVirtual().name("own-entries").start(watch));
    }

    /** Returns when the catalogue has been quiet again for a moment after a change. */
    private void awaitChange(RpcRoute route, long index) throws InterruptedException {
        try {
            read(route, index);
        } catch (ApiException e) {
            Thread.sleep(random.nextLong(AFTER_TROUBLE.toMillis()));
            return;
        }
        long latest = System.nanoTime() + MAX_BURST.toNanos();
        do {
            Thread.sleep(SETTLE);
        } while (System.nanoTime() - lastSent < SETTLE.toNanos() && System.nanoTime() - latest < 0);
    }

    /**
     * @throws ApiException when the servers are in trouble; what they only refuse is sent again
     *     after the next comparison
     */
    private void sendAll(Collection<String> groups) {
        var trouble = new AtomicReference<@Nullable ApiException>();
        var names = Thread.ofVirtual().name("push-", 0).factory();
        try (var threads = Executors.newFixedThreadPool(PARALLEL, names)) {
            for (String group : groups) {
                threads.execute(() -> {
                    try {
                        // An internal error may be caused by the data of one group only.
                        ApiException failure = trouble.get();
                        if (failure == null || failure.kind() == ApiException.Kind.INTERNAL) {
                            send(group);
                        }
                    } catch (ApiException e) {
                        trouble.set(e);
                    }
                });
            }
        }
        ApiException first = trouble.get();
        if (first != null) {
            throw first;
        }
    }

    private boolean isBehind(String group, SyncEntry wanted) {
        SyncEntry has = acknowledged.get(group);
        return has != null && (!has.equals(wanted) || isNodeBehind(group));
    }

    private boolean isNodeBehind(String group) {
        return group.equals(LocalTables.NODE) && isNodeBehind();
    }

    private boolean isNodeBehind() {
        return !localTables.node().equals(acknowledgedNode);
    }

    /** Sends what the catalogue lacks or has too much of a group. */
    private void send(String group) {
        try {
            synchronized (sending.of(group)) {
                SyncEntry wanted = localTables.wanted(group);
                for (int round = 0;
                        round < MAX_ROUNDS && !closed && isBehind(group, wanted);
                        round++) {
                    SyncEntry has = acknowledged.getOrDefault(group, SyncEntry.NOTHING);
                    deregister(has, wanted);
                    register(group, has, wanted);
                    acknowledged.put(group, wanted);
                    lastSent = System.nanoTime();
                    wanted = localTables.wanted(group);
                }
            }
            if (refused.remove(group) != null) {
                refusals.accept(refused);
            }
        } catch (ApiException e) {
            switch (e.kind()) {
                case OVERLOADED, NO_LEADER, TIMEOUT, UNKNOWN, RESULT_LOST, INTERNAL -> throw e;
                default -> refused(group, e);
            }
        } catch (RuntimeException e) {
            log.error("not registered in an unforeseen way: service=\"{}\"", group, e);
        }
    }

    private void refused(String group, ApiException e) {
        String why =
                e.kind() == ApiException.Kind.FORBIDDEN
                        ? "permission denied (for details, run \"registry acl denials\")"
                        : e.text();
        if (!why.equals(refused.put(group, why))) {
            log.warn(
                    "the catalogue does not take a change, will try again: service=\"{}\" error=\"{}\"",
                    group,
                    e.text());
            refusals.accept(refused);
        }
        synchronized (this) {
            nextComparison = Math.min(nextComparison, System.nanoTime() + REFUSED.toNanos());
            notifyAll();
        }
    }

    private void deregister(SyncEntry has, SyncEntry wanted) {
        if (has.service() != null && wanted.service() == null) {
            deregister(has.service().id(), "");
            return;
        }
        for (String check : has.checks().keySet()) {
            // It may have moved to another service.
            if (!wanted.checks().containsKey(check) && localTables.checkEntry(check) == null) {
                deregister("", check);
            }
        }
    }

    private void deregister(String service, String check) {
        Node node = localTables.node();
        serverClient.write(
                CatalogEndpoint.DEREGISTER,
                new CatalogDeregistration(node.datacenter(), node.node(), service, check));
        log.info("deregistered: service=\"{}\" check=\"{}\"", service, check);
    }

    private void register(String group, SyncEntry has, SyncEntry wanted) {
        NodeService service = wanted.serviceNotIn(has);
        List<HealthCheck> checks = wanted.checksNotIn(has);
        if (service == null && checks.isEmpty() && !isNodeBehind(group)) {
            return;
        }
        try {
            int sent = 0;
            do {
                int end = Math.min(checks.size(), sent + MAX_CHECKS_PER_REQUEST);
                call(
                        localTables.token(group),
                        sent == 0 ? service : null,
                        checks.subList(sent, end));
                sent = end;
            } while (sent < checks.size());
            log.debug("registered: service=\"{}\" checks={}", group, checks.size());
        } catch (ApiException e) {
            SyncEntry unknown = wanted.unknown();
            acknowledged.put(
                    group,
                    service == null ? new SyncEntry(has.service(), unknown.checks()) : unknown);
            if (e.kind() != ApiException.Kind.REFUSED
                    || service != null
                    || wanted.service() == null) {
                throw e;
            }
            // Somebody may have removed the service, which its checks need.
            register(group, SyncEntry.NOTHING, wanted);
        }
    }

    /**
     * The service's own token has no right on the node, whose data goes before it. If the agent has
     * none either, the service only needs the node to be there: the leader adds members.
     */
    private void call(String secret, @Nullable NodeService service, List<HealthCheck> checks) {
        Node node = localTables.node();
        // Results of checks count whatever the servers think of the node.
        boolean onlyResults = service == null && !checks.isEmpty();
        boolean withNode = isNodeBehind() && !onlyResults;
        if (withNode && !secret.isEmpty()) {
            try {
                call("", null, List.of());
            } catch (ApiException e) {
                if (e.kind() != ApiException.Kind.FORBIDDEN) {
                    throw e;
                }
                log.warn("the agent may not change its node: error=\"{}\"", e.text());
            }
            withNode = false;
        }
        // The servers copy the tags from the service.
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
