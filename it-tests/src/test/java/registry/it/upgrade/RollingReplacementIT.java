package registry.it.upgrade;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.DatagramPacket;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.SortedSet;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;
import java.util.function.IntPredicate;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import registry.api.json.Json;
import registry.common.client.RegistryClient;
import registry.it.fixture.Certificates;
import registry.it.fixture.Cluster;
import registry.it.fixture.Launcher;
import registry.it.fixture.Node;
import registry.it.fixture.NodeLogs;
import registry.it.fixture.Ports;
import registry.it.fixture.Soak;
import registry.it.fixture.SteadyLoad;

/**
 * Replaces the parts of a running cluster under steady load. Each step replaces one part, such as a host, a
 * certificate, the gossip key or the data. The cluster has three servers, client agents with one instance of
 * {@code web} each, and HAProxy managed by {@code registry-haproxy}. The order of the steps is random and can be
 * reproduced with the {@code registry.seed} system property.
 *
 * <p>After each step, the catalog, DNS, HAProxy and the health summary must match the expected state. No request
 * through HAProxy may fail, because most instances are available at all times.
 */
@Tag("soak")
@ExtendWith(NodeLogs.class)
final class RollingReplacementIT {
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(10);
    private static final int REQUESTS_PER_SECOND = 20;
    private static final Path PREVIOUS_RELEASE = Launcher.home().resolveSibling("earlier/bin/registry");

    /** A DNS query for the SRV records of web.service.consul. */
    private static final byte[] SRV_QUERY =
            "\0\1\1\0\0\1\0\0\0\0\0\0\3web\7service\6consul\0\0\41\0\1".getBytes(US_ASCII);

    /** The kinds of replacement. */
    private enum Step {
        /** A server is killed without leaving, and a new host with a different address takes its name. */
        SERVER,
        /** A client agent and its service instance are replaced by a new host with the same name. */
        CLIENT,
        CERTIFICATE,
        GOSSIP_KEY,
        /** The cluster state is restored from the snapshot of an earlier step. */
        DATA,
        /**
         * An agent that runs the previous release is killed and restarted with the current version on the same data
         * directory. The step does nothing if no agent runs the previous release.
         */
        VERSION,
        /** A node's wall clock is set two hours ahead. */
        CLOCK
    }

    private final long seed = Long.getLong("registry.seed", 1);
    private final Random random = new Random(seed);
    private final Map<Node, HttpServer> instances = new LinkedHashMap<>();
    private final Map<Node, String> addresses = new LinkedHashMap<>();
    private final List<Node> previousReleaseNodes = new ArrayList<>();
    private final List<Node> replacementOrder = new ArrayList<>();
    private int replacedHosts;
    private String key = newKey();

    /** The snapshot saved in an earlier step. */
    private byte[] snapshot;

    @TempDir
    private Path directory;

    private Certificates certificates;
    private Cluster cluster;
    private Process registryHaproxy;
    private SteadyLoad load;

    @Test
    void failsNoRequestWhenEachPartIsReplaced() throws Exception {
        start(Cluster.of(3).clients(3), 0);
        replace(List.of(Step.SERVER, Step.CLIENT, Step.CERTIFICATE, Step.GOSSIP_KEY, Step.DATA));
    }

    @Test
    void failsNoRequestDuringRepeatedReplacements() throws Exception {
        start(Cluster.of(3).clients(4).clocks(), 2);
        IntPredicate hasNextRound = Soak.rounds();
        for (int round = 0; hasNextRound.test(round); round++) {
            replace(List.of(Step.values()));
        }
    }

    /**
     * Starts the cluster, HAProxy and the load.
     *
     * @param previousReleaseClients the number of client agents that run the previous release. If that release has not
     *     been built, all agents run the current build.
     */
    private void start(Cluster.Builder builder, int previousReleaseClients) throws Exception {
        System.out.println("rolling replacement: seed " + seed);
        certificates = Certificates.in(directory);
        cluster = builder.onLoopback()
                .with("encrypt", key)
                .with("ca_file", certificates.ca().toString())
                .with("cert_file", certificates.agent().toString())
                .with("key_file", certificates.agentKey().toString())
                .with("dns_config", Map.of("udp_answer_limit", 4))
                .with("verify_incoming_rpc", true)
                .with("verify_outgoing", true)
                .with("verify_server_hostname", true)
                .prepare();
        replacementOrder.addAll(cluster.nodes());
        Collections.shuffle(replacementOrder, random);
        cluster.servers().forEach(server -> addresses.put(server, server.address()));
        for (Node client : cluster.clients()) {
            startInstance(client);
            if (Files.exists(PREVIOUS_RELEASE) && previousReleaseNodes.size() < previousReleaseClients) {
                client.agent().command(PREVIOUS_RELEASE);
                previousReleaseNodes.add(client);
            }
        }
        cluster.restart(cluster.nodes());
        int frontendPort = Ports.free();
        startHaproxy(frontendPort);
        try (var client = new RegistryClient(URI.create("http://127.0.0.1:" + frontendPort), null)) {
            await().ignoreExceptions()
                    .until(() -> client.get("/", REQUEST_TIMEOUT).isOk());
        }
        load = new SteadyLoad(frontendPort, REQUESTS_PER_SECOND);
        awaitConsistentState("start");
        saveSnapshot();
    }

