package registry.server.raft;

import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.RequestVoteRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.RequestVoteResponse;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import java.util.Optional;

/** A decoder for Raft messages in transit, used by tests that intercept the network. */
public final class Wire {
    private static final byte VOTE = 2;
    private static final byte ENTRIES = 4;
    private static final int MAX_INSPECTED_BYTES = 8 << 10;

    private Wire() {}

    /** A candidate's request for a vote, as opposed to a pre-vote. */
    public record Candidacy(long term, String candidate) {}

    /** Evidence that a server acts as the leader of a term. */
    public record Leadership(long term, String leader) {}

    public static Optional<Candidacy> candidacy(byte type, byte[] body) {
        if (type != VOTE) {
            return Optional.empty();
        }
        RequestVoteRequest request = (RequestVoteRequest) parse(type, body);
        return request.getPreVote()
                ? Optional.empty()
                : Optional.of(new Candidacy(request.getTerm(), raftId(request.getServerId())));
    }

    /**
     * Returns the leader and term of an AppendEntries request. Returns empty for other messages and for requests larger
     * than 8 KiB. Skipping large requests is safe, because every leader also sends many small ones.
     */
    public static Optional<Leadership> leadership(byte type, byte[] body) {
        if (type != ENTRIES || body.length > MAX_INSPECTED_BYTES) {
            return Optional.empty();
        }
        AppendEntriesRequest request = (AppendEntriesRequest) parse(type, body);
        return Optional.of(new Leadership(request.getTerm(), raftId(request.getServerId())));
    }

    /** Returns whether a reply grants a vote. */
    public static boolean grantsVote(byte[] reply) {
        try {
            return RaftMessages.decodeReply(reply) instanceof RequestVoteResponse vote && vote.getGranted();
        } catch (InvalidProtocolBufferException e) {
            throw new IllegalArgumentException(e);
        }
    }

    private static Message parse(byte type, byte[] body) {
        try {
            return RaftMessages.parse(type, body);
        } catch (InvalidProtocolBufferException e) {
            throw new IllegalArgumentException(e);
        }
    }

    /** Extracts the Raft ID from a JRaft peer ID by removing the placeholder port. */
    private static String raftId(String peer) {
        return peer.substring(0, peer.indexOf(':'));
    }
}
