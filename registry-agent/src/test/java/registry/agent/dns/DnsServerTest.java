package registry.agent.dns;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_MILLIS;
import static registry.testsupport.Waits.WAIT_SECONDS;

import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.net.BindException;
import java.net.DatagramPacket;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.NetworkInterface;
import java.net.ServerSocket;
import java.net.Socket;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.Semaphore;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.xbill.DNS.Flags;
import org.xbill.DNS.Message;
import org.xbill.DNS.Rcode;
import org.xbill.DNS.Record;
import org.xbill.DNS.Section;
import org.xbill.DNS.SimpleResolver;
import org.xbill.DNS.Type;
import registry.agent.CapturedLog;
import registry.agent.log.AgentLog;
import registry.common.util.ByteArrays;
import registry.rpc.ApiResponse;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.server.acl.AclEndpoint;
import registry.server.health.UiEndpoint;

/** Tests of the DNS server over real sockets. */
class DnsServerTest {
    private final List<DnsServer> opened = new ArrayList<>();
    private volatile String token = "";
    private boolean isServer = true;

    @AfterEach
    void close() throws Exception {
        for (DnsServer server : opened) {
            server.close();
        }
    }

    /**
     * Returns a port that is free for both UDP and TCP. The port is below the ephemeral range and above the ranges that
     * other test classes use, so that a concurrent test cannot take it.
     */
    static int freePort() throws IOException {
        while (true) {
            int port = ThreadLocalRandom.current().nextInt(32_000, 32_768);
            try (var _ = new ServerSocket(port);
                    var _ = new DatagramSocket(port)) {
                return port;
            } catch (BindException taken) {
                // Try another port.
            }
        }
    }

    private int start(String settings, ServerClient catalog) throws IOException {
        int port = freePort();
        String all = "{\"ports\": {\"dns\": " + port + "}" + settings + "}";
        var server = new DnsServer(
                DnsQueryHandlerTest.config(all, isServer), catalog, () -> token, DnsQueryHandlerTest.metrics());
        opened.add(server);
        server.start();
        return port;
    }

    private static StubCatalog catalog() {
        return new StubCatalog().node("a", "10.0.0.1", Map.of()).service("a", "web", "", 80, "passing");
    }

    private static Message query(int port, boolean tcp, String name, int type) throws Exception {
        var resolver = new SimpleResolver(new InetSocketAddress("127.0.0.1", port));
        resolver.setTCP(tcp);
        resolver.setTimeout(Duration.ofSeconds(8));
        return resolver.sendAsync(DnsQueryHandlerTest.query(name, type))
                .toCompletableFuture()
                .get(WAIT_SECONDS, TimeUnit.SECONDS);
    }

    private static List<String> answers(Message message) {
        return message.getSection(Section.ANSWER).stream()
                .map(Record::rdataToString)
                .toList();
    }

    @Test
    void answersOverUdpAndTcp() throws Exception {
        int port = start("", catalog());
        for (boolean tcp : new boolean[] {false, true}) {
            assertThat(answers(query(port, tcp, "web.service.consul.", Type.A))).containsExactly("10.0.0.1");
            assertThat(answers(query(port, tcp, "1.0.0.10.in-addr.arpa.", Type.PTR)))
                    .containsExactly("a.node.dc1.consul.");
        }
    }

    @Test
    void appliesReloadedSettings() throws Exception {
        int port = start("", catalog());
        opened.getFirst().reload(DnsQueryHandlerTest.config("dns_config { node_ttl = \"30s\" }"));
        for (boolean tcp : new boolean[] {false, true}) {
            assertThat(query(port, tcp, "a.node.consul.", Type.A).getSection(Section.ANSWER))
                    .singleElement()
                    .extracting(Record::getTTL)
                    .isEqualTo(30L);
        }
    }

    @Test
    void backsOffWhileAcceptFailsAndThenRecovers() throws Exception {
        start("", catalog());
        DnsServer server = opened.getFirst();
        var outOfFileDescriptors = new AtomicBoolean(true);
        try (var listener = new ServerSocket(0, 1, InetAddress.getLoopbackAddress()) {
            @Override
            public Socket accept() throws IOException {
                if (outOfFileDescriptors.get()) {
                    throw new IOException("Too many open files");
                }
                return super.accept();
            }
        }) {
            Thread acceptor = Thread.ofPlatform().daemon().start(() -> server.accept(listener));
            await().until(() -> acceptor.getState() == Thread.State.TIMED_WAITING);

            outOfFileDescriptors.set(false);
            LockSupport.unpark(acceptor);

            assertThat(answers(query(listener.getLocalPort(), true, "web.service.consul.", Type.A)))
                    .containsExactly("10.0.0.1");
        }
    }

