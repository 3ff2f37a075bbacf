package registry.common.identity;

import java.time.Duration;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.common.identity.ServerStatus.Phase;

/**
 * The rules that decide which cluster a client agent belongs to.
 *
 * <ol>
 *   <li>An agent without a cluster selects the cluster at its join addresses. If it finds none there and only one
 *       cluster is visible, it selects that one, provided that one of its responding servers is alive in gossip.
 *   <li>An agent whose join addresses have changed keeps its cluster if that is at one of them. Otherwise it moves to
 *       the cluster at the new addresses after {@link #DISCOVERY_TIMEOUT}.
 *   <li>Any other agent stays with its servers until they have been silent for {@link #SILENCE_TIMEOUT}, or until a
 *       recovery has suspended all that respond. It then moves to the cluster that was recovered from its own, or else
 *       to the cluster at its join addresses.
 *   <li>Only rule 2 moves an agent to a cluster that a recovery has replaced, unless that cluster has dismissed the
 *       recovery.
 * </ol>
 *
 * <p>This class does no I/O and does not read the clock. All timestamps are {@link System#nanoTime} values. It is not
 * thread-safe.
 */
public final class ClusterSelector {
    public static final Duration SILENCE_TIMEOUT = Duration.ofSeconds(15);

    /** The time in which every reachable join address is expected to respond. */
    public static final Duration DISCOVERY_TIMEOUT = Duration.ofSeconds(5);

    private static final Logger log = LoggerFactory.getLogger(ClusterSelector.class);

    /**
     * The state that survives a restart.
     *
     * @param clusterId the ID of the selected cluster, or empty until the agent has selected one
     * @param joinAddresses the join addresses for which the cluster was selected
     * @param ancestry see {@link ClusterNotes#ancestry}
     * @param dismissed see {@link ClusterNotes#dismissed}
     */
    public record Selection(
            String clusterId, List<String> joinAddresses, List<Recovery> ancestry, List<Recovery> dismissed) {
        public static final Selection NONE = new Selection("", List.of(), List.of(), List.of());
    }

    /**
     * The input of one update.
     *
     * @param joinAddresses see {@link MembershipView#joinAddresses}
     * @param joinTargets see {@link MembershipView#joinTargets}
     * @param responses the statuses of the reachable servers. The servers are not polled while {@link #isSettled}
     *     returns true.
     */
    public record View(
            List<MembershipView.Peer> members,
            List<String> joinAddresses,
            Set<String> joinTargets,
            List<ServerStatus> responses) {}

    private Selection selection;
    private List<String> joinAddresses;
    private long joinAddressesSinceNanos;
    private long lastResponseNanos;

    /** Whether the agent started with changed join addresses and is still applying rule 2. */
    private boolean isUndecided;

    /** Whether {@link #postponeDiscovery} was called within the {@link #DISCOVERY_TIMEOUT}. */
    private boolean isPostponed;

    public ClusterSelector(Selection stored, List<String> joinAddresses, long now) {
        this.selection = stored;
        this.joinAddresses = joinAddresses;
        this.joinAddressesSinceNanos = now;
        this.lastResponseNanos = now;
        this.isUndecided = hasNewJoinAddresses();
    }

    public Selection selection() {
        return selection;
    }

    /** Returns the cluster to which the agent may send requests, or empty if there is none. */
    public Optional<String> clusterId() {
        return Optional.of(selection.clusterId()).filter(id -> !isUndecided && !id.isEmpty());
    }

    /** Restarts the silence timeout after a period in which the servers were not polled. */
    public void markServersAlive(long now) {
        lastResponseNanos = now;
    }

    /**
     * Restarts the {@link #DISCOVERY_TIMEOUT}, because some join addresses are not known yet. Until it has passed, the
     * agent concludes neither that a cluster is the only one nor that its servers are silent.
     */
    public void postponeDiscovery(long now) {
        isPostponed = true;
        joinAddressesSinceNanos = now;
    }

