package registry.rpc.transport;

import java.io.DataInputStream;
import java.io.IOException;
import java.net.ProtocolException;
import java.nio.charset.StandardCharsets;
import registry.common.util.ByteArrays;

/**
 * The first message in each direction. It consists of a magic number (4 bytes), the version (1 byte), the protocol ID
 * (1 byte), three IDs, and the feature level (1 byte). The IDs are those of the cluster, the sender and the receiver,
 * each encoded as a length byte followed by UTF-8.
 *
 * @param protocol the {@link Protocol#id} of the messages that follow
 * @param cluster the sender's cluster ID, or an empty string if it has none yet
 * @param from the sender's ID: a Raft ID, node ID or datacenter name, depending on the protocol
 * @param to the ID of the intended receiver, or an empty string for any receiver
 * @param featureLevel the sender's {@link Protocol#featureLevel}
 */
record PeerHandshake(byte protocol, String cluster, String from, String to, int featureLevel) {
    private static final int MAGIC = 0x52475354;
    private static final byte VERSION = 1;

    byte[] bytes() {
        return ByteArrays.of(MAGIC, VERSION, protocol, cluster, from, to, (byte) featureLevel);
    }

    /**
     * Reads a handshake.
     *
     * @throws ProtocolException if the magic number or the version does not match
     */
    static PeerHandshake read(DataInputStream in) throws IOException {
        if (in.readInt() != MAGIC) {
            throw new ProtocolException("invalid handshake: wrong magic number");
        }
        int version = in.readUnsignedByte();
        if (version != VERSION) {
            throw new ProtocolException("unsupported handshake version " + version + ", expected " + VERSION);
        }
        return new PeerHandshake(in.readByte(), readString(in), readString(in), readString(in), in.readUnsignedByte());
    }

    private static String readString(DataInputStream in) throws IOException {
        byte[] bytes = new byte[in.readUnsignedByte()];
        in.readFully(bytes);
        return new String(bytes, StandardCharsets.UTF_8);
    }
}
