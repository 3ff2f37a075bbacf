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
 * A healthy instance with everything that can be computed before a question.
 *
 * @param tags in lower case
 * @param targetName the target of SRV answers
 * @param extras additional records of an SRV answer: addresses of its target, metadata of its node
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
     * Null when it is nothing that DNS could name.
     *
     * @param zone {@code DATACENTER.DOMAIN}; the node may be in another datacenter
     */
    static @Nullable DnsInstance of(ServiceEntry entry, String zone, long ttl, boolean metaTxt) {
        boolean passing =
                entry.checks().stream()
                        .allMatch(check -> check.status().equals(HealthCheck.PASSING));
        boolean own = !entry.service().address().isEmpty();
        var tagged = new HashMap<String, String>();
        if (!own && entry.node().taggedAddresses() != null) {
            tagged.putAll(entry.node().taggedAddresses());
        }
        if (entry.service().taggedAddresses() != null) {
            entry.service()
                    .taggedAddresses()
                    .forEach((tag, address) -> tagged.put(tag, address.address()));
        }
        RecordTarget recordTarget =
                RecordTarget.of(own ? entry.service().address() : entry.node().address(), tagged);
        if (recordTarget == null) {
            return null;
        }
        String datacenter = entry.node().datacenter();
        String there = datacenter.isEmpty() ? zone : datacenter + zone.substring(zone.indexOf('.'));
        Name nodeName = own ? null : DnsNames.of(entry.node().node(), "node", there);
        Name targetName =
                nodeName != null
                        ? nodeName
                        : recordTarget.ip() == null
                                ? recordTarget.host()
                                : DnsNames.of(DnsNames.hex(recordTarget.ip()), "addr", there);
        if (targetName == null) {
            return null;
        }
        var extras = new ArrayList<Record>();
        if (recordTarget.ip() != null) {
            extras.add(RecordTarget.address(targetName, ttl, recordTarget.ip()));
        }
        if (nodeName != null && metaTxt) {
            extras.addAll(RecordTarget.texts(nodeName, ttl, entry.node().meta()));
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
