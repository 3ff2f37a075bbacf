package registry.server.identity;

import static java.util.Objects.requireNonNull;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.common.identity.ClusterNotes.Server;
import registry.server.raft.MemberChange;

/**
 * A model of Raft in which an election and a round of replication are atomic. Like the real transport, it finds a Raft
 * ID at the address in the sender's notes. It fails as soon as a cluster commits an entry that does not extend its
 * committed history. A restored disk image has a history of its own, which must stay separate.
 */
final class SimulatedRaft {
    /**
     * A log entry, which links to its predecessor and carries the configuration that is in effect. Entries are compared
     * by identity.
     */
    static final class Entry {
        final @Nullable Entry previous;
        final long index;
        final long term;

        /** The number of clients' writes up to this entry. */
        final int writes;

        private final List<String> voters;
        private final Set<String> learners;

        Entry(@Nullable Entry previous, long term, boolean isWrite, List<String> voters, Set<String> learners) {
            this.previous = previous;
            this.index = previous == null ? 1 : previous.index + 1;
            this.term = term;
            this.writes = (previous == null ? 0 : previous.writes) + (isWrite ? 1 : 0);
            this.voters = voters;
            this.learners = learners;
        }

        List<String> voters() {
            return voters;
        }

        Set<String> learners() {
            return learners;
        }

        boolean extendsEntry(Entry other) {
            Entry entry = this;
            while (entry != null && entry.index > other.index) {
                entry = entry.previous;
            }
            return entry == other;
        }
    }

    private final IdentitySimulation world;

    /** The last committed entry of each cluster. */
    final Map<String, Entry> committed = new HashMap<>();

    SimulatedRaft(IdentitySimulation world) {
        this.world = world;
    }

    /** Returns the host that responds to a server's Raft messages for a Raft ID. */
    @Nullable
    SimulatedHost connect(SimulatedHost from, String raftId) {
        if (raftId.equals(from.disk.raftId)) {
            return from;
        }
        SimulatedHost to = world.reach(
                from, from.disk.notes.server(raftId).map(Server::address).orElse(""));
        return to != null
                        && to.runsRaft()
                        && to.disk.raftId.equals(raftId)
                        && to.disk.clusterId.equals(from.disk.clusterId)
                ? to
                : null;
    }

    /** Lets the leaders replicate, and then the servers without a leader campaign. */
    void tick(List<SimulatedHost> servers) {
        for (SimulatedHost server : servers) {
            if (!server.isLeader()) {
                requireNonNull(server.process).leader = null;
            }
        }
        servers.stream().filter(SimulatedHost::isLeader).toList().forEach(this::replicate);
        for (SimulatedHost server : servers) {
            if (server.runsRaft() && requireNonNull(server.process).leader == null) {
                campaign(server);
            }
        }
    }

    /** Makes a leader step down, and lets a voter that it selects campaign first. */
    void transferLeadership(SimulatedHost leader) {
        ClusterView view = requireNonNull(requireNonNull(leader.process).view);
        List<String> targets = LeaderRules.transferTargets(view, world.responsive(leader, leader.disk.voters()));
        if (!targets.isEmpty()) {
            stepDown(leader);
            campaign(requireNonNull(connect(leader, targets.getFirst())));
        }
    }

    private void stepDown(SimulatedHost leader) {
        world.hosts.stream()
                .filter(host -> host.process != null && host.process.leader == leader)
                .forEach(host -> requireNonNull(host.process).leader = null);
    }

    void campaign(SimulatedHost candidate) {
        List<String> voters = candidate.disk.voters();
        SimulatedHost.Process process = requireNonNull(candidate.process);
        if (!voters.contains(candidate.disk.raftId) || (!process.mayVote && voters.size() > 1)) {
            return;
        }
        List<SimulatedHost> granted = new ArrayList<>();
        for (String raftId : voters) {
            SimulatedHost voter = connect(candidate, raftId);
            if (voter == candidate
                    || (voter != null
                            && requireNonNull(voter.process).mayVote
                            && voter.process.leader == null
                            && isAtLeastAsNew(candidate.disk.last, voter.disk.last))) {
                granted.add(voter);
            }
        }
        if (granted.size() <= voters.size() / 2) {
            return;
        }
        long term = granted.stream().mapToLong(voter -> voter.disk.term).max().orElseThrow() + 1;
        granted.forEach(voter -> voter.disk.term = term);
        process.leader = candidate;
        process.electedNanos = world.now;
        process.lastContact.clear();
        world.onElected(candidate, granted);
        append(candidate, false, voters, candidate.disk.learners());
    }

