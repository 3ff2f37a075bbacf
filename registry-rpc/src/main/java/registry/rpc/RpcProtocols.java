package registry.rpc;

import java.util.function.Consumer;
import registry.common.encryption.Admission.Role;
import registry.rpc.transport.PeerConnection;
import registry.rpc.transport.Protocol;

/**
 * The two transport protocols that carry RPC. The LAN protocol is used within a datacenter, and its peers identify
 * themselves by node ID. The WAN protocol is used between datacenters, and its peers identify themselves by datacenter
 * name.
 */
public final class RpcProtocols {
    /** The protocol ID of LAN RPC in the handshake. */
    public static final byte LAN = 2;

    private static final byte WAN = 3;
    private static final int MAX_FRAME_BYTES = 32 << 20;
    private static final int MAX_QUEUE_BYTES = 48 << 20;

    private RpcProtocols() {}

    /**
     * Returns the protocol for sending requests to the servers of this datacenter.
     *
     * @param onChange called when a connection opens or closes; must not block
     */
    public static Protocol lanClient(String nodeId, Consumer<PeerConnection> onChange) {
        return protocol(LAN, nodeId, new ClientHandler(onChange));
    }

    /**
     * Returns the protocol for sending requests to the servers of other datacenters.
     *
     * @param datacenter the local datacenter
     * @param onChange called when a connection opens or closes; must not block
     */
    public static Protocol wanClient(String datacenter, Consumer<PeerConnection> onChange) {
        return protocol(WAN, datacenter, new ClientHandler(onChange));
    }

    /** Returns the protocol for serving the agents of this datacenter. */
    public static Protocol lanServer(String nodeId, PeerConnection.Handler handler) {
        return protocol(LAN, nodeId, handler);
    }

    /** Returns the protocol for serving the servers of other datacenters. */
    public static Protocol wanServer(String datacenter, PeerConnection.Handler handler) {
        return protocol(WAN, datacenter, handler);
    }

    private static Protocol protocol(byte id, String self, PeerConnection.Handler handler) {
        return new Protocol(
                id,
                self,
                handler,
                MAX_FRAME_BYTES,
                MAX_QUEUE_BYTES,
                Thread.ofVirtual().name("rpc-connection-", 0).factory(),
                id == LAN ? Role.CLIENT : Role.FEDERATED,
                id == LAN,
                /* featureLevel= */ 0);
    }

    private record ClientHandler(Consumer<PeerConnection> onChange) implements PeerConnection.Handler {
        @Override
        public void request(PeerConnection.Request request) {
            request.reject("unexpected request: only the node that opened this connection may send requests");
        }

        @Override
        public void opened(PeerConnection connection) {
            onChange.accept(connection);
        }

        @Override
        public void closed(PeerConnection connection) {
            onChange.accept(connection);
        }
    }
}
