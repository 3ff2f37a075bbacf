package registry.agent.dns;

import java.io.ByteArrayOutputStream;
import java.util.HashMap;
import java.util.List;
import org.xbill.DNS.CNAMERecord;
import org.xbill.DNS.Flags;
import org.xbill.DNS.Header;
import org.xbill.DNS.Message;
import org.xbill.DNS.Name;
import org.xbill.DNS.OPTRecord;
import org.xbill.DNS.Record;
import org.xbill.DNS.Section;
import org.xbill.DNS.Type;
import registry.agent.config.AgentConfig;

/**
 * The size limits for one DNS response, and the encoder that truncates the response to fit them. A truncated response
 * may have the TC flag, which makes the client retry over TCP.
 *
 * @param maxBytes the maximum size of the message
 * @param maxAnswers the maximum number of records in the answer section
 * @param alwaysSetsTc whether to set the TC flag whenever answers are dropped to fit {@code maxBytes}. If false, the
 *     flag depends on {@code enable_truncate}.
 */
record ResponseTruncator(int maxBytes, int maxAnswers, boolean alwaysSetsTc) {
    private static final int MAX_TCP_BYTES = 65_535;
    private static final int MAX_TCP_ANSWERS = 4096;
    private static final int MAX_TCP_SRV_ANSWERS = 1024;
    private static final int DEFAULT_UDP_BYTES = 512;
    private static final int MAX_UDP_ANSWERS = 8;

    /** The largest UDP payload over IPv4. */
    private static final int MAX_UDP_BYTES = 65_507;

    /**
     * The maximum size of a UDP response to a client on a public network. This size avoids IP fragmentation on most
     * network paths.
     */
    private static final int MAX_PUBLIC_UDP_BYTES = 1232;

    /**
     * The maximum ratio of response size to query size for UDP clients on public networks. This limit mitigates DNS
     * amplification attacks.
     */
    private static final int MAX_AMPLIFICATION = 10;

    private static final int HEADER_BYTES = 12;
    private static final int MIN_ADDRESS_RECORD_BYTES = 16;
    private static final int MIN_SRV_RECORD_BYTES = 20;

    static ResponseTruncator tcp(int type) {
        return new ResponseTruncator(MAX_TCP_BYTES, type == Type.SRV ? MAX_TCP_SRV_ANSWERS : MAX_TCP_ANSWERS, false);
    }

    /**
     * Returns the limits for a UDP query. The size limit is based on the client's advertised buffer size, and is
     * reduced for clients on public networks.
     */
    static ResponseTruncator udp(Message query, int queryBytes, DnsPeer client, AgentConfig.Dns config) {
        OPTRecord opt = query.getOPT();
        int clientMaxBytes =
                opt == null ? DEFAULT_UDP_BYTES : Math.clamp(opt.getPayloadSize(), DEFAULT_UDP_BYTES, MAX_UDP_BYTES);
        int allowedBytes = client.isPrivate()
                ? clientMaxBytes
                : Math.min(
                        Math.min(clientMaxBytes, MAX_PUBLIC_UDP_BYTES),
                        Math.max(queryBytes, HEADER_BYTES) * MAX_AMPLIFICATION);
        int maxAnswers =
                opt == null ? Math.min(config.responseSize().udpAnswerLimit(), MAX_UDP_ANSWERS) : MAX_TCP_ANSWERS;
        return new ResponseTruncator(allowedBytes, maxAnswers, allowedBytes < clientMaxBytes);
    }

    /** Returns an upper bound on the number of answers of the given record type that fit in the message. */
    int maxFittingAnswers(int type) {
        return Math.max(
                1, (maxBytes - HEADER_BYTES) / (type == Type.SRV ? MIN_SRV_RECORD_BYTES : MIN_ADDRESS_RECORD_BYTES));
    }

