package registry.agent.dns;

import static org.assertj.core.api.Assertions.assertThat;
import static registry.agent.dns.CraftedMessages.assertBoundedAllocation;
import static registry.agent.dns.CraftedMessages.withCostlyRecord;
import static registry.agent.dns.DnsQueryHandlerTest.query;

import java.io.DataInputStream;
import java.io.IOException;
import java.net.DatagramPacket;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.xbill.DNS.ClientSubnetOption;
import org.xbill.DNS.CookieOption;
import org.xbill.DNS.DClass;
import org.xbill.DNS.Flags;
import org.xbill.DNS.GenericEDNSOption;
import org.xbill.DNS.Message;
import org.xbill.DNS.Name;
import org.xbill.DNS.OPTRecord;
import org.xbill.DNS.Opcode;
import org.xbill.DNS.Rcode;
import org.xbill.DNS.Record;
import org.xbill.DNS.Section;
import org.xbill.DNS.TSIG;
import org.xbill.DNS.Type;
import registry.common.util.ByteArrays;

/** Tests how the query handler treats the records in queries and in the responses of recursors. */
class DnsPacketTest {
    private static final InetAddress LOOPBACK = InetAddress.ofLiteral("127.0.0.1");
    private static final DnsPeer CLIENT = new DnsPeer(LOOPBACK, LOOPBACK);
    private static final int[] TYPES = CraftedMessages.knownTypes();
    private static final TSIG KEY = new TSIG(TSIG.HMAC_SHA256, "key.example.", "c2VjcmV0");
    private static final OPTRecord OPT = new OPTRecord(
            1232,
            0,
            0,
            0,
            new CookieOption(new byte[8]),
            new ClientSubnetOption(32, LOOPBACK),
            new GenericEDNSOption(65_001, new byte[3]));

    /** A recursor that sends a given response, and a handler that forwards to it. */
    private static final class Upstream implements AutoCloseable {
        private final int port = DnsServerTest.freePort();
        private final DatagramSocket udp = new DatagramSocket(port, LOOPBACK);
        private final ServerSocket tcp = new ServerSocket(port, 8, LOOPBACK);
        private final DnsQueryHandler handler = DnsQueryFuzzer.handler("""
                        recursors = ["127.0.0.1:%d"]
                        dns_config { recursor_timeout = "3m" }
                        """.formatted(port));
        private volatile byte[] response;
        private volatile byte[] lastQuery;

        Upstream() throws IOException {
            Thread.startVirtualThread(this::serveUdp);
            Thread.startVirtualThread(this::serveTcp);
        }

        private void serveUdp() {
            try {
                while (true) {
                    var packet = new DatagramPacket(new byte[512], 512);
                    udp.receive(packet);
                    packet.setData(respond(Arrays.copyOf(packet.getData(), packet.getLength())));
                    udp.send(packet);
                }
            } catch (IOException e) {
                // The test has ended.
            }
        }

        private void serveTcp() {
            while (true) {
                try (Socket socket = tcp.accept()) {
                    var in = new DataInputStream(socket.getInputStream());
                    byte[] bytes = respond(in.readNBytes(in.readUnsignedShort()));
                    socket.getOutputStream().write(ByteArrays.of((short) bytes.length, bytes));
                } catch (IOException e) {
                    return;
                }
            }
        }

        private byte[] respond(byte[] query) {
            lastQuery = query;
            byte[] bytes = response.clone();
            System.arraycopy(query, 0, bytes, 0, Short.BYTES);
            return bytes;
        }

        byte[] relay(Message query, byte[] response, boolean tcp, DnsPeer client) {
            this.response = response;
            return handler.answer(query.toWire(Message.MAXLENGTH), tcp, client);
        }

        @Override
        public void close() throws IOException {
            udp.close();
            tcp.close();
        }
    }

    private static Record record(String text) throws IOException {
        String[] parts = text.split(" ", 2);
        Name name = new Name("example.");
        return Record.fromString(name, Type.value(parts[0]), DClass.IN, 60, parts[1], name);
    }

    private static Message responseTo(Message query, String... answers) throws IOException {
        Message response = query.clone();
        response.getHeader().setFlag(Flags.QR);
        response.getHeader().setFlag(Flags.RA);
        for (String answer : answers) {
            response.addRecord(record(answer), Section.ANSWER);
        }
        return response;
    }

