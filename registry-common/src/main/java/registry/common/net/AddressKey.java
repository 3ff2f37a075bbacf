package registry.common.net;

import java.net.InetAddress;
import java.util.HexFormat;
import org.jspecify.annotations.Nullable;

/**
 * The keys under which the catalog indexes IP addresses, such as {@code 8:0a000001} for 10.0.0.1. All spellings of an
 * IP address have one key, and the key of a network is a prefix of the keys of its addresses.
 */
public final class AddressKey {
    private AddressKey() {}

    /** Returns the key of an IP address, or null for any other string. */
    public static @Nullable String of(String address) {
        // Parsing a zone would depend on this host's interfaces.
        int zone = address.indexOf('%');
        String ip = zone < 0 ? address : address.substring(0, zone);
        if (!IpAddresses.isIp(ip)) {
            return null;
        }
        String digits = HexFormat.of().formatHex(InetAddress.ofLiteral(ip).getAddress());
        return of(digits, digits.length());
    }

    /**
     * Returns the key of an address or a network.
     *
     * @param digits the leading hexadecimal digits, in lowercase
     * @param length the number of digits in a complete address: 8 or 32
     */
    public static String of(String digits, int length) {
        return length + ":" + digits;
    }
}
