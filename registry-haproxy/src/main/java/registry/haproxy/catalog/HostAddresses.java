package registry.haproxy.catalog;

import java.net.InetAddress;
import java.util.Arrays;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * The results of the lookups of a host name.
 *
 * @param current the addresses of the last successful lookup, IPv4 first and in ascending order
 * @param held the addresses of recent answers that the last one omitted, each with the number of answers that have
 *     omitted it. A name server may return a different subset each time, so these addresses keep their connections but
 *     get no new ones.
 * @param hasFailed whether the last lookup failed
 */
record HostAddresses(List<InetAddress> current, Map<InetAddress, Integer> held, boolean hasFailed) {
    static final HostAddresses NONE = of(List.of());

    private static final int MAX_OMISSIONS = 20;

    static HostAddresses of(List<InetAddress> current) {
        return new HostAddresses(current, Map.of(), false);
    }

    HostAddresses afterAnswer(Collection<InetAddress> answer) {
        Map<InetAddress, Integer> omitted = new HashMap<>(held);
        current.forEach(address -> omitted.put(address, 0));
        answer.forEach(omitted::remove);
        omitted.replaceAll((_, count) -> count + 1);
        omitted.values().removeIf(count -> count > MAX_OMISSIONS);
        Comparator<InetAddress> order = Comparator.<InetAddress>comparingInt(address -> address.getAddress().length)
                .thenComparing(InetAddress::getAddress, Arrays::compareUnsigned);
        return new HostAddresses(answer.stream().distinct().sorted(order).toList(), omitted, false);
    }

    HostAddresses afterFailure() {
        return new HostAddresses(current, held, true);
    }
}
