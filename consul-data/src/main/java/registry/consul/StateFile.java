package registry.consul;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import org.msgpack.core.MessageInsufficientBufferException;
import org.msgpack.core.MessagePack;
import org.msgpack.core.MessagePackException;
import org.msgpack.core.MessageUnpacker;

/** {@code state.bin}: a header, then each row behind the number of its type. */
final class StateFile {
    @FunctionalInterface
    interface Visitor {
        void row(int type, JsonNode value, long bytes) throws IOException;
    }

    private StateFile() {}

    /** Reads to the end of {@code stream}; the exception says where it can't be read. */
    static void read(InputStream stream, Visitor visitor) throws IOException {
        MessageUnpacker in = MessagePack.newDefaultUnpacker(stream);
        long from = 0;
        try {
            JsonNode header = MsgpackDecoder.read(in, false);
            if (!header.has("LastIndex")) {
                throw new IOException(
                        "this is no snapshot of Consul, though it looks like one: its state does not begin with an"
                                + " index");
            }
            while (in.hasNext()) {
                from = in.getTotalReadBytes();
                int type = Byte.toUnsignedInt(in.readPayload(1)[0]);
                boolean entry =
                        type == MessageType.KVS.ordinal()
                                || type == MessageType.TOMBSTONE.ordinal();
                JsonNode value = MsgpackDecoder.read(in, entry);
                visitor.row(type, value, in.getTotalReadBytes() - from);
            }
        } catch (MessageInsufficientBufferException e) {
            throw new EOFException("it ends in the row at byte " + from);
        } catch (MessagePackException e) {
            throw new IOException("the row at byte " + from + " is no MessagePack", e);
        }
    }
}