    /** Returns whether gossip shows live servers of this agent's cluster, and of no other. */
    public boolean isSettled(List<MembershipView.Peer> members) {
        return members.stream()
                .filter(member -> member.server() && member.state() == MembershipView.State.ALIVE)
                .map(MembershipView.Peer::clusterId)
                .filter(id -> !id.isEmpty())
                .collect(Collectors.toSet())
                .equals(Set.of(clusterId().orElse("")));
    }

    /** Returns whether the join addresses have changed, and rule 2 has not confirmed a cluster. */
    public boolean hasNewJoinAddresses() {
        return !joinAddresses.isEmpty() && !Set.copyOf(joinAddresses).equals(Set.copyOf(selection.joinAddresses()));
    }

    /** Applies the rules in the class comment. */
    public void update(View view, long now) {
        if (!view.joinAddresses().equals(joinAddresses)) {
            joinAddresses = view.joinAddresses();
            joinAddressesSinceNanos = now;
        }
        boolean isDiscoveryOver = now - joinAddressesSinceNanos >= DISCOVERY_TIMEOUT.toNanos();
        isPostponed &= !isDiscoveryOver;
        String current = selection.clusterId();
        List<ServerStatus> serving =
                view.responses().stream().filter(ServerStatus::isServing).toList();
        if (current.isEmpty()) {
            atJoinAddresses(view, serving)
                    .or(() -> isPostponed ? Optional.empty() : onlyVisible(view, serving))
                    .ifPresent(server -> select(server, "", now));
            return;
        }
        List<ServerStatus> own = view.responses().stream()
                .filter(server -> server.isMemberOf(current))
                .toList();
        own.forEach(server -> remember(server.notes()));
        if (own.stream().anyMatch(ServerStatus::isServing)) {
            lastResponseNanos = now;
        }
        if (hasNewJoinAddresses() && clustersOfJoinTargets(view).contains(current)) {
            selection = new Selection(current, joinAddresses, selection.ancestry(), selection.dismissed());
        } else if (hasNewJoinAddresses() && isDiscoveryOver) {
            atJoinAddresses(view, serving).ifPresent(server -> select(server, "the join addresses have changed", now));
        }
        isUndecided &= hasNewJoinAddresses() && !isDiscoveryOver;

        boolean isSuspended = !own.isEmpty() && own.stream().allMatch(each -> each.phase() == Phase.SUSPENDED);
        boolean isSilent = !isPostponed && now - lastResponseNanos >= SILENCE_TIMEOUT.toNanos();
        if (selection.clusterId().equals(current) && (isSuspended || isSilent)) {
            moveOn(view, serving.stream().filter(server -> !isReplaced(server)).toList(), now);
        }
    }

    private void moveOn(View view, List<ServerStatus> candidates, long now) {
        List<ServerStatus> successors =
                candidates.stream().filter(this::isSuccessor).toList();
        Optional<ServerStatus> successor =
                atJoinAddresses(view, successors).or(() -> successors.stream().findFirst());
        if (successor.isPresent()) {
            select(successor.get(), "previous cluster was recovered with peers.json", now);
        } else {
            atJoinAddresses(view, candidates)
                    .ifPresent(server -> select(server, "previous cluster is unreachable", now));
        }
    }

    private boolean isSuccessor(ServerStatus server) {
        return server.notes()
                .recoveryFrom(selection.clusterId())
                .filter(recovery -> !selection.dismissed().contains(recovery))
                .isPresent();
    }

    private boolean isReplaced(ServerStatus server) {
        return replaces(selection.ancestry(), server);
    }

    private static boolean replaces(List<Recovery> ancestry, ServerStatus server) {
        return ancestry.stream()
                .anyMatch(recovery -> recovery.oldClusterId().equals(server.clusterId())
                        && !server.notes().dismissed().contains(recovery));
    }

    private void remember(ClusterNotes notes) {
        selection = new Selection(
                selection.clusterId(),
                selection.joinAddresses(),
                union(selection.ancestry(), notes.ancestry()),
                union(selection.dismissed(), notes.dismissed()));
    }

