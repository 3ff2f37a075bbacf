package registry.common.net;

import java.net.Inet4Address;
import java.net.Inet6Address;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.NetworkInterface;
import java.net.SocketException;
import java.net.UnknownHostException;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Parses and formats IP addresses. The methods that classify a string never perform a DNS lookup. */
public final class IpAddresses {
    private static final Pattern ZEROS = Pattern.compile("(?<![0-9a-f])0(:0(?![0-9a-f]))+");

    private IpAddresses() {}

    /**
     * Returns whether the string is an IPv4 address with four parts. An IPv4-mapped address such as
     * {@code ::ffff:10.0.0.1} is accepted too. The shorter forms of {@code inet_aton}, such as {@code 10.1}, are not
     * accepted.
     */
    public static boolean isV4(String text) {
        return text.chars().filter(c -> c == '.').count() == 3 && parses(text, Inet4Address.class);
    }

    /** Returns whether the string is an IPv6 address without brackets. A zone is allowed. */
    public static boolean isV6(String text) {
        // Reject the common host:port form before parsing, to avoid the cost of an exception.
        return text.indexOf(':') != text.lastIndexOf(':')
                && !text.startsWith("[")
                && (parses(text, Inet6Address.class) || parses(text, Inet4Address.class));
    }

    public static boolean isIp(String text) {
        return isV4(text) || isV6(text);
    }

    /** Returns whether the string is a wildcard address ({@code 0.0.0.0} or {@code ::}), which cannot be advertised. */
    public static boolean isAny(String text) {
        return isIp(text) && InetAddress.ofLiteral(text).isAnyLocalAddress();
    }

    /** Returns whether an address is a loopback address or belongs to one of this host's network interfaces. */
    public static boolean isOwn(InetAddress address) {
        if (address.isLoopbackAddress()) {
            return true;
        }
        try {
            NetworkInterface owner = NetworkInterface.getByInetAddress(address);
            // On another link, any host may use the same link-local address.
            boolean isScoped = address instanceof Inet6Address v6 && v6.isLinkLocalAddress() && v6.getScopeId() != 0;
            return owner != null && (!isScoped || ((Inet6Address) address).getScopeId() == owner.getIndex());
        } catch (SocketException e) {
            return false;
        }
    }

    /** Returns the loopback address of the same family for a wildcard address, and any other host unchanged. */
    public static String loopbackIfAny(String host) {
        if (!isAny(host)) {
            return host;
        }
        return isV4(host) ? "127.0.0.1" : "::1";
    }

    /**
     * Returns the addresses at which to connect to a host, in the order in which to try them. Blocks on a DNS lookup
     * unless the host is an IP address.
     *
     * <p>As in Go, a wildcard address means loopback, and {@code ::} falls back to IPv4. The JDK would connect to the
     * address of the local host's name instead.
     */
    public static List<InetAddress> resolveTarget(String host) throws UnknownHostException {
        var targets = new ArrayList<InetAddress>();
        for (InetAddress address : lookUp(host)) {
            if (!address.isAnyLocalAddress()) {
                targets.add(address);
            } else if (address instanceof Inet6Address) {
                targets.addAll(List.of(InetAddress.ofLiteral("::1"), InetAddress.ofLiteral("127.0.0.1")));
            } else {
                targets.add(InetAddress.ofLiteral("127.0.0.1"));
            }
        }
        return List.copyOf(targets);
    }

    private static InetAddress[] lookUp(String host) throws UnknownHostException {
        try {
            return InetAddress.getAllByName(host);
        } catch (OutOfMemoryError noThread) {
            // On a virtual thread, the JDK may need a spare carrier for this call.
            throw new UnknownHostException(host + ": " + noThread.getMessage());
        }
    }

    /** Formats an address. For IPv6, the longest run of zeros is compressed as RFC 5952 specifies. */
    public static String shortest(InetAddress address) {
        String text = address.getHostAddress();
        if (!(address instanceof Inet6Address)) {
            return text;
        }
        String longest = "";
        Matcher zeros = ZEROS.matcher(text);
        while (zeros.find()) {
            longest = zeros.group().length() > longest.length() ? zeros.group() : longest;
        }
        return longest.isEmpty() ? text : text.replaceFirst("(^|:)" + longest + "(:|$|(?=%))", "::");
    }

    /** Joins a host and a port. An IPv6 address is enclosed in brackets. */
    public static String withPort(String host, int port) {
        return bracketIfV6(host) + ":" + port;
    }

    /** Encloses an IPv6 address in brackets, as in a URL. Returns any other host unchanged. */
    public static String bracketIfV6(String host) {
        return host.contains(":") ? "[" + host + "]" : host;
    }

    /**
     * Parses a {@code host:port} string in the format of {@link #withPort}. If the host is a name, it is resolved,
     * which may block.
     */
    public static InetSocketAddress socketAddress(String text) {
        int colon = text.lastIndexOf(':');
        return new InetSocketAddress(
                withoutBrackets(text.substring(0, colon)), Integer.parseInt(text.substring(colon + 1)));
    }

    /** Returns whether a string is an IP address and a port in the format of {@link #withPort}. */
    public static boolean isIpWithPort(String text) {
        int colon = text.lastIndexOf(':');
        String port = text.substring(colon + 1);
        return colon > 0
                && isIp(withoutBrackets(text.substring(0, colon)))
                && port.matches("[1-9]\\d{0,4}")
                && Integer.parseInt(port) <= 65_535;
    }

    /** Removes the enclosing brackets, if any, from a host such as {@code [::1]}. */
    public static String withoutBrackets(String text) {
        return text.startsWith("[") && text.endsWith("]") ? text.substring(1, text.length() - 1) : text;
    }

    private static boolean parses(String text, Class<? extends InetAddress> family) {
        try {
            return family.isInstance(InetAddress.ofLiteral(text));
        } catch (IllegalArgumentException e) {
            return false;
        }
    }
}
