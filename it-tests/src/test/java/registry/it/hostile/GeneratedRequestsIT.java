package registry.it.hostile;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetSocketAddress;
import java.net.StandardSocketOptions;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.Channels;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.IntPredicate;
import java.util.stream.Gatherers;
import java.util.stream.Stream;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.SSLSocketFactory;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import registry.common.tls.TlsFile;
import registry.common.tls.TlsFiles;
import registry.it.fixture.AgentPorts;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Certificates;
import registry.it.fixture.JvmFootprint;
import registry.it.fixture.Ports;
import registry.it.fixture.Soak;
import registry.it.hostile.HostileRequests.Framing;
import registry.it.hostile.HostileRequests.Http1;
import registry.it.hostile.HostileRequests.Http2;
import registry.it.hostile.HostileRequests.Route;

/**
 * Sends combinations of transport, framing, route and client behavior to a server and a client agent with small heaps.
 * While the connections are open, the agent must stay within its budgets. After they have closed, its heap, direct
 * memory and file descriptors must return to their earlier level.
 *
 * <p>{@code -Dgenerated.only=REGEX} selects the cases of the sample whose description matches.
 */
final class GeneratedRequestsIT {
    private static final long SEED = Long.getLong("registry.seed", 1);
    private static final int SAMPLE_CONNECTIONS = 7;
    private static final int SOAK_CONNECTIONS = 32;

    /** The average volume per connection. A larger request is sent on fewer connections. */
    private static final int MAX_BYTES_PER_CONNECTION = 1 << 20;

    private static final int HEAP_MIB = 128;

    /** The budgets for connections, blocking queries and writes are a third of the heap. */
    private static final Usage MAX_HELD =
            new Usage(new JvmFootprint((HEAP_MIB << 10) / 3, 3 << 10), 2 * SOAK_CONNECTIONS);

    private static final Usage MAX_LEFT = new Usage(new JvmFootprint(6 << 10, 3 << 10), 5);

    private static final List<Framing> FRAMINGS = Stream.<Framing>concat(
                    Stream.of(Http1.values()), Stream.of(Http2.values()))
            .toList();

    @TempDir
    static Path directory;

    private static SSLSocketFactory tls;
    private static long sessionsIndex;
    private static final List<Target> targets = new ArrayList<>();

    private record Target(AgentProcess agent, int httpsPort, Path socket) {}

    enum Transport {
        TCP,
        TLS,
        UNIX
    }

    enum Behavior {
        STALLS,
        NEVER_READS,
        KEEPS_SENDING,
        HALF_CLOSES,
        DISCONNECTS,
        RESETS
    }

    record Case(boolean toServer, Transport transport, Framing framing, Route route, Behavior behavior) {
        static Case of(Random random, Framing framing, Route route) {
            return new Case(
                    random.nextBoolean(),
                    framing instanceof Http2 ? Transport.TLS : pick(random, Transport.values()),
                    framing,
                    route,
                    pick(random, Behavior.values()));
        }

        @Override
        public String toString() {
            return "%s %s %s %s %s to the %s"
                    .formatted(
                            framing instanceof Http2 ? "HTTP/2" : "HTTP/1.1",
                            transport,
                            framing,
                            route,
                            behavior,
                            toServer ? "server" : "client");
        }
    }

    private static <T> T pick(Random random, T[] values) {
        return values[random.nextInt(values.length)];
    }

    private static Framing pickFraming(Random random) {
        return FRAMINGS.get(random.nextInt(FRAMINGS.size()));
    }

    @BeforeAll
    static void start() throws Exception {
        System.out.println("seed " + SEED);
        Certificates certificates = Certificates.in(directory);
        tls = new TlsFiles(new TlsFile("ca", certificates.ca()), null, null)
                .load(TlsFiles.Trust.CA)
                .context()
                .getSocketFactory();
        AgentPorts ports = AgentPorts.free();
        start(AgentProcess.agent().denyByDefault("initial_management", HostileRequests.TOKEN), ports, certificates);
        start(
                AgentProcess.agent()
                        .denyByDefault("agent", HostileRequests.TOKEN)
                        .with("node_name", "c1")
                        .with("server", false)
                        .without("bootstrap_expect")
                        .with("retry_join", List.of("127.0.0.1:" + ports.gossip())),
                AgentPorts.free(),
                certificates);
        var value = new byte[500_000];
        new Random(SEED).nextBytes(value);
        targets.getFirst().agent().put(HostileRequests.LARGE_VALUE, value);
        sessionsIndex =
                targets.getFirst().agent().get("/v1/session/list").index().orElseThrow();
        // Load the classes of all routes, so that they do not look like a leak.
        for (Target target : targets) {
            for (Route route : Route.values()) {
                Case warmUp = new Case(true, Transport.TLS, Http1.PLAIN, route, Behavior.HALF_CLOSES);
                try (var clients = new Clients(target, warmUp, 1)) {
                    clients.awaitClosed();
                }
            }
        }
    }

