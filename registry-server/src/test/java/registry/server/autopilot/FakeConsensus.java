package registry.server.autopilot;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import registry.api.ApiException;
import registry.api.AutopilotConfig;
import registry.common.identity.Recovery;
import registry.server.raft.StubConsensus;

/** A fake cluster of three voters in which the first is the leader. */
public final class FakeConsensus extends StubConsensus {
    public final List<String> unresponsive = new ArrayList<>();

    /** The voters whose name and address are unknown, by ID. */
    public final List<String> unnamed = new ArrayList<>();

    final Map<String, Long> lastIndexes = new HashMap<>();
    AutopilotConfig configured = AutopilotConfig.DEFAULT;
    public String clusterId = "";
    public List<Recovery> ancestry = List.of();

    @Override
    public Optional<String> clusterId() {
        return Optional.of(clusterId).filter(id -> !id.isEmpty());
    }

    @Override
    public List<Recovery> ancestry() {
        return ancestry;
    }

    @Override
    public List<FollowerProgress> progress() {
        List<FollowerProgress> progress = new ArrayList<>();
        for (Peer peer : peers()) {
            boolean responsive = !unresponsive.contains(peer.node());
            long lastIndex = lastIndexes.getOrDefault(peer.node(), 100L);
            progress.add(new FollowerProgress(peer.node(), peer, responsive, 10, 1, lastIndex));
        }
        return progress;
    }

    @Override
    public List<Peer> peers() {
        List<Peer> peers = new ArrayList<>();
        for (String name : List.of("s1", "s2", "s3")) {
            peers.add(
                    unnamed.contains(name)
                            ? new Peer(name, "", "", false, true)
                            : new Peer(name, name, "10.0.0.1:8300", name.equals("s1"), true));
        }
        return peers;
    }

    @Override
    public void configure(AutopilotConfig config) {
        configured = config;
    }

    @Override
    public void removePeer(String raftId) {
        throw ApiException.rejected("not supported in this test");
    }

    @Override
    public void transferLeadership(String id) {
        throw ApiException.rejected("not supported in this test");
    }

    @Override
    public CompletableFuture<Object> propose(byte[] command, long onlyTerm) {
        throw new IllegalStateException("not supported in this test");
    }

    @Override
    public CompletableFuture<Void> readIndex() {
        return CompletableFuture.completedFuture(null);
    }

    @Override
    public boolean isReadyLeader() {
        return true;
    }

    @Override
    public long term() {
        return 1;
    }

    @Override
    public Optional<String> leaderId() {
        return Optional.of("s1");
    }

    @Override
    public Optional<String> leaderAddress() {
        return Optional.of("10.0.0.1:8300");
    }

    @Override
    public long lastContactMillis() {
        return 0;
    }
}
