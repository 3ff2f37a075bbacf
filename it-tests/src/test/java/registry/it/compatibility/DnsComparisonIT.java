package registry.it.compatibility;

import static org.assertj.core.api.Assertions.assertThat;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.io.DataInputStream;
import java.io.IOException;
import java.net.DatagramPacket;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.EnumSet;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.xbill.DNS.CNAMERecord;
import org.xbill.DNS.DClass;
import org.xbill.DNS.Flags;
import org.xbill.DNS.Message;
import org.xbill.DNS.Name;
import org.xbill.DNS.OPTRecord;
import org.xbill.DNS.Rcode;
import org.xbill.DNS.Record;
import org.xbill.DNS.SRVRecord;
import org.xbill.DNS.Section;
import org.xbill.DNS.Type;
import registry.common.net.IpAddresses;
import registry.it.fixture.AgentPorts;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Launcher;

/**
 * Loads the same {@link DnsCatalog} into registry and a real Consul, and compares what a client learns from their DNS
 * responses, with and without {@code recursors}:
 *
 * <ul>
 *   <li>Over TCP, the client learns the same {@linkplain Fact facts}, apart from each {@link Difference}.
 *   <li>Over UDP, it learns a part of those facts that has at least as many instances as Consul's.
 * </ul>
 *
 * <p>Both programs choose instances at random, so a question is repeated until the responses agree.
 */
final class DnsComparisonIT {
    private static final int MAX_ATTEMPTS = 500;
    private static final int MAX_REPORTED_PROBLEMS = 10;

    /** Questions that select more instances are asked with every UDP size, and the others with a random one. */
    private static final int MAX_SMALL_SIZE = 5;

    private static final int TCP = -1;
    private static final int NO_EDNS = 0;
    private static final List<Integer> UDP_SIZES = List.of(NO_EDNS, 512, 1232, 4096, 8192);

    /** The intended differences from Consul 1.7.3. */
    private enum Difference {
        /** A resolver that has cached the CNAME would no longer find the IP addresses of the other family. */
        NO_CNAME_BESIDE_IP_ADDRESSES,
        /** Consul asks its recursors only for A records, and leaves the AAAA lookup to the client. */
        AAAA_RECORDS_OF_OUTSIDE_NAMES,
        /** Consul falls back to the node's address only if that is an IP address, and otherwise returns a loop. */
        OWN_NAME_ON_NODE_WITH_HOST_NAME,
        /** The client reaches nothing either way. registry returns NXDOMAIN, and Consul an empty response. */
        NO_INSTANCE_HAS_ADDRESS,
        /** Consul does not count its OPT record, so it can exceed the UDP size and return one more instance. */
        NO_OVERSIZED_RESPONSE;

        boolean explains(Question question, Fact fact, boolean isOurs) {
            List<String> addresses = question.selected().stream()
                    .map(instance -> instance.addressFor(question.name()))
                    .toList();
            return switch (this) {
                case NO_CNAME_BESIDE_IP_ADDRESSES ->
                    !isOurs
                            && question.type() != Type.SRV
                            && addresses.stream().anyMatch(IpAddresses::isIp)
                            && addresses.stream().noneMatch(each -> isIpOfType(each, question.type()));
                case AAAA_RECORDS_OF_OUTSIDE_NAMES ->
                    isOurs && question.type() == Type.AAAA && fact.kind() == Kind.OUTSIDE_ADDRESS;
                case OWN_NAME_ON_NODE_WITH_HOST_NAME ->
                    (isOurs || question.type() == Type.SRV)
                            && question.service().select("").stream()
                                    .anyMatch(each -> each.address()
                                                    .contains(question.service().name() + ".")
                                            && DnsCatalog.isHostName(each.nodeAddress()));
                case NO_INSTANCE_HAS_ADDRESS ->
                    fact.kind() == Kind.STATUS && addresses.stream().allMatch(String::isEmpty);
                case NO_OVERSIZED_RESPONSE -> false;
            };
        }
    }

    private enum Kind {
        STATUS,
        /** The target, port and weight of an SRV record. */
        INSTANCE,
        /** An IP address of the question's name or of an SRV target, after any CNAME records. */
        ADDRESS,
        /** A name outside the domain to which CNAME records lead. The client can resolve it elsewhere. */
        OUTSIDE_NAME,
        /** An IP address of such a name. */
        OUTSIDE_ADDRESS
    }

