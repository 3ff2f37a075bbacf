package registry.agent.dns;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeSet;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.xbill.DNS.ClientSubnetOption;
import org.xbill.DNS.DClass;
import org.xbill.DNS.Flags;
import org.xbill.DNS.Header;
import org.xbill.DNS.Message;
import org.xbill.DNS.Name;
import org.xbill.DNS.OPTRecord;
import org.xbill.DNS.Rcode;
import org.xbill.DNS.Record;
import org.xbill.DNS.SRVRecord;
import org.xbill.DNS.Section;
import org.xbill.DNS.TXTRecord;
import org.xbill.DNS.Type;
import registry.agent.CpuTime;
import registry.agent.config.AgentConfig;
import registry.agent.config.AgentConfig.MetricsTargets;
import registry.agent.config.AgentConfig.Telemetry;
import registry.agent.config.ConfigException;
import registry.agent.config.ConfigLoader;
import registry.agent.config.ConfigSources;
import registry.agent.log.AgentLog;
import registry.agent.metrics.Metrics;
import registry.agent.rpc.AgentCache;
import registry.agent.rpc.DatacenterFailoverClient;
import registry.api.json.Json;
import registry.common.task.Clock;
import registry.rpc.ApiResponse;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;

/**
 * Tests the wire-format responses of the DNS query handler against a stub catalog. Most expected responses match those
 * of Consul 1.9.8.
 */
class DnsQueryHandlerTest {
    private final StubCatalog catalog = new StubCatalog();
    private final Metrics metrics = metrics();

    static Metrics metrics() {
        return new Metrics(new Telemetry(Duration.ofHours(1), "", "consul", true, MetricsTargets.NONE), List.of());
    }

    private DnsQueryHandler handler(String settings) {
        return new DnsQueryHandler(config(settings), catalog, () -> "", metrics, new AgentCache(Clock.SYSTEM), true);
    }

    static AgentConfig config(String settings) {
        return config(settings, true);
    }

    static AgentConfig config(String settings, boolean isServer) {
        var flags = Json.mapper().createObjectNode();
        flags.put("server", isServer)
                .put("bootstrap_expect", isServer ? 1 : 0)
                .put("data_dir", "/tmp/no-such-directory")
                .put("bind_addr", "127.0.0.1")
                .put("node_name", "n1");
        try {
            return ConfigLoader.load(new ConfigSources(false, List.of(), "", List.of(settings), flags))
                    .config();
        } catch (ConfigException e) {
            throw new IllegalArgumentException(e);
        }
    }

    /** A client with a public IP address. The handler limits the size of UDP responses to such clients. */
    private static final DnsPeer PUBLIC_CLIENT = client("8.8.8.8");

    private static DnsPeer client(String address) {
        return new DnsPeer(InetAddress.ofLiteral(address), InetAddress.ofLiteral("9.9.9.9"));
    }

    @Test
    void dropsQueryWithThousandsOfPointerChains() throws IOException {
        byte[] question = query("web.service.consul.", Type.A).toWire();
        var packet = ByteBuffer.allocate(65_535).put(question);
        // Build a long chain of compression pointers in the data of a NULL record. Each pointer
        // refers to the previous one.
        int length = 16_000;
        packet.put((byte) 0).putShort((short) Type.NULL).putShort((short) DClass.IN);
        packet.putInt(0).putShort((short) length);
        int target = Header.LENGTH;
        for (int end = packet.position() + length; packet.position() < end; ) {
            int at = packet.position();
            packet.putShort((short) (0xC000 | target));
            target = at;
        }
        short records = 1;
        for (; packet.remaining() >= 12; records++) {
            packet.putShort((short) (0xC000 | target)).putShort((short) Type.NULL);
            packet.putShort((short) DClass.IN).putInt(0).putShort((short) 0);
        }
        packet.putShort(10, records);

        byte[] malicious = Arrays.copyOf(packet.array(), packet.position());
        assertThat(handler("").answer(malicious, true, PUBLIC_CLIENT)).isNull();
        assertThat(handler("").answer(question, true, PUBLIC_CLIENT)).isNotNull();
    }

    /**
     * Builds a query of about the given size. All questions after the first are filled with compression pointers, and
     * each pointer refers to the previous one.
     */
    private static byte[] chain(int bytes) {
        int questions = (bytes - 19) / 6;
        var packet = ByteBuffer.allocate(19 + 6 * questions);
        packet.putInt(0x00010000).putShort((short) questions).position(12);
        packet.put(new byte[] {1, 'a', 0, 0, 1, 0, 1});
        for (int before = 12; packet.hasRemaining(); before = packet.position() - 2) {
            packet.putShort((short) (0xC000 | before));
        }
        return packet.array();
    }

    @Test
    void processingTimeScalesWithMessageSize() {
        DnsQueryHandler handler = handler("{}");
        var client = new DnsPeer(InetAddress.getLoopbackAddress(), InetAddress.getLoopbackAddress());
        CpuTime.assertGrowsWithInput(2_000, n -> {
            byte[] packet = chain(n);
            return () -> {
                for (int i = 0; i < 20; i++) {
                    handler.answer(packet, true, client);
                }
            };
        });
    }

    static Message query(String name, int type) throws IOException {
        return Message.newQuery(Record.newRecord(new Name(name), type, DClass.IN));
    }

    static Message query(String name, int type, int size) throws IOException {
        Message query = query(name, type);
        query.addRecord(new OPTRecord(size, 0, 0), Section.ADDITIONAL);
        return query;
    }

