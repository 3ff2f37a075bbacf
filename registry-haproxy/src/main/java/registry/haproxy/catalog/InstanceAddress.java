package registry.haproxy.catalog;

import java.net.InetAddress;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import registry.api.NodeService;
import registry.haproxy.catalog.HealthEntries.Entry;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.config.LogSanitizer;

/**
 * The validated address and port of a registered instance.
 *
 * @param host an IP address, or a host name if the service allows host names
 */
record InstanceAddress(String host, int port) {
    /** A valid host name. The last label must start with a letter, because resolvers read "10.1" as an IP address. */
    private static final Pattern HOSTNAME = Pattern.compile("(?=.{1,254}$)([\\w-]{1,63}\\.)*[A-Za-z][\\w-]{0,62}\\.?");

    /**
     * Returns the validated address and port of an entry in a health response.
     *
     * @throws IllegalArgumentException if the address or port is invalid, or if the address is a host name and the
     *     service does not allow host names. The message gives the reason.
     */
    static InstanceAddress of(Entry entry, ServiceConfig service) {
        int port = port(entry.service(), service);
        String serviceAddress = entry.service().address();
        String host = serviceAddress.isEmpty() ? entry.node().address() : serviceAddress;
        var address = new InstanceAddress(host, port);
        if (!address.isHostname()) {
            address.endpoint(InetAddress.ofLiteral(host));
        } else if (!HOSTNAME.matcher(host).matches()) {
            throw new IllegalArgumentException(
                    "address " + LogSanitizer.quoted(host) + " is not an IP address or a host name");
        } else if (!service.addressing().hostnames()) {
            throw new IllegalArgumentException("address %s is not an IP address; set \"hostnames: true\" to resolve it"
                    .formatted(LogSanitizer.quoted(host)));
        }
        return address;
    }

    private static int port(NodeService instance, ServiceConfig service) {
        if (service.addressing().port() != null) {
            return service.addressing().port();
        }
        String key = service.addressing().portFromMeta();
        if (key == null) {
            return parsePort(Integer.toString(instance.port()));
        }
        String port = instance.meta() == null ? null : instance.meta().get(key);
        if (port == null) {
            throw new IllegalArgumentException("port_from_meta is set to "
                    + LogSanitizer.quoted(key)
                    + ", but the instance's Meta has no such key");
        }
        return parsePort(port);
    }

    private static int parsePort(String digits) {
        if (!digits.matches("[1-9][0-9]{0,4}") || Integer.parseInt(digits) > 65535) {
            throw new IllegalArgumentException(
                    "port " + LogSanitizer.quoted(digits) + " is not a number from 1 to 65535");
        }
        return Integer.parseInt(digits);
    }

    boolean isHostname() {
        return Endpoint.parseAddress(host).isEmpty();
    }

    /**
     * Returns the IP addresses of the instance. Does not block.
     *
     * @throws IllegalArgumentException if the host name has not been resolved
     */
    HostAddresses resolve(Map<String, HostAddresses> resolved) {
        HostAddresses addresses = Endpoint.parseAddress(host)
                .map(literal -> HostAddresses.of(List.of(literal)))
                .orElse(resolved.getOrDefault(host, HostAddresses.NONE));
        if (addresses.current().isEmpty()) {
            throw new IllegalArgumentException("host name " + LogSanitizer.quoted(host) + " has not been resolved");
        }
        return addresses;
    }

    /**
     * Returns the endpoint for one of the instance's addresses.
     *
     * @throws IllegalArgumentException with the reason, if HAProxy cannot use the address
     */
    Endpoint endpoint(InetAddress address) {
        // HAProxy treats the server address 0.0.0.0 specially: it forwards each connection to the
        // client's original destination address.
        if (address.isAnyLocalAddress() || address.isMulticastAddress()) {
            throw new IllegalArgumentException("address " + address.getHostAddress() + " is not a unicast address");
        }
        var endpoint = new Endpoint(address, port);
        if (endpoint.equals(Endpoint.UNUSED)) {
            throw new IllegalArgumentException("address " + endpoint + " is reserved for unused HAProxy server slots");
        }
        return endpoint;
    }
}
