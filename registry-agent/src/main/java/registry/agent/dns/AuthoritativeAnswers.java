package registry.agent.dns;

import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.BiFunction;
import org.jspecify.annotations.Nullable;
import org.xbill.DNS.Compression;
import org.xbill.DNS.DClass;
import org.xbill.DNS.DNSOutput;
import org.xbill.DNS.NSRecord;
import org.xbill.DNS.Name;
import org.xbill.DNS.Rcode;
import org.xbill.DNS.Record;
import org.xbill.DNS.SOARecord;
import org.xbill.DNS.SRVRecord;
import org.xbill.DNS.Type;
import registry.agent.config.AgentConfig;
import registry.api.Node;

/**
 * The authoritative DNS zone for one domain, which answers queries from the catalog. The behavior follows Consul 1.9.8.
 *
 * @param datacenter the datacenter whose catalog is read, which may differ from this agent's
 * @param domain the domain in lowercase, without the trailing dot
 * @param name the domain as a DNS name
 * @param hostResolver a function that returns the CNAME and address records for a target that was registered with a
 *     host name, and an empty list for an IP address
 */
record AuthoritativeAnswers(
        AgentConfig config,
        String datacenter,
        String domain,
        Name name,
        DnsCatalogCache catalog,
        BiFunction<RecordTarget, Lookup, List<Record>> hostResolver) {
    private static final int SRV_PRIORITY = 1;
    private static final int MAX_NAME_SERVERS = 3;
    private static final String SERVER_SERVICE = "consul";

    /**
     * A query for a name in this domain.
     *
     * @param parent the lookup whose CNAME or SRV record points to this name, or null for the client's question
     */
    record Lookup(
            Name name,
            int type,
            ResponseTruncator sizeLimit,
            DnsPeer client,
            @Nullable Lookup parent) {
        /** Returns the number of records that were followed to reach this name. */
        int depth() {
            return parent == null ? 0 : parent.depth() + 1;
        }

        /** Returns whether a name is already part of the CNAME chain. The name of an SRV question is not. */
        boolean isInChain(Name host) {
            return (type != Type.SRV && name.equals(host)) || (parent != null && parent.isInChain(host));
        }
    }

    DatacenterZone datacenterZone() {
        return new DatacenterZone(datacenter, domain);
    }

    ResponseBuilder answer(Lookup lookup) {
        var response = new ResponseBuilder();
        switch (lookup.type()) {
            case Type.SOA -> {
                response.add(soa());
                for (ResponseBuilder.Group server : nameServers()) {
                    response.authority.add(server.answer());
                    response.additional.addAll(server.extras());
                }
            }
            case Type.NS -> {
                // NS records below the apex would claim a delegation, which BIND rejects.
                if (!lookup.name().equals(name)) {
                    return answerName(lookup);
                }
                response.groups.addAll(nameServers());
            }
            case Type.AXFR, Type.IXFR -> {
                return ResponseBuilder.failure(Rcode.NOTIMP);
            }
            default -> {
                return answerName(lookup);
            }
        }
        return response;
    }

    ResponseBuilder nxDomain() {
        var response = new ResponseBuilder(Rcode.NXDOMAIN, /* authoritative= */ true);
        response.authority.add(soa());
        return response;
    }

    /** Returns a NODATA response, which means that the name exists but has no records of the requested type. */
    ResponseBuilder noData() {
        var response = new ResponseBuilder();
        response.authority.add(soa());
        return response;
    }

    private ResponseBuilder answerName(Lookup lookup) {
        List<String> labels = DnsNames.labels(lookup.name());
        List<String> prefixLabels = QuestionName.withoutDcLabel(labels.subList(0, labels.size() - name.labels() + 1));
        String last = prefixLabels.isEmpty() ? "" : prefixLabels.getLast();
        if (last.equals(datacenter) || QuestionName.KEYWORDS.contains(last)) {
            return answerName(lookup, prefixLabels);
        }
        if (!catalog.isDatacenter(last) && !(QuestionName.endsWithDatacenter(prefixLabels) && catalog.discover(last))) {
            return answerName(lookup, prefixLabels);
        }
        return new AuthoritativeAnswers(config, last, domain, name, catalog.forDatacenter(last), hostResolver)
                .answerName(lookup, prefixLabels);
    }

    private ResponseBuilder answerName(Lookup lookup, List<String> prefixLabels) {
        return switch (QuestionName.of(prefixLabels, lookup.type(), datacenter)) {
            case QuestionName.OfNode(String node) -> answerNode(lookup, node);
            case QuestionName.OfService(String service, String tag) -> answerService(lookup, service, tag);
            case QuestionName.OfQuery(String query) -> answerPreparedQuery(lookup, query);
            case QuestionName.OfAddress(String digits) -> answerAddress(lookup, digits);
            case QuestionName.Parent() -> noData();
            case QuestionName.Nonexistent() -> nxDomain();
        };
    }

    private ResponseBuilder answerAddress(Lookup lookup, String digits) {
        byte[] ip = DnsNames.unhex(digits);
        if (ip == null) {
            return nxDomain();
        }
        Record record = new RecordTarget(ip, null, null).record(lookup.name(), lookup.type(), nodeTtl());
        if (record == null) {
            return noData();
        }
        var response = new ResponseBuilder();
        response.add(record);
        return response;
    }

    private ResponseBuilder answerNode(Lookup lookup, String nodeName) {
        Node node = catalog.node(nodeName);
        if (node == null) {
            return catalog.hasNodeBelow(nodeName) ? noData() : nxDomain();
        }
        var response = new ResponseBuilder();
        int type = lookup.type();
        if (type == Type.SRV) {
            return response;
        }
        boolean prefersWan = config.translatesAddressesOf(datacenter);
        RecordTarget target = RecordTarget.of(node.address(), node.taggedAddresses(), prefersWan);
        if (target != null && type != Type.TXT) {
            Record record = target.record(lookup.name(), type, nodeTtl());
            if (record != null) {
                response.add(record);
                hostResolver.apply(target, lookup).forEach(response::add);
            }
        }
        boolean asAnswer = type == Type.TXT || type == Type.ANY;
        if (asAnswer || config.dns().nodeMetaTxt()) {
            List<Record> txtRecords = RecordTarget.txtRecords(lookup.name(), nodeTtl(), node.meta());
            txtRecords.forEach(asAnswer ? response::add : response.additional::add);
        }
        return response;
    }

    private ResponseBuilder answerService(Lookup lookup, String service, String tag) {
        List<DnsInstance> all = catalog.instances(service, tag, datacenterZone());
        DnsInstance[] chosen = filterInstances(all, tag);
        return chosen.length == 0 && isParent(service, tag, all)
                ? noData()
                : answerInstances(lookup, chosen, true, catalog.ttl(service));
    }

    /**
     * Returns whether a DNS name that matches no instances may be the parent of a name that has instances. The response
     * for such a name must be NODATA instead of NXDOMAIN.
     *
     * <p>There are two cases. {@code _tcp.service} is the parent of the RFC 2782 name {@code _web._tcp.service}. If an
     * instance has the tag {@code a.b}, then {@code b.web.service} is the parent of {@code a.b.web.service}.
     */
    private static boolean isParent(String service, String tag, List<DnsInstance> all) {
        return tag.isEmpty()
                ? service.startsWith("_")
                : all.stream()
                        .flatMap(dnsInstance -> dnsInstance.tags().stream())
                        .anyMatch(each -> each.endsWith("." + tag));
    }

    /** Answers with the results of a prepared query, preserving their order. */
    private ResponseBuilder answerPreparedQuery(Lookup lookup, String query) {
        DnsPeer client = lookup.client();
        var found = catalog.executeQuery(query, config.node().name(), client, datacenterZone());
        DnsInstance[] all = found.instances().toArray(DnsInstance[]::new);
        return all.length == 0 && (query.startsWith("_") || catalog.hasQueryBelow(query))
                ? noData()
                : answerInstances(lookup, all, false, found.ttl());
    }

    private ResponseBuilder answerInstances(Lookup lookup, DnsInstance[] chosen, boolean shuffle, long ttl) {
        if (chosen.length == 0) {
            return nxDomain();
        }
        int type = lookup.type();
        // A CNAME must be the only record of its name (RFC 2181, section 10.1), and a resolver that has cached it uses
        // it for every type. It would therefore hide the IP addresses of either family.
        if (type != Type.SRV && !hasAnyIp(chosen, lookup.name())) {
            return answerAlias(
                    lookup, draw(chosen, 0, shuffle).forName(lookup.name()).target(), ttl);
        }
        var response = new ResponseBuilder();
        int answerLimit = lookup.sizeLimit().maxAnswers();
        int addressLimit = type == Type.SRV ? 0 : config.dns().responseSize().addressLimit();
        int maxAnswers = Math.min(answerLimit, lookup.sizeLimit().maxFittingAnswers(type));
        // To detect duplicates, store a key for each record instead of the record itself.
        // Record.hashCode() is slow, because it encodes the record on every call.
        var seen = new HashSet<Object>();
        for (int i = 0; i < chosen.length; i++) {
            DnsInstance instance = draw(chosen, i, shuffle).forName(lookup.name());
            Record record = instanceRecord(lookup, instance, ttl);
            if (record == null || !seen.add(duplicateKey(type, instance))) {
                continue;
            }
            if (addressLimit > 0 && response.groups.size() == addressLimit) {
                // The answer is not truncated, because a retry over TCP would get no more records.
                break;
            }
            if (response.groups.size() == maxAnswers) {
                response.exceededLimit =
                        maxAnswers == answerLimit ? ResponseBuilder.Limit.ANSWERS : ResponseBuilder.Limit.SIZE;
                break;
            }
            if (type != Type.SRV) {
                response.add(record);
            } else if (instance.target().ip() != null) {
                response.add(record, instance.extras());
            } else {
                response.add(record, hostResolver.apply(instance.target(), lookup));
            }
        }
        if (response.groups.isEmpty()) {
            response.authority.add(soa());
        }
        return response;
    }

    private ResponseBuilder answerAlias(Lookup lookup, RecordTarget host, long ttl) {
        var response = new ResponseBuilder();
        response.add(Objects.requireNonNull(host.record(lookup.name(), lookup.type(), ttl)));
        hostResolver.apply(host, lookup).forEach(response::add);
        return response;
    }

    private static boolean hasAnyIp(DnsInstance[] instances, Name name) {
        for (DnsInstance instance : instances) {
            if (instance.forName(name).target().ip() != null) {
                return true;
            }
        }
        return false;
    }

    /** Does one step of a Fisher-Yates shuffle, so that only as many instances are drawn as are needed. */
    private static DnsInstance draw(DnsInstance[] instances, int position, boolean shuffle) {
        int drawn = shuffle ? ThreadLocalRandom.current().nextInt(position, instances.length) : position;
        DnsInstance instance = instances[drawn];
        instances[drawn] = instances[position];
        return instance;
    }

    /** Returns an instance's SRV or address record, or null if it has no address of the requested family. */
    private static @Nullable Record instanceRecord(Lookup lookup, DnsInstance instance, long ttl) {
        if (lookup.type() == Type.SRV) {
            return srvRecord(lookup.name(), ttl, instance);
        }
        return instance.target().ip() == null ? null : instance.target().record(lookup.name(), lookup.type(), ttl);
    }

    /** Returns a key that is equal for instances that produce the same answer record. */
    private static Object duplicateKey(int type, DnsInstance instance) {
        if (type == Type.SRV) {
            return List.of(instance.targetName(), instance.port(), instance.weight());
        }
        return ByteBuffer.wrap(Objects.requireNonNull(instance.target().ip(type)));
    }

    private DnsInstance[] filterInstances(List<DnsInstance> all, String tag) {
        boolean onlyPassing = config.dns().onlyPassing();
        if (tag.isEmpty() && !onlyPassing) {
            return all.toArray(DnsInstance[]::new);
        }
        return all.stream()
                .filter(each -> tag.isEmpty() || each.tags().contains(tag))
                .filter(each -> each.passing() || !onlyPassing)
                .toArray(DnsInstance[]::new);
    }

    private static Record srvRecord(Name name, long ttl, DnsInstance instance) {
        return new SRVRecord(
                name, DClass.IN, ttl, SRV_PRIORITY, instance.weight(), instance.port(), instance.targetName()) {
            // RFC 2782 forbids compressing the target, but the names of the additional records may point to it.
            @Override
            protected void rrToWire(DNSOutput out, @Nullable Compression names, boolean canonical) {
                super.rrToWire(out, names, canonical);
                if (names != null) {
                    names.add(out.current() - getTarget().length(), getTarget());
                }
            }
        };
    }

    // SOA and NS records

    private SOARecord soa() {
        AgentConfig.Soa soa = config.dns().soa();
        return new SOARecord(
                name,
                DClass.IN,
                soa.minTtl(),
                DnsNames.ofValid("ns", domain),
                DnsNames.ofValid("hostmaster", domain),
                System.currentTimeMillis() / 1000,
                soa.refresh(),
                soa.retry(),
                soa.expire(),
                soa.minTtl());
    }

    private List<ResponseBuilder.Group> nameServers() {
        List<DnsInstance> servers = catalog.instances(SERVER_SERVICE, "", datacenterZone());
        return Arrays.stream(filterInstances(servers, ""))
                .filter(server -> server.target().ip() != null)
                .limit(MAX_NAME_SERVERS)
                .map(server -> new ResponseBuilder.Group(
                        new NSRecord(name, DClass.IN, nodeTtl(), server.targetName()),
                        server.extras().stream()
                                .filter(extra -> extra.getType() != Type.TXT)
                                .toList()))
                .toList();
    }

    private long nodeTtl() {
        return config.dns().ttls().node().toSeconds();
    }
}
