package registry.agent.dns;

import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.BiFunction;
import org.xbill.DNS.DClass;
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
 * The authoritative DNS zone for one domain, which answers queries from the catalog. The behavior
 * follows Consul 1.9.8.
 *
 * @param datacenter the datacenter whose catalog is read, which may differ from this agent's
 * @param domain the domain in lowercase, without the trailing dot
 * @param name the domain as a DNS name
 * @param hostResolver a function that returns the CNAME and address records for a target that was
 *     registered with a host name, and an empty list for an IP address
 */
record AuthoritativeAnswers(
        AgentConfig config,
        String datacenter,
        String domain,
        Name name,
        DnsCatalogCache reads,
        BiFunction<RecordTarget, Asked, List<Record>> hosts) {
    private static final int PRIORITY = 1;
    private static final int MAX_NAME_SERVERS = 3;
    private static final String SERVERS = "consul";

    /**
     * A query for a name in this domain.
     *
     * @param depth the number of CNAMEs that were followed to reach this name
     */
    record Asked(Name name, int type, ResponseTruncator sizeLimit, DnsPeer client, int depth) {}

    /** Returns {@code DATACENTER.DOMAIN}, the suffix of node and service names. */
    String ofDatacenter() {
        return datacenter + "." + domain;
    }

    ResponseBuilder answer(Asked asked) {
        var response = new ResponseBuilder();
        switch (asked.type()) {
            case Type.SOA -> {
                response.add(soa());
                for (ResponseBuilder.Group server : nameServers(asked.client())) {
                    response.authority.add(server.answer());
                    response.additional.addAll(server.extras());
                }
            }
            case Type.NS -> response.groups.addAll(nameServers(asked.client()));
            case Type.AXFR, Type.IXFR -> {
                return new ResponseBuilder(Rcode.NOTIMP, false);
            }
            default -> {
                return named(asked);
            }
        }
        return response;
    }

    ResponseBuilder missing() {
        var response = new ResponseBuilder(Rcode.NXDOMAIN, true);
        response.authority.add(soa());
        return response;
    }

    /**
     * Returns a NODATA response, which means that the name exists but has no records of the
     * requested type.
     */
    ResponseBuilder empty() {
        var response = new ResponseBuilder();
        response.authority.add(soa());
        return response;
    }

    private ResponseBuilder named(Asked asked) {
        List<String> labels = DnsNames.labels(asked.name());
        List<String> before = labels.subList(0, labels.size() - name.labels() + 1);
        String last = before.isEmpty() ? "" : before.getLast();
        if (last.equals(datacenter) || QuestionName.KEYWORDS.contains(last)) {
            return named(asked, before);
        }
        if (!reads.isDatacenter(last)) {
            if (before.size() > 1
                    && QuestionName.KEYWORDS.contains(before.get(before.size() - 2))) {
                reads.checkUnknown(last);
            }
            return named(asked, before);
        }
        return new AuthoritativeAnswers(config, last, domain, name, reads.in(last), hosts)
                .named(asked, before);
    }

    private ResponseBuilder named(Asked asked, List<String> before) {
        return switch (QuestionName.of(before, asked.type(), datacenter)) {
            case QuestionName.OfNode(String node) -> node(asked, node);
            case QuestionName.OfService(String service, String tag) -> service(asked, service, tag);
            case QuestionName.OfQuery(String query) -> prepared(asked, query);
            case QuestionName.OfAddress(String digits) -> address(asked, digits);
            case QuestionName.Parent() -> empty();
            case QuestionName.Nothing() -> missing();
        };
    }

    private ResponseBuilder address(Asked asked, String digits) {
        byte[] ip = DnsNames.unhex(digits);
        if (ip == null) {
            return missing();
        }
        Record record =
                new RecordTarget(ip, null, null).record(asked.name(), asked.type(), nodeTtl());
        if (record == null) {
            return empty();
        }
        var response = new ResponseBuilder();
        response.add(record);
        return response;
    }

    private ResponseBuilder node(Asked asked, String nodeName) {
        Node node = reads.node(nodeName);
        if (node == null) {
            return reads.hasNodeBelow(nodeName) ? empty() : missing();
        }
        var response = new ResponseBuilder();
        int type = asked.type();
        if (type == Type.SRV) {
            return response;
        }
        RecordTarget target = RecordTarget.of(node.address(), node.taggedAddresses());
        if (target != null && type != Type.TXT) {
            Record record = target.record(asked.name(), type, nodeTtl());
            if (record != null) {
                response.add(record);
                hosts.apply(target, asked).forEach(response::add);
            }
        }
        boolean asAnswer = type == Type.TXT || type == Type.ANY;
        if (asAnswer || config.dns().nodeMetaTxt()) {
            List<Record> texts = RecordTarget.texts(asked.name(), nodeTtl(), node.meta());
            texts.forEach(asAnswer ? response::add : response.additional::add);
        }
        return response;
    }

    private ResponseBuilder service(Asked asked, String service, String tag) {
        List<DnsInstance> all = reads.instances(service, ofDatacenter());
        DnsInstance[] chosen = choose(all, tag);
        return chosen.length == 0 && isParent(service, tag, all)
                ? empty()
                : instances(asked, chosen, true, reads.ttl(service));
    }

    /**
     * Returns whether a name without instances may have names below it, so that the response must
     * be NODATA and not NXDOMAIN. This applies to an RFC 2782 label such as {@code _tcp}, and to
     * the last labels of a tag that contains dots.
     */
    private static boolean isParent(String service, String tag, List<DnsInstance> all) {
        return tag.isEmpty()
                ? service.startsWith("_")
                : all.stream()
                        .flatMap(dnsInstance -> dnsInstance.tags().stream())
                        .anyMatch(each -> each.endsWith("." + tag));
    }

    /** Answers with the results of a prepared query, preserving their order. */
    private ResponseBuilder prepared(Asked asked, String query) {
        DnsPeer client = asked.client();
        var found = reads.run(query, config.node().name(), client, ofDatacenter());
        DnsInstance[] all = found.instances().toArray(DnsInstance[]::new);
        return all.length == 0 && (query.startsWith("_") || reads.hasQueryBelow(query))
                ? empty()
                : instances(asked, all, false, found.ttl());
    }

    private ResponseBuilder instances(
            Asked asked, DnsInstance[] chosen, boolean anyOrder, long ttl) {
        if (chosen.length == 0) {
            return missing();
        }
        var response = new ResponseBuilder();
        int type = asked.type();
        int counted = asked.sizeLimit().answers();
        if (type != Type.SRV && config.dns().addressLimit() > 0) {
            counted = Math.min(counted, config.dns().addressLimit());
        }
        int most = Math.min(counted, asked.sizeLimit().fitting(type));
        // Deduplicate by key, because a Record recomputes its hash from its wire form on every
        // call.
        var seen = new HashSet<Object>();
        var random = ThreadLocalRandom.current();
        for (int i = 0; i < chosen.length; i++) {
            // Shuffle lazily (Fisher-Yates), so that only as many instances are drawn as are
            // needed.
            int drawn = anyOrder ? i + random.nextInt(chosen.length - i) : i;
            DnsInstance instance = chosen[drawn];
            chosen[drawn] = chosen[i];
            Record record =
                    type == Type.SRV
                            ? server(asked.name(), ttl, instance)
                            : instance.target().record(asked.name(), type, ttl);
            if (record == null || !seen.add(duplicateKey(type, instance))) {
                continue;
            }
            if (response.groups.size() == most) {
                response.more = most == counted;
                response.overfull = !response.more;
                break;
            }
            if (type != Type.SRV) {
                response.add(record);
                hosts.apply(instance.target(), asked).forEach(response::add);
            } else if (instance.target().ip() != null) {
                response.add(record, instance.extras());
            } else {
                response.add(record, hosts.apply(instance.target(), asked));
            }
        }
        if (response.groups.isEmpty()) {
            response.authority.add(soa());
        }
        return response;
    }

    /** Returns a key that is equal for instances that produce the same answer record. */
    private static Object duplicateKey(int type, DnsInstance instance) {
        if (type == Type.SRV) {
            return List.of(instance.targetName(), instance.port(), instance.weight());
        }
        RecordTarget target = instance.target();
        byte[] ip = target.ip(type);
        if (ip != null) {
            return ByteBuffer.wrap(ip);
        }
        return target.host() == null ? instance : target.host();
    }

    private DnsInstance[] choose(List<DnsInstance> all, String tag) {
        boolean onlyPassing = config.dns().onlyPassing();
        if (tag.isEmpty() && !onlyPassing) {
            return all.toArray(DnsInstance[]::new);
        }
        return all.stream()
                .filter(each -> tag.isEmpty() || each.tags().contains(tag))
                .filter(each -> each.passing() || !onlyPassing)
                .toArray(DnsInstance[]::new);
    }

    private static Record server(Name name, long ttl, DnsInstance instance) {
        return new SRVRecord(
                name,
                DClass.IN,
                ttl,
                PRIORITY,
                instance.weight(),
                instance.port(),
                instance.targetName());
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

    private List<ResponseBuilder.Group> nameServers(DnsPeer client) {
        List<DnsInstance> servers = reads.instances(SERVERS, ofDatacenter());
        return Arrays.stream(choose(servers, ""))
                .filter(server -> server.target().ip() != null)
                .limit(MAX_NAME_SERVERS)
                .map(server ->
                        new ResponseBuilder.Group(
                                new NSRecord(name, DClass.IN, nodeTtl(), server.targetName()),
                                server.extras().stream()
                                        .filter(extra -> extra.getType() != Type.TXT)
                                        .toList()))
                .toList();
    }

    private long nodeTtl() {
        return config.dns().nodeTtl().toSeconds();
    }
}
