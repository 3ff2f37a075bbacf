package registry.agent.dns;

import java.io.IOException;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;
import org.xbill.DNS.DClass;
import org.xbill.DNS.Flags;
import org.xbill.DNS.Message;
import org.xbill.DNS.Name;
import org.xbill.DNS.Opcode;
import org.xbill.DNS.PTRRecord;
import org.xbill.DNS.Rcode;
import org.xbill.DNS.Record;
import org.xbill.DNS.Section;
import org.xbill.DNS.Type;
import registry.agent.config.AgentConfig;
import registry.agent.config.AgentConfig.Dns;
import registry.agent.metrics.Metrics;
import registry.agent.metrics.Series;
import registry.agent.rpc.AgentCache;
import registry.api.ApiException;
import registry.common.limit.LogRateLimiter;
import registry.rpc.ServerClient;

/**
 * The transport-independent DNS query handler. Names in the configured domains are answered by
 * {@link AuthoritativeAnswers}. Reverse lookups are answered from the catalog if possible. All other queries are
 * forwarded to the recursors, if any are configured. The behavior follows Consul 1.9.8.
 */
final class DnsQueryHandler {
    private static final Logger log = LoggerFactory.getLogger(DnsQueryHandler.class);
    private static final int MAX_CNAME_DEPTH = 3;
    private static final int MAX_QUERY_RECORDS = 9;

    private final Dns config;
    private final boolean mayBlock;
    private final DnsCatalogCache catalog;
    private final Recursors recursors;
    private final List<AuthoritativeAnswers> zones;
    private final Series domainQueries;
    private final Series ptrQueries;
    private final LogRateLimiter warningLimiter = new LogRateLimiter(Duration.ofMinutes(1));

    /**
     * Creates a handler.
     *
     * @param responses the cache of {@code dns_config.use_cache}
     * @param mayBlock whether the handler may wait for a server or a recursor. If false, it throws
     *     {@link WouldBlockException} instead.
     */
    DnsQueryHandler(
            AgentConfig config,
            ServerClient serverClient,
            Supplier<String> token,
            Metrics metrics,
            AgentCache responses,
            boolean mayBlock) {
        this.config = config.dns();
        this.mayBlock = mayBlock;
        domainQueries = metrics.sample("dns.domain_query");
        ptrQueries = metrics.sample("dns.ptr_query");
        catalog = new DnsCatalogCache(serverClient, token, config, responses, mayBlock);
        recursors = new Recursors(
                this.config.recursion().servers(),
                this.config.recursion().randomOrder(),
                this.config.recursion().timeout());
        zones = Stream.of(this.config.domain(), this.config.altDomain())
                .distinct()
                .filter(domain -> !domain.isEmpty())
                .map(domain -> new AuthoritativeAnswers(
                        config,
                        config.node().datacenter(),
                        domain,
                        DnsNames.ofValid(domain),
                        catalog,
                        this::resolveHost))
                .toList();
    }

    Dns config() {
        return config;
    }

    /**
     * Returns the response in wire format. Returns null if the packet is malformed, has too many records, has no
     * question, or is itself a response.
     *
     * @param tcp true if the query arrived over TCP, false for UDP
     * @throws WouldBlockException if this handler must not block and cannot answer from memory
     */
    byte @Nullable [] answer(byte[] packet, boolean tcp, DnsPeer client) {
        long startNanos = System.nanoTime();
        DnsPacket parsed;
        try {
            parsed = new DnsPacket(packet);
        } catch (IOException | RuntimeException e) {
            return null;
        }
        Message query = parsed.summary();
        Record question = query.getQuestion();
        if (query.getHeader().getFlag(Flags.QR) || parsed.recordCount() > MAX_QUERY_RECORDS) {
            return null;
        }
        ResponseTruncator sizeLimit = tcp
                ? ResponseTruncator.tcp(question.getType())
                : ResponseTruncator.udp(query, packet.length, client, config);
        if (query.getHeader().getOpcode() != Opcode.QUERY || parsed.questionCount() != 1) {
            return sizeLimit.encode(query, ResponseBuilder.failure(Rcode.NOTIMP), config);
        }
        try {
            AuthoritativeAnswers zone = zoneOf(question.getName());
            if (zone == null) {
                return answerOutsideZones(parsed, question, tcp, sizeLimit, client);
            }
            var lookup = new AuthoritativeAnswers.Lookup(
                    question.getName(), question.getType(), sizeLimit, client, /* parent= */ null);
            byte[] answer = sizeLimit.encode(query, zone.answer(lookup), config);
            domainQueries.measureSince(startNanos);
            return answer;
        } catch (ApiException e) {
            return sizeLimit.encode(query, catalogFailure(question, e), config);
        }
    }

    private ResponseBuilder catalogFailure(Record question, ApiException e) {
        boolean warns = !Thread.currentThread().isInterrupted()
                && warningLimiter.tryAcquire(e.kind().name());
        log.atLevel(warns ? Level.WARN : Level.DEBUG)
                .log("failed to read catalog for DNS query: name={} error=\"{}\"", question.getName(), e.text());
        return ResponseBuilder.failure(Rcode.SERVFAIL);
    }

    /**
     * Returns the SERVFAIL response for a query that caused an unexpected exception, or null if the query cannot be
     * parsed.
     */
    byte @Nullable [] serverFailure(byte[] packet) {
        try {
            var failed = ResponseBuilder.failure(Rcode.SERVFAIL);
            return ResponseTruncator.tcp(Type.A).encode(new DnsPacket(packet).summary(), failed, config);
        } catch (IOException | RuntimeException e) {
            return null;
        }
    }