    private static void start(AgentProcess.Builder setup, AgentPorts ports, Certificates certificates) {
        Path socket = directory.resolve("s" + targets.size());
        int httpsPort = Ports.free();
        setup.ports(ports)
                .httpsPort(httpsPort)
                .with("addresses", Map.of("http", "127.0.0.1 unix://" + socket))
                .with("cert_file", certificates.agent().toString())
                .with("key_file", certificates.agentKey().toString())
                .environment("REGISTRY_HEAP", HEAP_MIB + "m")
                .environment("REGISTRY_JAVA_OPTS", JvmFootprint.JVM_OPTION);
        targets.add(new Target(setup.start(), httpsPort, socket));
    }

    @AfterAll
    static void stop() {
        targets.forEach(target -> target.agent().close());
        targets.clear();
    }

    /** Returns each framing with a blocking query, and each route with any framing. */
    static Stream<Case> sample() {
        var random = new Random(SEED);
        return Stream.concat(
                        FRAMINGS.stream().map(framing -> Case.of(random, framing, Route.BLOCKING)),
                        Stream.of(Route.values()).map(route -> Case.of(random, pickFraming(random), route)))
                .filter(next -> next.toString().matches(System.getProperty("generated.only", ".*")));
    }

    static Stream<Case> everyFourthOfSample() {
        return sample().gather(Gatherers.windowFixed(4)).map(List::getFirst);
    }

    @ParameterizedTest(name = "{0}")
    @MethodSource("everyFourthOfSample")
    void releasesResourcesOfSomeRequests(Case sampled) throws Exception {
        verify(sampled, SAMPLE_CONNECTIONS);
    }

    @Tag("soak")
    @ParameterizedTest(name = "{0}")
    @MethodSource("sample")
    void releasesResourcesOfSampledRequests(Case sampled) throws Exception {
        verify(sampled, SAMPLE_CONNECTIONS);
    }

    @Test
    @Tag("soak")
    void releasesResourcesOfRandomRequests() throws Exception {
        var random = new Random(SEED);
        IntPredicate continues = Soak.rounds();
        for (int round = 0; continues.test(round); round++) {
            verify(Case.of(random, pickFraming(random), pick(random, Route.values())), SOAK_CONNECTIONS);
        }
    }

    private static void verify(Case tested, int connections) throws Exception {
        Target target = tested.toServer() ? targets.getFirst() : targets.getLast();
        AgentProcess agent = target.agent();
        Usage before = Usage.of(agent);
        try (var clients = new Clients(target, tested, connections)) {
            clients.awaitSent();
            assertAlive(agent);
            Usage held = Usage.of(agent);
            String description = tested + ": " + before + " -> " + held;
            System.out.println(description);
            assertThat(held.isWithin(before, MAX_HELD)).as(description).isTrue();
        }
        await(tested + " from " + before)
                .failFast(() -> assertAlive(agent))
                .until(() -> Usage.of(agent), now -> now.isWithin(before, MAX_LEFT));
        agent.put("/v1/kv/after", new byte[1]);
        assertThat(agent.log()).doesNotContain("[ERROR]");
    }

    private static void assertAlive(AgentProcess agent) {
        assertThat(agent.isAlive()).as(agent::logTail).isTrue();
    }

    /** An agent's resources. */
    private record Usage(JvmFootprint memory, long descriptors) {
        static Usage of(AgentProcess agent) throws IOException {
            JvmFootprint memory = JvmFootprint.of(agent);
            try (Stream<Path> open = Files.list(Path.of("/proc/" + agent.pid() + "/fd"))) {
                return new Usage(memory, open.count());
            }
        }

        boolean isWithin(Usage before, Usage growth) {
            return descriptors <= before.descriptors + growth.descriptors
                    && memory.isWithin(before.memory, growth.memory);
        }
    }

    /** Connections that all send the same request and behave in the same way. */
    private static final class Clients implements AutoCloseable {
        private static final int WRITE_BYTES = 16 << 10;

        private final ExecutorService threads = Executors.newVirtualThreadPerTaskExecutor();
        private final List<SocketChannel> channels = new ArrayList<>();
        private final List<Future<?>> readers = new ArrayList<>();
        private final AtomicLong sentBytes = new AtomicLong();
        private final Case tested;
        private final AgentProcess agent;