    private Message udp(DnsQueryHandler handler, Message query) throws IOException {
        byte[] wire = query.toWire();
        byte[] answer = handler.answer(wire, false, PUBLIC_CLIENT);
        assertThat(answer.length).isLessThanOrEqualTo(10 * wire.length);
        return new Message(answer);
    }

    private Message udp(String name, int type) throws IOException {
        return udp(handler("{}"), query(name, type));
    }

    private Message tcp(String name, int type) throws IOException {
        return new Message(handler("{}").answer(query(name, type).toWire(), true, PUBLIC_CLIENT));
    }

    private void registerInstances(int count) {
        for (int i = 0; i < count; i++) {
            catalog.node("m" + i, "10.1." + i / 200 + "." + i % 200, Map.of());
            catalog.service("m" + i, "many", "", 9000 + i, "passing");
        }
    }

    private static List<String> records(Message answer) {
        return answer.getSection(Section.ANSWER).stream()
                .map(record -> Type.string(record.getType()) + " " + record.rdataToString())
                .toList();
    }

    /** A dual-stack host must resolve to both its IPv4 and its IPv6 address, so that IPv6-only clients can reach it. */
    @Test
    void resolvesIpv4AndIpv6ForDualStackNodes() throws IOException {
        catalog.node("lan", "10.0.0.1", Map.of())
                .tagged("lan", "lan_ipv6", "fd00::1")
                .service("lan", "web", "", 80, "passing")
                .service("lan", "own", "10.0.0.9", 80, "passing");
        catalog.node("wan", "fd00::2", Map.of()).tagged("wan", "wan_ipv4", "192.0.2.2");
        assertThat(records(udp("lan.node.consul.", Type.AAAA))).containsExactly("AAAA fd00:0:0:0:0:0:0:1");
        assertThat(records(udp("lan.node.consul.", Type.A))).containsExactly("A 10.0.0.1");
        assertThat(records(udp("wan.node.consul.", Type.A)))
                .as("local clients get no WAN address")
                .isEmpty();
        assertThat(records(udp("web.service.consul.", Type.AAAA))).containsExactly("AAAA fd00:0:0:0:0:0:0:1");
        assertThat(records(udp("own.service.consul.", Type.AAAA)))
                .as("a service with its own address does not inherit the node's addresses")
                .isEmpty();
    }

    /** Without the RA (recursion available) flag, dnsmasq does not cache the response. */
    @Test
    void setsRaFlagOnCompleteAnswersWithTtl() throws IOException {
        catalog.node("n1", "10.0.0.1", Map.of())
                .node("far", "far.example", Map.of())
                .node("near", "n1.node.consul", Map.of());
        DnsQueryHandler withTtl = handler("{\"dns_config\": {\"node_ttl\": \"30s\", \"soa\": {\"min_ttl\": 5}}}");
        for (String name : List.of("n1.node.consul.", "near.node.consul.", "none.node.consul.")) {
            assertThat(udp(withTtl, query(name, Type.A)).getHeader().getFlag(Flags.RA))
                    .as(name)
                    .isTrue();
            assertThat(udp(name, Type.A).getHeader().getFlag(Flags.RA)).as(name).isFalse();
        }
        for (String name : List.of("far.node.consul.", "elsewhere.example.")) {
            assertThat(udp(withTtl, query(name, Type.A)).getHeader().getFlag(Flags.RA))
                    .as(name)
                    .isFalse();
        }
        Message reverse = udp(withTtl, query("1.0.0.10.in-addr.arpa.", Type.PTR));
        assertThat(reverse.getSection(Section.ANSWER).getFirst().getTTL()).isEqualTo(30);
        assertThat(reverse.getHeader().getFlag(Flags.RA)).isTrue();
    }

    @Test
    void returnsThreeRandomAnswersOverUdpWithoutEdns() throws IOException {
        registerInstances(40);
        var seen = new TreeSet<String>();
        DnsQueryHandler handler = handler("{}");
        for (int i = 0; i < 400; i++) {
            Message answer = udp(handler, query("many.service.consul.", Type.A));
            assertThat(answer.getSection(Section.ANSWER)).hasSize(3);
            assertThat(answer.getHeader().getFlag(Flags.TC)).isFalse();
            answer.getSection(Section.ANSWER).forEach(each -> seen.add(each.rdataToString()));
        }
        assertThat(seen).as("addresses in 400 answers").hasSize(40);
    }

    @Test
    void recordsMetricsForDomainAndPtrQueries() throws IOException {
        catalog.node("a", "10.0.0.1", Map.of());
        udp("a.node.consul.", Type.A);
        udp("b.node.consul.", Type.A);
        udp("1.0.0.10.in-addr.arpa.", Type.PTR);
        udp("example.org.", Type.A);
        assertThat(metrics.prometheus())
                .contains("consul_dns_domain_query_count 2\n", "consul_dns_ptr_query_count 1\n");
    }

    @Test
    void preservesOrderAndTtlOfPreparedQuery() throws IOException {
        registerInstances(3);
        catalog.service("m0", "many", "", 9100, "critical");
        catalog.query("q.dots", "many", "7s");
        for (int i = 0; i < 20; i++) {
            Message answer = tcp("Q.dots.query.dc1.consul.", Type.SRV);
            assertThat(answer.getSection(Section.ANSWER))
                    .extracting(each -> ((SRVRecord) each).getPort())
                    // The DNS handler keeps the critical instance, because filtering by health is
                    // left to the prepared query.
                    .containsExactly(9000, 9001, 9002, 9100);
            assertThat(answer.getSection(Section.ANSWER)).allMatch(each -> each.getTTL() == 7);
            assertThat(answer.getSection(Section.ADDITIONAL)).allMatch(each -> each.getTTL() == 7);
        }
        assertThat(catalog.lastParams())
                .containsEntry("_agent", List.of("n1"))
                .containsEntry("_ip", List.of("8.8.8.8"));
    }