    private record Fact(Kind kind, Name name, String value) {
        boolean isAddress() {
            return kind == Kind.ADDRESS || kind == Kind.OUTSIDE_ADDRESS;
        }
    }

    private record Question(String name, int type, DnsCatalog.Service service, List<DnsCatalog.Instance> selected) {
        @Override
        public String toString() {
            return name + " " + Type.string(type) + " " + (selected.size() > MAX_SMALL_SIZE ? "" : selected);
        }
    }

    private record Server(AgentProcess process, int dnsPort) implements AutoCloseable {
        /** Sends a question. Unlike dnsjava's resolver, this method accepts Consul's oversized UDP responses. */
        Message ask(Question question, int size) throws IOException {
            Name name = Name.fromString(question.name(), Name.root);
            Message query = Message.newQuery(Record.newRecord(name, question.type(), DClass.IN));
            var address = new InetSocketAddress(InetAddress.getLoopbackAddress(), dnsPort);
            if (size == TCP) {
                return askOverTcp(query, address);
            }
            if (size != NO_EDNS) {
                query.addRecord(new OPTRecord(size, 0, 0), Section.ADDITIONAL);
            }
            try (var socket = new DatagramSocket()) {
                socket.connect(address);
                socket.setSoTimeout((int) WAIT_TIMEOUT.toMillis());
                byte[] wire = query.toWire();
                socket.send(new DatagramPacket(wire, wire.length));
                var packet = new DatagramPacket(new byte[Message.MAXLENGTH], Message.MAXLENGTH);
                socket.receive(packet);
                return new Message(Arrays.copyOf(packet.getData(), packet.getLength()));
            }
        }

        /** Uses a new connection, whereas dnsjava's resolver reuses one that Consul closes after 128 queries. */
        private static Message askOverTcp(Message query, InetSocketAddress address) throws IOException {
            try (var socket = new Socket(address.getAddress(), address.getPort())) {
                socket.setSoTimeout((int) WAIT_TIMEOUT.toMillis());
                byte[] wire = query.toWire();
                var framed = ByteBuffer.allocate(Short.BYTES + wire.length);
                socket.getOutputStream()
                        .write(framed.putShort((short) wire.length).put(wire).array());
                var in = new DataInputStream(socket.getInputStream());
                return new Message(in.readNBytes(in.readUnsignedShort()));
            }
        }

        @Override
        public void close() {
            process.close();
        }
    }

    private final Set<Difference> seenDifferences = EnumSet.noneOf(Difference.class);

    @Test
    void clientsLearnSameAsFromConsul() throws Exception {
        compare(1);
        assertThat(seenDifferences).containsExactly(Difference.values());
    }

    @Tag("soak")
    @Test
    void clientsLearnSameAsFromConsulWithNewSeed() throws Exception {
        compare(Long.getLong("registry.seed", 1));
    }

    private void compare(long seed) throws Exception {
        DnsCatalog catalog = DnsCatalog.generate(seed);
        var random = new Random(seed);
        try (Server ours = start(AgentProcess.agent());
                Server consul = start(consul());
                Server recursor = start(consul().with("domain", DnsCatalog.OUTSIDE_DOMAIN))) {
            catalog.loadInto(ours.process());
            catalog.loadInto(consul.process());
            DnsCatalog.outside().loadInto(recursor.process());
            compareAll(ours, consul, catalog, random, /* marksTruncation= */ false);
            for (Server server : List.of(ours, consul)) {
                server.process().reconfigure("recursors", List.of("127.0.0.1:" + recursor.dnsPort()));
                server.process().reconfigure("dns_config", Map.of("enable_truncate", true));
                server.process().put("/v1/agent/reload", "");
            }
            compareAll(ours, consul, catalog, random, /* marksTruncation= */ true);
        }
    }

    private static AgentProcess.Builder consul() {
        return AgentProcess.agent().command(Launcher.consul());
    }

    private static Server start(AgentProcess.Builder builder) {
        AgentPorts ports = AgentPorts.free();
        return new Server(ComparedAgents.start(builder.ports(ports)), ports.dns());
    }

