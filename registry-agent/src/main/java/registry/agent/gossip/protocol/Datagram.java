package registry.agent.gossip.protocol;

import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.UnknownHostException;
import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/**
 * A UDP message of the failure detector. On the wire it consists of a magic number followed by the record components in
 * declaration order, 60 bytes in total with an IPv4 address.
 *
 * @param source the process that the message originates from. A relayed ACK keeps the source of the original ACK.
 * @param receiver the process that the message is addressed to. All other processes ignore it, so a captured datagram
 *     cannot be replayed to another node or after a restart.
 * @param target the process being probed or reported
 * @param address in a PING_REQ or SUSPECT, the target's address. In the other kinds, the address of the node that
 *     started the exchange. An ACK is relayed to that node.
 */
public record Datagram(Kind kind, UUID source, UUID receiver, UUID target, InetSocketAddress address) {
    public static final int MAX_BYTES = 80;
    private static final int MAGIC = 0x52474632;

    /** The type of a datagram. The ordinal is part of the wire format. */
    public enum Kind {
        HEARTBEAT,
        PING,
        /** The response to a PING. */
        ACK,
        /** A request for an indirect probe, in which the receiver sends a PING to the target. */
        PING_REQ,
        /**
         * A direct report to a server that the target is unresponsive. The report arrives sooner than a gossiped
         * update.
         */
        SUSPECT
    }

    public byte[] encode() {
        ByteBuffer out = ByteBuffer.allocate(MAX_BYTES);
        out.putInt(MAGIC).put((byte) kind.ordinal());
        writeUuid(out, source);
        writeUuid(out, receiver);
        writeUuid(out, target);
        byte[] ip = address.getAddress().getAddress();
        out.put((byte) ip.length).put(ip).putShort((short) address.getPort());
        return Arrays.copyOf(out.array(), out.position());
    }

    private static void writeUuid(ByteBuffer out, UUID id) {
        out.putLong(id.getMostSignificantBits()).putLong(id.getLeastSignificantBits());
    }

    /** Decodes a datagram, or returns null if it is malformed or belongs to another protocol. */
    public static @Nullable Datagram decode(byte[] bytes, int length) {
        ByteBuffer in = ByteBuffer.wrap(bytes, 0, length);
        try {
            if (in.getInt() != MAGIC) {
                return null;
            }
            Kind kind = Kind.values()[in.get()];
            var source = new UUID(in.getLong(), in.getLong());
            var receiver = new UUID(in.getLong(), in.getLong());
            var target = new UUID(in.getLong(), in.getLong());
            byte[] ip = new byte[Math.max(0, in.get())];
            in.get(ip);
            var address = new InetSocketAddress(InetAddress.getByAddress(ip), in.getShort() & 0xffff);
            var datagram = new Datagram(kind, source, receiver, target, address);
            return in.hasRemaining() ? null : datagram;
        } catch (BufferUnderflowException | IndexOutOfBoundsException | UnknownHostException e) {
            return null;
        }
    }
}