    @ParameterizedTest
    @ValueSource(strings = {"q", "q.dots"})
    void findsPreparedQueryByRfc2782Name(String name) throws IOException {
        registerInstances(1);
        catalog.query(name, "many", "");
        assertThat(tcp("_" + name + "._tcp.query.consul.", Type.SRV).getSection(Section.ANSWER))
                .hasSize(1);
    }

    @Test
    void preparedQueryWithoutTtlUsesServiceTtl() throws IOException {
        registerInstances(1);
        catalog.query("q", "many", "").query("none", "nothing", "");
        DnsQueryHandler handler = handler("{\"dns_config\":{\"service_ttl\":{\"many\":\"5s\"}}}");
        Message answer = udp(handler, query("q.query.consul.", Type.A));
        assertThat(answer.getSection(Section.ANSWER).getFirst().getTTL()).isEqualTo(5);
        for (String name : List.of("none.query.consul.", "unknown.query.consul.")) {
            Message missing = udp(handler, query(name, Type.A));
            assertThat(missing.getRcode()).isEqualTo(Rcode.NXDOMAIN);
            assertThat(missing.getSection(Section.AUTHORITY)).hasSize(1);
        }
    }

    @Test
    void truncatesResponseAboveAmplificationLimit() throws IOException {
        registerInstances(200);
        for (int type : new int[] {Type.A, Type.SRV}) {
            Message query = query("many.service.consul.", type, 4096);
            Message answer = udp(handler("{}"), query);
            assertThat(answer.getHeader().getFlag(Flags.TC)).isTrue();
            assertThat(answer.getSection(Section.ANSWER)).hasSizeGreaterThan(3);
        }
    }

    @ParameterizedTest
    @CsvSource({
        "127.0.0.1, true",
        "::1, true",
        "10.1.2.3, true",
        "172.16.9.9, true",
        "192.168.1.1, true",
        "100.64.0.1, true",
        "169.254.1.1, true",
        "fe80::1, true",
        "fd00::1, true",
        // The next address is the host's own public address, which also counts as private.
        "9.9.9.9, true",
        "8.8.8.8, false",
        "100.128.0.1, false",
        "172.32.0.1, false",
        "2001:db8::1, false",
    })
    void onlyPrivateClientsGetFullEdnsSize(String address, boolean isPrivate) throws IOException {
        registerInstances(40);
        byte[] query = query("_many._tcp.service.consul.", Type.SRV, 8192).toWire();
        var answer = new Message(handler("{}").answer(query, false, client(address)));
        assertThat(answer.getSection(Section.ANSWER).size() == 40).isEqualTo(isPrivate);
        assertThat(answer.getSection(Section.ADDITIONAL).size() == 41).isEqualTo(isPrivate);
        assertThat(answer.getHeader().getFlag(Flags.TC)).isEqualTo(!isPrivate);
    }

    @Test
    void setsTcFlagAboveEdnsSizeOnlyWithEnableTruncate() throws IOException {
        registerInstances(40);
        byte[] query = query("many.service.consul.", Type.SRV, 1232).toWire();
        var answer = new Message(handler("{}").answer(query, false, client("10.0.0.2")));
        assertThat(answer.getSection(Section.ANSWER)).hasSizeBetween(10, 39);
        assertThat(answer.getHeader().getFlag(Flags.TC)).isFalse();
        DnsQueryHandler truncating = handler("dns_config { enable_truncate = true }");
        answer = new Message(truncating.answer(query, false, client("10.0.0.2")));
        assertThat(answer.getHeader().getFlag(Flags.TC)).isTrue();
    }

    @ParameterizedTest
    @CsvSource({
        "dc1, many.service.dc1.dc, NOERROR, 1",
        "dc1, m0.node.dc1.dc, NOERROR, 1",
        "dc1, many.service.dc2.dc, NXDOMAIN, 0",
        "dc1, many.service.dc1.peer, NXDOMAIN, 0",
        "dc1, many.service.dc, NXDOMAIN, 0",
        "dc1, service.dc1.dc, NOERROR, 0",
        "dc1, dc1.dc, NOERROR, 0",
        "dc1, dc, NOERROR, 0",
        "dc, many.service.dc, NOERROR, 1",
        "dc, many.service.dc.dc, NOERROR, 1"
    })
    void resolvesNamesWithDcLabel(String datacenter, String name, String rcode, int answers) throws IOException {
        registerInstances(1);
        Message answer = udp(handler("datacenter = \"%s\"".formatted(datacenter)), query(name + ".consul.", Type.A));
        assertThat(Rcode.string(answer.getRcode())).isEqualTo(rcode);
        assertThat(answer.getSection(Section.ANSWER)).hasSize(answers);
    }

    @Test
    void privateClientWithoutEdnsGetsUpTo512Bytes() throws IOException {
        catalog.node("a", "10.0.0.1", Map.of("text", "x".repeat(400)));
        byte[] query = query("a.node.consul.", Type.TXT).toWire();
        byte[] answer = handler("{}").answer(query, false, client("10.0.0.2"));
        assertThat(answer.length).isBetween(400, 512);
    }

