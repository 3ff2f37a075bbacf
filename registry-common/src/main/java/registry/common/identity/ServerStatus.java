package registry.common.identity;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import registry.api.duration.GoDuration;
import registry.common.encryption.OtherHostRejectedException;
import registry.common.identity.ClusterNotes.Server;

/**
 * A server's description of itself. Any member can forge a gossip record, so agents request this status on the RPC
 * port. The response is authenticated as strongly as the connection is, by TLS or by the gossip key.
 *
 * @param clusterId the cluster that the server's data belongs to; empty in {@link Phase#EMPTY}
 * @param expect the server's {@code bootstrap_expect} setting, or 0 if it is not set
 * @param vote the server's bootstrap vote. A server that has bootstrapped alone discards it before it adds another
 *     server.
 * @param provisional whether the server has bootstrapped alone, and has since accepted neither a client's write nor
 *     another server
 * @param removed the Raft IDs of the live servers that an operator has removed through this server in the last minute
 * @param problem why the server waits for an operator or for its first cluster, or an empty string
 */
public record ServerStatus(
        String datacenter,
        Server server,
        Phase phase,
        String clusterId,
        int expect,
        BootstrapVote vote,
        boolean provisional,
        Raft raft,
        ClusterNotes notes,
        Resources resources,
        List<String> removed,
        String problem) {

    /** The advice for an agent that does not find the servers that it expects. */
    public static final String CONNECTION_ADVICE =
            "Check that the servers have finished starting and are listed in retry_join, "
                    + "that all agents have the same gossip key, datacenter and TLS settings, "
                    + "and that ports 8300 and 8301 are open. If the agents have no key, "
                    + OtherHostRejectedException.withRemedies("an agent without one admits only its own host");

    public static final String ACL_DISABLED = "disabled";

    /**
     * A server's relation to its cluster. The phase is not stored: {@code ClusterView.phase} derives it, so the data
     * directory determines the phase in which a server starts. While the server runs, these are the only transitions:
     *
     * <pre>
     * From                 To         When the server
     * EMPTY                ACTIVE     bootstraps or joins a cluster
     * RECOVERING           ACTIVE     becomes the only voter of a new cluster
     * RECOVERING           see below  rejects peers.json
     * NODE_ID_CHANGED      ACTIVE     reaches the leader, and joins without its old data
     * STARTING             ACTIVE     has heard enough from the other servers, or stops waiting
     * STARTING, ACTIVE     SUSPENDED  has no leader, and learns that its cluster was recovered
     * SUSPENDED            see below  dismisses that recovery
     * STARTING, SUSPENDED  ACTIVE     has nothing to lose, and moves to another cluster
     * </pre>
     *
     * <p>After rejecting {@code peers.json}, a server is in the phase in which it would have started without the file.
     * After dismissing a recovery, it is {@code STARTING} until it has heard enough, and then {@code ACTIVE}.
     * {@code ClusterRules} has the exact conditions.
     */
    public enum Phase {
        /** The server has no data, and waits to join or bootstrap a cluster. */
        EMPTY,
        /** The server has found {@code peers.json}, and has not recovered yet. */
        RECOVERING,
        /** The server's data was written under another node ID, so Raft does not run. */
        NODE_ID_CHANGED,
        /** Raft runs, but the server does not vote until it has contacted its join addresses. */
        STARTING,
        /** Raft runs, but the server does not vote because a recovery has replaced its cluster. */
        SUSPENDED,
        ACTIVE;

        /** Returns whether the server takes part in its cluster under the Raft ID that it reports. */
        public boolean isMember() {
            return this == STARTING || this == SUSPENDED || this == ACTIVE;
        }
    }

    /**
     * A server's view of Raft.
     *
     * @param leader the Raft ID of the leader, or an empty string. A server reports itself only while it is in contact
     *     with a quorum.
     * @param voters the sorted Raft IDs of the voters
     * @param unreachable the Raft IDs of the voters to which the server has no connection
     */
    public record Raft(String leader, List<String> voters, List<String> unreachable, long lastIndex) {
        public static final Raft NOT_RUNNING = new Raft("", List.of(), List.of(), 0);
    }

    /**
     * The state of a server's host, build and configuration.
     *
     * @param requiredFeatureLevel the feature level that the server's replicated state requires
     * @param acl the default ACL policy, or {@link #ACL_DISABLED}
     */
    public record Resources(boolean diskStalled, Heap heap, int requiredFeatureLevel, String acl) {}

    /**
     * The last measurement of a server's heap.
     *
     * @param maxBytes the capacity for live data
     * @param stateBytes the estimated size of the replicated state when {@code liveBytes} was measured
     */
    public record Heap(long maxBytes, long liveBytes, long stateBytes) {
        /** Returns the live data that the server holds with a state of the given estimated size. */
        public long usedBytes(long currentStateBytes) {
            return liveBytes + currentStateBytes - stateBytes;
        }
    }

    /**
     * Returns this status without the progress of a server that has a leader. Its last index grows with every write,
     * and no action waits for that.
     */
    public ServerStatus withoutProgress() {
        if (!hasLeader()) {
            return this;
        }
        return new ServerStatus(
                datacenter,
                server,
                phase,
                clusterId,
                expect,
                vote,
                provisional,
                new Raft(raft.leader(), raft.voters(), raft.unreachable(), /* lastIndex= */ 0),
                notes,
                resources,
                removed,
                problem);
    }

    public String raftId() {
        return server.raftId();
    }

    /** Returns whether the server has data that it cannot use until an operator intervenes. */
    public boolean needsOperator() {
        return phase != Phase.EMPTY && !problem.isEmpty();
    }

    public boolean hasLeader() {
        return !raft.leader().isEmpty();
    }

    public boolean isLeader() {
        return raft.leader().equals(raftId());
    }

    public boolean isVoter() {
        return raft.voters().contains(raftId());
    }

    public boolean isMemberOf(String cluster) {
        return clusterId.equals(cluster) && phase.isMember();
    }

    /** Returns whether the server belongs to a cluster, or has no data and may still join it. */
    public boolean belongsToOrMayJoin(String cluster) {
        return clusterId.isEmpty() || clusterId.equals(cluster);
    }

    /** Returns whether the server serves its cluster, or will do so without an operator. */
    public boolean isServing() {
        return phase == Phase.STARTING || phase == Phase.ACTIVE;
    }

    /**
     * Returns the servers that have this server's cluster ID but another history, because a disk was rolled back.
     * Returns none while this server has no leader.
     *
     * <p>Such a server has other voters and does not follow this server's leader. So does a server that has missed its
     * removal, but that server cannot have a quorum that agrees with it. Without such a quorum, only a sole voter
     * assumes another history, if the other log is longer than any that it can have replicated.
     */
    public List<ServerStatus> otherHistory(List<ServerStatus> statuses) {
        List<ServerStatus> others = statuses.stream()
                .filter(other -> hasLeader() && other.isMemberOf(clusterId))
                // The status of a fellow voter can lag behind a configuration change.
                .filter(other -> !raft.voters().contains(other.raftId()) || other.isSoleVoter())
                .toList();
        long maxSharedIndex = vote.initialVoters().size() == 1 ? 0 : raft.lastIndex();
        return others.stream()
                .filter(other -> !other.raft.leader().equals(raft.leader()))
                .filter(other ->
                        other.hasQuorumAmong(others) || (isSoleVoter() && other.raft.lastIndex() > maxSharedIndex))
                .toList();
    }

    private boolean isSoleVoter() {
        return raft.voters().equals(List.of(raftId()));
    }

    private boolean hasQuorumAmong(List<ServerStatus> servers) {
        long agreeing = servers.stream()
                .filter(other -> other.isVoter() && other.raft.voters().equals(raft.voters()))
                .count();
        return agreeing > raft.voters().size() / 2;
    }

    /**
     * Returns an explanation if no server has a leader, and too many voters have returned with empty data directories
     * to elect one.
     *
     * @param otherEmpty the empty servers that are not in {@code statuses}
     */
    public static Optional<String> lostQuorum(List<ServerStatus> statuses, Server... otherEmpty) {
        if (statuses.stream().anyMatch(ServerStatus::hasLeader)) {
            return Optional.empty();
        }
        List<Server> empty = new ArrayList<>(List.of(otherEmpty));
        statuses.stream().filter(each -> each.raft.lastIndex() == 0).forEach(each -> empty.add(each.server));
        return statuses.stream()
                .flatMap(each -> each.describeLostQuorum(empty).stream())
                .findFirst();
    }

    private Optional<String> describeLostQuorum(List<Server> empty) {
        int voters = raft.voters().size();
        long wiped = raft.voters().stream()
                .flatMap(id -> notes.server(id).stream())
                .filter(voter -> empty.stream().anyMatch(each -> isReinstalled(voter, each)))
                .count();
        if (wiped == 0 || voters - wiped > voters / 2) {
            return Optional.empty();
        }
        return Optional.of(("%d of %d voters have returned without their data, so the rest cannot form a quorum. "
                        + "The servers wait because an election could lose acknowledged writes. "
                        + "Follow \"Recover from lost quorum\" in docs/guides/outage-recovery.md")
                .formatted(wiped, voters));
    }

    private static boolean isReinstalled(Server voter, Server empty) {
        return !empty.raftId().equals(voter.raftId()) && empty.name().equalsIgnoreCase(voter.name());
    }

    /** Returns the names of the voters that the server knows. */
    public List<String> voterNames() {
        return voters().flatMap(Optional::stream).map(Server::name).toList();
    }

    private Stream<Optional<Server>> voters() {
        return raft.voters().stream().map(id -> id.equals(raftId()) ? Optional.of(server) : notes.server(id));
    }

    /**
     * Describes the server's cluster so that an operator can choose between clusters.
     *
     * @param mayName tests whether the reader may see a node's name and address
     */
    public String describeCluster(Instant now, Predicate<String> mayName) {
        String voters = voters().map(known -> known.filter(voter -> mayName.test(voter.name()))
                        .map(voter -> voter.name() + " at " + voter.address())
                        .orElse("(unknown)"))
                .sorted()
                .collect(Collectors.joining(", "));
        long ageSeconds = Math.max(0, now.toEpochMilli() - notes.createdMillis()) / 1000;
        return "cluster %s (voters: %s; age: %s; last index: %d; %s)"
                .formatted(
                        clusterId,
                        voters.isEmpty() ? "unknown" : voters,
                        notes.createdMillis() == 0 ? "unknown" : GoDuration.format(Duration.ofSeconds(ageSeconds)),
                        raft.lastIndex(),
                        phase == Phase.SUSPENDED
                                ? "suspended by a recovery"
                                : hasLeader() ? "has a leader" : "has no leader");
    }
}