    @Test
    void respondsFromQueriedAddress() throws Exception {
        int port = start(", \"addresses\": {\"dns\": \"0.0.0.0\"}", catalog());
        byte[] question =
                DnsQueryHandlerTest.query("web.service.consul.", Type.A).toWire();
        List<InetAddress> addresses = NetworkInterface.networkInterfaces()
                .flatMap(NetworkInterface::inetAddresses)
                .toList();
        assertThat(addresses).contains(InetAddress.ofLiteral("127.0.0.1"));
        for (InetAddress address : addresses) {
            try (var client = new DatagramSocket()) {
                // A connected socket receives datagrams only from the address that it is connected to.
                client.connect(new InetSocketAddress(address, port));
                client.setSoTimeout(30_000);
                client.send(new DatagramPacket(question, question.length));
                var answer = new DatagramPacket(new byte[512], 512);
                client.receive(answer);
                assertThat(answers(new Message(answer.getData()))).containsExactly("10.0.0.1");
            }
        }
    }

    @Test
    void bindsOnlyConfiguredDnsAddress() throws Exception {
        int port = start(", \"addresses\": {\"dns\": \"127.0.0.2\"}", catalog());
        try (var elsewhere = new ServerSocket(port, 1, InetAddress.ofLiteral("127.0.0.1"))) {
            assertThat(elsewhere.isBound()).isTrue();
        }
    }

    @Test
    void reportsAddressWhenPortIsInUse() throws Exception {
        int port = start("", catalog());
        var second = new DnsServer(
                DnsQueryHandlerTest.config("{\"ports\": {\"dns\": " + port + "}}"),
                catalog(),
                () -> token,
                DnsQueryHandlerTest.metrics());
        opened.add(second);
        assertThatThrownBy(second::start)
                .isInstanceOf(IOException.class)
                .hasMessageContaining("dns: listen udp 127.0.0.1:" + port);
        var everywhere = new DnsServer(
                DnsQueryHandlerTest.config("{\"client_addr\": \"0.0.0.0\", \"ports\": {\"dns\": " + port + "}}"),
                catalog(),
                () -> token,
                DnsQueryHandlerTest.metrics());
        opened.add(everywhere);
        assertThatThrownBy(everywhere::start)
                .hasMessage(
                        "ports.dns: listen udp 0.0.0.0:%d: Address already in use; stop the process that uses the port, or choose another port"
                                .formatted(port));
    }

    @Test
    void ignoresMalformedDatagrams() throws Exception {
        int port = start("", catalog());
        try (var socket = new DatagramSocket()) {
            for (byte[] garbage : List.of(new byte[0], new byte[] {1, 2, 3}, new byte[600])) {
                socket.send(new DatagramPacket(garbage, garbage.length, new InetSocketAddress("127.0.0.1", port)));
            }
            byte[] good =
                    DnsQueryHandlerTest.query("web.service.consul.", Type.A).toWire();
            socket.send(new DatagramPacket(good, good.length, new InetSocketAddress("127.0.0.1", port)));
            var answer = new DatagramPacket(new byte[512], 512);
            socket.setSoTimeout(WAIT_MILLIS);
            socket.receive(answer);
            assertThat(answer.getData()[0])
                    .as("the first response belongs to the valid query")
                    .isEqualTo(good[0]);
            assertThat(answer.getData()[1]).isEqualTo(good[1]);
        }
    }

    /** An in-memory catalog that delays each read and records the peak number of concurrent readers. */
    private static final class SlowCatalog implements ServerClient {
        private final StubCatalog catalog = catalog();
        private final AtomicInteger readers = new AtomicInteger();
        private final AtomicInteger maxReaders = new AtomicInteger();

        @Override
        public ApiResponse tryQuery(ServerRequest request) {
            return call(request);
        }

        @Override
        public ApiResponse call(ServerRequest request) {
            maxReaders.accumulateAndGet(readers.incrementAndGet(), Math::max);
            LockSupport.parkNanos(5_000_000);
            readers.decrementAndGet();
            return catalog.call(request);
        }
    }

