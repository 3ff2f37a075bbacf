package registry.common.net;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import org.jspecify.annotations.Nullable;
import registry.common.os.TextFiles;

/** A host and port that were written as {@code host:port} or {@code [v6]:port}. */
public record HostPort(String host, int port) {
    /** Well-known services that are resolved even if {@code /etc/services} is missing or does not list them. */
    private static final List<String> BUILT_IN_SERVICES = List.of(
            "http 80/tcp",
            "https 443/tcp",
            "ssh 22/tcp",
            "smtp 25/tcp",
            "ldap 389/tcp",
            "domain 53/tcp",
            "domain 53/udp");

    /**
     * Parses a TCP address.
     *
     * @param defaultPort the port to use if the address has none, or -1 if a port is required
     */
    public static HostPort parse(String text, int defaultPort) throws IOException {
        return parse(text, "tcp", defaultPort);
    }

    /**
     * Parses an address whose port is a number or a service name from {@code /etc/services}.
     *
     * @param network {@code tcp} or {@code udp}
     * @throws IOException with Go's message, such as {@code dial tcp: address foo: missing port in address}
     */
    public static HostPort parse(String text, String network, int defaultPort) throws IOException {
        int bracket = text.lastIndexOf(']');
        int colon = text.lastIndexOf(':');
        boolean hasPort = colon > bracket && (bracket >= 0 || text.indexOf(':') == colon);
        if (!hasPort) {
            if (defaultPort < 0) {
                throw new IOException("dial " + network + ": address " + text + ": missing port in address");
            }
            return new HostPort(normalizeHost(text), defaultPort);
        }
        return new HostPort(normalizeHost(text.substring(0, colon)), port(text.substring(colon + 1), network));
    }

    private static int port(String text, String network) throws IOException {
        if (text.matches("[0-9]{1,9}")) {
            int port = Integer.parseInt(text);
            if (port > 65535) {
                throw new IOException("dial " + network + ": address " + text + ": invalid port");
            }
            return port;
        }
        Integer named = lookUpService(text.toLowerCase(Locale.ROOT), network);
        if (named == null) {
            throw new IOException("dial " + network + ": lookup " + network + "/" + text + ": unknown port");
        }
        return named;
    }

    private static String normalizeHost(String host) {
        String bare = IpAddresses.withoutBrackets(host);
        return bare.isEmpty() ? "localhost" : bare;
    }

    /** Returns the port of a named service, or null if the name is unknown. */
    private static @Nullable Integer lookUpService(String name, String network) {
        var lines = new ArrayList<>(TextFiles.lines(Path.of("/etc/services")));
        lines.addAll(BUILT_IN_SERVICES);
        for (String line : lines) {
            List<String> words = List.of(line.split("#", 2)[0].strip().split("\\s+"));
            if (words.contains(name) && words.size() > 1 && words.get(1).matches("[0-9]{1,5}/" + network)) {
                return Integer.parseInt(words.get(1).split("/")[0]);
            }
        }
        return null;
    }
}
