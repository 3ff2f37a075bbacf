package registry.server.autopilot;

import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import registry.server.autopilot.ServerMetadata.BootstrapVote;

/**
 * The protocol by which a server without a cluster joins an existing one or bootstraps a new one.
 *
 * <p>A <em>bootstrap vote</em> consists of a new cluster ID and the Raft IDs of the initial voters.
 * A server votes at most once for as long as it keeps its Raft ID, and syncs the vote to disk
 * before publishing it. Each server calls {@link #next} repeatedly with the metadata of the other
 * live servers:
 *
 * <ol>
 *   <li>If the server has not voted and exactly one cluster exists, it joins that cluster.
 *   <li>If no cluster exists, the server waits until it knows {@code bootstrap_expect} servers with
 *       the same setting. The {@code bootstrap_expect} servers with the lowest Raft IDs become the
 *       initial voters. The voter with the lowest ID casts the first vote. With {@code
 *       bootstrap_expect} 1, the server votes for itself once it has stopped looking for an
 *       existing cluster.
 *   <li>The other initial voters cast the same vote. All remaining servers wait for the cluster to
 *       form, and then join it in step 1.
 *   <li>A server starts Raft when all initial voters have cast the same vote, or when another
 *       server is already running the cluster that it voted for.
 *   <li>If an initial voter has cast a different vote or joined another cluster, the vote can never
 *       succeed. The server then joins the existing cluster, if there is exactly one.
 * </ol>
 *
 * <p>A vote must be unanimous and is never changed. Two votes that share a voter therefore cannot
 * both succeed, even if servers have different or outdated views of each other. Conflicting votes,
 * different {@code bootstrap_expect} values and multiple clusters result in {@link Step.Conflict}.
 */
final class Bootstrap {
    sealed interface Step {
        /** The instruction to wait and try again later. */
        record Wait(String reason) implements Step {}

        record Vote(BootstrapVote vote) implements Step {}

        /**
         * The instruction to start Raft. It is returned when all initial voters have cast the same
         * bootstrap vote, or when the cluster that this server voted for is already running.
         */
        record StartRaft() implements Step {}

        /** The instruction to join an existing cluster, whose leader then adds this server. */
        record Join(String clusterId) implements Step {}

        /** A conflict that an operator must resolve. */
        record Conflict(String reason) implements Step {}
    }

    private Bootstrap() {}

    /**
     * Returns this server's next bootstrap step. This method has no side effects, except that it
     * may call {@code newId}.
     *
     * @param others the other servers that are alive according to gossip
     * @param mayBootstrapAlone whether this server has finished looking for an existing cluster.
     *     Used only if {@code bootstrap_expect} is 1.
     * @param newId generates the ID of a new cluster
     */
    static Step next(
            ServerMetadata self,
            Collection<ServerMetadata> others,
            boolean mayBootstrapAlone,
            Supplier<String> newId) {
        Set<String> clusters =
                others.stream()
                        .map(ServerMetadata::clusterId)
                        .filter(id -> !id.isEmpty())
                        .collect(Collectors.toSet());
        if (self.vote().isCast()) {
            return afterVote(self, others, clusters);
        }
        if (clusters.size() == 1) {
            return new Step.Join(clusters.iterator().next());
        }
        if (clusters.size() > 1) {
            return new Step.Conflict(
                    ("cannot choose a cluster to join because the gossip pool contains "
                                    + "multiple clusters: %s")
                            .formatted(clusters));
        }
        if (self.expect() == 1) {
            return mayBootstrapAlone
                    ? new Step.Vote(new BootstrapVote(newId.get(), List.of(self.raftId())))
                    : new Step.Wait("looking for an existing cluster before bootstrapping");
        }
        return chooseVote(self, others, newId);
    }

    private static Step afterVote(
            ServerMetadata self, Collection<ServerMetadata> others, Set<String> clusters) {
        BootstrapVote localVote = self.vote();
        if (clusters.contains(localVote.clusterId())) {
            return new Step.StartRaft();
        }
        Set<String> missing = new HashSet<>(localVote.initialVoters());
        missing.remove(self.raftId());
        boolean hasConflict = false;
        for (ServerMetadata other : others) {
            if (other.vote().equals(localVote)) {
                missing.remove(other.raftId());
            } else if (localVote.initialVoters().contains(other.raftId())) {
                hasConflict |= other.vote().isCast() || !other.clusterId().isEmpty();
            }
        }
        if (missing.isEmpty()) {
            return new Step.StartRaft();
        }
        if (hasConflict && clusters.size() == 1) {
            return new Step.Join(clusters.iterator().next());
        }
        return hasConflict
                ? new Step.Conflict(
                        "servers have voted to bootstrap different clusters; stop the servers "
                                + "that should not be in this cluster and remove their data directories")
                : new Step.Wait(
                        "bootstrap votes are still missing from %d of %d initial voters"
                                .formatted(missing.size(), localVote.initialVoters().size()));
    }

    private static Step chooseVote(
            ServerMetadata self, Collection<ServerMetadata> others, Supplier<String> newId) {
        if (self.expect() == 0) {
            return new Step.Wait("no existing cluster found, and bootstrap_expect is not set");
        }
        Set<BootstrapVote> castVotes =
                others.stream()
                        .map(ServerMetadata::vote)
                        .filter(BootstrapVote::isCast)
                        .collect(Collectors.toSet());
        if (castVotes.size() > 1) {
            return new Step.Conflict(
                    "servers have voted to bootstrap different clusters; stop the servers that "
                            + "should not be in this cluster and remove their data directories. "
                            + "Votes: "
                            + castVotes);
        }
        if (castVotes.size() == 1) {
            BootstrapVote proposal = castVotes.iterator().next();
            return proposal.initialVoters().contains(self.raftId())
                    ? new Step.Vote(proposal)
                    : new Step.Wait(
                            "other servers are bootstrapping a cluster, which this server will join");
        }
        List<String> eligible = new ArrayList<>(List.of(self.raftId()));
        for (ServerMetadata other : others) {
            if (other.expect() == self.expect()) {
                eligible.add(other.raftId());
            } else if (other.expect() != 0) {
                return new Step.Conflict(
                        ("servers have different bootstrap_expect values: %d on this server, %d "
                                        + "on the server with Raft ID %s; use the same value on "
                                        + "all servers")
                                .formatted(self.expect(), other.expect(), other.raftId()));
            }
        }
        if (eligible.size() < self.expect()) {
            return new Step.Wait(
                    "found %d of %d expected servers".formatted(eligible.size(), self.expect()));
        }
        eligible.sort(Comparator.naturalOrder());
        List<String> initialVoters = List.copyOf(eligible.subList(0, self.expect()));
        return initialVoters.getFirst().equals(self.raftId())
                ? new Step.Vote(new BootstrapVote(newId.get(), initialVoters))
                : new Step.Wait("waiting for another server to propose the initial voters");
    }
}
