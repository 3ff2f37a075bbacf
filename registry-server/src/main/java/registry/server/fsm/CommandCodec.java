package registry.server.fsm;

import java.nio.ByteBuffer;
import java.time.Instant;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import registry.api.json.Json;
import registry.api.json.StrictJson;
import registry.api.json.UnknownFieldException;
import registry.common.util.ByteArrays;
import registry.rpc.RequestId;
import registry.server.dedup.DedupOp;
import registry.server.feature.CommandType;
import registry.server.state.Op;
import registry.server.state.OwnerLookups.Lookup;

/**
 * The binary encoding of the commands in the Raft log.
 *
 * <p>A command consists of a header and the op as JSON. The header contains the format version (1 byte), the command
 * code (1 byte), the cluster time (8 bytes) and the leader's wall clock (8 bytes). Both times are in milliseconds.
 *
 * <p>A {@link DedupOp} has the code {@link #DEDUP_CODE}. The following fields come between its header and the JSON of
 * the wrapped op:
 *
 * <ol>
 *   <li>the length of the client ID (1 byte), followed by the client ID
 *   <li>the number of the write (8 bytes)
 *   <li>the number of the client's oldest pending write (8 bytes)
 *   <li>the position of the command within its write (4 bytes)
 *   <li>the code of the wrapped op (1 byte)
 * </ol>
 *
 * <p>A {@link GuardedOp} has the code {@link #GUARD_CODE}. Its header is followed by the length of its lookups (4
 * bytes), the lookups as JSON, and the complete encoding of the wrapped command.
 */
final class CommandCodec {
    private static final byte VERSION = 1;
    private static final byte DEDUP_CODE = 20;
    private static final byte GUARD_CODE = 21;

    private static final int VERSION_OFFSET = 0;
    private static final int CODE_OFFSET = VERSION_OFFSET + Byte.BYTES;
    private static final int TIME_OFFSET = CODE_OFFSET + Byte.BYTES;
    private static final int WALL_CLOCK_OFFSET = TIME_OFFSET + Long.BYTES;
    private static final int HEADER_BYTES = WALL_CLOCK_OFFSET + Long.BYTES;

    /**
     * The size of the fields that a {@link DedupOp} adds after the header, excluding the client ID itself but including
     * its length byte.
     */
    private static final int ENVELOPE_BYTES = Byte.BYTES + 2 * Long.BYTES + Integer.BYTES + Byte.BYTES;

    private static final Map<Integer, CommandType<?>> BY_CODE = new HashMap<>();
    private static final Map<Class<?>, CommandType<?>> BY_CLASS = new HashMap<>();

    static {
        for (CommandType<?> type : Features.commands()) {
            if (type.code() == DEDUP_CODE
                    || type.code() == GUARD_CODE
                    || BY_CODE.put(type.code(), type) != null
                    || BY_CLASS.put(type.opClass(), type) != null) {
                throw new IllegalStateException(
                        "duplicate command type: the code or the class is already in use: " + type);
            }
        }
    }

    private CommandCodec() {}

    /**
     * Returns the declaration of a command.
     *
     * @throws IllegalStateException if no feature declares the command
     */
    // The cast is safe because CommandType pairs an op class with its result type.
    @SuppressWarnings("unchecked")
    static <R> CommandType<R> typeOf(Op<R> op) {
        CommandType<?> type = BY_CLASS.get(op.getClass());
        if (type == null) {
            throw new IllegalStateException(op.getClass().getName() + " is not declared: add it to Feature.commands()");
        }
        return (CommandType<R>) type;
    }

    /**
     * Encodes a command.
     *
     * @param time the {@linkplain registry.server.state.State#time cluster time} in milliseconds
     */
    static byte[] encode(Op<?> op, long time, long wallMillis) {
        if (op instanceof GuardedOp guarded) {
            byte[] lookups = Json.write(guarded.lookups());
            byte[] wrapped = encode(guarded.op(), time, wallMillis);
            return ByteArrays.of(VERSION, GUARD_CODE, time, wallMillis, lookups.length, lookups, wrapped);
        }
        if (!(op instanceof DedupOp<?> dedup)) {
            return ByteArrays.of(VERSION, code(op), time, wallMillis, Json.write(op));
        }
        RequestId id = dedup.id();
        byte[] envelope = ByteArrays.of(id.client(), id.number(), id.oldest(), dedup.part(), code(dedup.op()));
        return ByteArrays.of(VERSION, DEDUP_CODE, time, wallMillis, envelope, Json.write(dedup.op()));
    }