    /** Starts a new service instance for a client agent. The instance responds with the node's name. */
    private void startInstance(Node client) throws IOException {
        HttpServer instance = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        byte[] name = client.name().getBytes(UTF_8);
        instance.createContext("/", exchange -> {
            exchange.sendResponseHeaders(200, name.length);
            exchange.getResponseBody().write(name);
            exchange.close();
        });
        instance.start();
        HttpServer before = instances.put(client, instance);
        if (before != null) {
            before.stop(0);
        }
        int port = instance.getAddress().getPort();
        client.agent()
                .reconfigure(
                        "service",
                        Map.of(
                                "name",
                                "web",
                                "address",
                                "127.0.0.1",
                                "port",
                                port,
                                "check",
                                Map.of("http", "http://127.0.0.1:" + port + "/", "interval", "1s")));
    }

    private void startHaproxy(int frontendPort) throws IOException {
        List<String> agents = cluster.clients().stream()
                .map(node -> node.client().agent().toString())
                .toList();
        Path configFile = Files.writeString(directory.resolve("haproxy.yaml"), """
                        agents: %s
                        data_dir: data
                        haproxy: {config: haproxy.cfg, socket: admin.sock}
                        services:
                          web: {bind: "127.0.0.1:%d", check: {path: /}}
                        """.formatted(agents, frontendPort));
        registryHaproxy = Launcher.startRegistryHaproxy(configFile, directory.resolve("companion.log"));
    }

    private void replace(List<Step> steps) throws Exception {
        var order = new ArrayList<>(steps);
        Collections.shuffle(order, random);
        for (Step step : order) {
            long startNanos = System.nanoTime();
            replace(step);
            awaitConsistentState(step.toString());
            System.out.printf("rolling replacement: %s %.1f s%n", step, (System.nanoTime() - startNanos) / 1e9);
            if (random.nextInt(3) == 0) {
                saveSnapshot();
            }
        }
    }

    private void replace(Step step) throws Exception {
        switch (step) {
            case SERVER -> replaceHost(cluster.servers());
            case CLIENT -> replaceHost(cluster.clients());
            case CERTIFICATE -> {
                Certificates.create(directory, "cert create -server");
                for (Path old : List.of(certificates.agent(), certificates.agentKey())) {
                    String newFileName = old.getFileName().toString().replace("-0", "-1");
                    Files.move(directory.resolve(newFileName), old, StandardCopyOption.REPLACE_EXISTING);
                }
                for (Node node : cluster.nodes()) {
                    send(node, "PUT", "/v1/agent/reload", "");
                }
            }
            case GOSSIP_KEY -> {
                String old = key;
                key = newKey();
                Node node = randomNode(cluster.nodes());
                send(node, "POST", "/v1/operator/keyring", "{\"Key\": \"" + key + "\"}");
                send(node, "PUT", "/v1/operator/keyring", "{\"Key\": \"" + key + "\"}");
                send(node, "DELETE", "/v1/operator/keyring", "{\"Key\": \"" + old + "\"}");
                cluster.nodes().forEach(each -> each.agent().reconfigure("encrypt", key));
            }
            case DATA -> {
                Node node = randomNode(cluster.nodes());
                assertThat(node.client()
                                .put("/v1/snapshot", snapshot, WAIT_TIMEOUT)
                                .isOk())
                        .isTrue();
            }
            case VERSION -> {
                if (!previousReleaseNodes.isEmpty()) {
                    Node node = previousReleaseNodes.removeFirst();
                    node.kill();
                    node.agent().command(Launcher.registry());
                    node.restart();
                }
            }
            case CLOCK -> randomNode(cluster.nodes()).setClock(Duration.ofHours(2));
        }
    }

