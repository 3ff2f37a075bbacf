package registry.consul;

import com.google.protobuf.CodedInputStream;
import com.google.protobuf.WireFormat;
import java.io.IOException;
import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;
import org.msgpack.core.MessagePack;
import org.msgpack.core.MessagePackException;
import tools.jackson.databind.JsonNode;

/**
 * An entry of Consul's Raft log.
 *
 * @param type 0 for a command; the other types are internal to Raft
 * @param chunk which part of a large command this entry contains, or null if the entry contains a whole command
 */
record RaftEntry(
        long index,
        long term,
        int type,
        byte[] data,
        @Nullable Chunk chunk) {
    static final int COMMAND = 0;

    /** The start of the {@code Extensions} of a checkpoint, which {@code raft_logstore.verification} appends. */
    private static final long CHECKPOINT_MAGIC = 0x03a59203d6f9d1afL;

    /**
     * The position of a chunk within its command. Consul splits a command that is larger than 512 KiB into chunks, and
     * stores each chunk in its own log entry.
     *
     * @param command the ID that all chunks of the command share
     * @param part the zero-based number of this chunk
     */
    record Chunk(long command, long part, long parts) {
        private static final int COMMAND_FIELD = 1;
        private static final int PART_FIELD = 2;
        private static final int PARTS_FIELD = 3;

        /**
         * Parses the {@code Extensions} field of a log entry. The field contains a protobuf message whose first three
         * fields are the command ID, this chunk's sequence number and the total number of chunks.
         */
        static Chunk of(byte[] extensions) throws IOException {
            var in = CodedInputStream.newInstance(extensions);
            var fields = new long[PARTS_FIELD + 1];
            for (int tag = in.readTag(); tag != 0; tag = in.readTag()) {
                int fieldNumber = WireFormat.getTagFieldNumber(tag);
                if (fieldNumber < fields.length && WireFormat.getTagWireType(tag) == WireFormat.WIRETYPE_VARINT) {
                    fields[fieldNumber] = in.readUInt64();
                } else {
                    in.skipField(tag);
                }
            }
            return new Chunk(fields[COMMAND_FIELD], fields[PART_FIELD], fields[PARTS_FIELD]);
        }
    }

    static RaftEntry of(byte[] value) throws IOException {
        JsonNode entry;
        try {
            entry = MsgpackDecoder.read(MessagePack.newDefaultUnpacker(value), false);
        } catch (MessagePackException e) {
            throw new IOException("an entry of Consul's Raft log is not valid MessagePack", e);
        }
        byte[] extensions = MsgpackDecoder.bytesOf(entry.path("Extensions"));
        boolean isCheckpoint =
                extensions.length >= Long.BYTES && ByteBuffer.wrap(extensions).getLong() == CHECKPOINT_MAGIC;
        return new RaftEntry(
                entry.path("Index").longValue(0),
                entry.path("Term").longValue(0),
                entry.path("Type").intValue(0),
                MsgpackDecoder.bytesOf(entry.path("Data")),
                extensions.length == 0 || isCheckpoint ? null : Chunk.of(extensions));
    }
}
