package registry.agent.dns;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Locale;
import org.jspecify.annotations.Nullable;
import org.xbill.DNS.Name;
import registry.common.net.IpAddresses;

/** Conversions between strings and DNS names. Labels are treated as raw bytes, without escape sequences. */
final class DnsNames {
    private static final int MAX_LABEL_BYTES = 63;
    private static final int HEX_V4 = 8;
    private static final int HEX_V6 = 32;

    private DnsNames() {}

    /**
     * Joins the parts into an absolute name. Returns null if a label is empty or too long, or if the name exceeds 255
     * bytes. This can happen in normal operation, because node names do not have to be valid DNS names.
     */
    static @Nullable Name of(String... parts) {
        var wire = new ByteArrayOutputStream();
        for (String part : parts) {
            String relativeName = part.endsWith(".") ? part.substring(0, part.length() - 1) : part;
            for (String label : relativeName.split("\\.", -1)) {
                byte[] bytes = label.getBytes(StandardCharsets.UTF_8);
                if (bytes.length == 0 || bytes.length > MAX_LABEL_BYTES) {
                    return null;
                }
                wire.write(bytes.length);
                wire.writeBytes(bytes);
            }
        }
        wire.write(0);
        try {
            return new Name(wire.toByteArray());
        } catch (IOException e) {
            return null;
        }
    }

    /**
     * Joins the parts into an absolute name.
     *
     * @throws IllegalArgumentException if the result is not a valid DNS name
     */
    static Name ofValid(String... parts) {
        Name name = of(parts);
        if (name == null) {
            throw new IllegalArgumentException("invalid DNS name: " + String.join(".", parts));
        }
        return name;
    }

    /** Returns the labels of an absolute name in lowercase, without the root label. */
    static List<String> labels(Name name) {
        var labels = new ArrayList<String>(name.labels());
        for (int i = 0; i < name.labels() - 1; i++) {
            byte[] lengthPrefixed = name.getLabel(i);
            labels.add(new String(lengthPrefixed, 1, lengthPrefixed.length - 1, StandardCharsets.UTF_8)
                    .toLowerCase(Locale.ROOT));
        }
        return labels;
    }

    static String hex(byte[] address) {
        return HexFormat.of().formatHex(address);
    }

    /** Decodes an IP address from 8 or 32 hexadecimal digits, or returns null for any other string. */
    static byte @Nullable [] unhex(String digits) {
        if (digits.length() != HEX_V4 && digits.length() != HEX_V6) {
            return null;
        }
        try {
            return HexFormat.of().parseHex(digits);
        } catch (IllegalArgumentException e) {
            return null;
        }
    }

    /**
     * A reverse lookup name under {@code in-addr.arpa} or {@code ip6.arpa}.
     *
     * @param digits the address in hexadecimal, or only its prefix if the name is incomplete
     * @param length the number of digits in a complete address
     */
    record Reverse(String digits, int length) {
        boolean isComplete() {
            return digits.length() == length;
        }

        /**
         * Returns whether this reverse lookup name refers to the given IP address, or to a network that contains the
         * address.
         *
         * @param address the IP address in hexadecimal
         */
        boolean covers(String address) {
            return address.length() == length && address.startsWith(digits);
        }
    }

    static @Nullable Reverse reverse(List<String> labels) {
        int n = labels.size();
        if (n < 2 || !labels.get(n - 1).equals("arpa")) {
            return null;
        }
        boolean v4 = labels.get(n - 2).equals("in-addr");
        if (!v4 && !labels.get(n - 2).equals("ip6")) {
            return null;
        }
        var digits = new StringBuilder();
        for (String label : labels.subList(0, n - 2).reversed()) {
            if (v4 && label.matches("[0-9]{1,3}") && Integer.parseInt(label) <= 0xff) {
                digits.append(HexFormat.of().toHexDigits((byte) Integer.parseInt(label)));
            } else if (!v4 && label.matches("[0-9a-f]")) {
                digits.append(label);
            } else {
                return null;
            }
        }
        int length = v4 ? HEX_V4 : HEX_V6;
        return digits.length() > length ? null : new Reverse(digits.toString(), length);
    }

    /** Parses an IP address without a DNS lookup, or returns null if the string is not an IP address. */
    static byte @Nullable [] address(String text) {
        return IpAddresses.isIp(text) ? InetAddress.ofLiteral(text).getAddress() : null;
    }
}
