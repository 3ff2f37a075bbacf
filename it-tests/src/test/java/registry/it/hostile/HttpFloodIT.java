package registry.it.hostile;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.OutputStream;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.URLEncoder;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import registry.common.client.RegistryClient;
import registry.it.fixture.AgentPorts;
import registry.it.fixture.AgentProcess;

/**
 * Floods a server or a client agent with unauthenticated requests from one address, and verifies that an HTTP client at
 * another address still gets every response within two seconds. The test measures latency, so it needs an idle host.
 *
 * <p>{@code -Dflood.only=REGEX} selects floods by name, and {@code -Dflood.seconds=N} sets the duration of each flood.
 */
@Tag("soak")
final class HttpFloodIT {
    private static final Duration MAX_LATENCY = Duration.ofSeconds(2);
    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final Duration FLOOD_DURATION = Duration.ofSeconds(Long.getLong("flood.seconds", 8));
    private static final long PAUSE_NANOS = TimeUnit.MILLISECONDS.toNanos(100);
    private static final String HEADERS = " HTTP/1.1\r\nHost: localhost\r\n";

    /** A query that waits. Without {@code stale}, a future index would end it after two seconds. */
    private static final String NEVER = "?stale&index=99999999";

    private static AgentProcess server;
    private static AgentProcess client;

    /**
     * A set of connections that flood the agent. Each connection sends {@code prefix} once, and then sends
     * {@code repeated} in a loop for as long as the agent accepts input. A connection is reopened when the agent closes
     * it.
     */
    record Flood(String name, int connections, String prefix, String repeated) {
        Flood(String name, int connections, String request) {
            this(name, connections, "", request);
        }

        @Override
        public String toString() {
            return name;
        }
    }

    private final Set<Socket> sockets = ConcurrentHashMap.newKeySet();
    private volatile boolean stopped;

    static Stream<Arguments> floods() {
        String trees = put("/v1/txn", list("{\"KV\":{\"Verb\":\"get-tree\",\"Key\":\"k\"}}", 128));
        String denied = put("/v1/txn", list("{\"KV\":{\"Verb\":\"set\",\"Key\":\"k\"}}", 100));
        String filter = String.join(" or ", Collections.nCopies(100, "Node matches \"(a|b){300}\""));
        String chunked = "PUT /v1/kv/x" + HEADERS + "Transfer-Encoding: chunked\r\n\r\n";
        String checks = "{\"Name\":\"c\",\"Checks\":" + list("{\"TTL\":\"9s\"}", 100_000) + "}";
        String empty = list("{}", 600_000);
        return Stream.of(
                        new Flood("trees", 16, trees),
                        new Flood("many-trees", 1_000, trees),
                        new Flood("heads", 200, "GET /" + "a".repeat(900_000), ""),
                        new Flood("cookies", 200, request("GET /v1/kv/x", "Cookie: " + "a".repeat(900_000))),
                        new Flood("fields", 1_000, "GET /" + HEADERS + "a:\n".repeat(5_000), ""),
                        new Flood("checks", 4, put("/v1/agent/service/register", checks)),
                        new Flood(
                                "catalog", 4, put("/v1/catalog/register", "{\"Node\":\"c\",\"Checks\":" + empty + "}")),
                        new Flood("session", 4, put("/v1/session/create", "{\"ServiceChecks\":" + empty + "}")),
                        new Flood("summary", 200, get("/v1/health/summary?service=x")),
                        new Flood(
                                "bodies",
                                200,
                                request("PUT /v1/kv/x", "Content-Length: 400000") + "x".repeat(300_000),
                                ""),
                        new Flood("waits", 2_500, get("/v1/catalog/nodes" + NEVER), ""),
                        new Flood(
                                "large-waits",
                                1_500,
                                get("/v1/catalog/service/x" + NEVER + ("&tag=" + "t".repeat(100)).repeat(100)),
                                ""),
                        new Flood("defaults", 1_500, put("/v1/txn", list("{\"Check\":{\"Check\":{}}}", 128))),
                        new Flood("keys", 1_000, get("/v1/kv/k?keys")),
                        new Flood(
                                "filters",
                                500,
                                get("/v1/catalog/nodes?filter=" + URLEncoder.encode(filter, ISO_8859_1))),
                        new Flood(
                                "waiting-filters",
                                500,
                                get("/v1/catalog/nodes" + NEVER + "&filter=" + URLEncoder.encode(filter, ISO_8859_1)),
                                ""),
                        new Flood("denied", 1_000, denied),
                        new Flood("tokens", 1_000, request("GET /v1/agent/self", "X-Consul-Token: unknown")),
                        new Flood("pipelining", 8, get("/v1/none").repeat(1_000)),
                        new Flood("chunks", 500, chunked, "1\r\nx\r\n".repeat(10_000)))
                .filter(flood -> flood.name.matches(System.getProperty("flood.only", ".*")))
                .flatMap(flood -> Stream.of(Arguments.of(flood, "server"), Arguments.of(flood, "client")));
    }

    private static String list(String element, int count) {
        return "[" + String.join(",", Collections.nCopies(count, element)) + "]";
    }

    private static String request(String target, String header) {
        return target + HEADERS + header + "\r\n\r\n";
    }

