package registry.agent.gossip.protocol;

import java.net.InetSocketAddress;
import registry.common.net.IpAddresses;

/**
 * An address that this node contacts to join the cluster. At a join address, any member of the datacenter may respond.
 * At the remembered address of a previously seen node, only that node responds.
 *
 * @param nodeId the ID of the node that was last seen at a remembered address; empty for a join address
 */
public record Seed(InetSocketAddress address, String nodeId) {
    public static Seed joinAddress(InetSocketAddress address) {
        return new Seed(address, "");
    }

    /** Returns the address as {@code ip:port}. */
    public String addressText() {
        return IpAddresses.withPort(IpAddresses.shortest(address.getAddress()), address.getPort());
    }

    public boolean isJoinAddress() {
        return nodeId.isEmpty();
    }
}
