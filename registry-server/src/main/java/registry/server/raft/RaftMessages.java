package registry.server.raft;

import com.alipay.sofa.jraft.rpc.RpcRequests;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import java.util.Arrays;
import java.util.List;
import registry.common.util.ByteArrays;

/** The engine's messages and their numbers on the wire. */
final class RaftMessages {
    /** A message's number is its place: append only. */
    private static final List<Message> TYPES =
            List.of(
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

    static byte number(Message message) {
        int number = TYPES.indexOf(message.getDefaultInstanceForType());
        if (number < 0) {
            throw new IllegalArgumentException("no number for " + message.getClass().getName());
        }
        return (byte) number;
    }

    static Message parse(byte number, byte[] body) throws InvalidProtocolBufferException {
        if (number < 0 || number >= TYPES.size()) {
            throw new InvalidProtocolBufferException("message of type " + number);
        }
        return TYPES.get(number).getParserForType().parseFrom(body);
    }

    /** A reply contains its own type, because an error may take the place of the expected one. */
    static byte[] wrap(Message reply) {
        return ByteArrays.of(number(reply), reply.toByteArray());
    }

    static Message unwrap(byte[] reply) throws InvalidProtocolBufferException {
        if (reply.length == 0) {
            throw new InvalidProtocolBufferException("an empty reply");
        }
        return parse(reply[0], Arrays.copyOfRange(reply, 1, reply.length));
    }
}
