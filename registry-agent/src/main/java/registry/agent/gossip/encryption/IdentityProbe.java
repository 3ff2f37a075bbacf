package registry.agent.gossip.encryption;

import java.io.BufferedOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.net.ConnectException;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import org.apache.commons.io.IOUtils;
import org.jspecify.annotations.Nullable;
import registry.common.encryption.Handshake;
import registry.common.encryption.Handshake.Session;
import registry.common.encryption.Keyring;
import registry.common.harness.DropList;
import registry.common.identity.MembershipView.ProbeResult;

/**
 * A request that checks whether a particular node is running at an address. It is sent to the gossip port.
 *
 * <p>A probe does not change the member table of the sender or of the receiver. A server that was restored from a
 * production snapshot can therefore probe production nodes without joining their cluster.
 *
 * <p>In a direct probe, the receiver compares the expected identity with its own. In an indirect probe, the receiver
 * probes the expected node on the sender's behalf and returns the result.
 *
 * <p>If the sender encrypts gossip, it performs the gossip handshake before it sends the request. The request consists
 * of the magic bytes "RGID", the node ID, the datacenter, the cluster ID, the token digest, and a flag that marks an
 * indirect probe. The response consists of "RGID" and the name of the {@link ProbeResult}.
 */
public final class IdentityProbe {
    private static final byte[] MAGIC = "RGID".getBytes(StandardCharsets.US_ASCII);
    private static final int CONNECT_TIMEOUT_MILLIS = 1_500;
    private static final Duration TOTAL_TIMEOUT = Duration.ofSeconds(3);
    private static final Duration INDIRECT_TIMEOUT = TOTAL_TIMEOUT.multipliedBy(2);

    /**
     * The identity of a node.
     *
     * @param clusterId the cluster ID, or empty if the node does not know its cluster yet. An empty ID matches any
     *     cluster.
     * @param tokenDigest the digest of the node token. An empty digest matches any token.
     */
    public record Identity(String nodeId, String datacenter, String clusterId, String tokenDigest) {
        public Identity(String nodeId, String datacenter, String clusterId) {
            this(nodeId, datacenter, clusterId, "");
        }

        public boolean matches(Identity other) {
            return nodeId.equalsIgnoreCase(other.nodeId)
                    && datacenter.equals(other.datacenter)
                    && matches(clusterId, other.clusterId)
                    && matches(tokenDigest, other.tokenDigest);
        }

        private static boolean matches(String one, String other) {
            return one.isEmpty() || other.isEmpty() || one.equals(other);
        }
    }

    /**
     * A probe request.
     *
     * @param indirect true if the receiver must probe the expected node; false if the receiver must compare
     *     {@code expected} with its own identity
     */
    public record Request(Identity expected, boolean indirect) {}

    /** A handler for incoming probes. */
    public interface Responder {
        ProbeResult respondTo(Request request);
    }

    private IdentityProbe() {}

    /** Probes an address. Blocks for three seconds at most. */
    public static ProbeResult send(InetSocketAddress address, Identity expected, Keyring keyring) {
        return send(address, new Request(expected, false), keyring, TOTAL_TIMEOUT);
    }

    /** Probes a member indirectly, through the member at {@code relay}. Blocks for six seconds at most. */
    public static ProbeResult sendIndirect(InetSocketAddress relay, Identity expected, Keyring keyring) {
        return send(relay, new Request(expected, true), keyring, INDIRECT_TIMEOUT);
    }

    private static ProbeResult send(InetSocketAddress address, Request request, Keyring keyring, Duration timeout) {
        Identity expected = request.expected();
        try (var socket = DropList.newSocket()) {
            GossipSockets.schedule(timeout, () -> IOUtils.closeQuietly(socket));
            socket.connect(address, CONNECT_TIMEOUT_MILLIS);
            Session session = keyring.sendsPlaintext()
                    ? new Session(socket.getInputStream(), new BufferedOutputStream(socket.getOutputStream()), null)
                    : Handshake.dial(
                            Handshake.Context.GOSSIP,
                            List.of(keyring.primary()),
                            socket.getInputStream(),
                            socket.getOutputStream());
            var out = new DataOutputStream(session.out());
            out.write(MAGIC);
            out.writeUTF(expected.nodeId());
            out.writeUTF(expected.datacenter());
            out.writeUTF(expected.clusterId());
            out.writeUTF(expected.tokenDigest());
            out.writeBoolean(request.indirect());
            out.flush();
            var in = new DataInputStream(session.in());
            return Arrays.equals(in.readNBytes(MAGIC.length), MAGIC)
                    ? ProbeResult.valueOf(in.readUTF())
                    : ProbeResult.NOT_FOUND;
        } catch (ConnectException refused) {
            return ProbeResult.AGENT_DOWN;
        } catch (IOException | IllegalArgumentException e) {
            return ProbeResult.NOT_FOUND;
        }
    }

    /** Reads a probe request. Returns null without consuming any input if the stream does not start with one. */
    static @Nullable Request read(InputStream stream) throws IOException {
        stream.mark(MAGIC.length);
        if (!Arrays.equals(stream.readNBytes(MAGIC.length), MAGIC)) {
            stream.reset();
            return null;
        }
        var in = new DataInputStream(stream);
        return new Request(new Identity(in.readUTF(), in.readUTF(), in.readUTF(), in.readUTF()), in.readBoolean());
    }

    static void respond(Session session, ProbeResult result) throws IOException {
        var out = new DataOutputStream(new BufferedOutputStream(session.out()));
        out.write(MAGIC);
        out.writeUTF(result.name());
        out.flush();
    }
}
