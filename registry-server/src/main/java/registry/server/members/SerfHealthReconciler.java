package registry.server.members;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.ApiException;
import registry.api.CatalogDeregistration;
import registry.api.CatalogRegistration;
import registry.api.HealthCheck;
import registry.api.Node;
import registry.api.NodeService;
import registry.api.compat.ConsulVersion;
import registry.common.identity.FailureTimeouts;
import registry.common.identity.MembershipView;
import registry.common.identity.MembershipView.Peer;
import registry.common.task.Clock;
import registry.server.acl.AclTables;
import registry.server.catalog.CatalogEndpoint;
import registry.server.catalog.CatalogTable;
import registry.server.catalog.Instance;
import registry.server.catalog.SerfHealth;
import registry.server.state.Keys;
import registry.server.state.State;
import registry.server.state.StateStore;

/**
 * The leader task that reconciles the catalog with gossip. An alive member has a node with a passing serfHealth check,
 * plus the {@code consul} service if it is a server. A failed member has a critical serfHealth check. A member that has
 * left is deregistered. Every run compares all members and proposes only the differences, in three phases:
 *
 * <ol>
 *   <li>{@link #reconcileMembers} applies the state of each gossip member to its node.
 *   <li>{@link #deregisterForgotten} removes the nodes of failed members that gossip has dropped.
 *   <li>{@link #reconcileUnknown} probes and eventually removes the nodes that gossip does not know.
 * </ol>
 *
 * <p>Agents and earlier writes of the same run change the catalog, so each decision reads the current state.
 *
 * <p>In three cases gossip cannot be relied on, and the leader probes the node directly:
 *
 * <ul>
 *   <li>The node is not a gossip member, for example after all agents have restarted. It is marked critical once its
 *       probes have failed for about as long as gossip takes to detect a failure.
 *   <li>Gossip reported the member as failed or left at the start of the term. This server may have been partitioned
 *       and hold an outdated record, so a probe must confirm the record.
 *   <li>A new installation has the name of an unprotected node, which it may replace only if that has failed.
 * </ul>
 *
 * <p>A node's tagged addresses and metadata come from its agent's own registration and are preserved.
 *
 * <p>A failed member is reaped after {@code reconnect_timeout}. This class removes its node, and
 * {@code registry.agent.gossip.member.MemberTable} removes its gossip record. That removal can be forged, so the leader
 * measures the timeout of a {@linkplain CatalogMembers#isProtected protected} node itself.
 */
public final class SerfHealthReconciler {
    private static final Logger log = LoggerFactory.getLogger(SerfHealthReconciler.class);
    private static final Duration INTERVAL = Duration.ofSeconds(60);

    private static final Duration PROBING_INTERVAL = Duration.ofMillis(250);

    /**
     * The period at the start of a term in which the leader does not trust gossip about members that have failed or
     * left. That gossip may be outdated if the leader was partitioned before the election. A probe must therefore
     * confirm that such a member is gone.
     */
    private static final Duration TERM_START_PERIOD = Duration.ofSeconds(2);

    /**
     * How long the leader waits before it probes a new node that has a serfHealth check but no node ID. Such a node was
     * registered through the catalog API and has no agent. The value matches Consul, which removes such a node within
     * 60 seconds.
     */
    private static final Duration AGENTLESS_GRACE_PERIOD = Duration.ofSeconds(60);

    /**
     * How long the leader waits for the agent of a node that was imported from Consul to join. The node is left
     * unchanged during this time, and is deregistered if the agent does not join.
     */
    private static final Duration IMPORTED_NODE_TIMEOUT = Duration.ofMinutes(10);

    /**
     * The gossip metadata key of a server that has not imported its Consul state. It is copied to the metadata of the
     * server's {@code consul} service.
     */
    public static final String AWAITS_RESTORE = "awaits_restore";

    private static final String CONSUL = "consul";
    private static final Map<String, String> SERVER_META = Map.of(
            "non_voter", "false",
            "raft_version", "3",
            "read_replica", "false",
            "serf_protocol_current", "2",
            "serf_protocol_max", "5",
            "serf_protocol_min", "1",
            "version", ConsulVersion.TEXT);