    /**
     * Replaces one of the given nodes with a new host. The new host has an empty data directory and a new bind address,
     * but keeps the node name. It also keeps the HTTP address, so that the test can still reach the agent.
     *
     * <p>The method chooses the node that was replaced least recently. If the same node were replaced three times in a
     * minute, the health summary would report it as flapping.
     */
    private void replaceHost(List<Node> nodes) throws IOException {
        Node node =
                replacementOrder.stream().filter(nodes::contains).findFirst().orElseThrow();
        replacementOrder.remove(node);
        replacementOrder.add(node);
        node.kill();
        node.wipe();
        if (!node.isServer()) {
            startInstance(node);
        }
        String address = node.address().replaceAll("\\d+$", "") + (20 + ++replacedHosts);
        node.agent().reconfigure("bind_addr", address);
        if (node.isServer()) {
            addresses.put(node, address);
        }
        node.agent().reconfigure("retry_join", List.copyOf(addresses.values()));
        node.agent().command(Launcher.registry());
        previousReleaseNodes.remove(node);
        node.restart();
    }

    /**
     * Waits until the catalog, DNS, the health summary and HAProxy match the expected state, and asserts that no
     * request has failed.
     */
    private void awaitConsistentState(String step) {
        long since = System.nanoTime();
        var ports = new TreeSet<Integer>();
        instances.values().forEach(each -> ports.add(each.getAddress().getPort()));
        await().pollInterval(Duration.ofMillis(200)).untilAsserted(() -> {
            for (Node node : cluster.nodes()) {
                assertThat(passingPorts(node)).as(node.name()).isEqualTo(ports);
            }
            assertThat(countSrvRecords(randomNode(cluster.nodes()))).isEqualTo(ports.size());
            assertThat(send(randomNode(cluster.nodes()), "GET", "/v1/health/summary", "")
                            .text())
                    // Replacing the leader often enough is reported as repeated elections.
                    .doesNotContainPattern("\"Kind\":\"(?!repeated_elections)")
                    // A replaced server is a learner at first. The next server may be
                    // killed only after that learner has become a voter.
                    .contains("\"FailureTolerance\":1");
            assertThat(cluster.clients()).allMatch(client -> load.hasSeen(client.name(), since));
        });
        assertThat(load.failures()).as("%s, seed %d", step, seed).isEmpty();
        assertThat(cluster.unexpectedlyExitedNodes()).isEmpty();
    }

    private static SortedSet<Integer> passingPorts(Node node) throws Exception {
        var ports = new TreeSet<Integer>();
        byte[] instances =
                send(node, "GET", "/v1/health/service/web?passing", "").body();
        Json.tree(instances)
                .forEach(each -> ports.add(each.path("Service").path("Port").asInt()));
        return ports;
    }

    /** Returns the number of SRV records that the node returns for the service. */
    private static int countSrvRecords(Node node) throws IOException {
        try (var socket = new DatagramSocket()) {
            socket.setSoTimeout((int) REQUEST_TIMEOUT.toMillis());
            socket.connect(new InetSocketAddress(node.address(), 8600));
            socket.send(new DatagramPacket(SRV_QUERY, SRV_QUERY.length));
            var response = new DatagramPacket(new byte[512], 512);
            socket.receive(response);
            return response.getData()[7];
        }
    }

    private void saveSnapshot() throws Exception {
        snapshot = send(randomNode(cluster.nodes()), "GET", "/v1/snapshot", "").body();
    }

    private String newKey() {
        var bytes = new byte[32];
        random.nextBytes(bytes);
        return Base64.getEncoder().encodeToString(bytes);
    }

    private static RegistryClient.Response send(Node node, String method, String path, String body) throws Exception {
        var response = node.send(method, path, body);
        assertThat(response.isOk()).as("%s %s: %s", node, path, response.text()).isTrue();
        return response;
    }

    private Node randomNode(List<Node> nodes) {
        return nodes.get(random.nextInt(nodes.size()));
    }

    @AfterEach
    void close() throws Exception {
        if (load != null) {
            load.close();
        }
        if (registryHaproxy != null) {
            registryHaproxy.destroy();
            registryHaproxy.waitFor(20, TimeUnit.SECONDS);
        }
        if (cluster != null) {
            cluster.close();
        }
        instances.values().forEach(instance -> instance.stop(0));
    }
}
