package registry.agent.http;

import java.nio.file.Path;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import registry.agent.config.AgentConfig;
import registry.common.net.IpAddresses;
import registry.common.os.TextFiles;

/**
 * The names in {@code Host} by which this agent may be asked. A page from elsewhere can let any
 * name of its own domain point at this agent (DNS rebinding), but none of these.
 */
final class AllowedHosts {
    private static final Path HOST_NAME = Path.of("/proc/sys/kernel/hostname");
    private static final Path HOSTS = Path.of("/etc/hosts");

    /** Ends of names that only resolvers of a host, a cluster or a local network know. */
    private static final List<String> PRIVATE =
            List.of(".internal", ".local", ".svc", ".localdomain");

    private final Set<String> names = new HashSet<>();

    AllowedHosts(AgentConfig config) {
        names.add("localhost");
        String host = nameIn(String.join("", TextFiles.lines(HOST_NAME)));
        names.add(host);
        names.add(nameIn(config.node().name()));
        config.http().allowedHosts().forEach(name -> names.add(nameIn(name)));
        for (String line : TextFiles.lines(HOSTS)) {
            List<String> words = Arrays.asList(line.split("#", 2)[0].strip().split("\\s+"));
            if (words.contains(host) || words.getFirst().matches("127\\..*|::1")) {
                words.forEach(name -> names.add(nameIn(name)));
            }
        }
        for (String domain : List.of(config.dns().domain(), config.dns().altDomain())) {
            for (String end :
                    List.of("." + domain, "." + config.node().datacenter() + "." + domain)) {
                names.add("consul.service" + end);
                names.add(nameIn(config.node().name() + ".node" + end));
            }
        }
    }

    /**
     * Whether nobody else decides where the name points: an IP address, or a name of this machine,
     * this agent or the configuration.
     */
    boolean isOwn(String host) {
        String name = nameIn(host);
        return isAddress(name) || name.endsWith(".localhost") || names.contains(name);
    }

    /**
     * Whether the name is unknown to public DNS: that of a container, or of a service of Kubernetes
     * whose sidecar passes requests on.
     */
    static boolean isPrivate(String host) {
        String name = nameIn(host);
        return name.indexOf('.') < 0 || PRIVATE.stream().anyMatch(name::endsWith);
    }

    /** Without port and last dot, in lower case; IPv6 keeps its brackets. */
    private static String nameIn(String host) {
        int port = host.indexOf(':', host.indexOf(']') + 1);
        String name = port < 0 || IpAddresses.isV6(host) ? host : host.substring(0, port);
        return (name.endsWith(".") ? name.substring(0, name.length() - 1) : name)
                .toLowerCase(Locale.ROOT);
    }

    /**
     * No top-level domain begins with a digit, so {@code 127.1} and {@code 0x7f.1} are addresses,
     * too.
     */
    private static boolean isAddress(String name) {
        String last = name.substring(name.lastIndexOf('.') + 1);
        return name.startsWith("[")
                || name.indexOf(':') >= 0
                || !last.isEmpty() && Character.isDigit(last.charAt(0));
    }
}