    private final StateStore store;
    private final CatalogEndpoint catalog;
    private final CatalogMembers members;
    private final String self;
    private final Duration reconnectTimeout;
    private final FailureTimeouts timeouts;
    private final Clock clock;
    private final Map<String, Long> unknownSince = new HashMap<>();

    /**
     * The names of the members that were last seen in the failed state. After gossip drops one of these members, its
     * node is deregistered unless it is protected or external.
     */
    private final Set<String> failed = new HashSet<>();

    /**
     * The members that were {@code FAILED} or {@code LEFT} in gossip during the {@link #TERM_START_PERIOD} and have not
     * returned since. A probe must confirm that such a member is gone.
     */
    private final Set<String> unconfirmed = new HashSet<>();

    private final NodeProber prober;
    private long lastTerm;
    private long termStart;

    /**
     * Creates a reconciler.
     *
     * @param self the name of this server's node, which the reconciler never deregisters
     * @param reconnectTimeout the time after which a node that is unknown to gossip is deregistered. Imported nodes use
     *     {@link #IMPORTED_NODE_TIMEOUT} instead.
     */
    public SerfHealthReconciler(
            StateStore store,
            CatalogEndpoint catalog,
            CatalogMembers members,
            String self,
            Duration reconnectTimeout,
            FailureTimeouts timeouts,
            Clock clock) {
        this.store = store;
        this.catalog = catalog;
        this.members = members;
        this.self = Keys.fold(self);
        this.reconnectTimeout = reconnectTimeout;
        this.timeouts = timeouts;
        this.clock = clock;
        this.prober = new NodeProber(
                node -> members.probe(
                        node, Objects.requireNonNullElse(AclTables.boundTo(store.current(), node.node()), "")),
                timeouts,
                clock);
    }

    /** Reconciles all nodes, waits for the writes, and returns the delay until the next run. */
    public Duration run(long term) {
        long now = clock.nanos();
        if (term != lastTerm) {
            startTerm(term, now);
        }
        List<Peer> all = members.refresh();
        updateUnconfirmed(all, now);

        Set<String> known = reconcileMembers(all);
        deregisterForgotten(known);
        rememberFailed(all);
        reconcileUnknown(known, now);

        return prober.endRound() ? PROBING_INTERVAL : INTERVAL;
    }

    private void startTerm(long term, long now) {
        unknownSince.clear();
        failed.clear();
        prober.clear();
        lastTerm = term;
        termStart = now;
    }

    private void updateUnconfirmed(List<Peer> all, long now) {
        Set<String> gone = new HashSet<>();
        for (Peer member : all) {
            if (member.state() == MembershipView.State.FAILED || member.state() == MembershipView.State.LEFT) {
                gone.add(Keys.fold(member.name()));
            }
        }
        unconfirmed.retainAll(gone);
        if (now - termStart < TERM_START_PERIOD.toNanos()) {
            unconfirmed.addAll(gone);
        }
    }

    // Phase 1: gossip members

    /**
     * Reconciles each member, and returns the folded names of the nodes that the later phases must leave alone. These
     * exclude protected nodes that have failed, which phase 3 reaps.
     */
    private Set<String> reconcileMembers(List<Peer> all) {
        Set<String> known = new HashSet<>();
        List<CatalogRegistration> batch = new ArrayList<>();
        for (Peer member : all) {
            if (member.state() != MembershipView.State.FAILED || !isProtected(member.name())) {
                known.add(Keys.fold(member.name()));
            }
            runLoggingRejection(member.name(), () -> {
                switch (member.state()) {
                    case ALIVE -> reconcileAlive(member, batch);
                    case FAILED -> reconcileFailed(member, all, batch);
                    case LEFT -> reconcileLeft(member);
                    case STARTING, LEAVING -> {}
                }
            });
        }
        registerAll(batch);
        return known;
    }

