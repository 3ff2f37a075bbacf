package registry.server.raft;

import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.InstallSnapshotRequest;
import com.google.protobuf.Message;
import java.util.Optional;

/**
 * The position of a log entry that this server has applied. The log of every later leader must contain the entry, and
 * terms never decrease within a log. A leader's entry at another index can therefore reveal a conflict too, without
 * reading the local log.
 */
record AppliedEntry(long index, long term) {
    static final AppliedEntry NONE = new AppliedEntry(0, 0);

    /**
     * Returns a description of the conflict if a request shows that its sender lacks this entry. Requests from before
     * {@code currentTerm} are ignored, because a deposed leader may lack it.
     */
    Optional<String> conflictWith(Message message, long currentTerm) {
        if (message instanceof InstallSnapshotRequest request && request.getTerm() >= currentTerm) {
            return conflictWith(
                    request.getMeta().getLastIncludedIndex(), request.getMeta().getLastIncludedTerm());
        }
        if (message instanceof AppendEntriesRequest request && request.getTerm() >= currentTerm) {
            long previous = request.getPrevLogIndex();
            Optional<String> conflict = conflictWith(previous, request.getPrevLogTerm());
            for (int i = 0; conflict.isEmpty() && i < request.getEntriesCount(); i++) {
                conflict = conflictWith(previous + 1 + i, request.getEntries(i).getTerm());
            }
            return conflict;
        }
        return Optional.empty();
    }

    private Optional<String> conflictWith(long leaderIndex, long leaderTerm) {
        // JRaft sends the term 0 for an entry that is no longer in the leader's log.
        boolean isConflict = leaderTerm != 0
                && ((leaderIndex <= index && leaderTerm > term) || (leaderIndex >= index && leaderTerm < term));
        return isConflict
                ? Optional.of("applied entry %d has term %d, but the leader's entry %d has term %d"
                        .formatted(index, term, leaderIndex, leaderTerm))
                : Optional.empty();
    }
}
