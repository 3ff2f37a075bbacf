package registry.agent.gossip;

import java.net.InetSocketAddress;
import registry.common.net.IpAddresses;

/**
 * An address at which a member may be found. It is either a join address, where any member of the
 * datacenter may respond, or the remembered address of a particular node. A different node at a
 * remembered address ignores the request.
 *
 * @param nodeId the ID of the node that was last seen at a remembered address; empty for a join
 *     address
 */
record Seed(InetSocketAddress address, String nodeId) {
    static Seed joinAddress(InetSocketAddress address) {
        return new Seed(address, "");
    }

    /** Returns the address as {@code ip:port}. */
    String addressText() {
        return IpAddresses.withPort(IpAddresses.shortest(address.getAddress()), address.getPort());
    }

    boolean isJoinAddress() {
        return nodeId.isEmpty();
    }
}
