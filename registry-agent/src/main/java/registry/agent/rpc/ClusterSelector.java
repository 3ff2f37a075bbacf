package registry.agent.rpc;

import java.time.Duration;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SequencedSet;
import java.util.Set;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.rpc.membership.MembershipView;
import registry.rpc.membership.Predecessor;
import registry.rpc.membership.ServerIdentity;
import registry.rpc.membership.ServerIdentityPoller.Response;

/**
 * The rules that decide which cluster a client agent belongs to.
 *
 * <ol>
 *   <li>An agent without a cluster selects the cluster at its join addresses. If it finds none
 *       there and only one cluster is visible, it selects that one.
 *   <li>A successor is a cluster that was recovered from the agent's cluster with {@code
 *       peers.json}. The agent switches to a successor once its own servers have not responded for
 *       {@link #SUCCESSOR_TIMEOUT}, and never switches back.
 *   <li>The agent switches to any other cluster only if two conditions hold: its own servers have
 *       not responded for {@link #ADOPTION_TIMEOUT}, and a server of the other cluster is at one of
 *       its join addresses.
 *   <li>If the servers of another cluster respond at the same time as the agent's own servers, the
 *       agent rejects that cluster and does not switch to it later. A cluster that reports itself
 *       as a successor is rejected only if one of the agent's servers also {@linkplain
 *       ServerIdentity#disproves disproves} that report.
 * </ol>
 *
 * <p>This class does no I/O and does not read the clock. All timestamps are {@link System#nanoTime}
 * values. It is not thread-safe.
 */
final class ClusterSelector {
    static final Duration ADOPTION_TIMEOUT = Duration.ofSeconds(15);
    static final Duration SUCCESSOR_TIMEOUT = Duration.ofSeconds(5);

    private static final int MAX_REJECTED = 256;
    private static final Logger log = LoggerFactory.getLogger(ClusterSelector.class);

    /**
     * The state that survives a restart.
     *
     * @param clusterId the ID of the selected cluster, or empty until the agent has selected one
     * @param rejected the IDs of the clusters to which the agent does not switch automatically, in
     *     the order in which they were rejected
     */
    record Selection(String clusterId, List<String> rejected) {
        static final Selection NONE = new Selection("", List.of());
    }

    private final SequencedSet<String> rejected;

    /**
     * The {@code System.nanoTime()} at which each other cluster was first seen, by cluster ID. An
     * entry is removed when that cluster stops responding.
     */
    private final Map<String, Long> firstSeen = new HashMap<>();

    private String clusterId;
    private long lastLocalResponseNanos;

    ClusterSelector(Selection stored, long now) {
        clusterId = stored.clusterId();
        rejected = new LinkedHashSet<>(stored.rejected());
        lastLocalResponseNanos = now;
    }

    Selection selection() {
        return new Selection(clusterId, List.copyOf(rejected));
    }

    /**
     * Treats the servers of the agent's cluster as if they had just responded, which restarts the
     * timeouts for switching to another cluster. Called after a period in which the servers were
     * not polled.
     */
    void markLocalServersAlive(long now) {
        lastLocalResponseNanos = now;
    }

    /** Returns whether gossip shows live servers of this agent's cluster, and of no other. */
    boolean isSettled(List<MembershipView.Peer> members) {
        return gossipedClusters(members).equals(Set.of(clusterId));
    }

    private static Set<String> gossipedClusters(List<MembershipView.Peer> members) {
        return members.stream()
                .filter(member -> member.server() && member.state() == MembershipView.State.ALIVE)
                .map(MembershipView.Peer::clusterId)
                .filter(id -> !id.isEmpty())
                .collect(Collectors.toSet());
    }

    /**
     * Applies the rules in the class comment to the current gossip members and server responses.
     * This may select, switch or reject a cluster.
     *
     * @param joinTargets the IDs of the nodes at the agent's join addresses
     * @param responses the responses of the servers that were reachable on their RPC port. The
     *     servers are not polled while {@link #isSettled} returns true, so the list may be empty.
     */
    void update(
            List<MembershipView.Peer> members,
            Set<String> joinTargets,
            List<Response> responses,
            long now) {
        List<ServerIdentity> others =
                responses.stream()
                        .map(Response::server)
                        .filter(server ->
                                !server.clusterId().isEmpty()
                                        && !server.clusterId().equals(clusterId))
                        .toList();
        if (clusterId.isEmpty()) {
            firstCluster(members, joinTargets, others)
                    .ifPresent(first -> {
                        log.info("joined cluster: cluster_id={}", first);
                        select(first, now);
                    });
            return;
        }
        List<Response> localResponses =
                responses.stream()
                        .filter(response -> response.server().clusterId().equals(clusterId))
                        .toList();
        if (!localResponses.isEmpty()) {
            lastLocalResponseNanos = now;
        }
        firstSeen.keySet().retainAll(others.stream().map(ServerIdentity::clusterId).toList());
        others.forEach(other -> rejectIfConcurrent(other, localResponses, now));

        long unresponsiveNanos = now - lastLocalResponseNanos;
        for (ServerIdentity other : others) {
            if (unresponsiveNanos >= SUCCESSOR_TIMEOUT.toNanos()
                    && other.claimOn(clusterId).isPresent()
                    && !rejected.contains(other.clusterId())) {
                log.warn(
                        "switching to the cluster that was recovered with peers.json: cluster_id={} previous_cluster_id={} server={}",
                        other.clusterId(),
                        clusterId,
                        other.name());
                switchTo(other, now);
                return;
            }
        }
        for (ServerIdentity other : others) {
            if (unresponsiveNanos >= ADOPTION_TIMEOUT.toNanos()
                    && joinTargets.contains(other.nodeId())
                    && !rejected.contains(other.clusterId())) {
                log.warn(
                        "previous cluster is unreachable, switching to the cluster at the join "
                                + "address: cluster_id={} previous_cluster_id={} server={}",
                        other.clusterId(),
                        clusterId,
                        other.name());
                switchTo(other, now);
                return;
            }
        }
    }

