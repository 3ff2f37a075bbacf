package registry.server.identity;

import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;
import registry.common.identity.ClusterNotes;
import registry.common.identity.ClusterSelector;
import registry.common.identity.MembershipView;
import registry.common.identity.ServerStatus;
import registry.server.identity.SimulatedRaft.Entry;

/** A host in {@link IdentitySimulation}: its configuration, data directory and agent process. */
final class SimulatedHost {
    final boolean isServer;
    String name;
    String nodeId;
    String address;
    List<String> join;
    int expect;
    Disk disk;

    /** Hosts can reach each other if they are on the same side. */
    int side;

    @Nullable
    Process process;

    /** The disk as it was before this server, alone since its bootstrap, added another one. */
    @Nullable
    Disk image;

    /** Whether the join addresses have changed, and the agent's cluster is at none of them. */
    boolean isRepointed;

    SimulatedHost(boolean isServer, String name, String nodeId, String address, List<String> join, int expect) {
        this.isServer = isServer;
        this.name = name;
        this.nodeId = nodeId;
        this.address = address;
        this.join = join;
        this.expect = expect;
        this.disk = new Disk();
    }

    boolean runsRaft() {
        return process != null && process.runsRaft;
    }

    boolean isLeader() {
        return process != null && process.leader == this;
    }

    @Nullable
    ServerStatus status() {
        return process == null ? null : process.status;
    }

    /** Returns the cluster ID that the agent announces in gossip. */
    String clusterId() {
        if (process != null && process.selector != null) {
            return process.selector.clusterId().orElse("");
        }
        return runsRaft() ? disk.clusterId : "";
    }

    @Override
    public String toString() {
        return "%s(%s %s %s side=%d join=%s %s)"
                .formatted(
                        name,
                        nodeId,
                        address,
                        disk.raftId,
                        side,
                        join,
                        process == null
                                ? "stopped"
                                : process.status == null
                                        ? clusterId()
                                        : process.status.phase() + " " + disk.clusterId + " " + process.status.raft());
    }

    static final class Disk {
        String raftId = "";
        String owner = "";
        String clusterId = "";
        List<String> initialVoters = List.of();
        boolean provisional;
        boolean hasPeersFile;
        boolean isRestoredImage;
        boolean hasSuspensionFile;
        ClusterNotes notes = ClusterNotes.NONE;
        long term;

        @Nullable
        Entry last;

        ClusterSelector.Selection selection = ClusterSelector.Selection.NONE;

        /** The node ID that gossip last saw at each address. */
        Map<String, String> remembered = Map.of();

        Disk copy() {
            var copy = new Disk();
            copy.raftId = raftId;
            copy.owner = owner;
            copy.clusterId = clusterId;
            copy.initialVoters = initialVoters;
            copy.provisional = provisional;
            copy.hasSuspensionFile = hasSuspensionFile;
            copy.notes = notes;
            copy.term = term;
            copy.last = last;
            copy.remembered = remembered;
            return copy;
        }

        /** Mirrors {@code RaftStorage}'s change to a new Raft ID. */
        void reinstall(String newRaftId, String nodeId, String cluster, ClusterNotes newNotes) {
            raftId = newRaftId;
            owner = nodeId;
            clusterId = cluster;
            initialVoters = List.of();
            provisional = false;
            hasSuspensionFile = false;
            notes = newNotes;
        }

        List<String> voters() {
            return last == null ? initialVoters : last.voters();
        }

        Set<String> learners() {
            return last == null ? Set.of() : last.learners();
        }
    }

    @SuppressWarnings("AvoidCommonTypeNames") // It simulates a process.
    static final class Process {
        final long startNanos;
        final boolean hasSeeds;
        final LeaderTimers timers;

        /** The gossip members by name, each with the time at which it was last reachable. */
        final Map<String, MembershipView.Peer> members = new LinkedHashMap<>();

        final Map<String, Long> lastSeen = new HashMap<>();

        /** On a leader, when each peer last responded, by Raft ID. */
        final Map<String, Long> lastContact = new HashMap<>();

        /** The addresses that this agent polls, and those of the servers that have polled it. */
        Set<String> polled = Set.of();

        final Set<String> callers = new TreeSet<>();
        boolean isDiscoveryFinished;
        boolean isLeaving;
        boolean runsRaft;
        boolean mayVote;
        long electedNanos;
        int forkRounds;

        @Nullable
        SimulatedHost leader;

        @Nullable
        ClusterView view;

        @Nullable
        ServerStatus status;

        @Nullable
        ClusterSelector selector;

        boolean isSettled;

        /** The cloud auto-join entry, or null if all join addresses are fixed. */
        @Nullable
        SimulatedLookup lookup;

        /** The leaders that have been at a join address since this process started. */
        Set<Process> leaders = new HashSet<>();

        /** When one of a client agent's servers last responded to it. */
        long servedNanos = Long.MIN_VALUE / 2;

        /** The recovered servers that have been at a join address since this process started. */
        Set<Process> claimants = Set.of();

        Process(long now, boolean hasSeeds) {
            this.startNanos = now;
            this.hasSeeds = hasSeeds;
            this.timers = new LeaderTimers(now);
        }
    }
}
