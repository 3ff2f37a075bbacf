package registry.server.identity;

import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import registry.api.ApiException;
import registry.api.AutopilotConfig;
import registry.common.identity.ClusterNotes.Server;
import registry.common.identity.MembershipView;
import registry.common.identity.Recovery;
import registry.common.identity.ServerStatus;
import registry.rpc.transport.Transport;
import registry.server.config.ServerConfig;
import registry.server.raft.Consensus;
import registry.server.raft.JraftNode;
import registry.server.raft.RaftListener;
import registry.server.raft.RaftStorage;
import registry.server.raft.StateMachine;

/**
 * The {@link Consensus} implementation for servers that discover each other through gossip. It only reads the Raft node
 * and the latest view of {@link ClusterDriver}. While Raft is not running, requests fail because there is no leader.
 */
public final class ClusterConsensus implements Consensus {
    private final StateMachine stateMachine;
    private final ClusterDriver driver;
    private final VoterManager voters;

    /**
     * Starts looking for a cluster to join or bootstrap. If the server already belongs to a cluster or can bootstrap
     * alone, Raft is started before this constructor returns.
     *
     * @param stateMachine the state machine, which must be empty
     * @param transport the transport on which Raft is served; the caller opens its port
     * @param members the gossip members. If there are {@linkplain MembershipView#hasSeeds seeds}, the server contacts
     *     them before it bootstraps or votes.
     * @param publisher gossips this server's metadata in place of that of the previous call. It must not block.
     * @throws IOException if the data on disk is unusable; the message describes the problem and the remedy
     */
    public ClusterConsensus(
            RaftStorage storage,
            ServerConfig config,
            StateMachine stateMachine,
            Transport transport,
            MembershipView members,
            Consumer<SortedMap<String, String>> publisher,
            RaftListener listener)
            throws IOException {
        this.stateMachine = stateMachine;
        this.driver = new ClusterDriver(storage, config, stateMachine, transport, members, publisher, listener);
        this.voters = driver.voters();
    }

    /** Returns the node of a Raft ID. If it is unknown, the Raft ID stands in for the node ID. */
    private Server server(String raftId) {
        ClusterView view = driver.view();
        Optional<Server> known = raftId.equals(view.self().raftId())
                ? Optional.of(view.self())
                : view.notes().server(raftId);
        return known.orElseGet(() -> new Server(raftId, raftId, "", ""));
    }

    private Peer resolve(Peer peer) {
        Server server = server(peer.id());
        return new Peer(server.nodeId(), server.name(), server.address(), peer.leader(), peer.voter());
    }

    @Override
    public List<PeerLevel> featureLevels() {
        return queryRaft(
                node -> node.members().peers().stream()
                        .map(peer -> new PeerLevel(
                                peer.id(), resolve(peer), node.members().featureLevel(peer.id())))
                        .toList(),
                List.of());
    }

    @Override
    public void withoutNewMembers(Runnable action) {
        voters.withoutNewMembers(action);
    }

    @Override
    public Optional<String> clusterId() {
        ClusterView view = driver.view();
        return Optional.of(view.clusterId()).filter(id -> view.raft() != null && !id.isEmpty());
    }

    @Override
    public List<Recovery> ancestry() {
        return driver.view().notes().ancestry();
    }

    @Override
    public List<ServerStatus> statuses() {
        ClusterView view = driver.view();
        return Stream.concat(Stream.of(view.status()), view.responses().stream())
                .toList();
    }

    @Override
    public void beforeClientWrite() {
        driver.confirmCluster();
    }

    @Override
    public Map<String, ServerStatus.Heap> heaps() {
        return driver.heaps();
    }

    @Override
    public void relinquishLeadership() {
        JraftNode node = driver.raft();
        if (node != null) {
            voters.relinquishLeadership(node);
        }
    }

    @Override
    public void awaitRemoval() {
        JraftNode node = driver.raft();
        if (node != null) {
            voters.awaitRemoval(node);
        }
    }

    /** Applies a function to the Raft node, or returns {@code fallback} if Raft has not started. */
    private <T> T queryRaft(Function<JraftNode, T> query, T fallback) {
        JraftNode node = driver.raft();
        return node == null ? fallback : query.apply(node);
    }

    @Override
    public CompletableFuture<Object> propose(byte[] command, long term) {
        return queryRaft(node -> node.propose(command, term), CompletableFuture.failedFuture(ApiException.noLeader()));
    }

    @Override
    public CompletableFuture<Void> readIndex() {
        return queryRaft(JraftNode::readIndex, CompletableFuture.failedFuture(ApiException.noLeader()));
    }

    @Override
    public boolean isReadyLeader() {
        return queryRaft(JraftNode::isReadyLeader, false);
    }

    @Override
    public long term() {
        return queryRaft(JraftNode::term, 0L);
    }

    @Override
    public Optional<String> leaderId() {
        return leader().map(Server::nodeId);
    }

    @Override
    public Optional<String> leaderAddress() {
        return leader().map(Server::address).filter(address -> !address.isEmpty());
    }

    private Optional<Server> leader() {
        return queryRaft(node -> node.members().leaderId().map(this::server), Optional.empty());
    }

    @Override
    public long lastContactMillis() {
        return queryRaft(JraftNode::lastContactMillis, NEVER);
    }

    @Override
    public List<Peer> peers() {
        return queryRaft(
                node -> node.members().peers().stream().map(this::resolve).toList(), List.of());
    }

    @Override
    public Set<String> unreachableVoters() {
        return queryRaft(node -> node.members().unreachableVoters(), Set.<String>of()).stream()
                .map(raftId -> server(raftId).address())
                .collect(Collectors.toSet());
    }

    @Override
    public List<FollowerProgress> progress() {
        return queryRaft(node -> node.members().progress(this::resolve), List.of());
    }

    @Override
    public void configure(AutopilotConfig autopilot) {
        driver.configure(autopilot);
    }

    @Override
    public void removePeer(String raftId) {
        voters.remove(requireLeader(), raftId);
    }

    @Override
    public void transferLeadership(String id) {
        voters.transfer(requireLeader(), id);
    }

    @Override
    public boolean wasTransferred(long term) {
        return queryRaft(node -> node.wasTransferred(term), false);
    }

    private JraftNode requireLeader() {
        JraftNode node = driver.raft();
        if (node == null || !node.isLeader()) {
            throw ApiException.noLeader();
        }
        return node;
    }

    @Override
    public SortedMap<String, String> stats() {
        SortedMap<String, String> stats = queryRaft(
                JraftNode::stats,
                new TreeMap<>(Map.of("raft_id", driver.view().self().raftId(), "state", "Follower")));
        stats.put("feature_level_required", String.valueOf(stateMachine.requiredFeatureLevel()));
        stats.put("feature_level_supported", String.valueOf(stateMachine.supportedFeatureLevel()));
        return stats;
    }

    @Override
    public void close() {
        driver.close();
    }
}