    private void reconcileFailed(Peer member, List<Peer> all, List<CatalogRegistration> batch) {
        Node node = nodeUnlessCritical(member.name());
        if (node != null && !hasBecomeExternal(node, member) && !isBeingRenamed(node, all) && isConfirmedGone(node)) {
            markCritical(node, batch);
        }
    }

    private void reconcileLeft(Peer member) {
        Node node = CatalogTable.node(store.current(), member.name());
        if (node != null
                && !hasBecomeExternal(node, member)
                && !Keys.fold(node.node()).equals(self)
                && isConfirmedGone(node)
                && !isProtected(node.node())) {
            deregister(member.name(), "left");
        }
    }

    /** Returns whether an external node has taken the name since the members were listed. */
    private boolean hasBecomeExternal(Node node, Peer member) {
        return members.isExternal(store.current(), node, member);
    }

    /**
     * Returns whether this run moves a node to the new name of its agent. Marking the old name as critical would race
     * with that registration, and could rename the node back.
     */
    private boolean isBeingRenamed(Node node, List<Peer> all) {
        State state = store.current();
        return !node.id().isEmpty()
                && !isProtected(node.node())
                && all.stream()
                        .filter(member -> member.state() == MembershipView.State.ALIVE)
                        .filter(member -> node.id().equals(Keys.fold(member.id())))
                        .anyMatch(member -> CatalogTable.node(state, member.name()) == null);
    }

    private boolean isConfirmedGone(Node node) {
        return !unconfirmed.contains(Keys.fold(node.node()))
                || prober.poll(node).isFailing();
    }

    private void reconcileAlive(Peer member, List<CatalogRegistration> batch) {
        State state = store.current();
        Node node = CatalogTable.node(state, member.name());
        if (node != null && members.contradictsProtectedNode(state, node, member)) {
            return; // The node has changed since the members were listed.
        }
        if (node != null && CatalogMembers.isNewInstallation(state, node, member)) {
            if (!hasFailed(state, node, member)) {
                return;
            }
            rejectForeignId(state, member);
            retire(state, node, member);
            node = null;
        }
        boolean sameNode = node != null
                && node.address().equals(member.address())
                && node.id().equals(Keys.fold(member.id()));
        NodeService service = member.server() ? consulService(member) : null;
        if (service == null) {
            deregisterFormerServer(state, member.name());
        }
        if (sameNode
                && !CatalogMembers.awaitsAgent(state, member.name())
                && (service == null || hasConsulService(state, member.name(), service))
                && HealthCheck.PASSING.equals(serfHealth(state, member.name()))) {
            return;
        }
        rejectForeignId(state, member);
        log.info("member joined, marking health alive: name={}", member.name());
        batch.add(new CatalogRegistration(
                /* datacenter= */ "",
                member.id(),
                /* node= */ member.name(),
                member.address(),
                node == null ? null : node.taggedAddresses(),
                /* nodeMeta= */ node == null ? null : node.meta(),
                node == null ? null : node.locality(),
                service,
                List.of(SerfHealth.passing(member.name())),
                sameNode));
    }

    /**
     * Lets a new installation replace a failed node. If their IDs differ, the node is only marked critical, and the
     * next registration replaces it atomically. A deregistration could arrive after the new agent's own registration
     * and delete the new node.
     */
    private void retire(State state, Node node, Peer member) {
        log.info("member was reinstalled, replacing its previous node: name={}", member.name());
        if (!CatalogMembers.hasOtherId(node, member.id())) {
            catalog.remove(new CatalogDeregistration("", node.node(), "", ""));
        } else if (!HealthCheck.CRITICAL.equals(serfHealth(state, node.node()))) {
            catalog.addMember(asCritical(node));
        }
    }

