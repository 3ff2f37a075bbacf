package registry.server.members;

import static registry.common.identity.MembershipView.NODE_TOKEN;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.Node;
import registry.common.identity.FailureTimeouts;
import registry.common.identity.MembershipView;
import registry.common.identity.MembershipView.Peer;
import registry.common.identity.MembershipView.ProbeResult;
import registry.common.identity.MembershipView.State;
import registry.common.limit.LogRateLimiter;
import registry.common.task.Clock;
import registry.server.acl.AclTables;
import registry.server.catalog.CatalogTable;
import registry.server.catalog.IndexKeys;
import registry.server.config.AclConfig;
import registry.server.raft.Consensus;
import registry.server.state.Keys;
import registry.server.state.StateStore;
import registry.server.state.StateView;

/**
 * A filtered view of the gossip members that the leader uses to reconcile the catalog. Gossip can contain members of
 * other clusters and forged records, so the view applies these rules:
 *
 * <ol>
 *   <li>A live member of another cluster is never registered. If it is already in the catalog, it is reported as having
 *       left.
 *   <li>A member without a cluster ID is not registered while servers of another cluster are visible.
 *   <li>An external node, which is registered without an agent, is not affected when a member with the same name fails
 *       or leaves. If ACLs are enabled, a live member with that name also cannot take over the node.
 *   <li>Gossip cannot move, replace or remove a {@linkplain #isProtected protected} node. A member that would do so is
 *       reported as failed until {@link AgentNodeEndpoint} has changed the node.
 *   <li>A live member is not registered while a node with another name {@linkplain #idHolder holds} its ID.
 * </ol>
 *
 * <p>Rules 1 and 4 report a live member as left or failed only after {@link #CONFIRMATION_DELAY}, so that the real
 * member can refute a forged record. Under rule 1, a client agent has {@link FailureTimeouts#otherClusterTimeout}
 * instead. Only leader tasks call {@link #refresh}.
 */
public final class CatalogMembers {
    public static final Duration CONFIRMATION_DELAY = Duration.ofSeconds(3);

    private static final Duration RECHECK_INTERVAL = Duration.ofSeconds(1);
    private static final String EXTERNAL_NODE_ADVICE = "an external node (a catalog node without an agent) already "
            + "has this member's name or ID; deregister that node, or give the agent a token with node:write "
            + "permission for that node";
    private static final String OTHER_ADDRESS_ADVICE = "the catalog already has a node with this name at a different "
            + "address, and the agent has not registered the new address. If two hosts use the same name, give each a "
            + "unique node_name";
    private static final Logger log = LoggerFactory.getLogger(CatalogMembers.class);

    private final MembershipView gossip;
    private final StateStore store;
    private final ClusterMembers cluster;
    private final AclConfig acl;
    private final String self;
    private final FailureTimeouts timeouts;
    private final Clock clock;
    private final LogRateLimiter warnings = new LogRateLimiter(Duration.ofMinutes(10));

    /** The {@link Clock#nanos} at which each member began to conflict with the catalog, by member name. */
    private Map<String, Long> conflictSince = Map.of();

    private boolean needsRecheck;

    /** What {@link #refresh} does with a member. */
    private sealed interface Verdict {}

    private record Report(Peer member) implements Verdict {}

    private record Ignore() implements Verdict {}

    private record Reject(String reason) implements Verdict {}

    /** A rejection that ends when another node fails in the catalog, which does not wake the reconciler. */
    private record Postpone(String reason) implements Verdict {}

    /**
     * A member that is reported as {@code confirmed} once the conflict has lasted for {@code delay}. Until then it is
     * reported as {@code STARTING}, which the reconciler ignores.
     */
    private record Conflict(
            Duration delay, State confirmed, @Nullable String reason) implements Verdict {}

    public CatalogMembers(
            MembershipView gossip,
            StateStore store,
            Consensus consensus,
            AclConfig acl,
            String self,
            FailureTimeouts timeouts,
            Clock clock) {
        this.gossip = gossip;
        this.store = store;
        this.cluster = new ClusterMembers(consensus);
        this.acl = acl;
        this.self = self;
        this.timeouts = timeouts;
        this.clock = clock;
    }

    /**
     * Returns the delay until the next reconciliation. This is normally {@code delay}, but it is at most one second
     * while any member's gossip state conflicts with the catalog.
     */
    public Duration limitDelay(Duration delay) {
        return needsRecheck && delay.compareTo(RECHECK_INTERVAL) > 0 ? RECHECK_INTERVAL : delay;
    }