    @Test
    void capsEdnsSizeForPublicClients() throws IOException {
        registerInstances(200);
        // The amplification limit is proportional to the query size. Use a long query name, so
        // that the response is limited by the EDNS cap instead.
        String label = "x".repeat(60);
        catalog.service("m1", "long", "", 1, "passing", label + "." + label + "." + label);
        for (int i = 0; i < 200; i++) {
            catalog.service("m" + i, "wide", "", i, "passing", label + "." + label);
        }
        Message query = query(label + "." + label + ".wide.service.consul.", Type.A, 65_000);
        byte[] answer = handler("{}").answer(query.toWire(), false, PUBLIC_CLIENT);
        assertThat(answer.length).isBetween(1200, 1232);
    }

    @Test
    void dropsAdditionalRecordsOfTruncatedSrvAnswers() throws IOException {
        registerInstances(2000);
        Message answer = tcp("many.service.consul.", Type.SRV);
        var targets = answer.getSection(Section.ANSWER).stream()
                .map(each -> ((SRVRecord) each).getTarget())
                .toList();
        assertThat(targets).hasSizeBetween(900, 1024);
        assertThat(answer.getSection(Section.ADDITIONAL))
                .extracting(Record::getName)
                .containsExactlyInAnyOrderElementsOf(targets);
    }

    @ParameterizedTest
    @ValueSource(strings = {"10.0.0.2", "8.8.8.8"})
    void dropsMetadataBeforeInstances(String address) throws IOException {
        for (int i = 0; i < 60; i++) {
            catalog.node("host-" + (100 + i), "10.1.0." + i, Map.of("rack", "r1", "note", "x".repeat(40)));
            catalog.service("host-" + (100 + i), "web", "", 80, "passing");
            for (int size : List.of(512, 1232, 4096)) {
                byte[] query = query("web.service.consul.", Type.SRV, size).toWire();
                String settings = "dns_config { enable_truncate = true, enable_additional_node_meta_txt = %s }";
                var answer = new Message(handler(settings.formatted(true)).answer(query, false, client(address)));
                var plain = new Message(handler(settings.formatted(false)).answer(query, false, client(address)));
                int instances = answer.getSection(Section.ANSWER).size();
                assertThat(instances).isEqualTo(plain.getSection(Section.ANSWER).size());
                assertThat(answer.getHeader().getFlag(Flags.TC)).isEqualTo(instances <= i);
                assertThat(count(answer, Type.A)).isEqualTo(instances);
                assertThat(count(answer, Type.TXT)).isIn(i == 0 ? 2L : 0L, 2L * (i + 1));
            }
        }
    }

    private static long count(Message answer, int additionalType) {
        return answer.getSection(Section.ADDITIONAL).stream()
                .filter(record -> record.getType() == additionalType)
                .count();
    }

    @ParameterizedTest
    @ValueSource(ints = {400, 470, 600})
    void dropsMetadataBeforeNodeAddress(int bytes) throws IOException {
        catalog.node("a", "10.0.0.1", Map.of("text", "x".repeat(bytes)));
        DnsPeer client = client("10.0.0.2");
        var answer =
                new Message(handler("").answer(query("a.node.consul.", Type.A).toWire(), false, client));
        assertThat(records(answer)).containsExactly("A 10.0.0.1");
        assertThat(answer.getHeader().getFlag(Flags.TC)).isFalse();
        var text =
                new Message(handler("").answer(query("a.node.consul.", Type.TXT).toWire(), false, client));
        assertThat(text.getHeader().getFlag(Flags.TC)).isEqualTo(records(text).isEmpty());
    }

    @Test
    void compressesAdditionalRecordsButNotSrvTargets() throws IOException {
        registerInstances(5);
        byte[] wire = handler("").answer(query("many.service.consul.", Type.SRV).toWire(), true, PUBLIC_CLIENT);
        for (int i = 0; i < 5; i++) {
            assertThat(new String(wire, StandardCharsets.ISO_8859_1))
                    .containsOnlyOnce("\2m" + i + "\4node\3dc1\6consul\0")
                    .containsOnlyOnce("\2m" + i);
        }
    }

    @Test
    void omitsClientSubnetOptionFromResponse() throws Exception {
        registerInstances(1);
        Message query = query("many.service.consul.", Type.A);
        query.addRecord(
                new OPTRecord(1000, 0, 0, 0, new ClientSubnetOption(24, InetAddress.ofLiteral("10.2.3.0"))),
                Section.ADDITIONAL);
        OPTRecord opt = udp(handler("{}"), query).getOPT();
        assertThat(opt.getPayloadSize()).isEqualTo(1000);
        assertThat(opt.getOptions()).isEmpty();
    }

    @Test
    void onlyPassingExcludesWarningInstances() throws IOException {
        catalog.node("a", "10.0.0.1", Map.of());
        catalog.service("a", "web", "10.0.0.2", 80, "passing");
        catalog.service("a", "web", "10.0.0.3", 80, "warning");
        catalog.service("a", "web", "10.0.0.4", 80, "critical");
        assertThat(udp("web.service.consul.", Type.A).getSection(Section.ANSWER))
                .hasSize(2);
        Message strict =
                udp(handler("{\"dns_config\": {\"only_passing\": true}}"), query("web.service.consul.", Type.A));
        assertThat(strict.getSection(Section.ANSWER))
                .extracting(Record::rdataToString)
                .containsExactly("10.0.0.2");
    }

