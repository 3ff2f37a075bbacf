package registry.server.fsm;

import java.nio.ByteBuffer;
import java.time.Instant;
import registry.api.json.Json;
import registry.common.util.ByteArrays;
import registry.rpc.RequestId;
import registry.server.dedup.DedupOp;
import registry.server.state.Op;

/**
 * A command in the log: version (1 byte), type (1 byte), the leader's time in milliseconds (8
 * bytes) and wall clock (8), the op as JSON. An op that has its effect once is preceded by its
 * request: length of the client's name (1), the name, number (8), oldest (8), part (4), then the
 * type of the op itself (1).
 */
final class CommandCodec {
    /** The version written, and the only one understood. */
    static final byte VERSION = 1;

    private static final int HEADER = 18;
    private static final int ONCE_HEADER = 22;

    private CommandCodec() {}

    /**
     * @param time in milliseconds, see {@link registry.server.state.State#time}
     */
    static byte[] encode(Op op, long time, long wallMillis) {
        Op own = op instanceof DedupOp once ? once.op() : op;
        byte[] request =
                op instanceof DedupOp once
                        ? ByteArrays.of(
                                once.id().client(),
                                once.id().number(),
                                once.id().oldest(),
                                once.part(),
                                CommandType.of(own).code())
                        : ByteArrays.NONE;
        return ByteArrays.of(
                VERSION, CommandType.of(op).code(), time, wallMillis, request, Json.write(own));
    }

    /** Why this program cannot read the command; empty when it can. */
    static String unreadable(byte[] command) {
        if (command.length < HEADER) {
            return "it has " + command.length + " bytes";
        }
        if (command[0] != VERSION) {
            return "it has version " + command[0] + ", this program reads " + VERSION;
        }
        byte type = command[1];
        if (type == CommandType.ONCE.code()) {
            int client = command.length == HEADER ? 0 : Byte.toUnsignedInt(command[HEADER]);
            int inner = HEADER + ONCE_HEADER - 1 + client;
            if (command.length <= inner) {
                return "it has " + command.length + " bytes";
            }
            type = command[inner];
        }
        return CommandType.of(type).isEmpty() ? "it has the unknown type " + type : "";
    }

    static long time(byte[] command) {
        return ByteBuffer.wrap(command).getLong(2);
    }

    static Instant wallClock(byte[] command) {
        return Instant.ofEpochMilli(ByteBuffer.wrap(command).getLong(10));
    }

    /**
     * @throws java.io.UncheckedIOException when the JSON is not the op's
     */
    static Op op(byte[] command) {
        CommandType type = CommandType.of(command[1]).orElseThrow();
        if (type == CommandType.ONCE) {
            return once(ByteBuffer.wrap(command, HEADER, command.length - HEADER));
        }
        return Json.read(command, HEADER, command.length - HEADER, type.op());
    }

    private static DedupOp once(ByteBuffer in) {
        var id = new RequestId(ByteArrays.text(in), in.getLong(), in.getLong());
        int part = in.getInt();
        CommandType type = CommandType.of(in.get()).orElseThrow();
        return new DedupOp(
                id, part, Json.read(in.array(), in.position(), in.remaining(), type.op()));
    }
}
