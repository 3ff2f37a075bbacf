package registry.consul;

import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import org.msgpack.core.MessageInsufficientBufferException;
import org.msgpack.core.MessagePack;
import org.msgpack.core.MessagePackException;
import org.msgpack.core.MessageUnpacker;
import tools.jackson.databind.JsonNode;

/** Reads {@code state.bin}, which has a header followed by rows. A type byte precedes each row. */
final class StateFile {
    @FunctionalInterface
    interface Visitor {
        void row(int type, JsonNode value, long bytes) throws IOException;
    }

    private StateFile() {}

    /**
     * Reads all rows of {@code stream}.
     *
     * @throws IOException if the data is invalid. If a row is truncated or is not valid MessagePack, the message
     *     includes the row's byte offset.
     */
    static void read(InputStream stream, Visitor visitor) throws IOException {
        MessageUnpacker in = MessagePack.newDefaultUnpacker(stream);
        long rowOffset = 0;
        try {
            JsonNode header = MsgpackDecoder.read(in, false);
            if (!header.has("LastIndex")) {
                throw new IOException("not a Consul snapshot: state.bin has no LastIndex header");
            }
            while (in.hasNext()) {
                rowOffset = in.getTotalReadBytes();
                int type = Byte.toUnsignedInt(in.readPayload(1)[0]);
                boolean entry = type == MessageType.KVS.ordinal() || type == MessageType.TOMBSTONE.ordinal();
                JsonNode value = MsgpackDecoder.read(in, entry);
                visitor.row(type, value, in.getTotalReadBytes() - rowOffset);
            }
        } catch (MessageInsufficientBufferException e) {
            throw new EOFException("state.bin is truncated in the row starting at byte " + rowOffset);
        } catch (MessagePackException e) {
            throw new IOException("state.bin has invalid MessagePack in the row starting at byte " + rowOffset, e);
        }
    }
}
