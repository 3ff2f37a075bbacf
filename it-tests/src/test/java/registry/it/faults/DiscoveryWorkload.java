package registry.it.faults;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.DatagramSocket;
import java.nio.channels.ServerSocketChannel;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import org.awaitility.core.ConditionTimeoutException;
import registry.common.client.RegistryClient;
import registry.it.faults.DiscoveryChecker.Expectation;
import registry.it.faults.DiscoveryChecker.Query;
import registry.it.faults.DiscoveryChecker.Response;
import registry.it.faults.DiscoveryChecker.Source;
import registry.it.fixture.Cluster;
import registry.it.fixture.Dns;
import registry.it.fixture.Node;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;

/**
 * A workload that verifies service discovery. It runs one instance of the service {@code web} on every node. It queries
 * every agent through DNS and the health API, and passes the responses to a {@link DiscoveryChecker}. Each instance is
 * a TCP listener in this JVM, so the test knows which instances are alive.
 *
 * <p>Only the test thread may call the methods of this class.
 */
public final class DiscoveryWorkload extends Workload {
    private static final int PORT = 8080;

    /**
     * The definition of the service {@code web}. Every node must have this definition in its {@code service}
     * configuration key.
     */
    public static final Map<String, Object> SERVICE =
            Map.of("name", "web", "port", PORT, "check", Map.of("tcp", "127.0.0.1:" + PORT, "interval", "1s"));

    /**
     * The definition of the service {@code web} for agents of other clusters. It sets an explicit address that no node
     * of the cluster under test has. The checker can therefore recognize the instance as foreign even if its agent has
     * taken over the address of such a node.
     */
    static final Map<String, Object> FOREIGN_SERVICE = Map.of("name", "web", "address", "192.0.2.1");

    private static final Duration QUERY_TIMEOUT = Duration.ofSeconds(3);
    private static final Duration QUERY_INTERVAL = Duration.ofMillis(250);
    private static final ObjectMapper JSON = new ObjectMapper();

    private final Cluster cluster;
    private final Duration deadline;
    private final DiscoveryChecker checker;
    private final Map<Node, ServerSocketChannel> liveInstances = new HashMap<>();
    private final List<String> markers = new ArrayList<>();
    private final AtomicLong responses = new AtomicLong();
    private long expectedSince;

    /** Creates the workload. See {@link DiscoveryChecker#DiscoveryChecker} for the durations. */
    public DiscoveryWorkload(Cluster cluster, Duration deadline, Duration ageTolerance) {
        super(QUERY_TIMEOUT.multipliedBy(2));
        this.cluster = cluster;
        this.deadline = deadline;
        checker = new DiscoveryChecker(deadline, ageTolerance);
        for (Node node : cluster.nodes()) {
            checker.addInstance(node.address());
            for (Query query : Query.values()) {
                addWorker(node.client().agent(), client -> query(node, client, query));
            }
        }
        cluster.servers().forEach(server -> addWorker(server.client().agent(), DiscoveryWorkload::advanceIndex));
    }

    public long responses() {
        return responses.get();
    }

    /** Starts every instance that is not alive. */
    public void startInstances() {
        cluster.nodes().forEach(node -> liveInstances.computeIfAbsent(node, DiscoveryWorkload::listen));
    }

