package registry.agent.dns;

import java.net.Inet4Address;
import java.net.InetAddress;

/**
 * The client of a question.
 *
 * @param local the address of this machine that the question was sent to
 */
record DnsPeer(InetAddress address, InetAddress local) {
    /**
     * Whether the client is on this machine or in a private network. Its address may still be
     * forged, but then the answer goes to a machine of the same networks.
     */
    boolean isNear() {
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