    /**
     * Encodes a response, and shortens it until it fits:
     *
     * <ol>
     *   <li>Drop the optional additional records, such as metadata. As in Consul, each SRV target keeps one address,
     *       because some clients do not look targets up. This step does not set the TC flag (RFC 2181, section 9).
     *   <li>Drop answers from the end.
     *   <li>If no answer fits, set the TC flag, because an empty response would claim that there are no records.
     * </ol>
     */
    byte[] encode(Message query, ResponseBuilder response, AgentConfig.Dns config) {
        int keep = response.groups.size();
        boolean droppedAnswers = response.exceededLimit == ResponseBuilder.Limit.SIZE;
        boolean minimal = droppedAnswers;
        while (true) {
            boolean truncated = droppedAnswers
                    ? alwaysSetsTc || config.responseSize().enableTruncate()
                    : response.exceededLimit == ResponseBuilder.Limit.ANSWERS
                            && config.responseSize().enableTruncate();
            byte[] wire = wire(message(query, response, keep, minimal, truncated, config), config);
            if (wire.length <= maxBytes) {
                return wire;
            }
            if (!minimal) {
                minimal = true;
            } else if (keep > 1) {
                keep = Math.clamp(keep * maxBytes / wire.length, 1, keep - 1);
                droppedAnswers = true;
            } else {
                var bare = new ResponseBuilder(response.rcode, response.authoritative);
                return wire(message(query, bare, 0, minimal, /* truncated= */ true, config), config);
            }
        }
    }

    private static Message message(
            Message query,
            ResponseBuilder response,
            int keep,
            boolean minimal,
            boolean truncated,
            AgentConfig.Dns config) {
        Header queryHeader = query.getHeader();
        var message = new Message(queryHeader.getID());
        Header header = message.getHeader();
        header.setOpcode(queryHeader.getOpcode());
        header.setFlag(Flags.QR);
        if (response.authoritative) {
            header.setFlag(Flags.AA);
        }
        // Caching resolvers such as dnsmasq do not cache a response without the RA flag.
        boolean cacheable = response.authoritative && !truncated && isCacheable(response);
        if (cacheable || !config.recursion().servers().isEmpty()) {
            header.setFlag(Flags.RA);
        }
        if (queryHeader.getFlag(Flags.RD)) {
            header.setFlag(Flags.RD);
        }
        if (truncated) {
            header.setFlag(Flags.TC);
        }
        header.setRcode(response.rcode);
        Record question = query.getQuestion();
        if (question != null) {
            message.addRecord(question, Section.QUESTION);
        }
        List<ResponseBuilder.Group> groups = response.groups.subList(0, keep);
        groups.forEach(group -> message.addRecord(group.answer(), Section.ANSWER));
        response.authority.forEach(record -> message.addRecord(record, Section.AUTHORITY));
        addExtras(message, groups, minimal);
        if (!minimal) {
            response.additional.forEach(record -> message.addRecord(record, Section.ADDITIONAL));
        }
        OPTRecord opt = query.getOPT();
        if (opt != null) {
            message.addRecord(new OPTRecord(opt.getPayloadSize(), 0, 0), Section.ADDITIONAL);
        }
        return message;
    }

    /**
     * Returns whether all answers have a positive TTL and every CNAME target is resolved within the response. For a
     * response without answers, the TTLs of the authority records are checked instead.
     */
    private static boolean isCacheable(ResponseBuilder response) {
        List<Record> answers =
                response.groups.stream().map(ResponseBuilder.Group::answer).toList();
        List<Record> records = answers.isEmpty() ? response.authority : answers;
        return records.stream().mapToLong(Record::getTTL).min().orElse(0) > 0
                && answers.stream()
                        .filter(CNAMERecord.class::isInstance)
                        .map(alias -> ((CNAMERecord) alias).getTarget())
                        .allMatch(to ->
                                answers.stream().anyMatch(each -> each.getName().equals(to)));
    }

    /**
     * Adds the additional records of the groups. The records of a name come from the first group that has any.
     *
     * @param minimal whether to add only the first record of each name
     */
    private static void addExtras(Message message, List<ResponseBuilder.Group> groups, boolean minimal) {
        var firstGroups = new HashMap<Name, Integer>();
        for (int i = 0; i < groups.size(); i++) {
            for (Record record : groups.get(i).extras()) {
                Integer firstGroup = firstGroups.putIfAbsent(record.getName(), i);
                if (firstGroup == null || (firstGroup == i && !minimal)) {
                    message.addRecord(record, Section.ADDITIONAL);
                }
            }
        }
    }

    private static byte[] wire(Message message, AgentConfig.Dns config) {
        return config.responseSize().disableCompression() ? uncompressed(message) : message.toWire();
    }

    private static byte[] uncompressed(Message message) {
        var out = new ByteArrayOutputStream();
        out.writeBytes(message.getHeader().toWire());
        for (int section = Section.QUESTION; section <= Section.ADDITIONAL; section++) {
            for (Record record : message.getSection(section)) {
                out.writeBytes(record.toWire(section));
            }
        }
        return out.toByteArray();
    }
}