    /**
     * Removes the {@code consul} service of a server that has returned as a client agent. A service with that ID that a
     * user has registered lacks the server metadata, and is kept.
     */
    private void deregisterFormerServer(State state, String node) {
        Instance instance = CatalogTable.instance(state, node, CONSUL);
        Map<String, String> meta = instance == null ? null : instance.service().meta();
        if (meta != null && meta.containsKey("raft_version")) {
            log.info("member is no longer a server, deregistering consul service: name={}", node);
            catalog.remove(new CatalogDeregistration("", node, CONSUL, ""));
        }
    }

    /**
     * Returns whether the agent of a node is gone, although gossip lists another installation under its name. A node
     * that is still passing gets the usual time to respond, unless the new installation occupies its address.
     */
    private boolean hasFailed(State state, Node node, Peer member) {
        if (HealthCheck.CRITICAL.equals(serfHealth(state, node.node()))) {
            return true;
        }
        NodeProber.Target probes = prober.poll(node);
        return node.address().equals(member.address()) ? probes.isFailing() : probes.hasTimedOut();
    }

    /**
     * Rejects a member that would rename a protected node. Node IDs and digests are public, so only the agent's
     * authenticated registration may rename such a node.
     */
    private void rejectForeignId(State state, Peer member) {
        Node sameId = CatalogTable.nodeById(state, member.id());
        if (sameId == null || Keys.fold(sameId.node()).equals(Keys.fold(member.name()))) {
            return;
        }
        if (members.isProtected(state, sameId.node())) {
            throw ApiException.rejected(
                    "node ID %s already belongs to node %s, which is bound to an agent's token. "
                            + "If the node was renamed and its agent does not register the new "
                            + "name, deregister the old name from the catalog. If two hosts "
                            + "share this ID, give each a unique node_id",
                    member.id(), sameId.node());
        }
    }

    // Phase 2: failed members that gossip has dropped

    private void deregisterForgotten(Set<String> known) {
        failed.removeAll(known);
        failed.removeIf(this::isProtected);
        // A member also disappears from the view when an external node takes its name.
        failed.removeIf(name -> !CatalogTable.hasSerfHealth(store.current(), name));
        failed.forEach(name -> runLoggingRejection(name, () -> deregister(name, "forgotten")));
    }

    private void rememberFailed(List<Peer> all) {
        failed.clear();
        for (Peer member : all) {
            if (member.state() == MembershipView.State.FAILED && !isProtected(member.name())) {
                failed.add(Keys.fold(member.name()));
            }
        }
    }

    // Phase 3: nodes that gossip does not know

    /**
     * Reconciles the nodes that have a serfHealth check but are unknown to gossip, and the protected nodes that have
     * failed. Such a node is probed, marked critical if its probes keep failing, and deregistered after
     * {@code reconnect_timeout}. An imported node that is still waiting for its agent is not probed, and is
     * deregistered after {@code IMPORTED_NODE_TIMEOUT}.
     */
    private void reconcileUnknown(Set<String> known, long now) {
        State state = store.current();
        Set<String> unknown = new HashSet<>();
        for (HealthCheck check : state.table(CatalogTable.CHECKS).rows().values()) {
            String node = Keys.fold(check.node());
            if (check.checkId().equals(HealthCheck.SERF_HEALTH) && !known.contains(node)) {
                unknown.add(node);
            }
        }
        unknown.remove(self);
        unknownSince.keySet().retainAll(unknown);
        List<CatalogRegistration> batch = new ArrayList<>();
        for (String node : unknown) {
            long since = unknownSince.computeIfAbsent(node, first -> now);
            Duration unknownFor = Duration.ofNanos(now - since);
            boolean imported = CatalogMembers.awaitsAgent(state, node);
            if (unknownFor.compareTo(imported ? IMPORTED_NODE_TIMEOUT : reapTimeout(node)) >= 0) {
                String reason = imported ? "import-timeout" : "reaped";
                runLoggingRejection(node, () -> deregister(node, reason));
            } else if (!imported) {
                boolean isNew = since != termStart && unknownFor.compareTo(AGENTLESS_GRACE_PERIOD) < 0;
                probeUnknown(node, isNew, batch);
            }
        }
        registerAll(batch);
    }