    private static String get(String path) {
        return request("GET " + path, "Accept: */*");
    }

    private static String put(String path, String body) {
        return request("PUT " + path, "Content-Length: " + body.length()) + body;
    }

    @BeforeAll
    static void start() throws Exception {
        AgentPorts ports = AgentPorts.free();
        server = AgentProcess.agent()
                .ports(ports)
                .environment("REGISTRY_HEAP", "512m")
                .denyByDefault("initial_management", "root")
                .start();
        client = AgentProcess.agent()
                .denyByDefault("agent", "root")
                .environment("REGISTRY_HEAP", "256m")
                .with("node_name", "c1")
                .with("server", false)
                .without("bootstrap_expect")
                .with("retry_join", List.of("127.0.0.1:" + ports.gossip()))
                .start();
        for (int batch = 0; batch < 20; batch++) {
            String set = "{\"KV\":{\"Verb\":\"set\",\"Key\":\"k/" + batch + "/%d\"}}";
            write(
                    server,
                    "/v1/txn",
                    IntStream.range(0, 125).mapToObj(set::formatted).collect(Collectors.joining(",", "[", "]")));
        }
        // Allow anonymous requests to read one key. This makes anonymous prefix queries expensive,
        // because the server has to check the permission for every key under the prefix.
        write(
                server,
                "/v1/acl/policy",
                "{\"Name\":\"one-key\",\"Rules\":\"key \\\"k/0/0\\\" { policy = \\\"read\\\" }\"}");
        write(server, "/v1/acl/token/00000000-0000-0000-0000-000000000002", "{\"Policies\":[{\"Name\":\"one-key\"}]}");
    }

    private static void write(AgentProcess agent, String path, String body) throws Exception {
        assertOk(agent.client().put(path, body.getBytes(ISO_8859_1), TIMEOUT));
    }

    private static void assertOk(RegistryClient.Response response) {
        assertThat(response.status()).as(response::text).isEqualTo(200);
    }

    @AfterAll
    static void close() {
        client.close();
        server.close();
    }

    @ParameterizedTest(name = "{0} to the {1}")
    @MethodSource("floods")
    void otherAddressGetsEveryResponseInTime(Flood flood, String target) throws Exception {
        AgentProcess flooded = target.equals("server") ? server : client;
        var address = new InetSocketAddress("127.0.0.1", flooded.httpPort());
        byte[] prefix = flood.prefix.getBytes(ISO_8859_1);
        byte[] repeated = flood.repeated.getBytes(ISO_8859_1);
        Duration slowest = Duration.ZERO;
        try (ExecutorService threads = Executors.newVirtualThreadPerTaskExecutor()) {
            try {
                for (int i = 0; i < flood.connections; i++) {
                    threads.execute(() -> flood(threads, address, prefix, repeated));
                }
                long end = System.nanoTime() + FLOOD_DURATION.toNanos();
                while (System.nanoTime() - end < 0) {
                    slowest = Collections.max(List.of(slowest, probe(server), probe(client)));
                    LockSupport.parkNanos(PAUSE_NANOS);
                }
            } finally {
                stopped = true;
                threads.shutdownNow();
                for (Socket socket : sockets) {
                    socket.close();
                }
            }
        }
        System.out.printf("flood: %s to the %s: slowest response %d ms%n", flood, target, slowest.toMillis());
        assertThat(slowest).isLessThan(MAX_LATENCY);
    }

    /** Sends legitimate requests from 127.0.0.1, and returns the latency of the slowest. */
    private static Duration probe(AgentProcess agent) throws Exception {
        byte[] value = new byte[100_000];
        RegistryClient api = agent.client();
        return Collections.max(List.of(
                time(() -> api.get("/v1/health/service/consul", TIMEOUT)),
                time(() -> api.put("/v1/kv/probe", value, TIMEOUT)),
                time(() -> api.get("/v1/kv/k/1/?recurse", TIMEOUT)),
                time(() -> api.get("/v1/agent/services", TIMEOUT))));
    }

    private interface Call {
        RegistryClient.Response send() throws Exception;
    }

    private static Duration time(Call call) throws Exception {
        long start = System.nanoTime();
        assertOk(call.send());
        return Duration.ofNanos(System.nanoTime() - start);
    }

    private void flood(ExecutorService threads, InetSocketAddress to, byte[] prefix, byte[] repeated) {
        while (!stopped) {
            var socket = new Socket();
            sockets.add(socket);
            try (socket) {
                // Use a small send buffer and close with a TCP reset, so that no queued requests
                // remain after the flood.
                socket.setSendBufferSize(16 << 10);
                socket.setSoLinger(true, 0);
                socket.bind(new InetSocketAddress("127.0.1.1", 0));
                socket.connect(to);
                var responses =
                        threads.submit(() -> socket.getInputStream().transferTo(OutputStream.nullOutputStream()));
                socket.getOutputStream().write(prefix);
                while (repeated.length > 0) {
                    socket.getOutputStream().write(repeated);
                }
                responses.get();
            } catch (IOException | ExecutionException | RejectedExecutionException | InterruptedException e) {
                // The agent closed the connection, or the flood is over.
            } finally {
                sockets.remove(socket);
            }
            LockSupport.parkNanos(10 * PAUSE_NANOS);
        }
    }
}
