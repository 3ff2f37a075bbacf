package registry.common.net;

import java.net.InetAddress;

/**
 * An IP network in CIDR notation, such as {@code 10.0.0.0/8}.
 *
 * @param bits the prefix length
 */
public record IpNetwork(InetAddress address, int bits) {
    /**
     * Parses a network. An address without a prefix length is a network of one address.
     *
     * @throws IllegalArgumentException if the address or the prefix length is invalid
     */
    public static IpNetwork parse(String text) {
        int slash = text.indexOf('/');
        String literal = slash < 0 ? text : text.substring(0, slash);
        if (!IpAddresses.isIp(literal)) {
            throw new IllegalArgumentException("\"" + literal + "\" is not an IP address");
        }
        InetAddress address = InetAddress.ofLiteral(literal);
        int addressBits = address.getAddress().length * 8;
        int bits = slash < 0 ? addressBits : Integer.parseInt(text.substring(slash + 1));
        if (bits < 0 || bits > addressBits) {
            throw new IllegalArgumentException("invalid prefix length " + bits);
        }
        return new IpNetwork(address, bits);
    }

    /** Returns whether the network contains the address. An address of the other IP version is never contained. */
    public boolean contains(InetAddress other) {
        byte[] prefix = address.getAddress();
        byte[] bytes = other.getAddress();
        if (prefix.length != bytes.length) {
            return false;
        }
        for (int bit = 0; bit < bits; bit++) {
            int mask = 0x80 >> (bit & 7);
            if ((bytes[bit >> 3] & mask) != (prefix[bit >> 3] & mask)) {
                return false;
            }
        }
        return true;
    }
}
