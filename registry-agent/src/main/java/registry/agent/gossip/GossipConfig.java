package registry.agent.gossip;

import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.NetworkInterface;
import java.net.SocketException;
import java.nio.file.Path;
import java.util.SortedMap;
import org.jspecify.annotations.Nullable;
import registry.agent.config.AgentConfig;
import registry.rpc.encryption.Keyring;

/**
 * Configuration of gossip.
 *
 * @param bindAddress where the port is opened; the wildcard means every interface
 * @param advertiseAddress told to the others
 * @param rpcPort port of the server, 0 on a client agent
 * @param memory file for the addresses of the last view; null keeps none
 * @param keyring encrypts gossip
 */
public record GossipConfig(
        String nodeId,
        String nodeName,
        boolean server,
        InetAddress bindAddress,
        InetAddress advertiseAddress,
        int port,
        int rpcPort,
        SortedMap<String, String> tags,
        AgentConfig.Gossip options,
        @Nullable Path memory,
        Keyring keyring) {
    /**
     * @param tags of this node, by which the others know what it is
     */
    public static GossipConfig of(
            AgentConfig config,
            String nodeId,
            SortedMap<String, String> tags,
            @Nullable Path memory,
            Keyring keyring) {
        return new GossipConfig(
                nodeId,
                config.node().name(),
                config.node().server(),
                InetAddress.ofLiteral(config.addresses().serfLan()),
                InetAddress.ofLiteral(config.addresses().advertise()),
                config.ports().serfLan(),
                config.node().server() ? config.ports().server() : 0,
                tags,
                config.gossip(),
                memory,
                keyring);
    }

    /** Whether an address is this node's own gossip port. */
    boolean isSelf(InetSocketAddress other) {
        return other.getPort() == port
                && (advertiseAddress.equals(other.getAddress())
                        || bindAddress.equals(other.getAddress())
                        || bindAddress.isAnyLocalAddress() && isLocal(other.getAddress()));
    }

    private static boolean isLocal(InetAddress address) {
        try {
            return address.isLoopbackAddress()
                    || NetworkInterface.getByInetAddress(address) != null;
        } catch (SocketException e) {
            return false;
        }
    }
}