    /** Returns the members to reconcile. Also updates the conflicts, and logs the members that it leaves out. */
    List<Peer> refresh() {
        // Read the catalog last, so that it contains every node that was registered before one of
        // these members appeared.
        List<Peer> members = gossip.all();
        StateView catalog = store.current();
        boolean seesOtherCluster = cluster.foreign(members).stream().anyMatch(Peer::server);
        Map<String, Long> conflicts = new HashMap<>();
        List<Peer> view = new ArrayList<>();
        boolean hasPostponed = false;
        for (Peer member : members) {
            switch (classify(member, members, catalog, seesOtherCluster)) {
                case Report(Peer reported) -> view.add(reported);
                case Ignore() -> {}
                case Reject(String reason) -> warn(member, reason);
                case Postpone(String reason) -> {
                    hasPostponed = true;
                    warn(member, reason);
                }
                case Conflict(Duration delay, State confirmed, String reason) -> {
                    long now = clock.nanos();
                    long since = conflictSince.getOrDefault(member.name(), now);
                    conflicts.put(member.name(), since);
                    boolean isConfirmed = now - since >= delay.toNanos();
                    view.add(withState(member, isConfirmed ? confirmed : State.STARTING));
                    if (isConfirmed && reason != null) {
                        warn(member, reason);
                    }
                }
            }
        }
        conflictSince = conflicts;
        needsRecheck = hasPostponed || !conflicts.isEmpty();
        return view;
    }

    private Verdict classify(Peer member, List<Peer> members, StateView catalog, boolean seesOtherCluster) {
        Node node = CatalogTable.node(catalog, member.name());
        if (member.state() != State.ALIVE) {
            if (isExternal(catalog, node, member)) {
                return new Ignore();
            }
            return new Report(
                    member.state() == State.LEFT ? withState(member, departedState(catalog, member)) : member);
        }
        if (acl.enabled() && claimsExternalNode(catalog, node, member)) {
            return new Reject(EXTERNAL_NODE_ADVICE);
        }
        if (node != null && contradictsProtectedNode(catalog, node, member)) {
            String reason = isNewInstallation(catalog, node, member)
                    ? AgentNodeEndpoint.readmissionAdvice(node.node())
                    : OTHER_ADDRESS_ADVICE;
            return new Conflict(CONFIRMATION_DELAY, State.FAILED, reason);
        }
        if (cluster.isForeign(member)) {
            if (node == null || isExternal(catalog, node, member)) {
                return new Ignore();
            }
            Duration delay = member.server() || isNewInstallation(catalog, node, member)
                    ? CONFIRMATION_DELAY
                    : timeouts.otherClusterTimeout();
            return new Conflict(delay, departedState(catalog, member), /* reason= */ null);
        }
        Node idHolder = idHolder(catalog, members, self, member.id(), member.name(), member.address());
        if (idHolder != null) {
            return new Postpone(idConflictAdvice(idHolder));
        }
        boolean mayBeForeign = seesOtherCluster && member.clusterId().isEmpty();
        return new Report(mayBeForeign ? withState(member, State.STARTING) : member);
    }

    private State departedState(StateView catalog, Peer member) {
        return isProtected(catalog, member.name()) ? State.FAILED : State.LEFT;
    }

    /**
     * Returns the node that an agent's registration would rename although that node's own agent may still be running,
     * or null if there is none. A copy of a data directory looks like a renamed agent, so a node holds its ID:
     *
     * <ul>
     *   <li>while gossip lists it as running;
     *   <li>against an agent at another address, until it has failed in the catalog. Gossip is not enough, because a
     *       new leader may hear of a copy first. The leader's own agent need not wait, because it has proved to be the
     *       cluster's server, and neither does the first agent of a node that was imported from Consul.
     * </ul>
     *
     * @param leader the leader's node name
     */
    static @Nullable Node idHolder(
            StateView catalog, List<Peer> members, String leader, String id, String name, String address) {
        Node node = id.isEmpty() ? null : CatalogTable.nodeById(catalog, id);
        if (node == null || Keys.fold(node.node()).equals(Keys.fold(name))) {
            return null;
        }
        boolean isListed = members.stream()
                .filter(member -> member.state() != State.FAILED && member.state() != State.LEFT)
                .anyMatch(member -> member.name().equalsIgnoreCase(node.node())
                        && member.id().equalsIgnoreCase(id));
        boolean mayRunElsewhere = !node.address().equals(address)
                && CatalogTable.hasSerfHealth(catalog, node.node())
                && !CatalogTable.hasFailed(catalog, node.node())
                && !name.equalsIgnoreCase(leader)
                && !awaitsAgent(catalog, node.node());
        return isListed || mayRunElsewhere ? node : null;
    }