    /**
     * Returns the time after which an unknown node is deregistered. A node that is not critical may only be paused, so
     * a short {@code reconnect_timeout} must not preempt its probes.
     */
    private Duration reapTimeout(String name) {
        Duration longestProbeTimeout = timeouts.otherClusterTimeout();
        return reconnectTimeout.compareTo(longestProbeTimeout) < 0 && nodeUnlessCritical(name) != null
                ? longestProbeTimeout
                : reconnectTimeout;
    }

    /**
     * Probes a node that is unknown to gossip, and marks it critical once the probes have failed for long enough. A
     * node without a node ID is not probed during its grace period.
     *
     * @param isNew whether the node is in its grace period, which starts when the node becomes unknown to gossip and
     *     lasts for {@code AGENTLESS_GRACE_PERIOD}. A node that was already unknown when this leader's term began has
     *     no grace period.
     */
    private void probeUnknown(String name, boolean isNew, List<CatalogRegistration> batch) {
        Node node = nodeUnlessCritical(name);
        if (node != null && !(isNew && node.id().isEmpty()) && prober.poll(node).hasTimedOut()) {
            markCritical(node, batch);
        }
    }

    // Writes and reads of the catalog

    private void markCritical(Node node, List<CatalogRegistration> batch) {
        log.info("member failed, marking health critical: name={}", node.node());
        batch.add(asCritical(node));
    }

    private static CatalogRegistration asCritical(Node node) {
        return CatalogRegistration.on(node, null, List.of(SerfHealth.critical(node.node())), true);
    }

    private void deregister(String name, String reason) {
        if (!Keys.fold(name).equals(self) && CatalogTable.node(store.current(), name) != null) {
            log.info("deregistering member: name={} reason={}", name, reason);
            catalog.remove(new CatalogDeregistration("", name, "", ""));
        }
    }

    /** Proposes the registrations concurrently, so that their log entries share an fsync. */
    private void registerAll(List<CatalogRegistration> batch) {
        CompletableFuture<?>[] registered = batch.stream()
                .map(node -> CompletableFuture.runAsync(
                        () -> runLoggingRejection(node.node(), () -> catalog.addMember(node)),
                        task -> clock.start("member-registration", task)))
                .toArray(CompletableFuture[]::new);
        try {
            CompletableFuture.allOf(registered).join();
        } catch (CompletionException e) {
            throw e.getCause() instanceof ApiException rejection ? rejection : e;
        }
    }

    /**
     * Runs the reconciliation work for one member. If the work is rejected, for example because of a name conflict,
     * logs the error and returns normally, so that the other members are still reconciled.
     */
    private static void runLoggingRejection(String name, Runnable work) {
        try {
            work.run();
        } catch (ApiException e) {
            if (e.kind() != ApiException.Kind.REFUSED) {
                throw e;
            }
            log.warn("failed to reconcile member: name={} error=\"{}\"", name, e.text());
        }
    }

    private boolean isProtected(String node) {
        return members.isProtected(store.current(), node);
    }

    private @Nullable Node nodeUnlessCritical(String name) {
        State state = store.current();
        return HealthCheck.CRITICAL.equals(serfHealth(state, name)) ? null : CatalogTable.node(state, name);
    }

    private static NodeService consulService(Peer member) {
        var meta = new TreeMap<>(SERVER_META);
        if (member.metadata().containsKey(AWAITS_RESTORE)) {
            meta.put(AWAITS_RESTORE, "true");
        }
        return NodeService.of(CONSUL, CONSUL, List.of(), meta, member.rpcPort());
    }

    private static boolean hasConsulService(State state, String node, NodeService expected) {
        Instance instance = CatalogTable.instance(state, node, CONSUL);
        return instance != null
                && instance.service().port() == expected.port()
                && Objects.equals(instance.service().meta(), expected.meta());
    }

    private static @Nullable String serfHealth(State state, String node) {
        HealthCheck check = CatalogTable.check(state, node, HealthCheck.SERF_HEALTH);
        return check == null ? null : check.status();
    }
}
