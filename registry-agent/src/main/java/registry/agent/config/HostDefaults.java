package registry.agent.config;

import java.net.InetAddress;
import java.net.InterfaceAddress;
import java.net.NetworkInterface;
import java.net.SocketException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import registry.common.os.TextFiles;

/**
 * The properties of the host from which default settings are derived.
 *
 * @param addresses in the kernel's order, in which an interface's primary IPv4 address precedes a floating one
 */
record HostDefaults(String hostName, List<HostAddress> addresses) {
    private static final Path IPV4_ROUTES = Path.of("/proc/net/route");
    private static final Path IPV6_ROUTES = Path.of("/proc/net/ipv6_route");

    /** An address of a network interface. {@code bits} is its prefix length. */
    record HostAddress(String interfaceName, InetAddress address, int bits, boolean isUp, boolean hasDefaultRoute) {}

    static HostDefaults local() {
        try {
            String defaultInterface = defaultInterface();
            var found = new ArrayList<HostAddress>();
            // The JDK lists both the interfaces and their addresses in reverse.
            List<NetworkInterface> interfaces = NetworkInterface.networkInterfaces()
                    .sorted(Comparator.comparingInt(NetworkInterface::getIndex))
                    .toList();
            for (NetworkInterface each : interfaces) {
                boolean isUp;
                try {
                    isUp = each.isUp();
                } catch (SocketException e) {
                    // The interface has just been removed, or the JDK has mistaken an address label for one.
                    continue;
                }
                for (InterfaceAddress address : each.getInterfaceAddresses().reversed()) {
                    found.add(new HostAddress(
                            each.getName(),
                            address.getAddress(),
                            address.getNetworkPrefixLength(),
                            isUp,
                            each.getName().equals(defaultInterface)));
                }
            }
            String name = String.join("", TextFiles.lines(Path.of("/proc/sys/kernel/hostname")));
            return new HostDefaults(name.strip(), found);
        } catch (SocketException e) {
            throw new ConfigException("failed to list the host's network addresses: " + e.getMessage());
        }
    }

    /**
     * Returns the interface of the preferred default route, or an empty string if there is none. The kernel lists the
     * route with the lowest metric first.
     */
    private static String defaultInterface() {
        for (String line : TextFiles.lines(IPV4_ROUTES)) {
            String[] columns = line.strip().split("\\s+", -1);
            if (columns.length > 7 && columns[1].equals("00000000") && columns[7].equals("00000000")) {
                return columns[0];
            }
        }
        for (String line : TextFiles.lines(IPV6_ROUTES)) {
            String[] columns = line.strip().split("\\s+", -1);
            if (columns.length > 9
                    && columns[0].equals("0".repeat(32))
                    && columns[1].equals("00")
                    && !columns[9].equals("lo")) {
                return columns[9];
            }
        }
        return "";
    }
}
