package registry.rpc.transport;

import java.io.DataInputStream;
import java.io.IOException;
import java.net.ProtocolException;
import java.nio.charset.StandardCharsets;
import registry.common.util.ByteArrays;

/**
 * The first message of both ends. Layout: magic (4), version (1), protocol (1), then cluster,
 * sender and receiver, each as length (1) and UTF-8.
 *
 * @param protocol {@link Protocol#id} of the messages that follow
 * @param cluster ID of the sender's cluster; empty while it has none
 * @param from ID of the sender, of the kind that the protocol uses
 * @param to ID of the intended receiver; empty for any
 */
record PeerHandshake(byte protocol, String cluster, String from, String to) {
    private static final int MAGIC = 0x52475354;
    private static final byte VERSION = 1;

    byte[] bytes() {
        return ByteArrays.of(MAGIC, VERSION, protocol, cluster, from, to);
    }

    /**
     * @throws ProtocolException when this is no handshake, or one of another version
     */
    static PeerHandshake read(DataInputStream in) throws IOException {
        if (in.readInt() != MAGIC) {
            throw new ProtocolException("not a handshake");
        }
        int version = in.readUnsignedByte();
        if (version != VERSION) {
            throw new ProtocolException(
                    "handshake of version " + version + ", expected " + VERSION);
        }
        return new PeerHandshake(in.readByte(), text(in), text(in), text(in));
    }

    private static String text(DataInputStream in) throws IOException {
        byte[] bytes = new byte[in.readUnsignedByte()];
        in.readFully(bytes);
        return new String(bytes, StandardCharsets.UTF_8);
    }
}