    @Test
    void limitsConcurrentTcpQueriesToHalfOfCpus() throws Exception {
        var busy = new SlowCatalog();
        int port = start("", busy);
        try (var clients = Executors.newVirtualThreadPerTaskExecutor()) {
            var futures = new ArrayList<Future<?>>();
            for (int i = 0; i < 20; i++) {
                futures.add(clients.submit(() -> queryThreeTimes(port)));
            }
            for (Future<?> each : futures) {
                each.get();
            }
        }
        assertThat(busy.maxReaders.get())
                .isBetween(1, Math.max(1, Runtime.getRuntime().availableProcessors() / 2));
    }

    @Test
    void servesMultipleQueriesOnOneConnection() throws Exception {
        queryThreeTimes(start("", catalog()));
    }

    private static @Nullable Void queryThreeTimes(int port) throws IOException {
        try (var socket = new Socket("127.0.0.1", port)) {
            socket.setSoTimeout(WAIT_MILLIS);
            var out = new DataOutputStream(socket.getOutputStream());
            var in = new DataInputStream(socket.getInputStream());
            for (int i = 0; i < 3; i++) {
                byte[] question = DnsQueryHandlerTest.query("web.service.consul.", Type.SRV)
                        .toWire();
                out.writeShort(question.length);
                out.write(question);
                var answer = new byte[in.readUnsignedShort()];
                in.readFully(answer);
                assertThat(new Message(answer).getSection(Section.ANSWER)).hasSize(1);
            }
        }
        return null;
    }

    @Test
    void triesNextRecursorWhenFirstRefuses() throws Exception {
        int other = start(", \"domain\": \"other\"", new StubCatalog().node("b", "10.0.0.2", Map.of()));
        // The first recursor responds with REFUSED, because it has no recursors itself.
        int refusing = start("", catalog());
        int port = start(
                (", \"recursors\": [\"127.0.0.1:%d\", \"127.0.0.1:%d\"],"
                                + " \"dns_config\": {\"recursor_timeout\": \"30s\"}")
                        .formatted(refusing, other),
                catalog().node("ext", "b.node.other", Map.of()));
        for (boolean tcp : new boolean[] {false, true}) {
            Message answer = query(port, tcp, "b.node.other.", Type.A);
            assertThat(answers(answer)).containsExactly("10.0.0.2");
            assertThat(answer.getHeader().getFlag(Flags.RA)).isTrue();
            assertThat(answers(query(port, tcp, "ext.node.consul.", Type.A)))
                    .containsExactly("b.node.other.", "10.0.0.2");
        }
    }

    @Test
    void forwardsReverseLookupWhileCatalogIsUnavailable() throws Exception {
        int other = start(", \"domain\": \"other\"", new StubCatalog().node("b", "10.0.0.2", Map.of()));
        StubCatalog unavailable = catalog();
        unavailable.down();
        int port = start(
                ", \"recursors\": [\"127.0.0.1:%d\"], \"dns_config\": {\"recursor_timeout\": \"30s\"}".formatted(other),
                unavailable);

        assertThat(answers(query(port, false, "2.0.0.10.in-addr.arpa.", Type.PTR)))
                .containsExactly("b.node.dc1.other.");
        assertThat(query(port, false, "1.0.0.10.in-addr.arpa.", Type.PTR).getRcode())
                .isEqualTo(Rcode.SERVFAIL);
    }

    /** Catalog queries that wait for unresponsive servers must not block recursive queries. */
    @Test
    void blockedCatalogQueriesDoNotStarveRecursion() throws Exception {
        int other = start(", \"domain\": \"other\"", new StubCatalog().node("b", "10.0.0.2", Map.of()));
        var waiting = new AtomicInteger();
        var silent = new ServerClient() {
            @Override
            public ApiResponse call(ServerRequest request) throws InterruptedException {
                waiting.incrementAndGet();
                new CountDownLatch(1).await();
                throw new IllegalStateException();
            }
        };
        int port = start(", \"recursors\": [\"127.0.0.1:%d\"]".formatted(other), silent);
        exhaustCatalogQuota(port, waiting);
        // Retry, because the kernel drops the query if the flood still fills the receive buffer.
        await().ignoreExceptions()
                .untilAsserted(() -> assertThat(answers(query(port, false, "b.node.other.", Type.A)))
                        .containsExactly("10.0.0.2"));
    }