    private @Nullable AuthoritativeAnswers zoneOf(Name name) {
        // One domain can be a subdomain of the other.
        return zones.stream()
                .filter(zone -> name.subdomain(zone.name()))
                .max(Comparator.comparingInt(zone -> zone.name().labels()))
                .orElse(null);
    }

    private byte[] answerOutsideZones(
            DnsPacket packet, Record question, boolean tcp, ResponseTruncator sizeLimit, DnsPeer client) {
        Message query = packet.summary();
        DnsNames.Reverse reverse = DnsNames.reverse(DnsNames.labels(question.getName()));
        ResponseBuilder localResponse;
        try {
            localResponse = reverse == null ? null : answerReverse(question, reverse);
        } catch (WouldBlockException e) {
            throw WouldBlockException.REVERSE_LOOKUP;
        } catch (ApiException e) {
            // A recursor may know the address, but only the catalog could confirm an NXDOMAIN.
            localResponse = catalogFailure(question, e);
        }
        if (localResponse != null && !localResponse.groups.isEmpty()) {
            return sizeLimit.encode(query, localResponse, config);
        }
        if (recursors.isConfigured()) {
            DnsPacket answer = forward(packet, tcp, client);
            if (answer != null && (localResponse == null || answer.summary().getRcode() != Rcode.NXDOMAIN)) {
                return answer.responseTo(query, sizeLimit.maxBytes());
            }
        }
        if (localResponse != null) {
            return sizeLimit.encode(query, localResponse, config);
        }
        return sizeLimit.encode(query, unresolved(reverse != null), config);
    }

    /** Returns the response for a name outside the zones that neither the catalog nor a recursor has resolved. */
    private ResponseBuilder unresolved(boolean isReverseLookup) {
        if (recursors.isConfigured()) {
            return ResponseBuilder.failure(Rcode.SERVFAIL);
        }
        return isReverseLookup ? zones.getFirst().nxDomain() : ResponseBuilder.failure(Rcode.REFUSED);
    }

    /**
     * Answers a reverse lookup with the name of a node or service. Returns null if no address matches. Returns NODATA
     * if the name is only an address prefix, or if the query type is neither PTR nor ANY.
     */
    private @Nullable ResponseBuilder answerReverse(Record question, DnsNames.Reverse reverse) {
        long startNanos = System.nanoTime();
        Name target = findPtrTarget(catalog.nodeAddresses(), reverse, "node");
        if (target == null) {
            target = findPtrTarget(catalog.serviceAddresses(reverse), reverse, "service");
        }
        ptrQueries.measureSince(startNanos);
        if (target == null) {
            return null;
        }
        boolean wantsPtr = question.getType() == Type.PTR || question.getType() == Type.ANY;
        if (!reverse.isComplete() || !wantsPtr) {
            return zones.getFirst().noData();
        }
        var response = new ResponseBuilder();
        response.add(new PTRRecord(
                question.getName(), DClass.IN, config.ttls().node().toSeconds(), target));
        return response;
    }

    private @Nullable Name findPtrTarget(Map<String, String> byAddress, DnsNames.Reverse reverse, String keyword) {
        String name = reverse.isComplete()
                ? byAddress.get(reverse.digits())
                : byAddress.keySet().stream()
                        .filter(reverse::covers)
                        .findAny()
                        .map(byAddress::get)
                        .orElse(null);
        return name == null
                ? null
                : DnsNames.of(name, keyword, zones.getFirst().datacenterZone().suffix());
    }

    /**
     * Resolves a target's host name from the catalog or through the recursors. Returns an empty list if the target is
     * an IP address or cannot be resolved. Also returns an empty list for a CNAME query, and where a CNAME chain would
     * loop or exceed its length limit.
     */
    private List<Record> resolveHost(RecordTarget target, AuthoritativeAnswers.Lookup lookup) {
        Name host = target.host();
        if (host == null
                || lookup.type() == Type.CNAME
                || lookup.depth() >= MAX_CNAME_DEPTH
                || lookup.isInChain(host)) {
            return List.of();
        }
        int type = lookup.type() == Type.SRV || lookup.type() == Type.TXT ? Type.ANY : lookup.type();
        AuthoritativeAnswers zone = zoneOf(host);
        if (zone != null) {
            var next =
                    new AuthoritativeAnswers.Lookup(host, type, ResponseTruncator.tcp(type), lookup.client(), lookup);
            try {
                return zone.answer(next).groups.stream()
                        .map(ResponseBuilder.Group::answer)
                        .filter(record -> record.getType() != Type.TXT)
                        .toList();
            } catch (ApiException e) {
                // The host may be in an unreachable datacenter. The rest of the answer is valid.
                log.debug("failed to resolve host name: name={} error=\"{}\"", host, e.text());
                return List.of();
            }
        }
        if (!recursors.isConfigured()) {
            return List.of();
        }
        // Many servers do not answer ANY queries (RFC 8482).
        Message query = Message.newQuery(Record.newRecord(host, type == Type.ANY ? Type.A : type, DClass.IN));
        try {
            // Over UDP and without EDNS, the response has at most 512 bytes.
            DnsPacket answer = forward(new DnsPacket(query.toWire()), false, lookup.client());
            return answer == null ? List.of() : answer.decodeFully().getSection(Section.ANSWER);
        } catch (IOException e) {
            log.debug("failed to resolve host name: name={} error=\"{}\"", host, e.toString());
            return List.of();
        }
    }

    private @Nullable DnsPacket forward(DnsPacket query, boolean tcp, DnsPeer client) {
        if (!mayBlock) {
            throw WouldBlockException.SLOW_QUERY;
        }
        return recursors.resolve(query, tcp, client.address());
    }
}
