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
 * The engine's way to its peers, found by it as a service. An endpoint's host is the peer's raft
 * id.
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
        throw new UnsupportedOperationException("the engine opens no port of its own");
    }

    private static final class Client implements RpcClient {
        private @Nullable RaftConnections connections;
        private @Nullable ReplicatorGroup group;

        /**
         * The engine passes the options of its node, from which this client learns which node it
         * belongs to.
         */
        @Override
        public boolean init(RpcOptions options) {
            var parts = (JraftServices) ((NodeOptions) options).getServiceFactory();
            connections = parts.connections();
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

        /** A link outlives the engine's interest in it. */
        @Override
        public void closeConnection(Endpoint peer) {}

        @Override
        public void registerConnectEventListener(ReplicatorGroup replicators) {
            group = replicators;
        }

        /** Only for a ping while there is no connection, which the engine can't make. */
        @Override
        public Object invokeSync(
                Endpoint peer, Object request, InvokeContext context, long timeoutMillis)
                throws RemotingException {
            throw new RemotingException("no connection to " + peer.getIp());
        }

        @Override
        public void invokeAsync(
                Endpoint peer,
                Object request,
                InvokeContext context,
                InvokeCallback callback,
                long timeoutMillis)
                throws RemotingException {
            connections().call(peer.getIp(), (Message) request, callback, timeoutMillis);
        }
    }
}