    @Test
    void blockedCatalogQueriesDoNotStarveCachedOnes() throws Exception {
        StubCatalog catalog = catalog();
        var isReachable = new AtomicBoolean(true);
        var waiting = new AtomicInteger();
        var servers = new ServerClient() {
            @Override
            public ApiResponse call(ServerRequest request) throws InterruptedException {
                if (!isReachable.get()) {
                    waiting.incrementAndGet();
                    new CountDownLatch(1).await();
                }
                return catalog.call(request);
            }

            // Ignore the timeout, which would free the quota.
            @Override
            public ApiResponse call(ServerRequest request, Duration timeout) throws InterruptedException {
                return call(request);
            }
        };
        isServer = false;
        int port = start(", \"dns_config\": {\"use_cache\": true}", servers);
        assertThat(answers(query(port, false, "a.node.consul.", Type.A))).hasSize(1);

        isReachable.set(false);
        exhaustCatalogQuota(port, waiting);

        await().ignoreExceptions()
                .untilAsserted(() -> assertThat(answers(query(port, false, "a.node.consul.", Type.A)))
                        .containsExactly("10.0.0.1"));
    }

    @Test
    void blockedReverseLookupsStarveNoOtherQueries() throws Exception {
        int other = start(", \"domain\": \"other\"", new StubCatalog().node("b", "10.0.0.2", Map.of()));
        StubCatalog catalog = catalog();
        var waiting = new AtomicInteger();
        var servers = new ServerClient() {
            @Override
            public ApiResponse call(ServerRequest request) throws InterruptedException {
                if (request.route().equals(UiEndpoint.NODES)) {
                    waiting.incrementAndGet();
                    new CountDownLatch(1).await();
                }
                return catalog.call(request);
            }

            // Ignore the timeout, which would free the quota.
            @Override
            public ApiResponse call(ServerRequest request, Duration timeout) throws InterruptedException {
                return call(request);
            }
        };
        int port = start(", \"recursors\": [\"127.0.0.1:%d\"]".formatted(other), servers);

        exhaustQuota(port, waiting, DnsQueryHandlerTest.query("1.2.0.192.in-addr.arpa.", Type.PTR));

        await().ignoreExceptions().untilAsserted(() -> {
            assertThat(answers(query(port, false, "a.node.consul.", Type.A))).containsExactly("10.0.0.1");
            assertThat(answers(query(port, false, "b.node.other.", Type.A))).containsExactly("10.0.0.2");
        });
    }

    private static void exhaustCatalogQuota(int port, AtomicInteger waiting) throws Exception {
        exhaustQuota(port, waiting, DnsQueryHandlerTest.query("web.service.consul.", Type.A));
    }

    private static void exhaustQuota(int port, AtomicInteger waiting, Message query) throws Exception {
        byte[] question = query.toWire();
        var address = new InetSocketAddress("127.0.0.1", port);
        try (var client = new DatagramSocket()) {
            // The quota is exhausted when further queries no longer reach the servers.
            var previous = new AtomicInteger();
            await().during(Duration.ofMillis(500)).until(() -> {
                for (int n = 0; n < 300; n++) {
                    client.send(new DatagramPacket(question, question.length, address));
                }
                return waiting.get() > 0 && waiting.get() == previous.getAndSet(waiting.get());
            });
        }
    }

    /** Servers that never respond, and whose calls have no timeout. */
    private static final class SilentServers implements ServerClient {
        private final Semaphore started = new Semaphore(0);
        private final AtomicInteger waiting = new AtomicInteger();

        @Override
        public ApiResponse call(ServerRequest request, Duration timeout) throws InterruptedException {
            return call(request);
        }

        @Override
        public ApiResponse call(ServerRequest request) throws InterruptedException {
            waiting.incrementAndGet();
            started.release();
            try {
                new CountDownLatch(1).await();
            } finally {
                waiting.decrementAndGet();
            }
            throw new IllegalStateException();
        }

        void awaitCall() throws InterruptedException {
            assertThat(started.tryAcquire(WAIT_SECONDS, TimeUnit.SECONDS)).isTrue();
        }
    }

    @Test
    void evictedConnectionStopsWaitingForServers() throws Exception {
        var silent = new SilentServers();
        int port = start("", silent);
        byte[] question =
                DnsQueryHandlerTest.query("web.service.consul.", Type.A).toWire();

        for (int n = 0; n < 2 * DnsServer.MAX_CONNECTIONS; n++) {
            try (var socket = new Socket("127.0.0.1", port)) {
                socket.getOutputStream().write(ByteArrays.of((short) question.length, question));
                silent.awaitCall();
            }
        }

        await().untilAsserted(() -> assertThat(silent.waiting.get()).isBetween(1, DnsServer.MAX_CONNECTIONS));
    }

