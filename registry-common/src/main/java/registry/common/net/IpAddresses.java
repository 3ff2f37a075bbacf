package registry.common.net;

import java.net.Inet4Address;
import java.net.Inet6Address;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** IP addresses in text, told from names without ever asking a resolver. */
public final class IpAddresses {
    private static final Pattern ZEROS = Pattern.compile("(?<![0-9a-f])0(:0(?![0-9a-f]))+");

    private IpAddresses() {}

    /** Four decimal numbers; the shorter forms of inet_aton are none. */
    public static boolean isV4(String text) {
        return text.chars().filter(c -> c == '.').count() == 3 && parses(text, Inet4Address.class);
    }

    /** Colons and hexadecimal digits, without brackets; a zone may follow. */
    public static boolean isV6(String text) {
        // A name with a port is common, and to refuse it below takes an exception.
        return text.indexOf(':') != text.lastIndexOf(':')
                && !text.startsWith("[")
                && (parses(text, Inet6Address.class) || parses(text, Inet4Address.class));
    }

    public static boolean isIp(String text) {
        return isV4(text) || isV6(text);
    }

    /** 0.0.0.0 or ::, which listen everywhere and can't be told to anybody. */
    public static boolean isAny(String text) {
        return isIp(text) && InetAddress.ofLiteral(text).isAnyLocalAddress();
    }

    /** As people write it: of IPv6 the longest run of zeros is left out. Source: RFC 5952 */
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
        return longest.isEmpty()
                ? text
                : text.replaceFirst("(^|:)" + longest + "(:|$|(?=%))", "::");
    }

    /** An address or name with a port behind it; IPv6 stands in brackets. */
    public static String withPort(String host, int port) {
        return (host.indexOf(':') < 0 ? host : "[" + host + "]") + ":" + port;
    }

    /** The address that {@link #withPort} has written. */
    public static InetSocketAddress socketAddress(String text) {
        int colon = text.lastIndexOf(':');
        return new InetSocketAddress(
                withoutBrackets(text.substring(0, colon)),
                Integer.parseInt(text.substring(colon + 1)));
    }

    /** What stands in brackets, as IPv6 before a port; any other text as it is. */
    public static String withoutBrackets(String text) {
        return text.startsWith("[") && text.endsWith("]")
                ? text.substring(1, text.length() - 1)
                : text;
    }

    private static boolean parses(String text, Class<? extends InetAddress> family) {
        try {
            return family.isInstance(InetAddress.ofLiteral(text));
        } catch (IllegalArgumentException e) {
            return false;
        }
    }
}
