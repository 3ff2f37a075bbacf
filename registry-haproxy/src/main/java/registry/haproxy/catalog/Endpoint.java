package registry.haproxy.catalog;

import java.net.InetAddress;
import java.util.Optional;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import registry.common.net.IpAddresses;

/**
 * An IP address and port that HAProxy connects to. Its text form is built from numbers only, so it is safe to write to
 * configuration files and socket commands.
 */
public record Endpoint(InetAddress address, int port) {
    // Leading zeros in an IPv4 address are rejected, because some parsers read "010" as 8 and others as 10.
    private static final Pattern LITERAL =
            Pattern.compile("(0|[1-9]\\d{0,2})(\\.(0|[1-9]\\d{0,2})){3}|(?=.*:)[0-9a-fA-F:.]{2,45}");

    /** The placeholder address of an unused server slot. */
    public static final Endpoint UNUSED = new Endpoint(InetAddress.ofLiteral("127.0.0.1"), 1);

    /** Parses a plain IPv4 or IPv6 literal. Returns empty for any other text, and never queries DNS. */
    public static Optional<InetAddress> parseAddress(String text) {
        try {
            return LITERAL.matcher(text).matches() ? Optional.of(InetAddress.ofLiteral(text)) : Optional.empty();
        } catch (IllegalArgumentException e) {
            return Optional.empty();
        }
    }

    /** Returns the address without brackets, as the runtime API expects it. */
    public String addressText() {
        return address.getHostAddress();
    }

    // Each pass compares thousands of endpoints, and a record's generated methods are slow without the JVM's
    // optimizing compiler, which the launcher disables.
    @Override
    public boolean equals(@Nullable Object other) {
        return other instanceof Endpoint that && port == that.port && address.equals(that.address);
    }

    @Override
    public int hashCode() {
        return 31 * address.hashCode() + port;
    }

    /** Returns {@code address:port} as used in a {@code server} line, with an IPv6 address in brackets. */
    @Override
    public String toString() {
        return IpAddresses.withPort(addressText(), port);
    }
}
