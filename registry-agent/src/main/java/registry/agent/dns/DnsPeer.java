package registry.agent.dns;

import java.net.InetAddress;
import registry.common.net.IpNetwork;

/**
 * The client that sent a DNS query.
 *
 * @param local the local address that the query was sent to
 */
record DnsPeer(InetAddress address, InetAddress local) {
    /** The shared address space of RFC 6598. */
    private static final IpNetwork CARRIER_NAT = IpNetwork.parse("100.64.0.0/10");

    /** The unique local addresses of RFC 4193. */
    private static final IpNetwork UNIQUE_LOCAL = IpNetwork.parse("fc00::/7");

    /**
     * Returns whether the client is on this host or in a private network. An attacker who spoofs such an address cannot
     * use the agent to flood a public host (an amplification attack), because the response goes to the private address.
     */
    boolean isPrivate() {
        return address.isLoopbackAddress()
                || address.isLinkLocalAddress()
                || address.isSiteLocalAddress()
                || address.equals(local)
                || CARRIER_NAT.contains(address)
                || UNIQUE_LOCAL.contains(address);
    }
}
