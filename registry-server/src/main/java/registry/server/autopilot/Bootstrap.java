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
 * How servers without a cluster join an existing one or bootstrap a new one. There are never two
 * clusters, whatever each server sees of the others and when:
 *
 * <ul>
 *   <li>A server casts one bootstrap vote while its disk exists, and writes it to disk before any
 *       other server learns it: the ID of the new cluster and its first voters.
 *   <li>It starts to take part when all of these voters have cast the same vote, or one of them
 *       already takes part.
 * </ul>
 *
 * Two votes that share a voter can't both succeed. So a vote that shares a voter with an existing
 * cluster is void, and its server joins that cluster.
 */
final class Bootstrap {
    sealed interface Step {
        /** Look again when something has changed. */
        record Wait(String why) implements Step {}

        record Vote(BootstrapVote vote) implements Step {}

        /** All founders have cast the same vote, or one of them takes part already. */
        record StartRaft() implements Step {}

        /** There is a cluster, whose leader adds this server. */
        record Join(String clusterId) implements Step {}

        /** An operator has to decide. */
        record Stuck(String why) implements Step {}
    }

    private Bootstrap() {}

    /**
     * @param others the other servers that are alive according to gossip
     * @param mayFoundAlone true when there is no address left to try; only a server with {@code
     *     bootstrap_expect} 1 uses it
     */
    static Step next(
            ServerMetadata self,
            Collection<ServerMetadata> others,
            boolean mayFoundAlone,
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
            return new Step.Stuck(
                    "gossip knows several clusters, %s, and this server belongs to none"
                            .formatted(clusters));
        }
        if (self.expect() == 1) {
            return mayFoundAlone
                    ? new Step.Vote(new BootstrapVote(newId.get(), List.of(self.raftId())))
                    : new Step.Wait("looking for a cluster before founding one");
        }
        return chooseVote(self, others, newId);
    }

    private static Step afterVote(
            ServerMetadata self, Collection<ServerMetadata> others, Set<String> clusters) {
        BootstrapVote mine = self.vote();
        if (clusters.contains(mine.clusterId())) {
            return new Step.StartRaft();
        }
        Set<String> missing = new HashSet<>(mine.founders());
        missing.remove(self.raftId());
        boolean broken = false;
        for (ServerMetadata other : others) {
            if (other.vote().equals(mine)) {
                missing.remove(other.raftId());
            } else if (mine.founders().contains(other.raftId())) {
                broken |= other.vote().isCast() || !other.clusterId().isEmpty();
            }
        }
        if (missing.isEmpty()) {
            return new Step.StartRaft();
        }
        if (broken && clusters.size() == 1) {
            return new Step.Join(clusters.iterator().next());
        }
        return broken
                ? new Step.Stuck(
                        "servers have voted for different clusters; stop those that are"
                                + " too many and move their data directories away")
                : new Step.Wait(
                        "waiting for %d of the %d servers that found the cluster"
                                .formatted(missing.size(), mine.founders().size()));
    }

    private static Step chooseVote(
            ServerMetadata self, Collection<ServerMetadata> others, Supplier<String> newId) {
        if (self.expect() == 0) {
            return new Step.Wait("no cluster is known yet, and bootstrap_expect is not set");
        }
        Set<BootstrapVote> given =
                others.stream()
                        .map(ServerMetadata::vote)
                        .filter(BootstrapVote::isCast)
                        .collect(Collectors.toSet());
        if (given.size() > 1) {
            return new Step.Stuck("servers have voted for different clusters: " + given);
        }
        if (given.size() == 1) {
            BootstrapVote theirs = given.iterator().next();
            return theirs.founders().contains(self.raftId())
                    ? new Step.Vote(theirs)
                    : new Step.Wait("others found a cluster, this server will join it");
        }
        List<String> alike = new ArrayList<>(List.of(self.raftId()));
        for (ServerMetadata other : others) {
            if (other.expect() == self.expect()) {
                alike.add(other.raftId());
            } else if (other.expect() != 0) {
                return new Step.Stuck(
                        "servers with different bootstrap_expect: %d here, %d there"
                                .formatted(self.expect(), other.expect()));
            }
        }
        if (alike.size() < self.expect()) {
            return new Step.Wait(
                    "%d of %d servers are here".formatted(alike.size(), self.expect()));
        }
        alike.sort(Comparator.naturalOrder());
        List<String> founders = List.copyOf(alike.subList(0, self.expect()));
        return founders.getFirst().equals(self.raftId())
                ? new Step.Vote(new BootstrapVote(newId.get(), founders))
                : new Step.Wait("another server proposes whom to found the cluster with");
    }
}
