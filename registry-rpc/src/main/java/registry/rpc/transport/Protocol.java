package registry.rpc.transport;

import java.util.concurrent.ThreadFactory;
import registry.rpc.encryption.Admission.Role;

/**
 * A protocol on a connection, and its limits.
 *
 * @param id its byte in the handshake; part of the wire format
 * @param self ID of this end, of the kind that the protocol uses
 * @param handler receives the other end's requests
 * @param maxFrameBytes the largest message; a longer one ends the connection
 * @param maxQueueBytes limit of the messages that wait to be sent, and of the requests that are
 *     being handled
 * @param threads makes the threads that read and write: platform threads for Raft, virtual ones for
 *     agents, which are many
 * @param needs the lowest role that an incoming peer must have
 * @param isClusterScoped whether both ends must have the same cluster ID for as long as the
 *     connection is open
 * @param featureLevel the highest feature level that this end supports, or 0 if the protocol does
 *     not replicate data
 */
public record Protocol(
        byte id,
        String self,
        PeerConnection.Handler handler,
        int maxFrameBytes,
        int maxQueueBytes,
        ThreadFactory threads,
        Role needs,
        boolean isClusterScoped,
        int featureLevel) {
    /** Creates a protocol that only members of the same cluster use. */
    public Protocol(
            byte id,
            String self,
            PeerConnection.Handler handler,
            int maxFrameBytes,
            int maxQueueBytes,
            ThreadFactory threads,
            Role needs) {
        this(id, self, handler, maxFrameBytes, maxQueueBytes, threads, needs, true, 0);
    }

    /**
     * Whether only servers speak it: a new connection ends the peer's earlier one, and each is
     * tested all the time, also once the other end was heard after the last request.
     */
    boolean isOfServers() {
        return needs == Role.SERVER;
    }
}