        Clients(Target target, Case tested, int maxCount) throws IOException {
            this.tested = tested;
            agent = target.agent();
            byte[] request = HostileRequests.encode(tested.framing(), tested.route(), sessionsIndex);
            int count = Math.clamp((long) maxCount * MAX_BYTES_PER_CONNECTION / request.length, 1, maxCount);
            for (int n = 0; n < count; n++) {
                SocketChannel channel = connect(target);
                channels.add(channel);
                if (tested.transport() == Transport.TLS) {
                    SSLSocket socket = handshake(channel);
                    start(channel, socket.getInputStream(), socket.getOutputStream(), request);
                } else {
                    start(channel, Channels.newInputStream(channel), Channels.newOutputStream(channel), request);
                }
            }
        }

        private SocketChannel connect(Target target) throws IOException {
            if (tested.transport() == Transport.UNIX) {
                return SocketChannel.open(UnixDomainSocketAddress.of(target.socket()));
            }
            int port = tested.transport() == Transport.TLS
                    ? target.httpsPort()
                    : target.agent().httpPort();
            SocketChannel channel = SocketChannel.open().bind(new InetSocketAddress("127.0.1.1", 0));
            // With small buffers, a completed write means that the agent has read most of it.
            channel.setOption(StandardSocketOptions.SO_SNDBUF, 64 << 10);
            channel.setOption(StandardSocketOptions.SO_RCVBUF, 64 << 10);
            channel.connect(new InetSocketAddress("127.0.0.1", port));
            return channel;
        }

        private SSLSocket handshake(SocketChannel channel) throws IOException {
            var socket = (SSLSocket) tls.createSocket(channel.socket(), "localhost", 0, false);
            SSLParameters parameters = socket.getSSLParameters();
            parameters.setApplicationProtocols(new String[] {tested.framing() instanceof Http2 ? "h2" : "http/1.1"});
            // This cipher is the fastest without the JIT compiler's intrinsics.
            parameters.setCipherSuites(new String[] {"TLS_CHACHA20_POLY1305_SHA256"});
            socket.setSSLParameters(parameters);
            socket.startHandshake();
            return socket;
        }

        private void start(SocketChannel channel, InputStream in, OutputStream out, byte[] request) {
            if (tested.behavior() != Behavior.NEVER_READS && tested.behavior() != Behavior.STALLS) {
                readers.add(threads.submit(() -> in.transferTo(OutputStream.nullOutputStream())));
            }
            var _ = threads.submit(() -> {
                send(channel, out, request);
                return true;
            });
        }

        /** Acts out the behavior. Fails if the agent closes the connection, which it may do. */
        private void send(SocketChannel channel, OutputStream out, byte[] request) throws IOException {
            write(out, request, request.length - (tested.behavior() == Behavior.STALLS ? 1 : 0));
            switch (tested.behavior()) {
                case STALLS, NEVER_READS -> {}
                case KEEPS_SENDING -> {
                    byte[] more = tested.framing().more().repeat(4).getBytes(ISO_8859_1);
                    write(out, more, more.length);
                }
                case HALF_CLOSES -> channel.shutdownOutput();
                case DISCONNECTS -> channel.close();
                case RESETS -> {
                    if (tested.framing() instanceof Http2) {
                        out.write(Http2.resets().getBytes(ISO_8859_1));
                    } else {
                        if (tested.transport() != Transport.UNIX) {
                            channel.setOption(StandardSocketOptions.SO_LINGER, 0);
                        }
                        channel.close();
                    }
                }
            }
        }

        private void write(OutputStream out, byte[] bytes, int length) throws IOException {
            for (int from = 0; from < length; from += WRITE_BYTES) {
                out.write(bytes, from, Math.min(WRITE_BYTES, length - from));
                sentBytes.addAndGet(WRITE_BYTES);
            }
        }

        /** Waits until nothing more is sent and the agent is idle. */
        void awaitSent() {
            var previous = new AtomicReference<List<Object>>();
            await().pollInterval(Duration.ofMillis(200)).until(() -> {
                List<Object> progress = List.of(sentBytes.get(), agent.stats().cpu());
                return progress.equals(previous.getAndSet(progress));
            });
        }

        /** Waits until the agent has closed the connections of the clients that read. */
        void awaitClosed() {
            await().until(() -> readers.stream().allMatch(Future::isDone));
        }

        @Override
        public void close() throws IOException {
            for (SocketChannel channel : channels) {
                channel.close();
            }
            threads.close();
        }
    }
}
