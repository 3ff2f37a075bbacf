package registry.rpc.transport;

import java.util.concurrent.ThreadFactory;
import registry.common.encryption.Admission.Role;

/**
 * A protocol that runs on transport connections, with its limits.
 *
 * @param id the protocol's ID in the handshake; part of the wire format
 * @param self the local ID: a Raft ID, node ID or datacenter name, depending on the protocol
 * @param handler receives the peer's requests
 * @param maxFrameBytes the maximum frame size; receiving a larger frame closes the connection
 * @param maxQueueBytes the size limit of the send queue. The same limit applies to the total size of the incoming
 *     requests in progress.
 * @param threads creates the reader and writer threads. Raft uses platform threads, and the far more numerous agent
 *     connections use virtual threads.
 * @param requiredRole the lowest role that an incoming peer must have
 * @param isClusterScoped whether both sides must have the same cluster ID for as long as the connection is open
 * @param featureLevel the highest feature level that this side supports, or 0 if the protocol does not replicate data
 */
public record Protocol(
        byte id,
        String self,
        PeerConnection.Handler handler,
        int maxFrameBytes,
        int maxQueueBytes,
        ThreadFactory threads,
        Role requiredRole,
        boolean isClusterScoped,
        int featureLevel) {

    /**
     * Returns whether only servers may use this protocol. A server-only protocol allows one incoming connection per
     * peer, so a new connection replaces the previous one. Its connections also keep the normal ping interval when they
     * carry no requests.
     */
    boolean isServerOnly() {
        return requiredRole == Role.SERVER;
    }

    /**
     * Returns whether this protocol connects datacenters. See "Slow links" in {@code docs/internals/rpc.md} for the
     * timeouts that differ.
     */
    boolean isWan() {
        return requiredRole == Role.FEDERATED;
    }
}
