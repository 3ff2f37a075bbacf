package registry.agent.http;

import java.net.InetAddress;
import java.net.URI;
import java.util.List;
import java.util.Objects;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import registry.agent.config.AgentConfig;
import registry.common.client.BrowserDetector;
import registry.common.net.IpNetwork;

/**
 * The access rules that the routing middleware enforces: {@code block_endpoints}, {@code allow_write_http_from}, and
 * the protections against DNS rebinding and cross-site request forgery.
 */
final class HttpAccessRules {
    private final List<String> blockedPrefixes;
    private final List<IpNetwork> writeNetworks;
    private final AllowedHosts hosts;
    private final @Nullable String trustedOrigin;

    HttpAccessRules(AgentConfig agent) {
        AgentConfig.HttpConfig config = agent.http();
        blockedPrefixes = List.copyOf(config.blockEndpoints());
        writeNetworks = config.allowWriteHttpFrom();
        hosts = new AllowedHosts(agent);
        trustedOrigin = config.responseHeaders().get("Access-Control-Allow-Origin");
    }

    boolean blocks(String path) {
        for (String prefix : blockedPrefixes) {
            if (path.startsWith(prefix)) {
                return true;
            }
        }
        return false;
    }

    /**
     * Returns whether {@code allow_write_http_from} permits writes from the address. Writes are always permitted if
     * that setting is empty or if the address is null, as on a Unix socket.
     */
    boolean mayWrite(@Nullable InetAddress client) {
        if (writeNetworks.isEmpty() || client == null) {
            return true;
        }
        return writeNetworks.stream().anyMatch(network -> network.contains(client));
    }

    /**
     * Returns the reason for rejecting the {@code Host} header of a request, or null if the header is accepted.
     *
     * <p>In a DNS rebinding attack, a web page points its own domain name at the agent. The browser then treats the
     * agent as the page's origin, and only {@code Host} reveals the attack. The check always applies to
     * {@linkplain BrowserDetector browsers}. Other clients are checked only if they connect from a loopback address and
     * the host could be a public DNS name.
     *
     * <p>Some programs, such as Deno, look exactly like browsers. Their usual name for the agent in Compose and
     * Kubernetes, {@code consul}, is therefore accepted, except from a loopback address: a neighbor on the LAN could
     * rebind that name to a developer's own agent.
     *
     * @param client the client's address, or null on a Unix socket. A web page cannot reach a Unix socket.
     */
    @Nullable
    String hostError(@Nullable InetAddress client, UnaryOperator<@Nullable String> headers) {
        String host = hostOf(headers);
        boolean isLoopback = client != null && client.isLoopbackAddress();
        boolean allowed = hosts.isAllowed(host)
                || (!isLoopback && AllowedHosts.normalize(host).equals("consul"))
                || (!BrowserDetector.isBrowser(headers) && (!isLoopback || AllowedHosts.isPrivate(host)));
        return allowed
                ? null
                : "Host \"" + host + "\" is not allowed; to allow it, add it to http_config.allowed_hosts";
    }

    static String hostOf(UnaryOperator<@Nullable String> headers) {
        return Objects.requireNonNullElse(headers.apply("Host"), "localhost");
    }

    /** Returns whether a browser sent the request on behalf of a page from a different, untrusted origin. */
    boolean isCrossSite(UnaryOperator<@Nullable String> headers) {
        String origin = headers.apply("Origin");
        String site = headers.apply("Sec-Fetch-Site");
        if (origin != null) {
            return !origin.equals(trustedOrigin) && !hostOf(headers).equalsIgnoreCase(authorityOf(origin));
        }
        return site != null && !site.equals("same-origin") && !site.equals("none");
    }

    private static @Nullable String authorityOf(String origin) {
        try {
            return URI.create(origin).getRawAuthority();
        } catch (IllegalArgumentException e) {
            return null;
        }
    }
}
