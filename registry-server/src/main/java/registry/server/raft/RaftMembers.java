package registry.server.raft;

import com.alipay.sofa.jraft.Status;
import com.alipay.sofa.jraft.conf.Configuration;
import com.alipay.sofa.jraft.entity.LogEntry;
import com.alipay.sofa.jraft.entity.PeerId;
import com.alipay.sofa.jraft.error.RaftError;
import com.alipay.sofa.jraft.rpc.RpcRequestClosure;
import com.alipay.sofa.jraft.rpc.RpcRequests.TimeoutNowRequest;
import com.google.protobuf.Message;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import registry.api.ApiException;
import registry.server.config.ServerConfig;
import registry.server.raft.Consensus.FollowerProgress;
import registry.server.raft.Consensus.Peer;

/** A view of the Raft configuration on this server, with methods for the leader to change the membership. */
public record RaftMembers(
        ServerConfig config, RaftNode node, PeerId self, JraftServices services, RaftListener listener) {
    /**
     * How long beyond the election timeout a leader waits for a quorum before it stops serving reads. On an overloaded
     * host, responses may be late rather than lost, and waiting for them is faster than holding an election. A
     * successor can be elected after the election timeout, so this is also the longest time for which both serve reads.
     */
    private static final int STEP_DOWN_MARGIN_MILLIS = 1_000;

    private static final int CHANGE_TIMEOUT_SECONDS = 20;

    /** Returns the Raft ID of the current leader, or empty if no leader is known. */
    public Optional<String> leaderId() {
        PeerId leader = node.query(node::getLeaderId, PeerId.emptyPeer());
        return leader == null || leader.isEmpty() ? Optional.empty() : Optional.of(leader.getIp());
    }

    /** Returns the voters and learners, identified by Raft ID and without names or addresses. */
    public List<Peer> peers() {
        Optional<String> leader = leaderId();
        Configuration configuration = node.knownConfiguration();
        List<Peer> peers = new ArrayList<>();
        for (PeerId voter : configuration.getPeers()) {
            String id = voter.getIp();
            peers.add(new Peer(id, "", "", leader.equals(Optional.of(id)), true));
        }
        for (PeerId learner : configuration.getLearners()) {
            peers.add(new Peer(learner.getIp(), "", "", false, false));
        }
        return peers;
    }

    /** Returns the Raft IDs of the voters. */
    public Set<String> voters() {
        return peers().stream().filter(Peer::voter).map(Peer::id).collect(Collectors.toSet());
    }

    /** Returns the Raft IDs of the learners. */
    public Set<String> learners() {
        return peers().stream().filter(peer -> !peer.voter()).map(Peer::id).collect(Collectors.toSet());
    }

    /**
     * Returns the replication progress of all peers, or an empty list if this server is not the leader.
     *
     * @param resolveNode adds the node ID, name and address to a peer
     */
    public List<FollowerProgress> progress(UnaryOperator<Peer> resolveNode) {
        if (!node.isLeader(false)) {
            return List.of();
        }
        Set<String> responsiveIds = new HashSet<>(aliveVoters());
        responsiveIds.addAll(aliveLearners());
        List<FollowerProgress> progress = new ArrayList<>();
        for (Peer peer : peers()) {
            progress.add(progressOf(peer, resolveNode, responsiveIds.contains(peer.id())));
        }
        return progress;
    }

    private FollowerProgress progressOf(Peer peer, UnaryOperator<Peer> resolveNode, boolean responsive) {
        boolean isSelf = peer.id().equals(self.getIp());
        long index = isSelf ? lastStoredIndex() : services.connections().lastIndexOf(peer.id());
        long contact = 0;
        if (!isSelf) {
            RaftConnections connections = services.connections();
            contact = connections.hasResponded(peer.id())
                    ? connections.millisSinceLastContact(peer.id())
                    : ReplicatedLog.NEVER;
        }
        return new FollowerProgress(
                peer.id(), resolveNode.apply(peer), isSelf || responsive, contact, termOf(index), index);
    }

    /**
     * Returns the term of the entry at {@code index}, or 0 if neither the log nor the newest snapshot records that
     * term.
     */
    private long termOf(long index) {
        RaftSnapshotStore.StoredSnapshot newest = services.storage().snapshots().newest();
        if (newest != null && newest.index() == index) {
            return newest.meta().getLastIncludedTerm();
        }
        LogEntry entry = services.storage().log().getEntry(index);
        return entry == null ? 0 : entry.getId().getTerm();
    }

    /**
     * Returns the Raft IDs of this server and of the voters that have responded within JRaft's leader lease timeout.
     * That timeout is slightly shorter than the election timeout. The result is empty if this server is not the leader.
     */
    public Set<String> aliveVoters() {
        return ids(node::listAlivePeers);
    }

    /**
     * Returns the index of the last log entry, which may not be on the local disk yet. Returns {@code Long.MAX_VALUE}
     * if JRaft is stalled or stopped.
     */
    public long lastAppendedIndex() {
        return node.query(node::getLastLogIndex, Long.MAX_VALUE);
    }

    /** Returns the index of the last log entry on the local disk. */
    public long lastStoredIndex() {
        return services.storage().log().getLastLogIndex();
    }

    /** Returns whether a follower has reported to this leader that the entry is on its disk. */
    public boolean hasAcknowledged(String raftId, long index) {
        return services.connections().lastIndexOf(raftId) >= index;
    }

    /** Notifies the connected servers that this server is leaving. */
    public void announceLeave() {
        services.connections().announceLeave();
    }

    /** Returns the Raft IDs of the servers that have notified this server that they are leaving. */
    public Set<String> leaving() {
        return services.connections().leaving();
    }

    /**
     * Returns the time since each peer last responded to this leader, by Raft ID. The time is capped at the age of the
     * current term, because contact with earlier leaders is unknown.
     */
    public Map<String, Duration> timeSinceLastContact() {
        long termAgeMillis = services.storage().hardState().millisInTerm();
        Map<String, Duration> elapsed = new HashMap<>();
        for (Peer peer : peers()) {
            long millis = Math.min(termAgeMillis, services.connections().millisSinceLastContact(peer.id()));
            elapsed.put(peer.id(), Duration.ofMillis(millis));
        }
        return elapsed;
    }

    /** Returns the Raft IDs of the voters to which this server has no outgoing connection. */
    public Set<String> unreachableVoters() {
        return otherVoters(id -> !services.connections().isConnected(id));
    }

    /** Returns the Raft IDs of the other voters that are connected to this server's RPC port. */
    public Set<String> votersWithIncomingConnection() {
        return otherVoters(services.connections()::hasIncomingConnection);
    }

    private Set<String> otherVoters(Predicate<String> filter) {
        return peers().stream()
                .filter(Peer::voter)
                .map(Peer::id)
                .filter(id -> !id.equals(self.getIp()))
                .filter(filter)
                .collect(Collectors.toSet());
    }

    private Set<String> aliveLearners() {
        return ids(node::listAliveLearners);
    }

    /**
     * Returns the Raft IDs of the learners that are responsive and have nearly caught up. Only these learners can be
     * promoted. JRaft aborts a promotion if the server needs more than an election timeout to catch up, for example
     * because it must install a large snapshot.
     */
    public Set<String> readyLearners() {
        long minIndex = lastStoredIndex() - JraftOptions.CATCH_UP_MARGIN_ENTRIES;
        return aliveLearners().stream()
                .filter(id -> {
                    long lastIndex = services.connections().lastIndexOf(id);
                    return lastIndex > 0 && lastIndex >= minIndex;
                })
                .collect(Collectors.toSet());
    }

    private Set<String> ids(Supplier<List<PeerId>> peers) {
        return node.query(peers, List.of()).stream().map(PeerId::getIp).collect(Collectors.toSet());
    }

    /**
     * Returns whether this server is the leader and a quorum has responded to a request that was sent within JRaft's
     * lease timeout. That timeout is slightly shorter than the election timeout, so no other server can have become the
     * leader in that time.
     */
    boolean holdsLease() {
        return node.query(() -> node.listAlivePeers().size() > node.listPeers().size() / 2, false);
    }

    /**
     * Returns whether this server is the leader and a quorum has responded within the election timeout plus
     * {@link #STEP_DOWN_MARGIN_MILLIS}.
     *
     * <p>This condition is weaker than holding the {@linkplain #holdsLease lease}. On a slow link, responses may arrive
     * too late to renew the lease. A leader in that situation still commits writes and is not replaced, so it must also
     * serve reads.
     */
    boolean hasQuorumContact() {
        return holdsLease()
                || node.query(this::millisSinceQuorumContact, Long.MAX_VALUE)
                        <= config.options().electionTimeoutMillis() + STEP_DOWN_MARGIN_MILLIS;
    }

    /**
     * Returns whether JRaft's quorum check may run now. JRaft makes the leader step down after a single election
     * timeout without a quorum, which is too soon. The check is therefore skipped while a quorum is late to respond. It
     * resumes when a quorum responds, or after the limit of {@link #hasQuorumContact}. During election backoff, that
     * limit is multiplied by the backoff factor.
     *
     * <p>Also reports the last contact of each follower to the listener.
     */
    boolean shouldCheckQuorum() {
        long quorumContactMillis;
        try {
            quorumContactMillis = millisSinceQuorumContact();
            reportFollowerContacts();
        } catch (IllegalStateException noLongerLeader) {
            return true;
        }
        int timeoutMillis = config.options().electionTimeoutMillis();
        int backoffFactor = RaftTimers.factor(node.getNodeId().toString());
        return quorumContactMillis <= timeoutMillis / 2
                || quorumContactMillis > backoffFactor * ((long) timeoutMillis + STEP_DOWN_MARGIN_MILLIS);
    }

    private void reportFollowerContacts() {
        // A follower that has not responded to this leader has been silent for the whole term.
        long termMillis = services.storage().hardState().millisInTerm();
        for (PeerId voter : node.listPeers()) {
            if (!voter.equals(self)) {
                listener.followerChecked(Math.min(termMillis, millisSinceLastContact(voter)));
            }
        }
    }

    /**
     * Reports an election if this voter still has no leader when its election timer fires. JRaft has no callback for
     * pre-votes, and {@link HardState} sees only the pre-votes that reach a quorum.
     */
    void reportFailedPreVote() {
        if (node.query(() -> leaderId().isEmpty() && node.knownConfiguration().contains(self), false)) {
            listener.electionStarted();
        }
    }

    /**
     * Returns the age, in milliseconds, of the most recent request to which a quorum has responded.
     *
     * @throws IllegalStateException if this server is not the leader
     */
    private long millisSinceQuorumContact() {
        long[] lastContactMillis = node.listPeers().stream()
                .mapToLong(this::millisSinceLastContact)
                .sorted()
                .toArray();
        return lastContactMillis[lastContactMillis.length / 2];
    }

    private long millisSinceLastContact(PeerId voter) {
        return voter.equals(self) ? 0 : services.connections().millisSinceLastContact(voter.getIp());
    }

    /**
     * Applies a membership change on the leader and blocks until it is committed.
     *
     * @throws ApiException if JRaft rejects the change or it is not committed within 20 seconds
     */
    public synchronized void change(MemberChange change) {
        PeerId peer = new PeerId(change.raftId(), JraftNode.NO_PORT);
        CompletableFuture<Status> done = new CompletableFuture<>();
        try {
            switch (change) {
                case MemberChange.AddLearner add -> node.addLearners(List.of(peer), done::complete);
                case MemberChange.RemoveLearner remove -> node.removeLearners(List.of(peer), done::complete);
                case MemberChange.AddVoter add ->
                    services.connections().runWithRepliesDeferred(() -> node.addPeer(peer, done::complete));
                case MemberChange.RemoveVoter remove -> node.removePeer(peer, done::complete);
            }
        } catch (IllegalArgumentException | IllegalStateException e) {
            throw new ApiException(ApiException.Kind.INTERNAL, change + ": " + e.getMessage(), e);
        }
        var timedOut =
                new Status(RaftError.ETIMEDOUT, "timed out waiting for the Raft configuration change to be committed");
        Status status = done.completeOnTimeout(timedOut, CHANGE_TIMEOUT_SECONDS, TimeUnit.SECONDS)
                .join();
        if (!status.isOk()) {
            throw new ApiException(ApiException.Kind.INTERNAL, change + ": " + status.getErrorMsg());
        }
    }

    /** Returns the feature level of this server or of a peer, or empty if the peer is not connected. */
    public OptionalInt featureLevel(String raftId) {
        return services.connections().featureLevel(raftId);
    }

    public void connectOnly(Set<String> raftIds) {
        services.connections().connectOnly(raftIds);
    }

    /** Starts an election immediately. Does nothing if the first term has already started. */
    void startFirstElection() {
        TimeoutNowRequest request = TimeoutNowRequest.newBuilder()
                .setGroupId(JraftOptions.GROUP)
                .setServerId(self.toString())
                .setPeerId(self.toString())
                .setTerm(0)
                .build();
        node.handleTimeoutNowRequest(request, new RpcRequestClosure(null) {
            @Override
            public void sendResponse(Message response) {}
        });
    }
}
