package registry.server.raft;

import static org.assertj.core.api.Assertions.assertThat;

import com.alipay.sofa.jraft.entity.RaftOutter.EntryMeta;
import com.alipay.sofa.jraft.entity.RaftOutter.SnapshotMeta;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.InstallSnapshotRequest;
import com.google.protobuf.Message;
import java.util.List;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class AppliedEntryTest {
    private static final AppliedEntry APPLIED = new AppliedEntry(10, 5);
    private static final long LEADER_TERM = 7;

    @ParameterizedTest
    @CsvSource({
        // The index and the term of one of the leader's entries, and whether it conflicts.
        "9, 4, false", "9, 5, false", "9, 6, true",
        "10, 4, true", "10, 5, false", "10, 6, true",
        "11, 4, true", "11, 5, false", "11, 6, false",
        "10, 0, false"
    })
    void detectsConflictInEveryKindOfRequestOfACurrentLeader(long index, long term, boolean conflicts) {
        var append = AppendEntriesRequest.newBuilder().setTerm(LEADER_TERM);
        var snapshot = SnapshotMeta.newBuilder().setLastIncludedIndex(index).setLastIncludedTerm(term);
        List<Message> requests = List.of(
                append.clone().setPrevLogIndex(index).setPrevLogTerm(term).buildPartial(),
                append.clone()
                        .setPrevLogIndex(index - 2)
                        .addEntries(EntryMeta.getDefaultInstance())
                        .addEntries(EntryMeta.newBuilder().setTerm(term).buildPartial())
                        .buildPartial(),
                InstallSnapshotRequest.newBuilder()
                        .setTerm(LEADER_TERM)
                        .setMeta(snapshot)
                        .buildPartial());

        for (Message request : requests) {
            assertThat(APPLIED.conflictWith(request, LEADER_TERM).isPresent())
                    .as("%s", request)
                    .isEqualTo(conflicts);
            assertThat(APPLIED.conflictWith(request, LEADER_TERM + 1))
                    .as("deposed leader")
                    .isEmpty();
        }
    }
}