    @Test
    void appliesTtlRecordLimitAndSoaSettings() throws IOException {
        registerInstances(5);
        DnsQueryHandler handler = handler("""
                        {"dns_config": {"node_ttl": "7s", "a_record_limit": 2,
                         "service_ttl": {"*": "1s", "ma*": "2s", "man*": "3s"},
                         "soa": {"refresh": 1, "retry": 2, "expire": 3, "min_ttl": 4}}}
                        """);
        Message answer = udp(handler, query("many.service.consul.", Type.A));
        assertThat(answer.getSection(Section.ANSWER)).hasSize(2).allMatch(record -> record.getTTL() == 3);
        assertThat(udp(handler, query("m1.node.consul.", Type.A)).getSection(Section.ANSWER))
                .allMatch(record -> record.getTTL() == 7);
        assertThat(udp(handler, query("none.consul.", Type.A))
                        .getSection(Section.AUTHORITY)
                        .getFirst()
                        .rdataToString())
                .matches("ns\\.consul\\. hostmaster\\.consul\\. \\d+ 1 2 3 4");
    }

    @ParameterizedTest
    @CsvSource({"2, false", "3, false", "4, true"})
    void recordLimitSetsNoTcFlag(int limit, boolean exceedsUdpLimit) throws IOException {
        registerInstances(5);
        DnsQueryHandler handler =
                handler("{\"dns_config\": {\"enable_truncate\": true, \"a_record_limit\": %d}}".formatted(limit));
        Message query = query("many.service.consul.", Type.A);

        assertThat(udp(handler, query).getHeader().getFlag(Flags.TC)).isEqualTo(exceedsUdpLimit);
        var overTcp = new Message(handler.answer(query.toWire(), true, PUBLIC_CLIENT));
        assertThat(overTcp.getHeader().getFlag(Flags.TC)).isFalse();
        assertThat(overTcp.getSection(Section.ANSWER)).hasSize(limit);
    }

    @Test
    void setsTcFlagWithEnableTruncate() throws IOException {
        registerInstances(5);
        Message answer =
                udp(handler("{\"dns_config\": {\"enable_truncate\": true}}"), query("many.service.consul.", Type.A));
        assertThat(answer.getHeader().getFlag(Flags.TC)).isTrue();
    }

    @Test
    void disablingCompressionKeepsSameAnswers() throws IOException {
        registerInstances(3);
        Message query = query("many.service.consul.", Type.A);
        byte[] plain = handler("{\"dns_config\": {\"disable_compression\": true}}")
                .answer(query.toWire(), true, PUBLIC_CLIENT);
        byte[] compressed = handler("{}").answer(query.toWire(), true, PUBLIC_CLIENT);
        assertThat(plain.length).isGreaterThan(compressed.length);
        assertThat(new Message(plain).getSection(Section.ANSWER))
                .containsExactlyInAnyOrderElementsOf(new Message(compressed).getSection(Section.ANSWER));
    }

    @Test
    void usesAltDomainInSrvTargets() throws IOException {
        registerInstances(1);
        Message answer =
                udp(handler("{\"alt_domain\": \"corp.example.\"}"), query("many.service.corp.example.", Type.SRV));
        assertThat(((SRVRecord) answer.getSection(Section.ANSWER).getFirst()).getTarget())
                .hasToString("m0.node.dc1.corp.example.");
    }

    @ParameterizedTest
    @CsvSource({"example, corp.example", "corp.example, example"})
    void servesDomainsThatAreNested(String domain, String altDomain) throws IOException {
        registerInstances(1);
        DnsQueryHandler handler = handler("{\"domain\": \"%s\", \"alt_domain\": \"%s\"}".formatted(domain, altDomain));
        for (String each : List.of(domain, altDomain)) {
            assertThat(records(udp(handler, query("many.service." + each + ".", Type.A))))
                    .containsExactly("A 10.1.0.0");
        }
    }

    @Test
    void followsCnamesUpToDepthLimit() throws IOException {
        catalog.node("n0", "10.0.0.9", Map.of());
        for (int i = 1; i <= 5; i++) {
            catalog.node("n" + i, "n" + (i - 1) + ".node.consul", Map.of());
        }
        assertThat(records(udp("n3.node.consul.", Type.A))).hasSize(4).endsWith("A 10.0.0.9");
        assertThat(records(udp("n5.node.consul.", Type.A))).hasSize(4).endsWith("CNAME n1.node.consul.");
    }

    @Test
    void endsCnameLoopWithoutRepeatingRecords() throws IOException {
        catalog.node("self", "self.node.consul", Map.of())
                .node("a", "B.node.consul", Map.of())
                .node("b", "A.node.consul", Map.of())
                .service("a", "web", "", 80, "passing");
        assertThat(records(udp("self.node.consul.", Type.A))).hasSize(1);
        assertThat(records(udp("a.node.consul.", Type.A))).hasSize(2);
        assertThat(records(udp("web.service.consul.", Type.A))).hasSize(3);
        assertThat(tcp("web.service.consul.", Type.SRV).getSection(Section.ADDITIONAL))
                .hasSize(2);
    }

