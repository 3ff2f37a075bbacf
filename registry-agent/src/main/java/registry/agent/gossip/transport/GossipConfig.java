package registry.agent.gossip.transport;

import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.util.SortedMap;
import org.jspecify.annotations.Nullable;
import registry.agent.config.AgentConfig;
import registry.common.encryption.Keyring;
import registry.common.net.IpAddresses;

/**
 * The gossip configuration of this node.
 *
 * @param rpcPort the server RPC port, or 0 on a client agent
 * @param memberFile the file that stores the last known members across restarts, or null to store nothing
 * @param keyring the gossip encryption keys
 * @param hasAcls whether the cluster has ACLs enabled, as far as this agent knows at startup
 */
public record GossipConfig(
        String nodeId,
        String nodeName,
        boolean server,
        Endpoint endpoint,
        int rpcPort,
        SortedMap<String, String> tags,
        AgentConfig.Gossip options,
        @Nullable Path memberFile,
        Keyring keyring,
        boolean hasAcls) {
    /**
     * The addresses and the port of the gossip protocol.
     *
     * @param bind the address to listen on; the wildcard address means all interfaces
     * @param advertise the address at which other members reach this node
     */
    public record Endpoint(InetAddress bind, int port, InetAddress advertise) {}

    /**
     * Derives the gossip configuration from the agent configuration.
     *
     * @param tags the tags that describe this node to other members, such as its role and datacenter
     */
    public static GossipConfig of(
            AgentConfig config,
            String nodeId,
            SortedMap<String, String> tags,
            @Nullable Path memberFile,
            Keyring keyring,
            boolean hasAcls) {
        return new GossipConfig(
                nodeId,
                config.node().name(),
                config.node().server(),
                new Endpoint(
                        InetAddress.ofLiteral(config.addresses().serfLan()),
                        config.ports().serfLan(),
                        InetAddress.ofLiteral(config.addresses().advertise())),
                config.node().server() ? config.ports().server() : 0,
                tags,
                config.gossip(),
                memberFile,
                keyring,
                hasAcls);
    }

    /** Returns whether an address refers to this node's gossip port. */
    public boolean isSelf(InetSocketAddress other) {
        return other.getPort() == endpoint.port()
                && (endpoint.advertise().equals(other.getAddress())
                        || endpoint.bind().equals(other.getAddress())
                        || (endpoint.bind().isAnyLocalAddress() && IpAddresses.isOwn(other.getAddress())));
    }
}
