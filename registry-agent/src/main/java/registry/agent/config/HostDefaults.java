package registry.agent.config;

import java.net.InetAddress;
import java.net.InterfaceAddress;
import java.net.NetworkInterface;
import java.net.SocketException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import registry.common.os.HostEnvironment;
import registry.common.os.TextFiles;

/**
 * The properties of the host from which default settings are derived.
 *
 * @param addresses in the kernel's order, in which an interface's primary IPv4 address precedes a floating one
 */
record HostDefaults(String hostName, List<HostAddress> addresses) {
    private static final Path IPV4_ROUTES = Path.of("/proc/net/route");
    private static final Path IPV6_ROUTES = Path.of("/proc/net/ipv6_route");

    // The columns of IPV4_ROUTES and IPV6_ROUTES. Addresses and prefix lengths are hexadecimal.
    private static final int IPV4_INTERFACE = 0;
    private static final int IPV4_DESTINATION = 1;
    private static final int IPV4_MASK = 7;
    private static final int IPV6_DESTINATION = 0;
    private static final int IPV6_PREFIX_LENGTH = 1;
    private static final int IPV6_INTERFACE = 9;

    /**
     * An address of a network interface.
     *
     * @param bits the prefix length
     * @param isUp whether the interface is enabled, even if it has no carrier, like a bridge without containers
     */
    record HostAddress(
            String interfaceName,
            InetAddress address,
            int bits,
            boolean isUp,
            boolean hasCarrier,
            boolean hasDefaultRoute) {}

    static HostDefaults local() {
        try {
            String defaultInterface = defaultInterface();
            Set<String> routedInterfaces = routedInterfaces();
            var found = new ArrayList<HostAddress>();
            // The JDK lists both the interfaces and their addresses in reverse.
            List<NetworkInterface> interfaces = NetworkInterface.networkInterfaces()
                    .sorted(Comparator.comparingInt(NetworkInterface::getIndex))
                    .toList();
            for (NetworkInterface each : interfaces) {
                boolean hasCarrier;
                try {
                    hasCarrier = each.isUp();
                } catch (SocketException e) {
                    // The interface has just been removed, or the JDK has mistaken an address label for one.
                    continue;
                }
                for (InterfaceAddress address : each.getInterfaceAddresses().reversed()) {
                    found.add(new HostAddress(
                            each.getName(),
                            address.getAddress(),
                            address.getNetworkPrefixLength(),
                            hasCarrier || routedInterfaces.contains(each.getName()),
                            hasCarrier,
                            each.getName().equals(defaultInterface)));
                }
            }
            return new HostDefaults(HostEnvironment.hostName(), found);
        } catch (SocketException e) {
            throw new ConfigException("failed to list the host's network addresses: " + e.getMessage());
        }
    }

    /**
     * Returns the interfaces that have an IPv4 route, which proves that they are up. {@link NetworkInterface#isUp} also
     * requires a carrier.
     */
    private static Set<String> routedInterfaces() {
        return TextFiles.lines(IPV4_ROUTES).stream()
                .skip(1)
                .map(line -> line.strip().split("\\s+", -1)[IPV4_INTERFACE])
                .collect(Collectors.toSet());
    }

    /**
     * Returns the interface of the preferred default route, or an empty string if there is none. The kernel lists the
     * route with the lowest metric first.
     */
    private static String defaultInterface() {
        for (String line : TextFiles.lines(IPV4_ROUTES)) {
            String[] columns = line.strip().split("\\s+", -1);
            if (columns.length > IPV4_MASK
                    && columns[IPV4_DESTINATION].equals("00000000")
                    && columns[IPV4_MASK].equals("00000000")) {
                return columns[IPV4_INTERFACE];
            }
        }
        for (String line : TextFiles.lines(IPV6_ROUTES)) {
            String[] columns = line.strip().split("\\s+", -1);
            if (columns.length > IPV6_INTERFACE
                    && columns[IPV6_DESTINATION].equals("0".repeat(32))
                    && columns[IPV6_PREFIX_LENGTH].equals("00")
                    && !columns[IPV6_INTERFACE].equals("lo")) {
                return columns[IPV6_INTERFACE];
            }
        }
        return "";
    }
}
