package registry.agent.dns;

import java.io.ByteArrayOutputStream;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.xbill.DNS.CNAMERecord;
import org.xbill.DNS.ClientSubnetOption;
import org.xbill.DNS.EDNSOption;
import org.xbill.DNS.Flags;
import org.xbill.DNS.Header;
import org.xbill.DNS.Message;
import org.xbill.DNS.Name;
import org.xbill.DNS.OPTRecord;
import org.xbill.DNS.Opcode;
import org.xbill.DNS.Record;
import org.xbill.DNS.Section;
import org.xbill.DNS.Type;
import registry.agent.config.AgentConfig;

/**
 * The size limits for one DNS response, and the encoder that truncates the response to fit them.
 *
 * @param maxBytes the maximum size of the message
 * @param maxAnswers the maximum number of records in the answer section
 * @param alwaysSetsTc whether a response that was truncated to {@code maxBytes} always has the TC
 *     flag, which makes the client retry over TCP. Otherwise the flag depends on {@code
 *     enable_truncate}.
 */
record ResponseTruncator(int bytes, int answers, boolean marksCut) {
    private static final int MAX_TCP = 65_535;
    private static final int TCP_ANSWERS = 4096;
    private static final int TCP_SRV = 1024;
    private static final int UDP = 512;
    private static final int UDP_ANSWERS = 8;

    /** The largest UDP payload over IPv4. */
    private static final int MAX_UDP = 65_507;

    /**
     * The size limit for clients on public networks, which avoids IP fragmentation on common paths.
     */
    private static final int EDNS = 1232;

    /**
     * The maximum ratio of response size to query size for clients on public networks, which limits
     * DNS amplification attacks.
     */
    private static final int AMPLIFICATION = 10;

    private static final int HEADER = 12;
    private static final int ADDRESS = 16;
    private static final int SERVER = 20;

    static ResponseTruncator tcp(int type) {
        return new ResponseTruncator(MAX_TCP, type == Type.SRV ? TCP_SRV : TCP_ANSWERS, false);
    }

    /**
     * Returns the limits for a UDP query. A client on a private network gets responses as large as
     * it accepts.
     */
    static ResponseTruncator udp(
            Message query, int question, DnsPeer client, AgentConfig.Dns config) {
        OPTRecord opt = query.getOPT();
        int takes = opt == null ? UDP : Math.clamp(opt.getPayloadSize(), UDP, MAX_UDP);
        int most =
                client.isNear()
                        ? takes
                        : Math.min(
                                Math.min(takes, EDNS), Math.max(question, HEADER) * AMPLIFICATION);
        int answers = opt == null ? Math.min(config.udpAnswerLimit(), UDP_ANSWERS) : TCP_ANSWERS;
        return new ResponseTruncator(most, answers, opt != null || most < takes);
    }

    /** Returns an upper bound for the number of answers of a type that fit in the message. */
    int fitting(int type) {
        return Math.max(1, (bytes - HEADER) / (type == Type.SRV ? SERVER : ADDRESS));
    }

    /** Encodes a response, dropping answers from the end until it fits. */
    byte[] encode(Message query, ResponseBuilder response, AgentConfig.Dns config) {
        int keep = response.groups.size();
        boolean cut = response.overfull;
        while (true) {
            boolean truncated =
                    cut
                            ? marksCut || config.enableTruncate()
                            : response.more && config.enableTruncate();
            byte[] wire = wire(message(query, response, keep, truncated, config), config);
            if (wire.length <= bytes) {
                return wire;
            }
            if (keep == 0) {
                var bare = new ResponseBuilder(response.rcode, response.authoritative);
                return wire(message(query, bare, 0, true, config), config);
            }
            keep = Math.min(keep - 1, keep * bytes / wire.length);
            cut = true;
        }
    }

    private static Message message(
            Message query,
            ResponseBuilder response,
            int keep,
            boolean truncated,
            AgentConfig.Dns config) {
        Header asked = query.getHeader();
        var message = new Message(asked.getID());
        Header header = message.getHeader();
        header.setOpcode(Opcode.QUERY);
        header.setFlag(Flags.QR);
        if (response.authoritative) {
            header.setFlag(Flags.AA);
        }
        // Caching resolvers such as dnsmasq do not cache a response without the RA flag.
        boolean kept = response.authoritative && !truncated && isForCaches(response);
        if (kept || !config.recursors().isEmpty()) {
            header.setFlag(Flags.RA);
        }
        if (asked.getFlag(Flags.RD)) {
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
        distinct(groups).forEach(record -> message.addRecord(record, Section.ADDITIONAL));
        response.additional.forEach(record -> message.addRecord(record, Section.ADDITIONAL));
        OPTRecord opt = query.getOPT();
        if (opt != null) {
            message.addRecord(echo(opt), Section.ADDITIONAL);
        }
        return message;
    }

    /**
     * Returns whether all answers have a positive TTL and every CNAME target is resolved within the
     * response. A response without answers is evaluated by its authority records.
     */
    private static boolean isForCaches(ResponseBuilder response) {
        List<Record> answers = response.groups.stream().map(ResponseBuilder.Group::answer).toList();
        List<Record> records = answers.isEmpty() ? response.authority : answers;
        return records.stream().mapToLong(Record::getTTL).min().orElse(0) > 0
                && answers.stream()
                        .filter(CNAMERecord.class::isInstance)
                        .map(alias -> ((CNAMERecord) alias).getTarget())
                        .allMatch(
                                to -> answers.stream().anyMatch(each -> each.getName().equals(to)));
    }

    /**
     * Returns the additional records of all groups without duplicates. For speed, only records with
     * the same name are compared.
     */
    private static List<Record> distinct(List<ResponseBuilder.Group> groups) {
        var distinct = new ArrayList<Record>();
        var byName = new HashMap<Name, List<Record>>();
        for (ResponseBuilder.Group group : groups) {
            for (Record record : group.extras()) {
                List<Record> same =
                        byName.computeIfAbsent(record.getName(), name -> new ArrayList<>(1));
                if (!same.contains(record)) {
                    same.add(record);
                    distinct.add(record);
                }
            }
        }
        return distinct;
    }

    private static OPTRecord echo(OPTRecord asked) {
        ClientSubnetOption subnet = subnet(asked);
        return subnet == null
                ? new OPTRecord(asked.getPayloadSize(), 0, 0)
                : new OPTRecord(
                        asked.getPayloadSize(),
                        0,
                        0,
                        0,
                        List.of(
                                new ClientSubnetOption(
                                        subnet.getSourcePrefixLength(), 0, subnet.getAddress())));
    }

    private static @Nullable ClientSubnetOption subnet(OPTRecord asked) {
        for (EDNSOption option : asked.getOptions()) {
            if (option instanceof ClientSubnetOption subnet) {
                return subnet;
            }
        }
        return null;
    }

    private static byte[] wire(Message message, AgentConfig.Dns config) {
        return config.disableCompression() ? uncompressed(message) : message.toWire();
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