    private void compareAll(Server ours, Server consul, DnsCatalog catalog, Random random, boolean marksTruncation)
            throws IOException {
        var problems = new ArrayList<String>();
        for (Question question : questions(catalog, random)) {
            var comparison = new Comparison(ours, consul, question, marksTruncation);
            var sizes = new ArrayList<>(List.of(TCP));
            boolean isLarge = question.selected().size() > MAX_SMALL_SIZE;
            sizes.addAll(isLarge ? UDP_SIZES : List.of(UDP_SIZES.get(random.nextInt(UDP_SIZES.size()))));
            for (int size : sizes) {
                String problem = comparison.findProblem(size);
                if (!problem.isEmpty()) {
                    problems.add(
                            "\n" + question + (size == TCP ? " over TCP: " : " in " + size + " bytes: ") + problem);
                    break;
                }
            }
            if (problems.size() == MAX_REPORTED_PROBLEMS) {
                break;
            }
        }
        assertThat(problems).isEmpty();
    }

    /** Returns the questions for each service's name, its prepared query, and one other form of its name. */
    private static List<Question> questions(DnsCatalog catalog, Random random) {
        var questions = new ArrayList<Question>();
        for (DnsCatalog.Service service : catalog.services()) {
            String tag = List.of("", "primary", "blue").get(random.nextInt(3));
            String otherForm = tag.isEmpty()
                    ? "_%s._tcp.service.consul"
                    : random.nextBoolean() ? tag + ".%s.service.consul" : "_%s._" + tag + ".service.dc1.consul";
            for (String form : List.of("%s.service.consul", "%s.query.consul", otherForm)) {
                for (int type : List.of(Type.A, Type.AAAA, Type.SRV)) {
                    var selected = service.select(form.equals(otherForm) ? tag : "");
                    questions.add(new Question(form.formatted(service.name()), type, service, selected));
                }
            }
            // Clients look up SRV targets, and these can be node names.
            DnsCatalog.Instance first = service.instances().getFirst();
            if (!first.nodeAddress().isEmpty()) {
                int type = random.nextBoolean() ? Type.A : Type.AAAA;
                var none = new DnsCatalog.Service("", List.of(), Map.of());
                var node = new DnsCatalog.Instance(first.node(), first.nodeAddress(), "", 0, List.of(), "passing");
                questions.add(new Question(first.node() + ".node.dc1.consul", type, none, List.of(node)));
            }
        }
        return questions;
    }

    /** The responses of both programs to one question. */
    private final class Comparison {
        private final Server ours;
        private final Server consul;
        private final Question question;
        private final boolean marksTruncation;
        private final Set<Fact> allOurs = new HashSet<>();
        private final Set<Fact> allConsuls = new HashSet<>();

        Comparison(Server ours, Server consul, Question question, boolean marksTruncation) {
            this.ours = ours;
            this.consul = consul;
            this.question = question;
            this.marksTruncation = marksTruncation;
        }

        /** Returns the problem that remains after all attempts, or an empty string. Compare TCP first. */
        String findProblem(int size) throws IOException {
            String problem = size == TCP ? compareTcp() : compareUdp(size);
            for (int attempt = 1; attempt < MAX_ATTEMPTS && !problem.isEmpty(); attempt++) {
                problem = compareTcp();
                problem = size == TCP ? problem : compareUdp(size);
            }
            return problem;
        }

        private String compareTcp() throws IOException {
            allOurs.addAll(facts(askOurs(TCP)));
            allConsuls.addAll(facts(consul.ask(question, TCP)));
            List<Fact> extra = unexplained(allOurs, allConsuls, /* isOurs= */ true);
            List<Fact> missing = unexplained(allConsuls, allOurs, /* isOurs= */ false);
            return extra.isEmpty() && missing.isEmpty() ? "" : "only registry: " + extra + ", only Consul: " + missing;
        }

        private List<Fact> unexplained(Set<Fact> facts, Set<Fact> others, boolean isOurs) {
            return facts.stream()
                    .filter(fact -> !others.contains(fact) && !isIntended(fact, isOurs))
                    .limit(5)
                    .toList();
        }

        private boolean isIntended(Fact fact, boolean isOurs) {
            List<Difference> reasons = Stream.of(Difference.values())
                    .filter(difference -> difference.explains(question, fact, isOurs))
                    .toList();
            seenDifferences.addAll(reasons);
            return !reasons.isEmpty();
        }

