package registry.agent.dns;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import org.xbill.DNS.DNSInput;
import org.xbill.DNS.EDNSOption;
import org.xbill.DNS.Flags;
import org.xbill.DNS.GenericEDNSOption;
import org.xbill.DNS.Header;
import org.xbill.DNS.Message;
import org.xbill.DNS.OPTRecord;
import org.xbill.DNS.Record;
import org.xbill.DNS.Section;
import org.xbill.DNS.Type;
import org.xbill.DNS.WireParseException;

/**
 * A DNS message in wire format (RFC 1035, section 4.1), of which only the header, the first question and the OPT record
 * are decoded.
 *
 * <p>The other records are skipped, and relayed as bytes. dnsjava can spend seconds on the compression pointers in one
 * HIP record, and megabytes on the bitmap of one NSEC record.
 */
final class DnsPacket {
    private static final int ID_AND_FLAGS_BYTES = 4;
    private static final int MAX_LABEL_BYTES = 63;
    private static final int POINTER_BITS = 0xC0;

    private final byte[] bytes;
    private final Header header;
    private final Message summary;

    /** The offset of the OPT record's type field, or 0 if there is no such record. */
    private int optOffset;

    /** The length of the message without any trailing bytes. */
    private int length;

    /**
     * Parses a message in linear time. The caller must not modify the array afterward.
     *
     * @throws IOException if the message has no question or is malformed. With the TC flag, it may end anywhere after
     *     the first question.
     */
    DnsPacket(byte[] bytes) throws IOException {
        this.bytes = bytes;
        header = new Header(bytes);
        if (questionCount() == 0) {
            throw new WireParseException("the DNS message has no question");
        }
        var in = new DNSInput(bytes);
        summary = new Message(Arrays.copyOf(in.readByteArray(ID_AND_FLAGS_BYTES), Header.LENGTH));
        in.readByteArray(Header.LENGTH - ID_AND_FLAGS_BYTES);
        skipQuestion(in);
        byte[] question = Arrays.copyOfRange(bytes, Header.LENGTH, in.current());
        summary.addRecord(Record.fromWire(question, Section.QUESTION), Section.QUESTION);
        // responseTo() overwrites the question in place.
        if (!Arrays.equals(question, summary.getQuestion().toWire(Section.QUESTION))) {
            throw new WireParseException("the first name in the DNS message is compressed");
        }
        try {
            scanAfterFirstQuestion(in);
            length = in.current();
        } catch (WireParseException e) {
            if (!header.getFlag(Flags.TC)) {
                throw e;
            }
            length = bytes.length;
        }
    }

    private void scanAfterFirstQuestion(DNSInput in) throws IOException {
        for (int i = 1; i < questionCount(); i++) {
            skipQuestion(in);
        }
        for (int section = Section.ANSWER; section <= Section.ADDITIONAL; section++) {
            for (int i = 0; i < header.getCount(section); i++) {
                skipName(in);
                int offset = in.current();
                int type = in.readU16();
                int dclass = in.readU16();
                int ttl = (int) in.readU32();
                byte[] data = in.readByteArray(in.readU16());
                if (type == Type.OPT && section == Section.ADDITIONAL && optOffset == 0) {
                    summary.addRecord(opt(dclass, ttl, data), section);
                    optOffset = offset;
                }
            }
        }
    }

    /**
     * Decodes an OPT record (RFC 6891, section 6.1), whose options remain bytes. dnsjava rejects options that other
     * servers accept, such as a client subnet with the address family 0.
     */
    private static OPTRecord opt(int payloadSize, int ttl, byte[] data) throws WireParseException {
        var options = new ArrayList<EDNSOption>();
        for (var in = new DNSInput(data); in.remaining() > 0; ) {
            int code = in.readU16();
            options.add(new GenericEDNSOption(code, in.readByteArray(in.readU16())));
        }
        int extendedRcode = ttl >>> 24;
        int version = (ttl >>> 16) & 0xFF;
        return new OPTRecord(payloadSize, extendedRcode, version, ttl & 0xFFFF, options);
    }

    private static void skipQuestion(DNSInput in) throws WireParseException {
        skipName(in);
        in.readU32(); // type and class
    }

    /** Skips a name without following its compression pointer. */
    private static void skipName(DNSInput in) throws WireParseException {
        for (int label = in.readU8(); label != 0; label = in.readU8()) {
            if (label >= POINTER_BITS) {
                in.readU8();
                return;
            }
            if (label > MAX_LABEL_BYTES) {
                throw new WireParseException("the DNS message has an unknown label type: " + label);
            }
            in.readByteArray(label);
        }
    }

    /** Returns the decoded parts as a message, which the caller must not modify. */
    Message summary() {
        return summary;
    }

    int questionCount() {
        return header.getCount(Section.QUESTION);
    }

    /** Returns the number of records in all sections, including the questions. */
    int recordCount() {
        return questionCount()
                + header.getCount(Section.ANSWER)
                + header.getCount(Section.AUTHORITY)
                + header.getCount(Section.ADDITIONAL);
    }

    /** Returns this query with another ID, and with at most the given EDNS payload size. */
    byte[] forwardedQuery(int id, int maxPayloadBytes) {
        ByteBuffer copy = ByteBuffer.wrap(Arrays.copyOf(bytes, length)).putShort((short) id);
        if (optOffset != 0 && summary.getOPT().getPayloadSize() > maxPayloadBytes) {
            // The payload size follows the type, in place of the class (RFC 6891, section 6.1.2).
            copy.putShort(optOffset + Short.BYTES, (short) maxPayloadBytes);
        }
        return copy.array();
    }

    /**
     * Returns this response with the RA flag, and with the ID and letter case of a query that has the same question. A
     * response that exceeds {@code maxBytes} is reduced to its {@link #summary} and gets the TC flag.
     */
    byte[] responseTo(Message query, int maxBytes) {
        boolean fits = length <= maxBytes;
        Header rewritten = (fits ? header : summary.getHeader()).clone();
        rewritten.setID(query.getHeader().getID());
        rewritten.setFlag(Flags.RA);
        if (!fits) {
            rewritten.setFlag(Flags.TC);
        }
        return ByteBuffer.wrap(fits ? Arrays.copyOf(bytes, length) : summary.toWire())
                .put(rewritten.toWire())
                .put(query.getQuestion().toWire(Section.QUESTION))
                .array();
    }

    /** Decodes all records. This is safe only for a message of a few hundred bytes. */
    Message decodeFully() throws IOException {
        try {
            return new Message(bytes);
        } catch (RuntimeException e) {
            throw new IOException("the DNS message has a malformed record", e);
        }
    }
}
