package registry.server.raft;

import com.alipay.sofa.jraft.ReplicatorGroup;
import com.alipay.sofa.jraft.error.RemotingException;
import com.alipay.sofa.jraft.option.NodeOptions;
import com.alipay.sofa.jraft.option.RpcOptions;
import com.alipay.sofa.jraft.rpc.InvokeCallback;
import com.alipay.sofa.jraft.rpc.InvokeContext;
import com.alipay.sofa.jraft.rpc.RaftRpcFactory;
import com.alipay.sofa.jraft.rpc.RpcClient;
import com.alipay.sofa.jraft.rpc.RpcServer;
import com.alipay.sofa.jraft.util.Endpoint;
import com.alipay.sofa.jraft.util.SPI;
import com.google.protobuf.Message;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * An adapter that sends JRaft's requests through {@link RaftConnections}. JRaft loads this class through its service
 * provider interface. The host of an endpoint is the peer's Raft ID.
 */
@SPI(name = "registry", priority = 100)
public final class JraftRpcFactory implements RaftRpcFactory {
    @Override
    public void registerProtobufSerializer(String className, Object... args) {}

    @Override
    public RpcClient createRpcClient(ConfigHelper<RpcClient> helper) {
        return new Client();
    }

    @Override
    public RpcServer createRpcServer(Endpoint endpoint, ConfigHelper<RpcServer> helper) {
        throw new UnsupportedOperationException("JRaft uses the shared RPC port and cannot open its own");
    }

    private static final class Client implements RpcClient {
        private @Nullable RaftConnections connections;
        private @Nullable ReplicatorGroup group;

        /** Finds the connections of the node that owns this client, using the node options that JRaft passes in. */
        @Override
        public boolean init(RpcOptions options) {
            var services = (JraftServices) ((NodeOptions) options).getServiceFactory();
            connections = services.connections();
            connections.register(Objects.requireNonNull(group));
            return true;
        }

        private RaftConnections connections() {
            return Objects.requireNonNull(connections);
        }

        @Override
        public void shutdown() {}

        @Override
        public boolean checkConnection(Endpoint peer) {
            return connections().isConnected(peer.getIp());
        }

        @Override
        public boolean checkConnection(Endpoint peer, boolean createIfAbsent) {
            return checkConnection(peer);
        }

        /** Does nothing, because {@link RaftConnections} decides when to close connections. */
        @Override
        public void closeConnection(Endpoint peer) {}

        @Override
        public void registerConnectEventListener(ReplicatorGroup replicators) {
            group = replicators;
        }

        /**
         * Always fails. JRaft calls this method only to ping a peer that is not connected. The ping is not needed,
         * because {@link RaftConnections} opens the connections.
         */
        @Override
        public Object invokeSync(Endpoint peer, Object request, InvokeContext context, long timeoutMillis)
                throws RemotingException {
            throw new RemotingException("no connection to " + peer.getIp());
        }

        @Override
        public void invokeAsync(
                Endpoint peer, Object request, InvokeContext context, InvokeCallback callback, long timeoutMillis)
                throws RemotingException {
            long timeout = Math.max(timeoutMillis, RaftNode.MIN_REQUEST_TIMEOUT_MILLIS.orElse(0L));
            connections().call(peer.getIp(), (Message) request, callback, timeout);
        }
    }
}
