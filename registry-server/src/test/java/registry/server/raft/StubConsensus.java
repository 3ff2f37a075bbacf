package registry.server.raft;

import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import registry.api.ApiException;
import registry.api.AutopilotConfig;
import registry.common.identity.Recovery;
import registry.common.identity.ServerStatus;

/** A base class for fakes, with empty implementations of the methods that few tests need. */
public abstract class StubConsensus implements Consensus {
    @Override
    public Optional<String> clusterId() {
        return Optional.empty();
    }

    @Override
    public List<FollowerProgress> progress() {
        return List.of();
    }

    @Override
    public List<Peer> peers() {
        return List.of();
    }

    @Override
    public void removePeer(String raftId) {
        throw ApiException.noLeader();
    }

    @Override
    public void transferLeadership(String id) {
        throw ApiException.noLeader();
    }

    @Override
    public Optional<String> leaderId() {
        return Optional.empty();
    }

    @Override
    public Optional<String> leaderAddress() {
        return Optional.empty();
    }

    @Override
    public long lastContactMillis() {
        return 0;
    }

    @Override
    public List<PeerLevel> featureLevels() {
        return List.of();
    }

    @Override
    public void withoutNewMembers(Runnable action) {
        action.run();
    }

    @Override
    public List<Recovery> ancestry() {
        return List.of();
    }

    @Override
    public List<ServerStatus> statuses() {
        return List.of();
    }

    @Override
    public void beforeClientWrite() {}

    @Override
    public Map<String, ServerStatus.Heap> heaps() {
        return Map.of();
    }

    @Override
    public Set<String> unreachableVoters() {
        return Set.of();
    }

    @Override
    public void configure(AutopilotConfig autopilot) {}

    @Override
    public boolean wasTransferred(long term) {
        return false;
    }

    @Override
    public void relinquishLeadership() {}

    @Override
    public void awaitRemoval() {}

    @Override
    public SortedMap<String, String> stats() {
        return new TreeMap<>();
    }

    @Override
    public void close() {}
}