    private static byte code(Op<?> op) {
        return (byte) typeOf(op).code();
    }

    /** Returns why this build cannot read the header of a command, or empty if it can. */
    static Optional<String> unreadable(byte[] command) {
        if (command.length < HEADER_BYTES) {
            return Optional.of("truncated after " + command.length + " bytes");
        }
        if (command[VERSION_OFFSET] != VERSION) {
            return Optional.of("unsupported format version " + command[VERSION_OFFSET] + ", expected " + VERSION);
        }
        int code = command[CODE_OFFSET];
        if (code == GUARD_CODE) {
            return unreadable(guardedCommand(command));
        }
        if (code == DEDUP_CODE) {
            int clientBytes = command.length == HEADER_BYTES ? 0 : Byte.toUnsignedInt(command[HEADER_BYTES]);
            int codePosition = HEADER_BYTES + ENVELOPE_BYTES - 1 + clientBytes;
            if (command.length <= codePosition) {
                return Optional.of("truncated after " + command.length + " bytes");
            }
            code = command[codePosition];
        }
        return BY_CODE.containsKey(code) ? Optional.empty() : Optional.of("unknown command type " + code);
    }

    /** Returns the command inside a {@link GuardedOp}, or an empty array if it is truncated. */
    private static byte[] guardedCommand(byte[] command) {
        int lookupsStart = HEADER_BYTES + Integer.BYTES;
        if (command.length < lookupsStart) {
            return ByteArrays.NONE;
        }
        long start =
                lookupsStart + Integer.toUnsignedLong(ByteBuffer.wrap(command).getInt(HEADER_BYTES));
        return Arrays.copyOfRange(command, (int) Math.min(start, command.length), command.length);
    }

    static long time(byte[] command) {
        return ByteBuffer.wrap(command).getLong(TIME_OFFSET);
    }

    static Instant wallClock(byte[] command) {
        return Instant.ofEpochMilli(ByteBuffer.wrap(command).getLong(WALL_CLOCK_OFFSET));
    }

    /**
     * Decodes a command. The caller must first validate the header with {@link #unreadable}.
     *
     * @throws UnknownFieldException if the JSON has a field or an enum constant that this build does not know
     * @throws java.io.UncheckedIOException if the JSON is invalid in another way
     */
    static Op<?> op(byte[] command) {
        var in = ByteBuffer.wrap(command, HEADER_BYTES, command.length - HEADER_BYTES);
        if (command[CODE_OFFSET] == GUARD_CODE) {
            int length = in.getInt();
            Lookup[] lookups = StrictJson.read(command, in.position(), length, Lookup[].class);
            return new GuardedOp(List.of(lookups), op(guardedCommand(command)));
        }
        if (command[CODE_OFFSET] != DEDUP_CODE) {
            return readJson(in, typeOf(command[CODE_OFFSET]));
        }
        var id = new RequestId(ByteArrays.readString(in), in.getLong(), in.getLong());
        int part = in.getInt();
        return readWrapped(id, part, typeOf(in.get()), in);
    }

    private static CommandType<?> typeOf(int code) {
        return Objects.requireNonNull(BY_CODE.get(code));
    }

    private static <R> DedupOp<R> readWrapped(RequestId id, int part, CommandType<R> type, ByteBuffer in) {
        return new DedupOp<>(id, part, readJson(in, type), type.resultType());
    }

    private static <R> Op<R> readJson(ByteBuffer in, CommandType<R> type) {
        return StrictJson.read(in.array(), in.arrayOffset() + in.position(), in.remaining(), type.opClass());
    }
}
