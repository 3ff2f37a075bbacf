package registry.server.raft;

import java.util.ArrayDeque;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import registry.api.ApiException;
import registry.common.identity.ServerStatus;

/**
 * A single-node {@link Consensus} that has no log. By default, it is the leader and applies each command immediately on
 * the calling thread.
 */
public final class LocalConsensus extends StubConsensus {
    private static final Peer SELF = new Peer("id-1", "n1", "127.0.0.1:8300", true, true);

    private final StateMachine stateMachine;
    private final Queue<Runnable> uncommitted = new ArrayDeque<>();
    private boolean stalled;
    private long index;
    private volatile long term = 1;
    private volatile boolean leading = true;
    private volatile String followed = "";
    private volatile long lastContactMillis;
    private volatile List<Peer> peers = List.of(SELF);

    public LocalConsensus(StateMachine stateMachine) {
        this.stateMachine = stateMachine;
        stateMachine.onLeadershipAcquired(term);
    }

    /**
     * Returns a factory to pass to a server's constructor. The factory stores the instance that it creates in
     * {@code into[0]}.
     */
    public static Function<StateMachine, Consensus> into(LocalConsensus[] into) {
        return stateMachine -> into[0] = new LocalConsensus(stateMachine);
    }

    @Override
    public synchronized CompletableFuture<Object> propose(byte[] command, long onlyTerm) {
        if (!leading || (onlyTerm != ANY_TERM && onlyTerm != term)) {
            return CompletableFuture.failedFuture(ApiException.noLeader());
        }
        var result = new CompletableFuture<Object>();
        uncommitted.add(() -> {
            Object value = stateMachine.apply(++index, command);
            stateMachine.onBatchApplied();
            result.complete(value);
        });
        if (!stalled) {
            resume();
        }
        return result;
    }

    /**
     * Holds all further proposals uncommitted until {@code resume} is called, which simulates a server with a hung
     * disk.
     */
    public synchronized void stall() {
        stalled = true;
    }

    /** Commits the queued proposals in order, and ends a {@link #stall}. */
    public synchronized void resume() {
        stalled = false;
        while (!uncommitted.isEmpty()) {
            uncommitted.remove().run();
        }
    }

    public synchronized int uncommitted() {
        return uncommitted.size();
    }

    /** Returns the state machine to which commands are applied. */
    public StateMachine applier() {
        return stateMachine;
    }

    /** Returns the index of the last applied command. */
    public synchronized long index() {
        return index;
    }

    @Override
    public CompletableFuture<Void> readIndex() {
        return leading && hasQuorum
                ? CompletableFuture.completedFuture(null)
                : CompletableFuture.failedFuture(ApiException.noLeader());
    }

    /** Gives up leadership, leaving no known leader. */
    public synchronized void depose() {
        follow("");
    }

    /** Gives up leadership and follows the given leader. */
    public synchronized void follow(String leader) {
        followed = leader;
        leading = false;
        stateMachine.onLeadershipLost();
    }

    /** Becomes the leader in a new term. */
    public synchronized void elect() {
        leading = true;
        stateMachine.onLeadershipAcquired(++term);
    }

    @Override
    public boolean isReadyLeader() {
        return leading;
    }

    @Override
    public long term() {
        return term;
    }

    @Override
    public Optional<String> leaderId() {
        return Optional.of(leading ? SELF.id() : followed).filter(id -> !id.isEmpty());
    }

    @Override
    public Optional<String> leaderAddress() {
        return leading ? Optional.of(SELF.address()) : Optional.empty();
    }

    @Override
    public long lastContactMillis() {
        return lastContactMillis;
    }

    public void setLastContactMillis(long millis) {
        lastContactMillis = millis;
    }

    @Override
    public List<Peer> peers() {
        return peers;
    }

    @Override
    public List<FollowerProgress> progress() {
        return leading ? List.of(new FollowerProgress(SELF.id(), SELF, true, 0, term, index())) : List.of();
    }

    @Override
    public void removePeer(String raftId) {
        throw ApiException.rejected("cannot remove the only voter");
    }

    @Override
    public void transferLeadership(String id) {
        throw ApiException.rejected("cannot transfer leadership: no other voter is responding");
    }

    private volatile Map<String, ServerStatus.Heap> heaps = Map.of();

    public void setHeaps(List<Peer> servers, Map<String, ServerStatus.Heap> reports) {
        peers = servers;
        heaps = Map.copyOf(reports);
    }

    @Override
    public Map<String, ServerStatus.Heap> heaps() {
        return heaps;
    }

    private volatile String clusterId = "";

    public void setClusterId(String id) {
        clusterId = id;
    }

    @Override
    public Optional<String> clusterId() {
        return Optional.of(clusterId).filter(id -> !id.isEmpty());
    }

    private volatile List<PeerLevel> featureLevels = List.of();
    private volatile Runnable membershipChange = () -> {};

    public void setFeatureLevels(PeerLevel... servers) {
        featureLevels = List.of(servers);
    }

    @Override
    public List<PeerLevel> featureLevels() {
        return featureLevels;
    }

    /**
     * Simulates a membership change that is still in progress. {@link #withoutNewMembers} runs {@code change} before it
     * runs its own action.
     */
    public void setRunningMembershipChange(Runnable change) {
        membershipChange = change;
    }

    @Override
    public void withoutNewMembers(Runnable action) {
        membershipChange.run();
        action.run();
    }

    private volatile boolean hasQuorum = true;

    /** Makes {@link #readIndex} fail, while this server still believes that it is the leader. */
    public void loseQuorum() {
        hasQuorum = false;
    }
}