    private void switchTo(ServerIdentity server, long now) {
        server.predecessors().forEach(predecessor -> reject(predecessor.clusterId()));
        select(server.clusterId(), now);
    }

    private void select(String id, long now) {
        clusterId = id;
        lastLocalResponseNanos = now;
        firstSeen.clear();
    }

    /**
     * Rejects another cluster if it is running at the same time as the agent's own cluster. This is
     * the case if one of the agent's own servers has responded since the other cluster was first
     * seen. The other cluster may claim to have replaced the agent's cluster in a recovery. It is
     * then rejected only if the response also {@linkplain ServerIdentity#disproves disproves} that
     * claim.
     */
    private void rejectIfConcurrent(ServerIdentity other, List<Response> localResponses, long now) {
        long since = firstSeen.computeIfAbsent(other.clusterId(), _ -> now);
        Optional<Predecessor> claim = other.claimOn(clusterId);
        boolean isConcurrent =
                localResponses.stream()
                        .anyMatch(response ->
                                response.requestedAt() - since > 0
                                        && claim.map(response.server()::disproves).orElse(true));
        if (isConcurrent && reject(other.clusterId())) {
            log.warn(
                    "ignoring server of another cluster: server={} address={} cluster_id={} local_cluster_id={}",
                    other.name(),
                    other.address(),
                    other.clusterId(),
                    clusterId);
        }
    }

    private boolean reject(String id) {
        boolean isNew = rejected.add(id);
        if (rejected.size() > MAX_REJECTED) {
            rejected.removeFirst();
        }
        return isNew;
    }

    /**
     * Selects a cluster for an agent that has none yet. The cluster with the most nodes at the
     * agent's join addresses wins. If several clusters tie, the one with the most servers wins. If
     * no join address belongs to a cluster, a cluster is selected only if no other cluster is
     * visible.
     *
     * <p>Returns an empty result if these rules do not yield exactly one cluster, or if none of
     * that cluster's servers responds.
     */
    private static Optional<String> firstCluster(
            List<MembershipView.Peer> members,
            Set<String> joinTargets,
            List<ServerIdentity> responding) {
        Map<String, String> clusterOfNode = new HashMap<>();
        Map<String, String> clusterOfServer = new HashMap<>();
        for (MembershipView.Peer member : members) {
            if (member.state() == MembershipView.State.ALIVE && !member.clusterId().isEmpty()) {
                (member.server() ? clusterOfServer : clusterOfNode)
                        .put(member.id(), member.clusterId());
            }
        }
        responding.forEach(server -> clusterOfServer.put(server.nodeId(), server.clusterId()));
        clusterOfNode.putAll(clusterOfServer);
        List<String> atJoinAddresses =
                joinTargets.stream()
                        .map(clusterOfNode::get)
                        .filter(clusterOfServer::containsValue)
                        .toList();

        Set<String> candidates =
                new HashSet<>(
                        atJoinAddresses.isEmpty() ? clusterOfServer.values() : atJoinAddresses);
        if (!atJoinAddresses.isEmpty()) {
            retainMostFrequent(candidates, atJoinAddresses);
            retainMostFrequent(candidates, clusterOfServer.values());
        }
        return responding.stream()
                .map(ServerIdentity::clusterId)
                .filter(id -> candidates.equals(Set.of(id)))
                .findFirst();
    }

    private static void retainMostFrequent(Set<String> candidates, Collection<String> occurrences) {
        int maxFrequency =
                candidates.stream()
                        .mapToInt(id -> Collections.frequency(occurrences, id))
                        .max()
                        .orElse(0);
        candidates.removeIf(id -> Collections.frequency(occurrences, id) < maxFrequency);
    }
}
