package registry.server.identity;

import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import registry.common.identity.BootstrapVote;
import registry.common.identity.ServerStatus;

/**
 * The protocol by which a server without a cluster joins an existing one or bootstraps a new one.
 *
 * <p>A <em>bootstrap vote</em> consists of a new cluster ID and the Raft IDs of the initial voters. Votes are ordered
 * by cluster ID. A server syncs its vote to disk before publishing it. Each server calls {@link #next} repeatedly with
 * the metadata of the other live servers:
 *
 * <ol>
 *   <li>If the server has not voted and exactly one cluster exists, it joins that cluster.
 *   <li>If it sees neither a cluster nor a vote, the server waits until it knows {@code bootstrap_expect} servers with
 *       the same setting. The {@code bootstrap_expect} servers with the lowest Raft IDs become the initial voters. The
 *       voter with the lowest ID casts the first vote. With {@code bootstrap_expect} 1, the server votes for itself
 *       once it has stopped looking for an existing cluster.
 *   <li>A server without a vote casts the lowest visible vote that names it. If none does, it waits for the cluster to
 *       form, and then joins it in step 1.
 *   <li>A server starts Raft when all initial voters have cast the same vote, or when another server is already running
 *       the cluster that it voted for.
 *   <li>A vote is <em>dead</em> if one of its voters has cast a lower vote or belongs to another cluster. Only then
 *       does a server abandon it: for the existing cluster if there is exactly one, or, if there is none, for the
 *       lowest visible lower vote that names the server.
 * </ol>
 *
 * <p><b>Safety.</b> A server's votes only descend, so the first server to abandon a vote has seen a voter that has
 * never cast it and never will. A vote that all of its voters have cast is therefore never abandoned, and two votes
 * that share a voter cannot both succeed, however outdated the servers' views are. Any two votes share a voter if
 * {@code bootstrap_expect} exceeds half the servers.
 *
 * <p><b>Progress.</b> Once all voters see each other, a vote that is neither unanimous nor dead waits only for voters
 * that hold a higher vote, so the votes cannot wait in a cycle. The lowest vote dies only if another one succeeds.
 *
 * <p>A lost initial voter, different {@code bootstrap_expect} values and multiple clusters need an operator.
 */
final class Bootstrap {
    private static final Comparator<BootstrapVote> VOTE_ORDER = Comparator.comparing(BootstrapVote::clusterId);

    /**
     * The part of a server's status that matters here.
     *
     * @param clusterId the server's cluster, or an empty string until it has one
     */
    record Participant(String raftId, String clusterId, int expect, BootstrapVote vote) {
        static Participant of(ServerStatus status) {
            return new Participant(status.raftId(), status.clusterId(), status.expect(), status.vote());
        }
    }

    private Bootstrap() {}

    /**
     * Returns this server's next bootstrap step. This method has no side effects, except that it may call
     * {@code newId}.
     *
     * @param others the other servers that are alive according to gossip
     * @param mayBootstrapAlone whether this server has finished looking for an existing cluster. Used only if
     *     {@code bootstrap_expect} is 1.
     * @param newId generates the ID of a new cluster
     */
    static Action next(
            Participant self, Collection<Participant> others, boolean mayBootstrapAlone, Supplier<String> newId) {
        Set<String> clusters = others.stream()
                .map(Participant::clusterId)
                .filter(id -> !id.isEmpty())
                .collect(Collectors.toSet());
        if (self.vote().isCast()) {
            return afterVote(self, others, clusters);
        }
        if (!clusters.isEmpty()) {
            return join(clusters);
        }
        if (self.expect() == 1) {
            return mayBootstrapAlone
                    ? new Action.Vote(new BootstrapVote(newId.get(), List.of(self.raftId())))
                    : waitFor("looking for an existing cluster before bootstrapping");
        }
        return chooseVote(self, others, newId);
    }

    private static Action afterVote(Participant self, Collection<Participant> others, Set<String> clusters) {
        BootstrapVote localVote = self.vote();
        if (clusters.contains(localVote.clusterId())) {
            return new Action.StartRaft();
        }
        Set<String> missing = new HashSet<>(localVote.initialVoters());
        missing.remove(self.raftId());
        boolean isDead = false;
        for (Participant other : others) {
            if (other.vote().equals(localVote)) {
                missing.remove(other.raftId());
            } else if (localVote.initialVoters().contains(other.raftId())) {
                isDead |= isLower(other.vote(), localVote) || !other.clusterId().isEmpty();
            }
        }
        if (missing.isEmpty()) {
            return new Action.StartRaft();
        }
        if (!isDead) {
            return waitFor(describeMissingVotes(missing.size(), localVote));
        }
        if (!clusters.isEmpty()) {
            return join(clusters);
        }
        return castOrWait(lowestVoteNaming(self, others).filter(vote -> isLower(vote, localVote)));
    }

    private static boolean isLower(BootstrapVote vote, BootstrapVote than) {
        return vote.isCast() && VOTE_ORDER.compare(vote, than) < 0;
    }

    private static Optional<BootstrapVote> lowestVoteNaming(Participant self, Collection<Participant> others) {
        return others.stream()
                .map(Participant::vote)
                .filter(vote -> vote.initialVoters().contains(self.raftId()))
                .min(VOTE_ORDER);
    }

    private static Action castOrWait(Optional<BootstrapVote> vote) {
        return vote.isPresent()
                ? new Action.Vote(vote.get())
                : waitFor("other servers are bootstrapping a cluster, which this server will join");
    }

    private static Action join(Set<String> clusters) {
        return clusters.size() == 1
                ? new Action.Join(clusters.iterator().next())
                : conflict("cannot choose a cluster to join because the gossip pool contains multiple clusters: "
                        + clusters);
    }

    private static Action chooseVote(Participant self, Collection<Participant> others, Supplier<String> newId) {
        if (self.expect() == 0) {
            return waitFor(
                    "no existing cluster found, and bootstrap_expect is not set. " + ServerStatus.CONNECTION_ADVICE);
        }
        if (others.stream().anyMatch(other -> other.vote().isCast())) {
            return castOrWait(lowestVoteNaming(self, others));
        }
        List<String> eligible = new ArrayList<>(List.of(self.raftId()));
        for (Participant other : others) {
            if (other.expect() == self.expect()) {
                eligible.add(other.raftId());
            } else if (other.expect() != 0) {
                return conflict(("servers have different bootstrap_expect values: %d on this server, %d "
                                + "on the server with Raft ID %s; use the same value on all servers")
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

    private static String describeMissingVotes(int missing, BootstrapVote vote) {
        return ("bootstrap votes are still missing from %d of %d initial voters. %s. If no leader is elected, see "
                        + "\"Restart a stalled bootstrap\" in docs/guides/troubleshooting.md")
                .formatted(missing, vote.initialVoters().size(), ServerStatus.CONNECTION_ADVICE);
    }

    private static String describeMissingServers(int found, int expect, Collection<Participant> others) {
        String summary = "found %d of %d expected servers".formatted(found, expect);
        long withoutSetting =
                others.stream().filter(other -> other.expect() == 0).count();
        if (withoutSetting > 0) {
            summary += (", not counting %d without bootstrap_expect. If this is a new cluster, "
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
