package registry.server.identity;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import registry.common.identity.ClusterNotes;
import registry.common.identity.ClusterNotes.Server;
import registry.common.identity.Recovery;
import registry.common.identity.ServerStatus;

/** The part of {@link ClusterRules} that updates a server's notes from the responses of others. */
final class NoteRules {
    private static final int MAX_FORMER_SERVERS = 8;

    private NoteRules() {}

    /** Returns the updated notes. Applying this method to its own result changes nothing. */
    static ClusterNotes update(ClusterView view) {
        ClusterNotes notes = view.notes();
        if (view.clusterId().isEmpty()) {
            return notes;
        }
        List<ServerStatus> peers = view.peers();
        List<Server> servers = servers(view, peers);
        if (!view.phase().isMember()) {
            return new ClusterNotes(
                    notes.createdMillis(), servers, notes.ancestry(), notes.claims(), notes.dismissed());
        }
        long createdMillis = notes.createdMillis();
        List<Recovery> ancestry = notes.ancestry();
        Set<Recovery> claims = new LinkedHashSet<>(notes.claims());
        Set<Recovery> dismissed = new LinkedHashSet<>(notes.dismissed());
        Set<String> running = new HashSet<>(Set.of(view.self().raftId()));
        for (ServerStatus peer : peers) {
            ClusterNotes theirs = peer.notes();
            if (createdMillis == 0 || (theirs.createdMillis() != 0 && theirs.createdMillis() < createdMillis)) {
                createdMillis = theirs.createdMillis();
            }
            if (theirs.ancestry().size() > ancestry.size()) {
                ancestry = theirs.ancestry();
            }
            claims.addAll(theirs.claims());
            dismissed.addAll(theirs.dismissed());
            running.add(peer.raftId());
        }
        if (createdMillis == 0 && view.raftStatus().leader().equals(view.self().raftId())) {
            createdMillis = view.wallMillis();
        }
        for (ServerStatus other : view.responses()) {
            other.notes().recoveryFrom(view.clusterId()).ifPresent(claims::add);
        }
        for (Recovery claim : claims) {
            // If the recovered server still runs in this cluster, the recovery used a copy.
            if (view.hasLeader() || view.disk().isOverridden() || running.contains(claim.raftId())) {
                dismissed.add(claim);
            }
        }
        claims.removeAll(dismissed);
        return new ClusterNotes(createdMillis, servers, ancestry, List.copyOf(claims), List.copyOf(dismissed));
    }

    private static List<Server> servers(ClusterView view, List<ServerStatus> peers) {
        Map<String, Server> known = new LinkedHashMap<>();
        view.notes().servers().forEach(server -> known.put(server.raftId(), server));
        Map<String, Server> responding = new LinkedHashMap<>();
        for (ServerStatus response : view.responses()) {
            Server server = response.server();
            Server before = known.get(server.raftId());
            boolean isInitialVoter = response.clusterId().isEmpty()
                    && view.disk().initialVoters().contains(server.raftId());
            // A copy of a server reports the same Raft ID. The known address wins while it responds.
            if ((response.isMemberOf(view.clusterId()) || isInitialVoter)
                    && (!responding.containsKey(server.raftId())
                            || (before != null && before.address().equals(server.address())))) {
                responding.put(server.raftId(), server);
            }
        }
        known.putAll(responding);
        ClusterView.RaftState raft = view.raft();
        if (raft != null && !raft.status().voters().isEmpty()) {
            peers.stream()
                    .flatMap(peer -> peer.notes().servers().stream())
                    .filter(server -> raft.hasPeer(server.raftId()))
                    .forEach(server -> known.putIfAbsent(server.raftId(), server));
            List<String> former = new ArrayList<>(known.keySet());
            former.removeIf(raftId -> raft.hasPeer(raftId) || responding.containsKey(raftId));
            former.stream()
                    .limit(Math.max(0, former.size() - MAX_FORMER_SERVERS))
                    .forEach(known::remove);
        }
        known.remove(view.self().raftId());
        return List.copyOf(known.values());
    }
}
