package registry.agent.dns;

import java.net.Inet4Address;
import java.net.InetAddress;

/**
 * The client that sent a DNS query.
 *
 * @param local the local address that the query was sent to
 */
record DnsPeer(InetAddress address, InetAddress local) {
    /**
     * Returns whether the client is on this host or in a private network. An attacker who spoofs such an address cannot
     * use the agent to flood a public host (an amplification attack), because the response goes to the private address.
     */
    boolean isPrivate() {
        if (address.isLoopbackAddress()
                || address.isLinkLocalAddress()
                || address.isSiteLocalAddress()
                || address.equals(local)) {
            return true;
        }
        byte[] bytes = address.getAddress();
        return address instanceof Inet4Address
                // 100.64.0.0/10, RFC 6598
                ? bytes[0] == 100 && (bytes[1] & 0xc0) == 64
                // fc00::/7, RFC 4193
                : (bytes[0] & 0xfe) == 0xfc;
    }
}