    private static List<Recovery> union(List<Recovery> first, List<Recovery> second) {
        return Stream.concat(first.stream(), second.stream()).distinct().toList();
    }

    private void select(ServerStatus server, String reason, long now) {
        if (selection.clusterId().isEmpty()) {
            log.info("joined cluster: cluster_id={}", server.clusterId());
        } else {
            log.warn(
                    "switching to another cluster: reason=\"{}\" cluster_id={} previous_cluster_id={} server={}",
                    reason,
                    server.clusterId(),
                    selection.clusterId(),
                    server.server().name());
        }
        selection = new Selection(server.clusterId(), joinAddresses, List.of(), List.of());
        remember(server.notes());
        lastResponseNanos = now;
        isUndecided = false;
    }

    /** Returns the cluster of each live node, by node ID. A response overrides gossip. */
    private static Map<String, String> clusterOfNodes(View view, boolean serversOnly) {
        Map<String, String> clusters = new HashMap<>();
        for (MembershipView.Peer member : view.members()) {
            if (member.state() == MembershipView.State.ALIVE && (member.server() || !serversOnly)) {
                clusters.put(member.id(), member.clusterId());
            }
        }
        for (ServerStatus response : view.responses()) {
            clusters.put(response.server().nodeId(), response.isServing() ? response.clusterId() : "");
        }
        clusters.values().removeIf(String::isEmpty);
        return clusters;
    }

    private static List<String> clustersOfJoinTargets(View view) {
        Map<String, String> clusters = clusterOfNodes(view, false);
        return view.joinTargets().stream()
                .filter(clusters::containsKey)
                .map(id -> clusters.getOrDefault(id, ""))
                .toList();
    }

    /**
     * Returns a candidate from the cluster with the most nodes at the join addresses. If several clusters tie, the one
     * with the most servers wins. Clusters without a live server, and those whose responding servers are not
     * candidates, are left out.
     */
    private static Optional<ServerStatus> atJoinAddresses(View view, List<ServerStatus> candidates) {
        List<String> ofTargets = clustersOfJoinTargets(view);
        Collection<String> ofServers = clusterOfNodes(view, true).values();
        Set<String> clusters = new TreeSet<>(ofTargets);
        clusters.retainAll(ofServers);
        for (ServerStatus server : view.responses()) {
            boolean isReplaced =
                    candidates.stream().anyMatch(each -> replaces(each.notes().ancestry(), server));
            if (server.isServing() && (isReplaced || !candidates.contains(server))) {
                clusters.remove(server.clusterId());
            }
        }
        retainMostFrequent(clusters, ofTargets);
        retainMostFrequent(clusters, ofServers);
        return serverOfOnly(clusters, candidates);
    }

    /**
     * Skips servers that are not alive in gossip, because an unrelated one can respond at a failed member's address.
     */
    private static Optional<ServerStatus> onlyVisible(View view, List<ServerStatus> serving) {
        Set<String> alive = view.members().stream()
                .filter(member -> member.state() == MembershipView.State.ALIVE)
                .map(MembershipView.Peer::id)
                .collect(Collectors.toSet());
        List<ServerStatus> inPool = serving.stream()
                .filter(each -> alive.contains(each.server().nodeId()))
                .toList();
        return serverOfOnly(Set.copyOf(clusterOfNodes(view, true).values()), inPool);
    }

    private static Optional<ServerStatus> serverOfOnly(Set<String> clusters, List<ServerStatus> servers) {
        return servers.stream()
                .filter(server -> clusters.equals(Set.of(server.clusterId())))
                .findFirst();
    }

    private static void retainMostFrequent(Set<String> candidates, Collection<String> occurrences) {
        int maxFrequency = candidates.stream()
                .mapToInt(id -> Collections.frequency(occurrences, id))
                .max()
                .orElse(0);
        candidates.removeIf(id -> Collections.frequency(occurrences, id) < maxFrequency);
    }
}
