package registry.server.raft;

import com.alipay.sofa.jraft.rpc.RpcRequests;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import java.util.Arrays;
import java.util.List;
import registry.common.util.ByteArrays;

/** The wire encoding of JRaft's messages, each of which is identified by a type number. */
final class RaftMessages {
    /** The message types. The list index is the type number on the wire, so new types must be appended. */
    private static final List<Message> TYPES = List.of(
            RpcRequests.ErrorResponse.getDefaultInstance(),
            RpcRequests.PingRequest.getDefaultInstance(),
            RpcRequests.RequestVoteRequest.getDefaultInstance(),
            RpcRequests.RequestVoteResponse.getDefaultInstance(),
            RpcRequests.AppendEntriesRequest.getDefaultInstance(),
            RpcRequests.AppendEntriesResponse.getDefaultInstance(),
            RpcRequests.InstallSnapshotRequest.getDefaultInstance(),
            RpcRequests.InstallSnapshotResponse.getDefaultInstance(),
            RpcRequests.TimeoutNowRequest.getDefaultInstance(),
            RpcRequests.TimeoutNowResponse.getDefaultInstance(),
            RpcRequests.GetFileRequest.getDefaultInstance(),
            RpcRequests.GetFileResponse.getDefaultInstance(),
            RpcRequests.ReadIndexRequest.getDefaultInstance(),
            RpcRequests.ReadIndexResponse.getDefaultInstance());

    private RaftMessages() {}

    static byte typeNumber(Message message) {
        int number = TYPES.indexOf(message.getDefaultInstanceForType());
        if (number < 0) {
            throw new IllegalArgumentException(
                    "unsupported Raft message class: " + message.getClass().getName());
        }
        return (byte) number;
    }

    static Message parse(byte number, byte[] body) throws InvalidProtocolBufferException {
        if (number < 0 || number >= TYPES.size()) {
            throw new InvalidProtocolBufferException("unknown Raft message type: " + number);
        }
        return TYPES.get(number).getParserForType().parseFrom(body);
    }

    /**
     * Encodes a reply with its type number as a prefix. The receiver cannot infer the type from the request, because
     * any request may get an error response.
     */
    static byte[] encodeReply(Message reply) {
        return ByteArrays.of(typeNumber(reply), reply.toByteArray());
    }

    static Message decodeReply(byte[] reply) throws InvalidProtocolBufferException {
        if (reply.length == 0) {
            throw new InvalidProtocolBufferException("empty Raft reply");
        }
        return parse(reply[0], Arrays.copyOfRange(reply, 1, reply.length));
    }
}