    @ParameterizedTest
    @CsvSource({"QUERY, false", "QUERY, true", "UPDATE, false", "NOTIFY, true"})
    void boundsAllocationForQueryWithAnyRecord(String opcode, boolean tcp) throws IOException {
        DnsQueryHandler handler = DnsQueryFuzzer.handler("{}");
        Message query = query("web.service.consul.", Type.A);
        query.getHeader().setOpcode(Opcode.value(opcode));
        assertThat(TYPES).contains(Type.HIP, Type.NSEC, Type.OPT, Type.DLV);
        for (int type : TYPES) {
            for (int section = Section.ANSWER; section <= Section.ADDITIONAL; section++) {
                withCostlyRecord(query.toWire(), section, type)
                        .forEach((name, packet) -> assertBoundedAllocation(
                                Type.string(type) + " " + name, packet, () -> handler.answer(packet, tcp, CLIENT)));
            }
        }
    }

    @ParameterizedTest
    @CsvSource({"HIP, pointers", "NSEC, nsec", "NSEC3, nsec3", "WKS, ones"})
    void relaysCostlyResponseWithBoundedAllocation(String type, String data) throws IOException {
        Message query = query("example.", Type.A);
        byte[] response = withCostlyRecord(responseTo(query).toWire(), Section.ANSWER, Type.value(type))
                .get(data);
        try (var upstream = new Upstream()) {
            assertBoundedAllocation(type, response, () -> upstream.relay(query, response, true, CLIENT));
            assertThat(upstream.relay(query, response, true, CLIENT)).isEqualTo(response);
        }
    }

    @ParameterizedTest
    @CsvSource({
        "QUERY,  A,    NOERROR, TXT extra",
        "QUERY,  IXFR, NOTIMP,  SOA ns admin 1 2 3 4 5",
        "NOTIFY, SOA,  NOTIMP,  SOA ns admin 1 2 3 4 5",
        "UPDATE, SOA,  NOTIMP,  A 10.0.0.9",
        "UPDATE, SOA,  NOTIMP,  CNAME www",
        "UPDATE, SOA,  NOTIMP,  NSEC next A RRSIG"
    })
    void answersSignedMessageAsIfItHadOnlyQuestionAndOpt(String opcode, String type, String rcode, String record)
            throws IOException {
        DnsQueryHandler handler = DnsQueryFuzzer.handler("{}");
        Message plain = query("web.service.consul.", Type.value(type));
        plain.getHeader().setOpcode(Opcode.value(opcode));
        plain.addRecord(OPT, Section.ADDITIONAL);
        Message signed = plain.clone();
        signed.addRecord(record(record), Section.AUTHORITY);
        signed.setTSIG(KEY);
        for (boolean tcp : new boolean[] {false, true}) {
            var expected = new Message(handler.answer(plain.toWire(), tcp, CLIENT));
            var actual = new Message(handler.answer(signed.toWire(512), tcp, CLIENT));

            assertThat(actual.getRcode()).isEqualTo(Rcode.value(rcode));
            assertThat(actual.getHeader().toWire())
                    .isEqualTo(expected.getHeader().toWire());
            assertThat(actual.getSection(Section.ANSWER)).isEqualTo(expected.getSection(Section.ANSWER));
            assertThat(actual.getOPT().getOptions()).isEmpty();
            assertThat(actual.getHeader().getOpcode()).isEqualTo(Opcode.value(opcode));
        }
    }

    /** The options are a subnet of family 0, a subnet with an IPv4-mapped address, and a short cookie. */
    @ParameterizedTest
    @CsvSource({"8, 00000000", "8, 0002800000000000000000000000ffff0a010203", "10, 01"})
    void answersAndRelaysMessagesWithOptionsThatDnsjavaRejects(int code, String data) throws IOException {
        var option = new GenericEDNSOption(code, HexFormat.of().parseHex(data));
        Message local = query("web.service.consul.", Type.A);
        Message remote = query("example.", Type.A);
        local.addRecord(new OPTRecord(1232, 0, 0, 0, option), Section.ADDITIONAL);
        remote.addRecord(local.getOPT(), Section.ADDITIONAL);
        byte[] response = responseTo(remote, "A 10.0.0.9").toWire();
        try (var upstream = new Upstream()) {
            var answer = new Message(upstream.handler.answer(local.toWire(), false, CLIENT));

            assertThat(answer.getSection(Section.ANSWER)).isNotEmpty();
            assertThat(upstream.relay(remote, response, false, CLIENT)).isEqualTo(response);
            assertThat(upstream.lastQuery).endsWith(HexFormat.of().parseHex(data));
        }
    }

