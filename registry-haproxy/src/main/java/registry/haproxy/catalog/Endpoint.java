package registry.haproxy.catalog;

import java.net.Inet6Address;
import java.net.InetAddress;
import java.util.Optional;
import java.util.regex.Pattern;

/**
 * An IP address and a port that HAProxy connects to. It is only made from parsed numbers, so its
 * text is safe in any file.
 */
public record Endpoint(InetAddress address, int port) {
    // Some parsers read "010" as 8, others as 10.
    private static final Pattern LITERAL =
            Pattern.compile(
                    "(0|[1-9]\\d{0,2})(\\.(0|[1-9]\\d{0,2})){3}|(?=.*:)[0-9a-fA-F:.]{2,45}");

    /** What a server slot that is not in use points to. */
    public static final Endpoint UNUSED = new Endpoint(InetAddress.ofLiteral("127.0.0.1"), 1);

    /** The address, or empty when {@code text} is anything but a plain IPv4 or IPv6 address. */
    public static Optional<InetAddress> parseAddress(String text) {
        try {
            return LITERAL.matcher(text).matches()
                    ? Optional.of(InetAddress.ofLiteral(text))
                    : Optional.empty();
        } catch (IllegalArgumentException e) {
            return Optional.empty();
        }
    }

    /** The address without brackets, as the runtime API takes it. */
    public String addressText() {
        return address.getHostAddress();
    }

    /** As a {@code server} line takes it. */
    @Override
    public String toString() {
        return address instanceof Inet6Address
                ? "[" + addressText() + "]:" + port
                : addressText() + ":" + port;
    }
}
