package registry.common.limit;

import java.net.Inet6Address;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.util.Arrays;

/**
 * What limits for each client count by: an IPv4 address, or the /64 network of an IPv6 address,
 * which one host has to itself.
 */
public final class ClientKey {
    private static final int PREFIX_BYTES = 8;

    private ClientKey() {}

    /** The same address for all that count as one client. */
    public static InetAddress of(InetAddress client) {
        if (!(client instanceof Inet6Address)) {
            return client;
        }
        byte[] address = client.getAddress();
        Arrays.fill(address, PREFIX_BYTES, address.length, (byte) 0);
        try {
            return InetAddress.getByAddress(address);
        } catch (UnknownHostException e) {
            throw new IllegalStateException(e); // only for a wrong length
        }
    }

    /**
     * Returns the key that identifies a client: the network of an address, or else the argument.
     */
    static Object key(Object client) {
        return client instanceof InetAddress address ? of(address) : client;
    }
}
