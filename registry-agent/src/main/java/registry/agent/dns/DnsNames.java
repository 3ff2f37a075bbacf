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

/** Names from texts and back: labels are bytes, nothing in them is an escape. */
final class DnsNames {
    private static final int MAX_LABEL = 63;
    private static final int HEX_V4 = 8;
    private static final int HEX_V6 = 32;

    private DnsNames() {}

    /**
     * The name of all labels of all texts, in order; null when it is none: a label that is empty or
     * too long, or 255 bytes exceeded. Node names may be anything.
     */
    static @Nullable Name of(String... texts) {
        var wire = new ByteArrayOutputStream();
        for (String text : texts) {
            String whole = text.endsWith(".") ? text.substring(0, text.length() - 1) : text;
            for (String label : whole.split("\\.", -1)) {
                byte[] bytes = label.getBytes(StandardCharsets.UTF_8);
                if (bytes.length == 0 || bytes.length > MAX_LABEL) {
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

    /** As {@link #of}, for texts that are valid names. */
    static Name ofValid(String... texts) {
        Name name = of(texts);
        if (name == null) {
            throw new IllegalArgumentException("no DNS name: " + String.join(".", texts));
        }
        return name;
    }

    /** Labels in lower case, without the root. */
    static List<String> labels(Name name) {
        var labels = new ArrayList<String>(name.labels());
        for (int i = 0; i < name.labels() - 1; i++) {
            byte[] counted = name.getLabel(i);
            labels.add(
                    new String(counted, 1, counted.length - 1, StandardCharsets.UTF_8)
                            .toLowerCase(Locale.ROOT));
        }
        return labels;
    }

    static String hex(byte[] address) {
        return HexFormat.of().formatHex(address);
    }

    /** An address of 8 or 32 hexadecimal digits; null for any other text. */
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
     * A name below {@code in-addr.arpa} or {@code ip6.arpa}.
     *
     * @param digits of the address in hexadecimal; the first ones if the name is not a whole
     *     address
     * @param length number of digits of a whole address
     */
    record Reverse(String digits, int length) {
        boolean isWhole() {
            return digits.length() == length;
        }

        /** Whether an address, in hexadecimal digits, equals the name or is below it. */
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

    /** The bytes of an IP address in text; null for a host name. Asks no resolver. */
    static byte @Nullable [] address(String text) {
        return IpAddresses.isIp(text) ? InetAddress.ofLiteral(text).getAddress() : null;
    }
}