    @Test
    void decodesAllFieldsOfOptRecord() throws IOException {
        Message query = query("example.", Type.A);
        query.addRecord(new OPTRecord(1400, 0x41, 2, 0x8001, OPT.getOptions()), Section.ADDITIONAL);

        assertThat(new DnsPacket(query.toWire()).summary().toWire()).isEqualTo(query.toWire());
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void relaysSignedQueryAndDnssecResponse(boolean tcp) throws IOException {
        Message query = query("example.", Type.IXFR);
        query.addRecord(record("SOA ns admin 1 2 3 4 5"), Section.AUTHORITY);
        query.addRecord(OPT, Section.ADDITIONAL);
        byte[] response = responseTo(
                        query,
                        "MX 1 mail",
                        "RRSIG MX 13 1 60 20300101000000 20200101000000 1 example. AAAA",
                        "DNSKEY 257 3 13 AAAA",
                        "NSEC next MX RRSIG NSEC CAA",
                        "NSEC3 1 0 0 - 00000000 MX RRSIG")
                .toWire();
        query.setTSIG(KEY);
        try (var upstream = new Upstream()) {
            assertThat(upstream.relay(query, response, tcp, CLIENT)).isEqualTo(response);

            var forwarded = new Message(upstream.lastQuery);
            forwarded.getHeader().setID(forwarded.getTSIG().getOriginalID());
            assertThat(KEY.verify(forwarded, upstream.lastQuery, null)).isEqualTo(Rcode.NOERROR);
        }
    }

    @ParameterizedTest
    @CsvSource({"1232, 1232", "65000, 4096"})
    void limitsPayloadSizeAndRestoresCaseOfQuestion(int size, int forwarded) throws IOException {
        Message query = query("eXaMpLe.", Type.A, size);
        byte[] response = responseTo(query("example.", Type.A), "A 10.0.0.9").toWire();
        try (var upstream = new Upstream()) {
            var answer = new Message(upstream.relay(query, response, false, CLIENT));

            assertThat(answer.getQuestion().getName()).hasToString("eXaMpLe.");
            assertThat(answer.getSection(Section.ANSWER)).containsExactly(record("A 10.0.0.9"));
            assertThat(new Message(upstream.lastQuery).getOPT().getPayloadSize())
                    .isEqualTo(forwarded);
        }
    }

    @Test
    void truncatesRelayedResponseOnlyForPublicClient() throws IOException {
        Message query = query("example.", Type.TXT);
        query.addRecord(OPT, Section.ADDITIONAL);
        byte[] response = responseTo(query, "TXT" + " text".repeat(200)).toWire();
        Message truncated = responseTo(query);
        truncated.getHeader().setFlag(Flags.TC);
        var publicClient = new DnsPeer(InetAddress.ofLiteral("192.0.2.1"), LOOPBACK);
        try (var upstream = new Upstream()) {
            assertThat(upstream.relay(query, response, false, CLIENT)).isEqualTo(response);
            assertThat(upstream.relay(query, response, false, publicClient)).isEqualTo(truncated.toWire());
        }
    }

    @ParameterizedTest
    @CsvSource({"false, SERVFAIL", "true, NOERROR"})
    void acceptsIncompleteResponseOnlyWithTcFlag(boolean hasTc, String rcode) throws IOException {
        Message query = query("example.", Type.MX);
        Message response = responseTo(query, "MX 1 a", "MX 2 b");
        if (hasTc) {
            response.getHeader().setFlag(Flags.TC);
        }
        byte[] complete = response.toWire();
        try (var upstream = new Upstream()) {
            for (int length = query.toWire().length; length < complete.length; length++) {
                byte[] cut = Arrays.copyOf(complete, length);
                var answer = new Message(upstream.relay(query, cut, false, CLIENT));

                assertThat(answer.getRcode()).isEqualTo(Rcode.value(rcode));
                assertThat(answer.getHeader().getFlag(Flags.TC)).isEqualTo(hasTc);
            }
        }
    }

    @Test
    void rejectsResponseToAnotherQuestion() throws IOException {
        Message query = query("example.", Type.A);
        try (var upstream = new Upstream()) {
            for (Message other : List.of(query("another.", Type.A), query("example.", Type.MX), new Message())) {
                byte[] answer = upstream.relay(query, responseTo(other).toWire(), false, CLIENT);
                assertThat(new Message(answer).getRcode()).isEqualTo(Rcode.SERVFAIL);
            }
        }
    }
}