    @Test
    void logsDroppedUdpQueries() throws Exception {
        int port = start("", new SilentServers());
        byte[] question =
                DnsQueryHandlerTest.query("web.service.consul.", Type.A).toWire();
        var packet = new DatagramPacket(question, question.length, InetAddress.getLoopbackAddress(), port);

        try (var log = new CapturedLog(DnsServer.class);
                var socket = new DatagramSocket()) {
            await().pollInterval(Duration.ofMillis(10)).until(() -> {
                for (int n = 0; n < 100; n++) {
                    socket.send(packet);
                }
                return log.messages().stream().anyMatch(message -> message.startsWith("dropped DNS query"));
            });
        }
    }

    /** If dnsmasq and the agent forward to each other, one query must not turn into a flood. */
    @Test
    void breaksForwardingLoopAfterOneQuery() {
        // Retry, because on a slow host the recursor timeout can expire before the query has been
        // sent back to the agent, or before the second recursor has responded.
        await().untilAsserted(this::assertForwardingLoopIsBroken);
    }

    private void assertForwardingLoopIsBroken() throws Exception {
        int good = start(", \"domain\": \"other\"", new StubCatalog().node("b", "10.0.0.2", Map.of()));
        try (var proxy = new DatagramSocket(0, InetAddress.getLoopbackAddress());
                var client = new DatagramSocket(0, InetAddress.getLoopbackAddress())) {
            int port = start(
                    (", \"recursors\": [\"127.0.0.1:%d\", \"127.0.0.1:%d\"],"
                                    + " \"dns_config\": {\"recursor_timeout\": \"1s\"}")
                            .formatted(proxy.getLocalPort(), good),
                    catalog());
            var server = new InetSocketAddress("127.0.0.1", port);
            byte[] question = DnsQueryHandlerTest.query("B.node.other.", Type.A).toWire();
            client.send(new DatagramPacket(question, question.length, server));
            proxy.setSoTimeout(30_000);
            client.setSoTimeout(30_000);
            var packet = new DatagramPacket(new byte[512], 512);
            proxy.receive(packet);
            packet.setSocketAddress(server);
            proxy.send(packet);
            client.receive(packet);
            assertThat(answers(new Message(packet.getData()))).containsExactly("10.0.0.2");
            proxy.receive(packet);
            assertThat(new Message(packet.getData()).getHeader().getFlag(Flags.QR))
                    .as("the next packet is the response, not another query")
                    .isTrue();
        }
    }

    @Test
    void returnsServfailWhenNoRecursorResponds() throws Exception {
        int unusedPort = freePort();
        int port = start(
                ", \"recursors\": [\"127.0.0.1:%d\"], \"dns_config\": {\"recursor_timeout\": \"300ms\"}"
                        .formatted(unusedPort),
                catalog());
        List<String> lines = new CopyOnWriteArrayList<>();
        try (var _ = AgentLog.tap("warn", false, lines::add)) {
            for (int i = 0; i < 2; i++) {
                assertThat(query(port, false, "example.com.", Type.A).getRcode())
                        .isEqualTo(Rcode.SERVFAIL);
            }
        }
        assertThat(String.join("", lines)).containsOnlyOnce("recursor: address=/127.0.0.1:" + unusedPort);
        assertThat(answers(query(port, false, "web.service.consul.", Type.A))).hasSize(1);
    }

    /** Each token sees another instance, in responses that have the same index. */
    @ParameterizedTest
    @CsvSource({
        "web.service.consul., false",
        "web.service.consul., true",
        "web.service.far.consul., false",
        "a.node.consul., false",
        "a.node.far.consul., true"
    })
    void answersWithCurrentToken(String name, boolean tcp) throws Exception {
        Map<String, String> addresses = Map.of("", "10.0.0.1", "first", "10.0.0.2", "second", "10.0.0.3");
        var servers = new ServerClient() {
            @Override
            public ApiResponse call(ServerRequest request) throws InterruptedException {
                if (request.minIndex() > 0 || request.route() == AclEndpoint.GRANT) {
                    // Background refreshes never complete.
                    new Semaphore(0).acquire();
                }
                return new StubCatalog()
                        .node("a", addresses.get(request.token()), Map.of())
                        .service("a", "web", "", 80, "passing")
                        .call(request);
            }

            @Override
            public List<String> datacenters() {
                return List.of("far");
            }
        };
        int port = start("", servers);

        for (String next : List.of("", "first", "second", "first", "")) {
            token = next;
            assertThat(query(port, tcp, name, Type.A).getSection(Section.ANSWER))
                    .extracting(answer -> answer.rdataToString())
                    .containsExactly(addresses.get(next));
        }
    }
}
