package registry.common.limit;

import java.net.Inet6Address;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.util.Arrays;

/**
 * Identifies a client for per-client limits. A client is an IPv4 address or an IPv6 /64 network, because a single IPv6
 * host usually controls a whole /64.
 */
public final class ClientKey {
    private static final int PREFIX_BYTES = 8;

    private ClientKey() {}

    /** Returns the /64 network of an IPv6 address. An IPv4 address is returned unchanged. */
    public static InetAddress of(InetAddress client) {
        if (!(client instanceof Inet6Address)) {
            return client;
        }
        byte[] address = client.getAddress();
        Arrays.fill(address, PREFIX_BYTES, address.length, (byte) 0);
        try {
            return InetAddress.getByAddress(address);
        } catch (UnknownHostException e) {
            throw new IllegalStateException(e); // Cannot happen: the length is valid.
        }
    }

    /** Returns the reason for rejecting a connection of a client that has reached its limit. */
    public static String tooManyConnections(int limit) {
        return "too many connections: the limit is " + limit + " for each IPv4 address or IPv6 /64 network";
    }

    /**
     * Returns the map key for a client. An address is normalized with {@link #of}, and any other object is returned
     * unchanged.
     */
    static Object key(Object client) {
        return client instanceof InetAddress address ? of(address) : client;
    }
}