    @ParameterizedTest
    @CsvSource({
        "10.0.0.1, vault.service.consul, vault.service, A, A 10.0.0.1",
        "10.0.0.1, Vault.service.consul., vAULT.service, A, A 10.0.0.1",
        "10.0.0.1, vault.service.consul, vault.service, AAAA, ''",
        "10.0.0.1, vault.service.consul, vault.service, SRV, SRV 1 5 80 a.node.dc1.consul.",
        "10.0.0.1, vault.service.consul, active.vault.service, A, CNAME vault.service.consul.; A 10.0.0.1",
        "10.0.0.1, active.vault.service.consul, vault.service, A, CNAME active.vault.service.consul.; A 10.0.0.1",
        "10.0.0.1, q.query.consul, q.query, A, A 10.0.0.1",
        "host.example, vault.service.consul, vault.service, A, CNAME host.example.",
        "host.example, vault.service.consul, vault.service, SRV, SRV 1 5 80 host.example."
    })
    void usesNodeAddressIfServiceAddressIsQueriedName(
            String nodeAddress, String address, String name, String type, String expected) throws IOException {
        catalog.node("a", nodeAddress, Map.of())
                .service("a", "vault", address, 80, "passing", "active")
                .query("q", "vault", "");
        assertThat(String.join("; ", records(udp(name + ".consul.", Type.value(type)))))
                .isEqualToIgnoringCase(expected);
    }

    /** A resolver that has cached a CNAME uses it for every type, and would no longer ask for the IP address. */
    @ParameterizedTest
    @ValueSource(ints = {Type.AAAA, Type.CNAME, Type.HTTPS})
    void returnsNoCnameIfInstanceHasIpAddressOfOtherType(int type) throws IOException {
        catalog.node("a", "10.0.0.1", Map.of())
                .service("a", "web", "", 80, "passing")
                .service("a", "web", "web.example", 81, "passing", "cloud");
        Message answer = udp("web.service.consul.", type);
        assertThat(answer.getRcode()).isEqualTo(Rcode.NOERROR);
        assertThat(records(answer)).isEmpty();
        assertThat(records(udp("cloud.web.service.consul.", type))).containsExactly("CNAME web.example.");
    }

    @ParameterizedTest
    @CsvSource({
        "Consul, NOERROR, 1",
        "dc1.consul, NOERROR, 0",
        "service.consul, NOERROR, 0",
        "consul.service.consul, NOERROR, 0",
        "none.service.consul, NXDOMAIN, 0"
    })
    void returnsNsRecordsOnlyAtApex(String name, String rcode, int answers) throws IOException {
        catalog.node("a", "10.0.0.1", Map.of()).service("a", "consul", "", 8300, "passing");
        Message answer = udp(name + ".", Type.NS);
        assertThat(Rcode.string(answer.getRcode())).isEqualTo(rcode);
        assertThat(records(answer)).hasSize(answers);
        assertThat(records(udp(name + ".", Type.SOA))).hasSize(1);
    }

    /** RFC 2181, section 10.1, forbids any other record for a name that has a CNAME. */
    @ParameterizedTest
    @CsvSource({"1, 0", "3, 0", "1, 1", "3, 2"})
    void answersWithIpAddressesOrOneCname(int hostNames, int addresses) throws IOException {
        for (int i = 0; i < hostNames; i++) {
            catalog.node("h" + i, "10.0.0." + i, Map.of())
                    .service("h" + i, "web", "h" + i + ".node.consul", 80, "passing");
        }
        for (int i = 0; i < addresses; i++) {
            catalog.service("h0", "web", "10.0.1." + i, 81 + i, "passing");
        }
        catalog.query("q", "web", "");
        DnsQueryHandler handler = handler("");
        var seen = new TreeSet<String>();
        for (int i = 0; i < 100; i++) {
            for (String name : List.of("web.service.consul.", "q.query.consul.")) {
                List<String> found = records(udp(handler, query(name, Type.A)));
                if (addresses > 0) {
                    assertThat(found).hasSize(addresses).allMatch(each -> each.startsWith("A "));
                } else {
                    assertThat(String.join(", ", found)).matches("CNAME h(.)\\.node\\.consul\\., A 10\\.0\\.0\\.\\1");
                }
                seen.add(found.getFirst());
            }
        }
        assertThat(seen).hasSize(addresses > 0 ? addresses : hostNames);
        assertThat(records(tcp("web.service.consul.", Type.SRV))).hasSize(hostNames + addresses);
    }

    @Test
    void answersAlthoughHostNameIsInUnreachableDatacenter() throws IOException {
        catalog.node("a", "10.0.0.1", Map.of())
                .service("a", "web", "", 80, "passing")
                .service("a", "web", "b.node.dc2.consul", 81, "passing")
                .simulateIncompleteDiscovery();
        assertThat(records(tcp("web.service.consul.", Type.SRV)))
                .containsExactlyInAnyOrder("SRV 1 5 80 a.node.dc1.consul.", "SRV 1 5 81 b.node.dc2.consul.");
    }

    @Test
    void encodesLongMetadataWithSpecialCharactersAsTxt() throws IOException {
        String value = "\"q\\ü".repeat(60);
        catalog.node("odd", "10.0.0.1", Map.of("a", value, "rfc1035-b", "bare"));
        List<Record> texts = udp("odd.node.consul.", Type.TXT).getSection(Section.ANSWER);
        assertThat(texts).isEmpty();
        texts = tcp("odd.node.consul.", Type.TXT).getSection(Section.ANSWER);
        assertThat(texts).hasSize(2);
        var bytes = new ByteArrayOutputStream();
        ((TXTRecord) texts.getFirst()).getStringsAsByteArrays().forEach(chunk -> bytes.writeBytes(chunk));
        assertThat(bytes.toString(StandardCharsets.UTF_8)).isEqualTo("a=" + value);
    }

