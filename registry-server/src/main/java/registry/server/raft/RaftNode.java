package registry.server.raft;

import com.alipay.sofa.jraft.ReplicatorGroup;
import com.alipay.sofa.jraft.Status;
import com.alipay.sofa.jraft.conf.Configuration;
import com.alipay.sofa.jraft.core.NodeImpl;
import com.alipay.sofa.jraft.core.ReplicatorType;
import com.alipay.sofa.jraft.entity.PeerId;
import com.alipay.sofa.jraft.option.NodeOptions;
import com.alipay.sofa.jraft.rpc.RpcRequests.ReadIndexRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.ReadIndexResponse;
import com.alipay.sofa.jraft.rpc.RpcRequests.RequestVoteRequest;
import com.alipay.sofa.jraft.rpc.RpcResponseClosure;
import com.alipay.sofa.jraft.util.RepeatedTimer;
import com.google.protobuf.Message;
import java.lang.reflect.Field;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * A JRaft node whose status can be read while its disk hangs. The overridden methods correct JRaft's behavior; see
 * docs/internals/adr/0007-jraft-internals.md.
 *
 * <p>JRaft holds the node's write lock while it syncs a new term or vote, and its getters wait for that lock. Every
 * request calls a getter to look up the leader. Without a lock timeout, an election would therefore block all requests
 * on a server with a hung disk, including the updates of its own health checks.
 */
final class RaftNode extends NodeImpl {
    static final long READ_INDEX_TIMEOUT_MILLIS = 2_000;

    /**
     * The shortest timeout for the requests that the current thread sends. JRaft would give the heartbeats of a read
     * index only half an election timeout, so a leader on a slow link could commit writes, but renew no session.
     */
    static final ScopedValue<Long> MIN_REQUEST_TIMEOUT_MILLIS = ScopedValue.newInstance();

    private static final long LOCK_TIMEOUT_MILLIS = 1_000;

    /** A read index for which JRaft never has to wait. */
    private static final long ALREADY_APPLIED_INDEX = 0;

    /**
     * Whether the last attempt to take JRaft's read lock on this node failed. While this is true, further attempts do
     * not wait for the lock.
     */
    private volatile boolean stalled;

    private volatile Configuration lastConfiguration = new Configuration();

    private final BooleanSupplier hasAppliedEarlierTerms;

    /**
     * Creates a node.
     *
     * @param hasAppliedEarlierTerms whether this node leads and has applied all entries of earlier terms; must not
     *     block
     */
    RaftNode(String group, PeerId self, BooleanSupplier hasAppliedEarlierTerms) {
        super(group, self);
        this.hasAppliedEarlierTerms = hasAppliedEarlierTerms;
    }

    /**
     * Starts the node, and its election timer even if it is a learner. JRaft starts that timer only when a node other
     * than a learner steps down, and a promotion does not make it step down. A server that was restarted as a learner
     * would therefore never campaign. The timer starts no election before the promotion.
     */
    @Override
    public boolean init(NodeOptions options) {
        if (!super.init(options)) {
            return false;
        }
        if (getCurrentConf().getLearners().contains(getServerId())) {
            electionTimer().start();
        }
        return true;
    }

    /** Uses reflection, because every public method that starts the timer also changes the term or the vote. */
    private RepeatedTimer electionTimer() {
        try {
            Field field = NodeImpl.class.getDeclaredField("electionTimer");
            field.setAccessible(true);
            return (RepeatedTimer) field.get(this);
        } catch (ReflectiveOperationException e) {
            throw new LinkageError("failed to access JRaft's election timer", e);
        }
    }

    /**
     * Starts a leadership transfer, and restores the list of peers that JRaft has yet to connect to. JRaft clears that
     * list when a transfer starts. If the transfer timed out, those peers would get no entries for the rest of the
     * term.
     */
    Status transferLeadershipTo(PeerId target, ReplicatorGroup replicators) {
        writeLock.lock();
        try {
            Status status = transferLeadershipTo(target);
            if (status.isOk()) {
                Configuration current = getCurrentConf();
                for (PeerId voter : current.getPeers()) {
                    if (!voter.equals(getServerId())) {
                        replicators.addReplicator(voter, ReplicatorType.Follower, /* sync= */ false);
                    }
                }
                for (PeerId learner : current.getLearners()) {
                    replicators.addReplicator(learner, ReplicatorType.Learner, /* sync= */ false);
                }
            }
            return status;
        } finally {
            writeLock.unlock();
        }
    }

    /**
     * Handles a pre-vote even if this node has missed the candidate's promotion. JRaft would deny it, and the two could
     * then never elect each other, although they may be a quorum. A removed server still loses, because its log lacks
     * the removal.
     */
    @Override
    public Message handlePreVoteRequest(RequestVoteRequest request) {
        List<PeerId> voters = getCurrentConf().getPeers();
        if (voters.isEmpty() || voters.contains(PeerId.parsePeer(request.getServerId()))) {
            return super.handlePreVoteRequest(request);
        }
        // A pre-vote is not recorded, so any voter can stand in for the candidate.
        return super.handlePreVoteRequest(
                request.toBuilder().setServerId(voters.getFirst().toString()).build());
    }

    /**
     * Completes the leader's own reads as soon as a quorum has confirmed its leadership, as Consul does. The leader
     * acknowledges a write only after applying it, so these reads need not wait for a slow command, such as a restore.
     */
    @Override
    public void handleReadIndexRequest(ReadIndexRequest request, RpcResponseClosure<ReadIndexResponse> done) {
        boolean isFromFollower = request.hasPeerId();
        var closure = new RpcResponseClosure<ReadIndexResponse>() {
            @Override
            public void setResponse(ReadIndexResponse response) {
                boolean isCurrent = !isFromFollower && hasAppliedEarlierTerms.getAsBoolean();
                done.setResponse(
                        isCurrent
                                ? response.toBuilder()
                                        .setIndex(ALREADY_APPLIED_INDEX)
                                        .build()
                                : response);
            }

            @Override
            public void run(Status status) {
                done.run(status);
            }
        };
        ScopedValue.where(MIN_REQUEST_TIMEOUT_MILLIS, READ_INDEX_TIMEOUT_MILLIS)
                .run(() -> super.handleReadIndexRequest(request, closure));
    }

    /**
     * Calls a getter of this node.
     *
     * @param fallback the value to return if the node is stalled or the getter throws {@code IllegalStateException}.
     *     Getters throw that exception if the node has stopped, and some also if it is not the leader.
     */
    <T extends @Nullable Object> T query(Supplier<T> getter, T fallback) {
        if (!tryReadLock()) {
            return fallback;
        }
        try {
            return getter.get();
        } catch (IllegalStateException wrongState) {
            return fallback;
        } finally {
            readLock.unlock();
        }
    }

    /** Returns whether an attempt to take the node lock has timed out and the lock is still unavailable. */
    boolean isStalled() {
        return stalled && query(() -> false, true);
    }

    /** Returns the current Raft configuration, or the last one that was read if this node is stalled or stopped. */
    Configuration knownConfiguration() {
        Configuration current = this.<@Nullable Configuration>query(this::getCurrentConf, null);
        if (current == null) {
            return lastConfiguration;
        }
        lastConfiguration = current;
        return current;
    }

    private boolean tryReadLock() {
        try {
            boolean locked = readLock.tryLock(stalled ? 0 : LOCK_TIMEOUT_MILLIS, TimeUnit.MILLISECONDS);
            if (stalled == locked) {
                stalled = !locked;
            }
            return locked;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return readLock.tryLock();
        }
    }
}
