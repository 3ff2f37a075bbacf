package registry.agent.config;

import java.net.InetAddress;
import java.net.InterfaceAddress;
import java.net.NetworkInterface;
import java.net.SocketException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import registry.common.os.TextFiles;

/** The properties of the host from which default settings are derived. */
record HostDefaults(String hostName, List<HostAddress> addresses) {
    private static final Path IPV4_ROUTES = Path.of("/proc/net/route");
    private static final Path IPV6_ROUTES = Path.of("/proc/net/ipv6_route");

    /** An address of a network interface. {@code bits} is its prefix length. */
    record HostAddress(String interfaceName, InetAddress address, int bits, boolean isUp, boolean hasDefaultRoute) {}

    static HostDefaults local() {
        try {
            Set<String> defaultRoutes = defaultRoutes();
            var found = new ArrayList<HostAddress>();
            for (NetworkInterface each : NetworkInterface.networkInterfaces().toList()) {
                for (InterfaceAddress address : each.getInterfaceAddresses()) {
                    found.add(new HostAddress(
                            each.getName(),
                            address.getAddress(),
                            address.getNetworkPrefixLength(),
                            each.isUp(),
                            defaultRoutes.contains(each.getName())));
                }
            }
            String name = String.join("", TextFiles.lines(Path.of("/proc/sys/kernel/hostname")));
            return new HostDefaults(name.strip(), found);
        } catch (SocketException e) {
            throw new ConfigException("failed to list the host's network addresses: " + e.getMessage());
        }
    }

    /** Returns the names of the interfaces that have a default route. */
    private static Set<String> defaultRoutes() {
        var names = new HashSet<String>();
        for (String line : TextFiles.lines(IPV4_ROUTES)) {
            String[] columns = line.strip().split("\\s+", -1);
            if (columns.length > 7 && columns[1].equals("00000000")) {
                names.add(columns[0]);
            }
        }
        for (String line : TextFiles.lines(IPV6_ROUTES)) {
            String[] columns = line.strip().split("\\s+", -1);
            if (columns.length > 9
                    && columns[0].equals("0".repeat(32))
                    && columns[1].equals("00")
                    && !columns[9].equals("lo")) {
                names.add(columns[9]);
            }
        }
        return names;
    }
}
