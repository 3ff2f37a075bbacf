package registry.agent.dns;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.xbill.DNS.Name;
import org.xbill.DNS.Record;
import registry.api.HealthCheck;
import registry.api.ServiceEntry;
import registry.api.Weights;

/**
 * A service instance with its DNS data precomputed.
 *
 * @param tags the service tags in lowercase
 * @param targetName the target name in the instance's SRV records
 * @param extras the additional records for an SRV answer: the target's address and the node's
 *     metadata
 */
record DnsInstance(
        RecordTarget target,
        int port,
        int weight,
        boolean passing,
        Set<String> tags,
        Name targetName,
        List<Record> extras) {

    /**
     * Converts a service entry, or returns null if its address is neither an IP address nor a valid
     * DNS name.
     *
     * @param zone the name suffix, in the form {@code DATACENTER.DOMAIN}
     * @param prefersWan see {@link RecordTarget#of}
     */
    static @Nullable DnsInstance of(
            ServiceEntry entry, String zone, long ttl, boolean metaTxt, boolean prefersWan) {
        boolean passing =
                entry.checks().stream()
                        .allMatch(check -> check.status().equals(HealthCheck.PASSING));
        boolean hasServiceAddress = !entry.service().address().isEmpty();
        var tagged = new HashMap<String, String>();
        if (!hasServiceAddress && entry.node().taggedAddresses() != null) {
            tagged.putAll(entry.node().taggedAddresses());
        }
        if (entry.service().taggedAddresses() != null) {
            entry.service()
                    .taggedAddresses()
                    .forEach((tag, address) -> tagged.put(tag, address.address()));
        }
        RecordTarget recordTarget =
                RecordTarget.of(
                        hasServiceAddress ? entry.service().address() : entry.node().address(),
                        tagged,
                        prefersWan);
        if (recordTarget == null) {
            return null;
        }
        Name nodeName = hasServiceAddress ? null : DnsNames.of(entry.node().node(), "node", zone);
        Name targetName =
                nodeName != null
                        ? nodeName
                        : recordTarget.ip() == null
                                ? recordTarget.host()
                                : DnsNames.of(DnsNames.hex(recordTarget.ip()), "addr", zone);
        if (targetName == null) {
            return null;
        }
        var extras = new ArrayList<Record>();
        if (recordTarget.ip() != null) {
            extras.add(RecordTarget.address(targetName, ttl, recordTarget.ip()));
        }
        if (nodeName != null && metaTxt) {
            extras.addAll(RecordTarget.txtRecords(nodeName, ttl, entry.node().meta()));
        }
        Weights weights = entry.service().weights();
        return new DnsInstance(
                recordTarget,
                entry.service().port() & 0xffff,
                Math.clamp(passing ? weights.passing() : weights.warning(), 0, 0xffff),
                passing,
                entry.service().tags().stream()
                        .map(tag -> tag.toLowerCase(Locale.ROOT))
                        .collect(Collectors.toUnmodifiableSet()),
                targetName,
                List.copyOf(extras));
    }
}
