package registry.it.limits;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import registry.common.client.RegistryClient;
import registry.it.fixture.Cluster;
import registry.it.fixture.Launcher;
import registry.it.fixture.Node;
import registry.it.fixture.NodeLogs;
import registry.it.fixture.Ports;
import registry.it.fixture.Soak;

/**
 * Checks for resource leaks. Runs three servers and two client agents with ACLs, HAProxy and {@code registry-haproxy}.
 * Keys, registrations, sessions and check results change continuously, and a {@link JobWorkload} creates and deletes
 * new objects. After a warm-up, the resource usage of each process must not grow beyond a tolerance. No request may
 * fail. The samples are written to {@code target/long-run.csv}.
 */
@Tag("soak")
@ExtendWith(NodeLogs.class)
final class LongRunIT {
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(20);

    /** A shorter run would end during the warm-up, with too few samples to compare. */
    private static final Duration LENGTH = Collections.max(List.of(Soak.LENGTH, Duration.ofMinutes(12)));

    private static final int SAMPLES = 24;
    private static final String TOKEN = "manager";

    @TempDir
    private Path tempDir;

    private final ScheduledExecutorService scheduler = Executors.newScheduledThreadPool(4);
    private final List<HttpServer> backends = new ArrayList<>();
    private final Map<String, Integer> failures = Collections.synchronizedMap(new TreeMap<>());
    private int frontendPort;

    @Test
    void resourceUsageStaysFlatUnderContinuousLoad() throws Exception {
        var usage = new ResourceUsage();
        try (Cluster cluster = startCluster()) {
            fillHistory(cluster.awaitLeader());
            Process registryHaproxy = startHaproxy(cluster);
            try {
                for (Node node : cluster.nodes()) {
                    String name = (node.isServer() ? "server " : "client ") + node.name();
                    usage.watch(name, node.agent().pid(), true, node.agent().dataDir());
                }
                usage.watch("registry-haproxy", registryHaproxy.pid(), true, tempDir.resolve("data"));
                long haproxy =
                        registryHaproxy.children().findFirst().orElseThrow().pid();
                usage.watch("haproxy", haproxy, false, tempDir.resolve("none"));
                startLoad(cluster);
                var jobs = new JobWorkload(cluster);
                scheduleEvery(2_000, "job", n -> {
                    // Samples hold this lock. They pause the leader, so agents may retry a
                    // write, and some retries can only report that the response was lost.
                    synchronized (usage) {
                        jobs.next(n);
                    }
                });
                scheduleEvery(LENGTH.toMillis() / SAMPLES, "sample", _ -> {
                    usage.takeSample();
                    // Rewrite the file, so that an aborted run keeps its measurements.
                    usage.write(Path.of("target/long-run.csv"));
                });
                Awaitility.await()
                        .pollInterval(Duration.ofSeconds(1))
                        .atMost(LENGTH.multipliedBy(2))
                        .failFast(() -> !cluster.unexpectedlyExitedNodes().isEmpty() || !registryHaproxy.isAlive())
                        .until(() -> usage.sampleCount() >= SAMPLES);
                System.out.printf(
                        "long run: leader %s%n%s", cluster.awaitLeader().name(), usage.report());
            } finally {
                // Wait for the requests in flight, which would fail if their target stopped first.
                scheduler.close();
                registryHaproxy.destroy();
                registryHaproxy.onExit().get(20, TimeUnit.SECONDS);
                backends.forEach(backend -> backend.stop(0));
            }
        }
        System.out.println("long run: failed requests: " + failures);
        assertThat(usage.suspectedLeaks()).isEmpty();
        assertThat(failures).isEmpty();
    }

    private static Cluster startCluster() {
        Map<String, String> tokens = Map.of("initial_management", TOKEN);
        return Cluster.of(3)
                .clients(2)
                .onLoopback()
                .with("encrypt", Cluster.GOSSIP_KEY)
                .with("acl", Map.of("enabled", true, "default_policy", "deny", "tokens", tokens))
                // A pause for a sample must not cause an election, which would move the caches.
                .with("performance", Map.of("raft_multiplier", 5))
                // The caches are a share of the heap, and should be full soon.
                .environment("REGISTRY_HEAP", "192m")
                .token(TOKEN)
                .start();
    }

    /** Fills the health history, whose growth would otherwise look like a leak. */
    private static void fillHistory(Node server) throws IOException, InterruptedException {
        server.put("/v1/catalog/register", "{\"Node\": \"past\", \"Address\": \"127.0.0.1\"}");
        String twoEntries = """
                {"Service": {"Verb": "set", "Node": "past", "Service": {"ID": "%1$d", "Service": "past"}}},
                {"Service": {"Verb": "delete", "Node": "past", "Service": {"ID": "%1$d"}}}
                """;
        for (int first = 0; first < 10_000; first += 32) {
            server.put(
                    "/v1/txn",
                    IntStream.range(first, first + 32)
                            .mapToObj(twoEntries::formatted)
                            .collect(Collectors.joining(",", "[", "]")));
        }
    }