    private static boolean isAtLeastAsNew(@Nullable Entry first, @Nullable Entry second) {
        return second == null
                || (first != null
                        && (first.term == second.term ? first.index >= second.index : first.term > second.term));
    }

    /** Appends a client's write on a leader. */
    void write(SimulatedHost leader) {
        leader.disk.provisional = false;
        append(leader, true, leader.disk.voters(), leader.disk.learners());
    }

    void change(SimulatedHost leader, MemberChange change) {
        if (hasAlwaysBeenAlone(leader.disk)) {
            leader.image = leader.disk.copy();
        }
        if (leader.disk.initialVoters.size() == 1) {
            leader.disk.initialVoters = List.of();
        }
        var voters = new TreeSet<>(leader.disk.voters());
        var learners = new TreeSet<>(leader.disk.learners());
        voters.remove(change.raftId());
        learners.remove(change.raftId());
        if (change instanceof MemberChange.AddVoter) {
            voters.add(change.raftId());
        } else if (change instanceof MemberChange.AddLearner) {
            learners.add(change.raftId());
        }
        leader.disk.provisional = false;
        append(leader, false, List.copyOf(voters), learners);
    }

    private static boolean hasAlwaysBeenAlone(SimulatedHost.Disk disk) {
        return Stream.iterate(disk.last, Objects::nonNull, entry -> entry.previous)
                .allMatch(entry -> entry.voters().equals(List.of(disk.raftId))
                        && entry.learners().isEmpty());
    }

    private static boolean leadsAlone(SimulatedHost host) {
        return host.isLeader() && host.disk.voters().size() == 1;
    }

    private void append(SimulatedHost leader, boolean isWrite, List<String> voters, Set<String> learners) {
        if (leader.isLeader()) {
            leader.disk.last = new Entry(leader.disk.last, leader.disk.term, isWrite, voters, learners);
            replicate(leader);
        }
    }

    /** Copies the log to the reachable peers. Commits it if they are a quorum, or else steps down. */
    private void replicate(SimulatedHost leader) {
        if (!leader.isLeader()) {
            return;
        }
        SimulatedHost.Process process = requireNonNull(leader.process);
        Entry last = requireNonNull(leader.disk.last);
        List<String> peers = new ArrayList<>(last.voters());
        peers.addAll(last.learners());
        int acknowledged = 0;
        for (String raftId : peers) {
            SimulatedHost peer = connect(leader, raftId);
            if (peer == null) {
                continue;
            }
            if (peer.disk.term > leader.disk.term) {
                leader.disk.term = peer.disk.term;
                process.leader = null;
                return;
            }
            if (peer != leader && leadsAlone(peer)) {
                // Mirrors JraftNode.findConflict.
                world.check(peer.disk.isRestoredImage, "a server with the cluster's history stops");
                world.log(peer.name + " has diverged");
                peer.process = null;
                continue;
            }
            world.check(
                    peer.disk.isRestoredImage == leader.disk.isRestoredImage,
                    "a leader replicates to a server with another history");
            peer.disk.term = leader.disk.term;
            peer.disk.last = last;
            requireNonNull(peer.process).leader = leader;
            process.lastContact.put(raftId, world.now);
            acknowledged += last.voters().contains(raftId) ? 1 : 0;
        }
        if (acknowledged > last.voters().size() / 2) {
            String history = leader.disk.clusterId + (leader.disk.isRestoredImage ? " fork" : "");
            Entry before = committed.put(history, last);
            world.check(before == null || last.extendsEntry(before), "a cluster has two committed histories");
        }
        if (acknowledged <= last.voters().size() / 2 || !last.voters().contains(leader.disk.raftId)) {
            stepDown(leader);
        }
    }
}
