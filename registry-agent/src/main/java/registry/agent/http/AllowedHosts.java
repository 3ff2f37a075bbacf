package registry.agent.http;

import java.nio.file.Path;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.regex.Pattern;
import registry.agent.config.AgentConfig;
import registry.common.net.IpAddresses;
import registry.common.os.HostEnvironment;
import registry.common.os.TextFiles;

/**
 * The allowlist for the {@code Host} header, which protects against DNS rebinding. An attacker can point a name in
 * their own domain at this agent, but does not control the names on this list.
 */
final class AllowedHosts {
    private static final Path HOSTS_FILE = Path.of("/etc/hosts");
    private static final Pattern NUMBER = Pattern.compile("[0-9]+|0x[0-9a-f]*");

    /** Domain suffixes that resolve only within a host, a cluster or a local network. */
    private static final List<String> PRIVATE_SUFFIXES = List.of(".internal", ".local", ".svc", ".localdomain");

    private final Set<String> names = new HashSet<>();

    AllowedHosts(AgentConfig config) {
        names.add("localhost");
        String host = normalize(HostEnvironment.hostName());
        names.add(host);
        names.add(normalize(config.node().name()));
        config.http().allowedHosts().forEach(name -> names.add(normalize(name)));
        for (String line : TextFiles.lines(HOSTS_FILE)) {
            List<String> words = Arrays.asList(line.split("#", 2)[0].strip().split("\\s+"));
            if (words.contains(host) || words.getFirst().matches("127\\..*|::1")) {
                words.forEach(name -> names.add(normalize(name)));
            }
        }
        for (String domain : List.of(config.dns().domain(), config.dns().altDomain())) {
            for (String suffix : List.of("." + domain, "." + config.node().datacenter() + "." + domain)) {
                names.add("consul.service" + suffix);
                names.add(normalize(config.node().name() + ".node" + suffix));
            }
        }
    }

    /**
     * Returns whether the host is an IP address, a name of this machine or agent, or listed in
     * {@code http_config.allowed_hosts}.
     */
    boolean isAllowed(String host) {
        String name = normalize(host);
        return isAddress(name) || name.endsWith(".localhost") || names.contains(name);
    }

    /**
     * Returns whether the name is private, which means that it has no dots or ends in a suffix such as
     * {@code .internal} or {@code .svc}. Examples are container names and the Kubernetes service names in requests that
     * a sidecar proxy forwards.
     */
    static boolean isPrivate(String host) {
        String name = normalize(host);
        return name.indexOf('.') < 0 || PRIVATE_SUFFIXES.stream().anyMatch(name::endsWith);
    }

    /** Returns the host in lowercase, without the port and the trailing dot. IPv6 brackets are kept. */
    static String normalize(String host) {
        int port = host.indexOf(':', host.indexOf(']') + 1);
        String name = port < 0 || IpAddresses.isV6(host) ? host : host.substring(0, port);
        return (name.endsWith(".") ? name.substring(0, name.length() - 1) : name).toLowerCase(Locale.ROOT);
    }

    /**
     * Returns whether the name is an IP address. A browser never resolves a name that "ends in a number", as the WHATWG
     * URL Standard defines it. This covers unusual notations such as {@code 127.1} and {@code 0x7f.1}.
     */
    private static boolean isAddress(String name) {
        String last = name.substring(name.lastIndexOf('.') + 1);
        return name.startsWith("[")
                || name.indexOf(':') >= 0
                || NUMBER.matcher(last).matches();
    }
}