        private String compareUdp(int size) throws IOException {
            Message response = askOurs(size);
            Set<Fact> facts = facts(response);
            Message consulResponse = consul.ask(question, size);
            Set<Fact> consuls = facts(consulResponse);
            consuls.retainAll(allOurs);
            if (!allOurs.containsAll(facts)) {
                return "facts that TCP does not return: " + facts;
            }
            long shortfall = countInstances(consuls) - countInstances(facts);
            if (shortfall == 1 && size != NO_EDNS && consulResponse.numBytes() > size) {
                seenDifferences.add(Difference.NO_OVERSIZED_RESPONSE);
            } else if (shortfall > 0) {
                return countInstances(facts) + " instances instead of " + countInstances(consuls);
            }
            boolean isTruncated = response.getHeader().getFlag(Flags.TC);
            if (question.type() != Type.SRV) {
                return isTruncated && !marksTruncation ? "the TC flag is set" : "";
            }
            if (isTruncated != (marksTruncation && countInstances(facts) < countInstances(allOurs))) {
                return "the TC flag is " + isTruncated + " with " + countInstances(facts) + " instances";
            }
            Set<Name> unresolved = names(facts.stream().filter(fact -> fact.kind() == Kind.INSTANCE));
            unresolved.retainAll(names(allOurs.stream().filter(Fact::isAddress)));
            unresolved.removeAll(names(facts.stream().filter(Fact::isAddress)));
            return unresolved.isEmpty() ? "" : "targets without an address record: " + unresolved;
        }

        private long countInstances(Set<Fact> facts) {
            return facts.stream()
                    .filter(fact -> question.type() == Type.SRV ? fact.kind() == Kind.INSTANCE : fact.isAddress())
                    .count();
        }

        /** Asks registry, and checks the rules that every single response must follow. */
        private Message askOurs(int size) throws IOException {
            Message response = ours.ask(question, size);
            assertThat(response.numBytes()).isLessThanOrEqualTo(size == TCP ? Message.MAXLENGTH : Math.max(size, 512));
            for (int section : List.of(Section.ANSWER, Section.ADDITIONAL)) {
                List<Record> records = response.getSection(section);
                assertThat(new HashSet<>(records)).as("%s", response).hasSameSizeAs(records);
                for (Record alias : records) {
                    if (alias instanceof CNAMERecord) {
                        assertThat(named(alias.getName(), records))
                                .as("%s", response)
                                .hasSize(1);
                    }
                }
            }
            return response;
        }
    }

    private static Set<Fact> facts(Message response) {
        Record question = response.getQuestion();
        var facts = new HashSet<Fact>();
        facts.add(new Fact(Kind.STATUS, question.getName(), Rcode.string(response.getRcode())));
        List<Record> answers = response.getSection(Section.ANSWER);
        if (question.getType() != Type.SRV) {
            addAddresses(facts, question.getName(), Set.of(question.getType()), answers);
        }
        List<Record> additional = response.getSection(Section.ADDITIONAL);
        for (Record answer : answers) {
            if (answer instanceof SRVRecord srv) {
                facts.add(new Fact(Kind.INSTANCE, srv.getTarget(), srv.rdataToString()));
                addAddresses(facts, srv.getTarget(), Set.of(Type.A, Type.AAAA), additional);
            }
        }
        return facts;
    }

    /** Follows the CNAME records from a name, and adds the addresses at the end of the chain. */
    private static void addAddresses(Set<Fact> facts, Name start, Set<Integer> types, List<Record> records) {
        var visited = new HashSet<Name>();
        Kind kind = Kind.ADDRESS;
        for (Name name = start; visited.add(name); ) {
            if (kind == Kind.ADDRESS && !name.toString().endsWith(".consul.")) {
                facts.add(new Fact(Kind.OUTSIDE_NAME, start, name.toString()));
                kind = Kind.OUTSIDE_ADDRESS;
            }
            for (Record record : named(name, records)) {
                if (record instanceof CNAMERecord alias) {
                    name = alias.getTarget();
                } else if (types.contains(record.getType())) {
                    facts.add(new Fact(kind, start, record.rdataToString()));
                }
            }
        }
    }

    private static List<Record> named(Name name, List<Record> records) {
        return records.stream().filter(record -> record.getName().equals(name)).toList();
    }

    private static Set<Name> names(Stream<Fact> facts) {
        return facts.map(Fact::name).collect(Collectors.toCollection(HashSet::new));
    }

    private static boolean isIpOfType(String address, int type) {
        return IpAddresses.isIp(address) && address.contains(":") == (type == Type.AAAA);
    }
}