    static String idConflictAdvice(Node holder) {
        return ("node ID %s belongs to node %s at %s, which has not failed. If that node was renamed, the new name is "
                        + "registered when the old one fails or is deregistered. If its data directory was copied, "
                        + "stop the agent that has the copy")
                .formatted(holder.id(), holder.node(), holder.address());
    }

    /**
     * Returns whether ACLs protect a node from forged gossip. This requires that the node is bound to a token with
     * which its agent can update the node itself.
     */
    boolean isProtected(StateView catalog, String node) {
        return isProtected(acl, catalog, node);
    }

    static boolean isProtected(AclConfig acl, StateView catalog, String node) {
        return acl.enabled() && acl.trustsMembers() && AclTables.boundTo(catalog, node) != null;
    }

    /** Returns whether registering a member would move or replace a protected node. */
    boolean contradictsProtectedNode(StateView catalog, Node node, Peer member) {
        return isProtected(catalog, node.node())
                && (!node.address().equals(member.address())
                        || member.id().isEmpty()
                        || isNewInstallation(catalog, node, member));
    }

    /**
     * Returns whether a node was registered through the catalog API and has no agent. Without ACLs, a member with the
     * node's ID counts as its agent.
     */
    boolean isExternal(StateView catalog, @Nullable Node node, Peer member) {
        return node != null
                && !hasAgent(catalog, node)
                && (acl.enabled() || node.id().isEmpty() || !node.id().equals(Keys.fold(member.id())));
    }

    private boolean claimsExternalNode(StateView catalog, @Nullable Node node, Peer member) {
        Node withSameId = CatalogTable.nodeById(catalog, member.id());
        return isExternal(catalog, node, member)
                || (withSameId != null
                        && !hasAgent(catalog, withSameId)
                        && !withSameId.node().equalsIgnoreCase(member.name()));
    }

    /**
     * Returns whether a member has another data directory than the agent that owns its node. The node ID can be
     * configured, so the node token is compared too. A node that was imported from Consul has no owner yet.
     */
    static boolean isNewInstallation(StateView catalog, Node node, Peer member) {
        return isNewInstallation(catalog, node, member.id(), member.metadata().getOrDefault(NODE_TOKEN, ""));
    }

    static boolean isNewInstallation(StateView catalog, Node node, String id, String tokenDigest) {
        String bound = AclTables.boundTo(catalog, node.node());
        return hasAgent(catalog, node)
                && !awaitsAgent(catalog, node.node())
                && (hasOtherId(node, id) || (bound != null && !tokenDigest.isEmpty() && !bound.equals(tokenDigest)));
    }

    /** Returns whether a node was imported from Consul and its agent has not registered yet. */
    static boolean awaitsAgent(StateView catalog, String node) {
        return catalog.index(IndexKeys.awaited(node)) != 0;
    }

    static boolean hasOtherId(Node node, String id) {
        return !node.id().isEmpty() && !id.isEmpty() && !node.id().equals(Keys.fold(id));
    }

    private static boolean hasAgent(StateView catalog, Node node) {
        return CatalogTable.hasSerfHealth(catalog, node.node()) || AclTables.boundTo(catalog, node.node()) != null;
    }

    private void warn(Peer member, String reason) {
        if (warnings.tryAcquire(member.name())) {
            log.warn(
                    "member not registered in the catalog: node={} address={} reason=\"{}\"",
                    member.name(),
                    member.address(),
                    reason);
        }
    }

    private static Peer withState(Peer member, State state) {
        return new Peer(
                member.id(),
                member.name(),
                member.address(),
                member.server(),
                member.rpcPort(),
                state,
                member.tags(),
                member.metadata());
    }

    /** See {@link MembershipView#probe}. */
    ProbeResult probe(Node node, String tokenDigest) {
        return gossip.probe(node, tokenDigest);
    }
}