    private Process startHaproxy(Cluster cluster) throws IOException, InterruptedException {
        frontendPort = Ports.free();
        for (Node client : cluster.clients()) {
            var backend = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
            backend.createContext("/", exchange -> {
                exchange.sendResponseHeaders(200, -1);
                exchange.close();
            });
            backend.start();
            backends.add(backend);
            String check = "http://127.0.0.1:" + backend.getAddress().getPort() + "/";
            put(client, "/v1/agent/service/register", """
                    {"Name": "web", "Address": "127.0.0.1", "Port": %d,
                     "Check": {"HTTP": "%s", "Interval": "2s", "Status": "passing"}}
                    """.formatted(
                            backend.getAddress().getPort(), check));
        }
        String token = cluster.awaitLeader()
                .putJson("/v1/acl/token", """
                                {"TemplatedPolicies": [
                                  {"TemplateName": "builtin/registry-haproxy", "TemplateVariables": {"Name": "c1"}},
                                  {"TemplateName": "builtin/registry-haproxy", "TemplateVariables": {"Name": "c2"}}]}
                                """)
                .path("SecretID")
                .asString();
        Path configFile = Files.writeString(tempDir.resolve("haproxy.yaml"), """
                        agents: [%s]
                        data_dir: data
                        haproxy: {config: haproxy.cfg, socket: admin.sock}
                        token: %s
                        frontends:
                          apps: {bind: "127.0.0.1:%d"}
                        publish:
                          - {tag: %s, frontend: apps, host: "{name}.example.org"}
                        services:
                          web: {bind: "127.0.0.1:%d"}
                        """.formatted(
                        String.join(
                                ", ",
                                cluster.clients().stream()
                                        .map(node -> node.client().agent().toString())
                                        .toList()),
                        token,
                        Ports.free(),
                        JobWorkload.PUBLISHED_TAG,
                        frontendPort));
        Process registryHaproxy = Launcher.startRegistryHaproxy(configFile, tempDir.resolve("registry-haproxy.log"));
        var client = new RegistryClient(URI.create("http://127.0.0.1:" + frontendPort), null);
        Awaitility.await()
                .ignoreExceptions()
                .until(() -> client.get("/", REQUEST_TIMEOUT).isOk());
        return registryHaproxy;
    }

    /** Starts a load of about 6 requests per second, spread over all agents and HAProxy. */
    private void startLoad(Cluster cluster) {
        List<Node> nodes = cluster.nodes();
        List<Node> clients = cluster.clients();
        requestEvery(1_000, "key", n -> {
            Node node = nodes.get(n % nodes.size());
            String key = "/v1/kv/long/" + n * 7919 % 200;
            return n % 10 == 9
                    ? node.client().send("DELETE", key, new byte[0], REQUEST_TIMEOUT)
                    : put(node, key, "x".repeat(n % 2_000));
        });
        requestEvery(2_000, "registration", n -> {
            Node node = clients.get(n % 2);
            String name = "batch-" + n / 2 % 40;
            return n / 80 % 2 == 0
                    ? put(
                            node,
                            "/v1/agent/service/register",
                            "{\"Name\": \"%s\", \"Port\": %d, \"Check\": {\"TTL\": \"1h\"}}"
                                    .formatted(name, 1024 + n % 9_000))
                    : put(node, "/v1/agent/service/deregister/" + name, "");
        });
        clients.forEach(node -> put(
                node,
                "/v1/agent/service/register",
                "{\"Name\": \"flaps\", \"Port\": 1, \"Check\": {\"CheckID\": \"flaps\", \"TTL\": \"1h\"}}"));
        requestEvery(
                2_000,
                "flap",
                n -> put(clients.get(n % 2), "/v1/agent/check/" + (n / 2 % 2 == 0 ? "fail" : "pass") + "/flaps", ""));
        requestEvery(4_000, "session", n -> {
            Node node = nodes.get(n % nodes.size());
            String id =
                    put(node, "/v1/session/create", "{\"TTL\": \"60s\"}").text().replaceAll("[^0-9a-f-]|ID", "");
            put(node, "/v1/kv/lock/" + n % 5 + "?acquire=" + id, "x");
            return n % 3 == 0
                    ? put(node, "/v1/kv/lock/" + n % 5 + "?release=" + id, "")
                    : put(node, "/v1/session/destroy/" + id, "");
        });
        var web = new RegistryClient(URI.create("http://127.0.0.1:" + frontendPort), null);
        requestEvery(400, "request through HAProxy", n -> web.get("/", REQUEST_TIMEOUT));
    }

    /** A periodic task. Its argument starts at 0 and increases with each call. */
    private interface Task {
        void run(int number) throws IOException, InterruptedException;
    }

    /** A {@link Task} that sends a request. */
    private interface Request {
        RegistryClient.Response send(int number) throws IOException, InterruptedException;
    }

    private void requestEvery(long millis, String description, Request request) {
        scheduleEvery(millis, description, n -> {
            RegistryClient.Response response = request.send(n);
            assertThat(response.status()).as(response::text).isEqualTo(200);
        });
    }

    private void scheduleEvery(long millis, String description, Task task) {
        var number = new AtomicInteger();
        var _ = scheduler.scheduleAtFixedRate(
                () -> {
                    try {
                        task.run(number.getAndIncrement());
                    } catch (IOException | RuntimeException | AssertionError e) {
                        failures.merge(description + ": " + e, 1, Integer::sum);
                    } catch (InterruptedException e) {
                        Thread.currentThread().interrupt();
                    }
                },
                0,
                millis,
                TimeUnit.MILLISECONDS);
    }

    private static RegistryClient.Response put(Node node, String path, String body) {
        try {
            return node.client().put(path, body.getBytes(UTF_8), REQUEST_TIMEOUT);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        } catch (InterruptedException e) {
            throw new IllegalStateException("interrupted", e);
        }
    }
}