    /**
     * A name that has subdomains must not produce NXDOMAIN. Resolvers that use QNAME minimization treat NXDOMAIN as
     * proof that no subdomains exist.
     */
    @ParameterizedTest
    @ValueSource(
            strings = {
                "consul.",
                "dc1.consul.",
                "service.consul.",
                "service.dc1.consul.",
                "node.consul.",
                "query.consul.",
                "addr.consul.",
                "_tcp.service.consul.",
                "_v1.consul.",
                "_web._v1.consul.",
                "b.web.service.consul.",
                "Com.node.consul.",
                "example.com.node.dc1.consul.",
                "dots.query.consul.",
                "_tcp.query.consul.",
                "10.in-addr.arpa.",
                "0.0.10.in-addr.arpa.",
                "d.f.ip6.arpa.",
            })
    void returnsNoDataForEmptyNonTerminal(String name) throws IOException {
        catalog.node("a.example.com", "10.0.0.1", Map.of())
                .node("six", "fd00::6", Map.of())
                .service("six", "web", "", 80, "passing", "a.b")
                .query("q.dots", "web", "");
        for (int type : new int[] {Type.A, Type.DS, Type.HTTPS}) {
            Message answer = udp(name, type);
            assertThat(Rcode.string(answer.getRcode())).isEqualTo("NOERROR");
            assertThat(answer.getSection(Section.ANSWER)).isEmpty();
            assertThat(answer.getSection(Section.AUTHORITY)).hasSize(1);
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"web.service.consul.", "a.node.consul.", "0a000001.addr.consul.", "q.query.consul."})
    void returnsNoDataForOtherRecordTypes(String name) throws IOException {
        catalog.node("a", "10.0.0.1", Map.of())
                .service("a", "web", "", 80, "passing")
                .query("q", "web", "");
        for (int type : new int[] {Type.DS, Type.DNSKEY, Type.HTTPS, Type.CAA, Type.MX, Type.AAAA}) {
            Message answer = udp(name, type);
            assertThat(answer.getRcode()).isEqualTo(Rcode.NOERROR);
            assertThat(answer.getSection(Section.ANSWER)).as(Type.string(type)).isEmpty();
        }
    }

    /** A resolver needs the SOA record to cache an empty answer (RFC 2308, section 5). */
    @Test
    void addsSoaOnlyIfNoInstanceHasRecordOfRequestedType() throws IOException {
        catalog.node("a", "10.0.0.1", Map.of()).service("a", "web", "", 80, "passing");
        assertThat(udp("web.service.consul.", Type.A).getSection(Section.AUTHORITY))
                .isEmpty();
        assertThat(udp("web.service.consul.", Type.AAAA).getSection(Section.AUTHORITY))
                .hasSize(1);
    }

    @Test
    void resolvesServicePtrWithOneCatalogRead() throws IOException {
        catalog.node("a", "10.0.0.1", Map.of());
        for (int n = 0; n < 20; n++) {
            catalog.service("a", "s" + n, "10.0.1." + n, 80, "passing");
        }
        assertThat(udp("7.1.0.10.in-addr.arpa.", Type.PTR)
                        .getSection(Section.ANSWER)
                        .getFirst())
                .hasToString("7.1.0.10.in-addr.arpa.\t0\tIN\tPTR\ts7.service.dc1.consul.");
        assertThat(catalog.reads()).isEqualTo(1);
    }

    @Test
    void usesAddrTargetWhenNodeNameIsInvalidLabel() throws IOException {
        String name = "n".repeat(70);
        catalog.node(name, "10.0.0.1", Map.of()).service(name, "web", "", 80, "passing");
        Message answer = udp("web.service.consul.", Type.SRV);
        assertThat(((SRVRecord) answer.getSection(Section.ANSWER).getFirst()).getTarget())
                .hasToString("0a000001.addr.dc1.consul.");
    }

    @Test
    void returnsServfailWhenServersAreUnavailable() throws IOException {
        catalog.down();
        DnsQueryHandler handler = handler("{}");
        List<String> lines = new CopyOnWriteArrayList<>();
        try (var _ = AgentLog.tap("warn", false, lines::add)) {
            for (int i = 0; i < 2; i++) {
                Message answer = udp(handler, query("logged.service.consul.", Type.A));
                assertThat(answer.getRcode()).isEqualTo(Rcode.SERVFAIL);
            }
        }
        assertThat(String.join("", lines)).containsOnlyOnce("name=logged.service.consul.");
    }

    @Test
    void servesCachedAnswersWhileRemoteDatacenterIsUnreachable() throws IOException {
        catalog.node("a", "10.0.0.1", Map.of()).service("a", "web", "", 80, "passing");
        DnsQueryHandler handler = handler("");
        Message web = query("web.service.far.consul.", Type.A);
        List<Record> found = udp(handler, web).getSection(Section.ANSWER);
        assertThat(found).hasSize(1);
        List<String> missing = List.of("api.service.far.consul.", "b.node.far.consul.");
        for (String name : missing) {
            assertThat(udp(handler, query(name, Type.A)).getRcode()).isEqualTo(Rcode.NXDOMAIN);
        }
        catalog.down();
        assertThat(udp(handler, web).getSection(Section.ANSWER)).isEqualTo(found);
        for (String name : missing) {
            assertThat(udp(handler, query(name, Type.A)).getRcode()).isEqualTo(Rcode.SERVFAIL);
        }
    }

    /** Returns a handler whose servers are federated with the datacenter {@code far}. */
    private DnsQueryHandler federatedHandler(StubCatalog far) {
        var servers = new ServerClient() {
            @Override
            public ApiResponse call(ServerRequest request) {
                return (request.datacenter().equals("far") ? far : catalog).call(request);
            }

            @Override
            public List<String> datacenters() {
                return List.of("far");
            }
        };
        return new DnsQueryHandler(
                config(""),
                new DatacenterFailoverClient(servers),
                () -> "",
                metrics,
                new AgentCache(Clock.SYSTEM),
                true);
    }

