package registry.common.net;

import java.io.IOException;
import java.net.InetAddress;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * The proxy settings from {@code HTTP_PROXY}, {@code HTTPS_PROXY} and {@code NO_PROXY}. The rules are based on Go's
 * {@code golang.org/x/net/http/httpproxy} package.
 */
public record ProxyEnvironment(String http, String https, List<String> noProxy) {
    public static final ProxyEnvironment SYSTEM = of(System.getenv());

    public static ProxyEnvironment of(Map<String, String> environment) {
        return new ProxyEnvironment(
                variable(environment, "HTTP_PROXY"),
                variable(environment, "HTTPS_PROXY"),
                List.of(variable(environment, "NO_PROXY")
                        .toLowerCase(Locale.ROOT)
                        .split(",")));
    }

    private static String variable(Map<String, String> environment, String name) {
        String value = environment.getOrDefault(name, "");
        return value.isEmpty() ? environment.getOrDefault(name.toLowerCase(Locale.ROOT), "") : value;
    }

    /**
     * Returns the proxy for a URL, or null to connect directly. Loopback addresses and {@code localhost} are never
     * proxied.
     */
    public @Nullable GoUrl proxyFor(GoUrl server) {
        String proxy = server.scheme().equals("https") ? https : http;
        String host = server.host().toLowerCase(Locale.ROOT);
        InetAddress address = IpAddresses.isIp(host) ? InetAddress.ofLiteral(host) : null;
        boolean direct = proxy.isEmpty()
                || host.isEmpty()
                || host.equals("localhost")
                || (address != null && address.isLoopbackAddress())
                || noProxy.stream().anyMatch(each -> matches(each.strip(), host, address, server.port()));
        return direct ? null : GoUrl.parse(proxy.contains("://") ? proxy : "http://" + proxy);
    }

    private static boolean matches(String pattern, String host, @Nullable InetAddress address, int port) {
        if (pattern.isEmpty() || pattern.equals("*")) {
            return !pattern.isEmpty();
        }
        try {
            if (pattern.contains("/")) {
                return address != null && IpNetwork.parse(pattern).contains(address);
            }
            HostPort hostPort = HostPort.parse(pattern, port);
            String name = hostPort.host();
            if (hostPort.port() != port) {
                return false;
            }
            if (IpAddresses.isIp(name)) {
                return InetAddress.ofLiteral(name).equals(address);
            }
            String domain = name.startsWith("*.") ? name.substring(1) : name;
            return domain.startsWith(".") ? host.endsWith(domain) : host.equals(domain) || host.endsWith("." + domain);
        } catch (IOException | IllegalArgumentException e) {
            return false;
        }
    }
}
