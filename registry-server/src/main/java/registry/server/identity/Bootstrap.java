package registry.server.identity;

import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import registry.common.identity.BootstrapVote;
import registry.common.identity.ServerStatus;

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
 * different {@code bootstrap_expect} values and multiple clusters need an operator.
 */
final class Bootstrap {
    /**
     * The part of a server's status that matters here.
     *
     * @param clusterId the server's cluster, or an empty string until it has one
     */
    record Participant(String raftId, String clusterId, int expect, BootstrapVote vote) {
        static Participant of(ServerStatus status) {
            return new Participant(
                    status.raftId(), status.clusterId(), status.expect(), status.vote());
        }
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
    static Action next(
            Participant self,
            Collection<Participant> others,
            boolean mayBootstrapAlone,
            Supplier<String> newId) {
        Set<String> clusters =
                others.stream()
                        .map(Participant::clusterId)
                        .filter(id -> !id.isEmpty())
                        .collect(Collectors.toSet());
        if (self.vote().isCast()) {
            return afterVote(self, others, clusters);
        }
        if (clusters.size() == 1) {
            return new Action.Join(clusters.iterator().next());
        }
        if (clusters.size() > 1) {
            return conflict(
                    ("cannot choose a cluster to join because the gossip pool contains "
                                    + "multiple clusters: %s")
                            .formatted(clusters));
        }
        if (self.expect() == 1) {
            return mayBootstrapAlone
                    ? new Action.Vote(new BootstrapVote(newId.get(), List.of(self.raftId())))
                    : waitFor("looking for an existing cluster before bootstrapping");
        }
        return chooseVote(self, others, newId);
    }

    private static Action afterVote(
            Participant self, Collection<Participant> others, Set<String> clusters) {
        BootstrapVote localVote = self.vote();
        if (clusters.contains(localVote.clusterId())) {
            return new Action.StartRaft();
        }
        Set<String> missing = new HashSet<>(localVote.initialVoters());
        missing.remove(self.raftId());
        boolean hasConflict = false;
        for (Participant other : others) {
            if (other.vote().equals(localVote)) {
                missing.remove(other.raftId());
            } else if (localVote.initialVoters().contains(other.raftId())) {
                hasConflict |= other.vote().isCast() || !other.clusterId().isEmpty();
            }
        }
        if (missing.isEmpty()) {
            return new Action.StartRaft();
        }
        if (hasConflict && clusters.size() == 1) {
            return new Action.Join(clusters.iterator().next());
        }
        return hasConflict
                ? conflict(
                        "servers have voted to bootstrap different clusters; stop the servers "
                                + "that should not be in this cluster and remove their data directories")
                : waitFor(
                        "bootstrap votes are still missing from %d of %d initial voters. %s"
                                .formatted(
                                        missing.size(),
                                        localVote.initialVoters().size(),
                                        ServerStatus.CONNECTION_ADVICE));
    }

    private static Action chooseVote(
            Participant self, Collection<Participant> others, Supplier<String> newId) {
        if (self.expect() == 0) {
            return waitFor(
                    "no existing cluster found, and bootstrap_expect is not set. "
                            + ServerStatus.CONNECTION_ADVICE);
        }
        Set<BootstrapVote> castVotes =
                others.stream()
                        .map(Participant::vote)
                        .filter(BootstrapVote::isCast)
                        .collect(Collectors.toSet());
        if (castVotes.size() > 1) {
            return conflict(
                    "servers have voted to bootstrap different clusters; stop the servers that "
                            + "should not be in this cluster and remove their data directories. "
                            + "Votes: "
                            + castVotes);
        }
        if (castVotes.size() == 1) {
            BootstrapVote proposal = castVotes.iterator().next();
            return proposal.initialVoters().contains(self.raftId())
                    ? new Action.Vote(proposal)
                    : waitFor(
                            "other servers are bootstrapping a cluster, which this server will join");
        }
        List<String> eligible = new ArrayList<>(List.of(self.raftId()));
        for (Participant other : others) {
            if (other.expect() == self.expect()) {
                eligible.add(other.raftId());
            } else if (other.expect() != 0) {
                return conflict(
                        ("servers have different bootstrap_expect values: %d on this server, %d "
                                        + "on the server with Raft ID %s; use the same value on "
                                        + "all servers")
                                .formatted(self.expect(), other.expect(), other.raftId()));
            }
        }
        if (eligible.size() < self.expect()) {
            return waitFor(describeMissingServers(eligible.size(), self.expect(), others));
        }
        eligible.sort(Comparator.naturalOrder());
        List<String> initialVoters = List.copyOf(eligible.subList(0, self.expect()));
        return initialVoters.getFirst().equals(self.raftId())
                ? new Action.Vote(new BootstrapVote(newId.get(), initialVoters))
                : waitFor("waiting for another server to propose the initial voters");
    }

    private static String describeMissingServers(
            int found, int expect, Collection<Participant> others) {
        String summary = "found %d of %d expected servers".formatted(found, expect);
        long withoutSetting = others.stream().filter(other -> other.expect() == 0).count();
        if (withoutSetting > 0) {
            summary +=
                    (", not counting %d without bootstrap_expect. If this is a new cluster, "
                                    + "restart each such server with bootstrap_expect = %d")
                            .formatted(withoutSetting, expect);
        }
        return summary + ". " + ServerStatus.CONNECTION_ADVICE;
    }

    private static Action waitFor(String reason) {
        return new Action.Wait(reason, false);
    }

    private static Action conflict(String reason) {
        return new Action.Wait(reason, true);
    }
}