    /** Stops the node's instance, as if its process had crashed. */
    void stopInstance(Node node) {
        try (var _ = liveInstances.remove(node)) {
            // Closing the listener makes the TCP check fail.
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Forbids all responses to list the instances of these nodes, until the next call. */
    void setDead(List<Node> nodes) {
        checker.setDead(nodes.stream().map(Node::address).toList(), System.nanoTime());
    }

    /**
     * Registers a new marker instance through the given server. Responses do not have to list the instance until
     * {@link #requireMarker} is called.
     */
    public void addMarker(Node server) {
        String address = "198.51.100." + (markers.size() + 1);
        byte[] registration = """
                {"Node": "marker-%d", "Address": "%s", "Service": {"Service": "web"}}
                """.formatted(markers.size() + 1, address).getBytes(UTF_8);
        checker.addInstance(address);
        markers.add(address);
        await().ignoreExceptionsInstanceOf(IOException.class)
                .until(() -> server.client()
                        .put("/v1/catalog/register", registration, QUERY_TIMEOUT)
                        .isOk());
    }

    /**
     * Requires all later responses to list the instance that {@link #addMarker} registered most recently. Call
     * {@link #awaitConvergence} first, so that the instance has reached all agents.
     */
    public void requireMarker() {
        checker.requireMarker(markers.getLast(), System.nanoTime());
    }

    /**
     * Declares which agents can currently reach a quorum, and restarts the convergence deadline. Agents that are in
     * neither collection must be running and able to reach a quorum.
     *
     * @param fault a description of the current phase of the test, for violation messages
     * @param disconnected the agents that are stopped or cannot reach a quorum
     * @param unspecified the agents whose state is unknown. Their instances may be listed or omitted.
     */
    public void expect(String fault, Collection<Node> disconnected, Collection<Node> unspecified) {
        var agents = new TreeSet<String>();
        var passing = new TreeSet<>(markers);
        var either = new TreeSet<String>();
        for (Node node : cluster.nodes()) {
            if (unspecified.contains(node)) {
                either.add(node.address());
            } else if (!disconnected.contains(node)) {
                agents.add(node.name());
                if (liveInstances.containsKey(node)) {
                    passing.add(node.address());
                }
            }
        }
        expectedSince = System.nanoTime();
        checker.expect(new Expectation(fault, agents, passing, either), expectedSince);
    }

    /**
     * Stops checking that responses converge on the expected instances. Call this while a fault is being injected or
     * removed.
     */
    void expectNothing() {
        checker.expectNothing();
    }

    /**
     * Waits until all agents respond as expected, and records a violation if they do not.
     *
     * @return the time since {@link #expect}
     */
    public Duration awaitConvergence() {
        try {
            await().pollDelay(Duration.ZERO)
                    .pollInterval(Duration.ofMillis(50))
                    .atMost(deadline.plus(QUERY_TIMEOUT.multipliedBy(3)))
                    .until(checker::hasConverged);
        } catch (ConditionTimeoutException e) {
            checker.reportPending(System.nanoTime());
        }
        return Duration.ofNanos(System.nanoTime() - expectedSince);
    }

    @Override
    public List<String> violations() {
        return checker.violations();
    }

    @Override
    void release() {
        cluster.nodes().forEach(this::stopInstance);
    }

    private static ServerSocketChannel listen(Node node) {
        ServerSocketChannel listener = node.listen(PORT);
        Thread.ofPlatform().daemon().name("instance-" + node).start(() -> {
            try {
                while (true) {
                    listener.accept().close();
                }
            } catch (IOException closed) {
                // The instance was stopped.
            }
        });
        return listener;
    }

    private void query(Node node, RegistryClient client, Query query) throws InterruptedException {
        var source = new Source(node.name(), query);
        long sent = System.nanoTime();
        try {
            Response response = switch (query) {
                case HEALTH -> queryHealth(client, "");
                case STALE_HEALTH -> queryHealth(client, "&stale");
                case DNS -> queryDns(node);
            };
            checker.onResponse(source, sent, System.nanoTime(), response);
            responses.incrementAndGet();
        } catch (IOException e) {
            checker.onError(source, sent, e.toString());
        }
        LockSupport.parkNanos(QUERY_INTERVAL.toNanos());
    }

    private static Response queryHealth(RegistryClient client, String consistency)
            throws IOException, InterruptedException {
        var response = client.get("/v1/health/service/web?passing" + consistency, QUERY_TIMEOUT);
        if (!response.isOk()) {
            throw new IOException(response.status() + " " + response.text());
        }
        var passing = new TreeSet<String>();
        for (JsonNode entry : JSON.readTree(response.body())) {
            String address = entry.at("/Service/Address").asString();
            passing.add(address.isEmpty() ? entry.at("/Node/Address").asString() : address);
        }
        long ageMillis = Long.parseLong(response.header("X-Consul-LastContact").orElse("0"));
        return new Response(passing, response.index().orElse(0), Duration.ofMillis(ageMillis));
    }

    private static Response queryDns(Node node) throws IOException {
        try (DatagramSocket socket = node.openDnsSocket()) {
            Set<String> passing = new TreeSet<>();
            Dns.lookup(socket, "web.service.consul", QUERY_TIMEOUT).forEach(record -> passing.add(record.address()));
            return new Response(passing, 0, Duration.ZERO);
        }
    }

    /**
     * Updates an instance whose check is always critical. This advances the service's index without changing the set of
     * passing instances.
     */
    private static void advanceIndex(RegistryClient client) throws InterruptedException {
        String registration = """
                {"Node": "ticker", "Address": "203.0.113.1",
                 "Service": {"Service": "web", "Meta": {"tick": "%d"}},
                 "Check": {"Name": "never", "Status": "critical"}}
                """.formatted(System.nanoTime());
        try {
            client.put("/v1/catalog/register", registration.getBytes(UTF_8), QUERY_TIMEOUT);
        } catch (IOException e) {
            // A failed update is harmless, because other workers also advance the index through the other servers.
        }
        LockSupport.parkNanos(QUERY_INTERVAL.multipliedBy(2).toNanos());
    }
}
