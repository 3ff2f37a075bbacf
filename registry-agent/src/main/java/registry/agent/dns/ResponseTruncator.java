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
 * How large an answer may be, and answers cut to that.
 *
 * @param bytes of the whole message
 * @param answers records of the answer section
 * @param marksCut whether an answer that was cut to {@code bytes} is always marked as truncated, so
 *     that the client asks again over TCP; otherwise only with {@code enable_truncate}
 */
record ResponseTruncator(int bytes, int answers, boolean marksCut) {
    private static final int MAX_TCP = 65_535;
    private static final int TCP_ANSWERS = 4096;
    private static final int TCP_SRV = 1024;
    private static final int UDP = 512;
    private static final int UDP_ANSWERS = 8;

    /** The largest datagram of IPv4. */
    private static final int MAX_UDP = 65_507;

    /** To strangers: what passes the usual paths in one packet. */
    private static final int EDNS = 1232;

    /**
     * For clients outside: limits an answer to a multiple of the question, so that forged questions
     * are of little use for amplification.
     */
    private static final int AMPLIFICATION = 10;

    private static final int HEADER = 12;
    private static final int ADDRESS = 16;
    private static final int SERVER = 20;

    static ResponseTruncator tcp(int type) {
        return new ResponseTruncator(MAX_TCP, type == Type.SRV ? TCP_SRV : TCP_ANSWERS, false);
    }

    /** A client nearby gets answers as long as it accepts. */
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

    /** More answers than this of a type can't fit. */
    int fitting(int type) {
        return Math.max(1, (bytes - HEADER) / (type == Type.SRV ? SERVER : ADDRESS));
    }

    /** The answer in bytes; answers are dropped from the end until it fits. */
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
        // Caches such as dnsmasq keep no answer without the flag.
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

    /** Whether it has a lifetime, and each host name that was answered comes with its addresses. */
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

    /** The extras of all groups, each once; only records of one name are compared. */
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