    @ParameterizedTest
    @CsvSource({
        "db, NOERROR, A 10.1.0.1",
        "replica.db, NOERROR, A 10.1.0.1",
        "primary.db, NOERROR, A 10.2.0.1",
        "_db._primary, NOERROR, A 10.2.0.1",
        "b.db, NOERROR, ''",
        "unknown.db, NXDOMAIN, ''"
    })
    void failsOverToNearestDatacenterWithTag(String name, String rcode, String expected) throws IOException {
        catalog.node("a", "10.1.0.1", Map.of()).service("a", "db", "", 1, "passing", "replica", "a.b");
        var far = new StubCatalog()
                .node("b", "10.2.0.1", Map.of())
                .service("b", "db", "", 1, "passing", "primary")
                .service("b", "db", "10.2.0.2", 2, "passing", "replica");

        Message answer = udp(federatedHandler(far), query(name + ".service.any.consul.", Type.A));

        assertThat(Rcode.string(answer.getRcode())).isEqualTo(rcode);
        assertThat(String.join(", ", records(answer))).isEqualTo(expected);
    }

    @ParameterizedTest
    @CsvSource({
        "web.service, a.node.dc1",
        "q.query, a.node.dc1",
        "failover.query, a.node.far",
        "web.service.far, c.node.far",
        "api.service.any, d.node.far"
    })
    void srvTargetNamesDatacenterThatHasInstance(String name, String target) throws IOException {
        // Nodes a and c were registered before their datacenters were renamed.
        catalog.datacenter("old").node("a", "10.1.0.1", Map.of());
        catalog.service("a", "web", "", 80, "passing");
        catalog.datacenter("dc1").query("q", "web", "");
        catalog.datacenter("far").query("failover", "web", "");
        var far = new StubCatalog().datacenter("old").node("c", "10.2.0.1", Map.of());
        far.service("c", "web", "", 80, "passing");
        far.datacenter("far").node("d", "10.2.0.2", Map.of()).service("d", "api", "", 80, "passing");

        assertThat(records(udp(federatedHandler(far), query(name + ".consul.", Type.SRV))))
                .containsExactly("SRV 1 5 80 " + target + ".consul.");
    }

    @Test
    void returnsServfailWhileDatacenterDiscoveryIsIncomplete() throws IOException {
        assertThat(udp("web.service.dc2.consul.", Type.A).getRcode()).isEqualTo(Rcode.NXDOMAIN);
        catalog.simulateIncompleteDiscovery();
        assertThat(udp("web.service.dc2.consul.", Type.A).getRcode()).isEqualTo(Rcode.SERVFAIL);
        assertThat(udp("dc2.consul.", Type.A).getRcode()).isEqualTo(Rcode.NXDOMAIN);
    }

    @ParameterizedTest
    @ValueSource(strings = {"web.service.far", "web.service.far.dc", "_web._tcp.far"})
    void resolvesNameInDatacenterThatIsNotListed(String name) throws IOException {
        catalog.node("a", "10.0.0.1", Map.of()).service("a", "web", "", 80, "passing");
        catalog.forgetDatacenters();
        DnsQueryHandler handler = handler("");
        Message web = query(name + ".consul.", Type.SRV);
        Message other = query(name.replace("far", "dc2") + ".consul.", Type.SRV);
        assertThat(records(udp(handler, web))).hasSize(1);
        assertThat(udp(handler, other).getRcode()).isEqualTo(Rcode.NXDOMAIN);

        // The local servers restart while the datacenter is unreachable.
        catalog.down();
        catalog.simulateIncompleteDiscovery();

        assertThat(records(udp(handler, web))).hasSize(1);
        assertThat(udp(handler, other).getRcode()).isEqualTo(Rcode.SERVFAIL);
    }

    @Test
    void returnsNotimpForOtherOpcodesAndZoneTransfers() throws IOException {
        Message query = query("web.service.consul.", Type.A);
        query.getHeader().setOpcode(5);
        assertThat(udp(handler("{}"), query).getRcode()).isEqualTo(Rcode.NOTIMP);
        assertThat(udp("consul.", Type.AXFR).getRcode()).isEqualTo(Rcode.NOTIMP);
    }

    @Test
    void ignoresResponseMessages() throws IOException {
        Message answer = query("web.service.consul.", Type.A);
        answer.getHeader().setFlag(Flags.QR);
        assertThat(handler("{}").answer(answer.toWire(), false, PUBLIC_CLIENT)).isNull();
    }

    @ParameterizedTest
    @ValueSource(longs = {1, 2, 3})
    void toleratesCorruptPackets(long seed) throws IOException {
        registerInstances(3);
        DnsQueryHandler handler = handler("{}");
        var random = new Random(seed);
        byte[] good = query("many.service.consul.", Type.SRV, 4096).toWire();
        for (int i = 0; i < 5000; i++) {
            byte[] packet = random.nextBoolean() ? good.clone() : new byte[random.nextInt(80)];
            for (int j = 0; j < 1 + random.nextInt(4) && packet.length > 0; j++) {
                packet[random.nextInt(packet.length)] = (byte) random.nextInt();
            }
            byte[] answer = handler.answer(packet, false, PUBLIC_CLIENT);
            if (answer != null) {
                assertThat(new Header(answer).getFlag(Flags.QR)).isTrue();
            }
        }
    }
}
