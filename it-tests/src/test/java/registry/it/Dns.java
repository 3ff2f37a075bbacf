package registry.it;

import java.io.ByteArrayOutputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.net.DatagramPacket;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/** A minimal DNS client for A records. */
public final class Dns {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final int MAX_RESPONSE_BYTES = 4096;
    private static final int NOERROR = 0;
    private static final int NXDOMAIN = 3;

    /** An A record with its TTL in seconds. */
    public record ARecord(String address, int ttl) {}

    private Dns() {}

    /**
     * Queries the DNS server on the given loopback port. Returns each A record of the name as {@code "ADDRESS TTL"}.
     */
    static List<String> addresses(int port, String name) throws IOException {
        try (var socket = new DatagramSocket()) {
            socket.connect(InetAddress.getLoopbackAddress(), port);
            return lookup(socket, name, TIMEOUT).stream()
                    .map(record -> record.address() + " " + record.ttl())
                    .toList();
        }
    }

    /**
     * Returns the A records of a name, or an empty list for NXDOMAIN. The query uses EDNS, so {@code udp_answer_limit}
     * does not apply.
     *
     * @param socket a socket that is connected to the DNS server
     * @throws IOException if the query times out, or if the response code is neither NOERROR nor NXDOMAIN
     */
    public static List<ARecord> lookup(DatagramSocket socket, String name, Duration timeout) throws IOException {
        var query = new ByteArrayOutputStream();
        var out = new DataOutputStream(query);
        out.write(new byte[] {0, 1, 1, 0, 0, 1, 0, 0, 0, 0, 0, 1});
        for (String label : name.split("\\.", -1)) {
            out.writeByte(label.length());
            out.writeBytes(label);
        }
        out.write(new byte[] {0, 0, 1, 0, 1});
        int answerOffset = query.size();
        // Append the EDNS OPT record (RFC 6891, section 6.1.2).
        out.write(new byte[] {0, 0, 41});
        out.writeShort(MAX_RESPONSE_BYTES);
        out.write(new byte[6]);

        var packet = new DatagramPacket(new byte[MAX_RESPONSE_BYTES], MAX_RESPONSE_BYTES);
        socket.setSoTimeout((int) timeout.toMillis());
        socket.send(new DatagramPacket(query.toByteArray(), query.size()));
        socket.receive(packet);

        ByteBuffer response = ByteBuffer.wrap(packet.getData(), 0, packet.getLength());
        int responseCode = response.get(3) & 0xf;
        if (responseCode != NOERROR && responseCode != NXDOMAIN) {
            throw new IOException("DNS response code " + responseCode + " for " + name);
        }
        var records = new ArrayList<ARecord>();
        response.position(answerOffset);
        for (int left = response.getShort(6); left > 0; left--) {
            // Skip the compressed name, the type and the class.
            response.position(response.position() + 6);
            int ttl = response.getInt();
            var address = new byte[response.getShort()];
            response.get(address);
            records.add(new ARecord(InetAddress.getByAddress(address).getHostAddress(), ttl));
        }
        return records;
    }
}
