package registry.server.raft;

import com.alipay.sofa.jraft.rpc.RpcRequests;
import com.google.protobuf.InvalidProtocolBufferException;
import java.io.IOException;
import registry.server.Corpus;

/** Fuzzes the decoder of the Raft messages on port 8300. */
public final class RaftMessagesFuzzer {
    private RaftMessagesFuzzer() {}

    public static void fuzzerInitialize() throws IOException {
        Corpus.add(RaftMessages.encodeReply(RpcRequests.AppendEntriesRequest.newBuilder()
                .setGroupId("g")
                .setServerId("a")
                .setPeerId("b")
                .setTerm(1)
                .setPrevLogTerm(1)
                .setPrevLogIndex(1)
                .setCommittedIndex(1)
                .build()));
    }

    public static void fuzzerTestOneInput(byte[] input) {
        try {
            RaftMessages.encodeReply(RaftMessages.decodeReply(input));
        } catch (InvalidProtocolBufferException expected) {
            // The input is malformed.
        }
    }
}
