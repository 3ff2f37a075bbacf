package registry.common.net;

import java.net.InetAddress;

/**
 * A range of addresses, as {@code 10.0.0.0/8} names it.
 *
 * @param bits how many of the address's first bits count
 */
public record IpNetwork(InetAddress address, int bits) {
    /**
     * An address alone is a network of one.
     *
     * @throws IllegalArgumentException when the text is none
     */
    public static IpNetwork parse(String text) {
        int slash = text.indexOf('/');
        InetAddress address = InetAddress.ofLiteral(slash < 0 ? text : text.substring(0, slash));
        int all = address.getAddress().length * 8;
        int bits = slash < 0 ? all : Integer.parseInt(text.substring(slash + 1));
        if (bits < 0 || bits > all) {
            throw new IllegalArgumentException("prefix length " + bits);
        }
        return new IpNetwork(address, bits);
    }

    /** Addresses of the other family are never in it. */
    public boolean contains(InetAddress other) {
        byte[] own = address.getAddress();
        byte[] bytes = other.getAddress();
        if (own.length != bytes.length) {
            return false;
        }
        for (int bit = 0; bit < bits; bit++) {
            int mask = 0x80 >> (bit & 7);
            if ((bytes[bit >> 3] & mask) != (own[bit >> 3] & mask)) {
                return false;
            }
        }
        return true;
    }
}
