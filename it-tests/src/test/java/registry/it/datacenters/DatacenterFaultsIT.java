package registry.it.datacenters;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.FutureTask;
import java.util.concurrent.locks.LockSupport;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import registry.common.client.RegistryClient.Response;
import registry.it.fixture.Cluster;
import registry.it.fixture.Launcher;
import registry.it.fixture.Node;
import registry.it.fixture.NodeLogs;

/**
 * Runs two datacenters with three servers each, and verifies the responses that a client agent in dc1 receives while
 * faults are injected into dc2 and the WAN link.
 */
@ExtendWith(NodeLogs.class)
final class DatacenterFaultsIT {
    private static final Duration REQUEST_INTERVAL = Duration.ofMillis(100);

    /** The period over which the WAN traffic of idle servers is measured. */
    private static final Duration IDLE_MEASUREMENT_PERIOD = Duration.ofSeconds(60);

    private static final String REMOTE_KEY_PATH = "/v1/kv/a?dc=dc2";

    /** The result of one request. The failure is an empty string if the request succeeded. */
    private record RequestResult(String method, long startNanos, long millis, String failure) {}

    /**
     * A background load generator with two threads, one that reads a key and one that writes it. Each thread pauses for
     * 100 ms after each response.
     */
    private static final class BackgroundLoad implements AutoCloseable {
        private final ConcurrentLinkedQueue<RequestResult> results = new ConcurrentLinkedQueue<>();
        private final List<Thread> threads = new ArrayList<>();

        BackgroundLoad(Node from, String path) {
            for (String method : List.of("GET", "PUT")) {
                threads.add(Thread.startVirtualThread(() -> sendUntilInterrupted(from, method, path)));
            }
        }

        private void sendUntilInterrupted(Node from, String method, String path) {
            while (!Thread.currentThread().isInterrupted()) {
                long startNanos = System.nanoTime();
                String failure;
                try {
                    Response response = send(from, method, path);
                    failure = response.status() == 200 ? "" : response.text();
                } catch (IOException e) {
                    failure = e.toString();
                } catch (InterruptedException e) {
                    return;
                }
                long millis = (System.nanoTime() - startNanos) / 1_000_000;
                results.add(new RequestResult(method, startNanos, millis, failure));
                LockSupport.parkNanos(REQUEST_INTERVAL.toNanos());
            }
        }

        /**
         * Waits until a read and a write that started after this call have both succeeded, and then removes and returns
         * all recorded results.
         */
        List<RequestResult> drain() {
            long now = System.nanoTime();
            for (String method : List.of("GET", "PUT")) {
                await().until(() -> results.stream()
                        .anyMatch(call -> call.method().equals(method)
                                && call.startNanos() - now > 0
                                && call.failure().isEmpty()));
            }
            var all = List.copyOf(results);
            results.clear();
            return all;
        }

        @Override
        public void close() {
            threads.forEach(Thread::interrupt);
        }
    }

    private static Response send(Node from, String method, String path) throws IOException, InterruptedException {
        return from.send(method, path, "x");
    }

    private static void assertAllSucceeded(String fault, List<RequestResult> results, long maxMillis) {
        long maxLatencyMillis =
                results.stream().mapToLong(RequestResult::millis).max().orElse(0);
        System.out.printf("%s: %d requests, max latency %d ms%n", fault, results.size(), maxLatencyMillis);
        assertThat(results).as(fault).allMatch(call -> call.failure().isEmpty());
        assertThat(maxLatencyMillis).as(fault).isLessThan(maxMillis);
    }

    private static Node awaitLeader(List<Node> servers) {
        return await().ignoreExceptions()
                .until(
                        () -> {
                            String leader =
                                    servers.getFirst().get("/v1/status/leader").text();
                            return servers.stream()
                                    .filter(node -> leader.contains('"' + node.address() + ':'))
                                    .findFirst()
                                    .orElse(null);
                        },
                        node -> node != null);
    }

    @Tag("soak")
    @Test
    void clientHandlesFaultsInRemoteDatacenter() throws Exception {
        try (Cluster cluster = Cluster.of(6).clients(1).prepare()) {
            assumeTrue(cluster.hasNetwork(), "network namespaces are not available");
            List<Node> servers = cluster.servers();
            List<Node> localServers = servers.subList(0, 3);
            List<Node> remoteServers = servers.subList(3, 6);
            List<String> all = servers.stream().map(Node::address).toList();
            Node client = cluster.node("c1");
            client.agent().reconfigure("retry_join", all.subList(0, 3));
            for (Node server : servers) {
                boolean isRemote = remoteServers.contains(server);
                server.agent().reconfigure("datacenter", isRemote ? "dc2" : "dc1");
                server.agent().reconfigure("bootstrap_expect", 3);
                server.agent().reconfigure("retry_join", isRemote ? all.subList(3, 6) : all.subList(0, 3));
                server.agent().reconfigure("retry_join_wan", all);
            }
            cluster.restart(cluster.nodes().stream()
                    .filter(node -> !remoteServers.contains(node))
                    .toList());
            cluster.restart(remoteServers);
            assertWithin(
                    "dc2 becomes reachable",
                    20_000,
                    () -> send(client, "PUT", REMOTE_KEY_PATH).status() == 200);
            assertLookupFailsOverAndBack(client);
            try (var remoteLoad = new BackgroundLoad(client, REMOTE_KEY_PATH);
                    var localLoad = new BackgroundLoad(client, "/v1/kv/own")) {
                remoteLoad.drain();
                Node follower = remoteServers.stream()
                        .filter(node -> node != awaitLeader(remoteServers))
                        .findFirst()
                        .orElseThrow();
                follower.kill();
                assertAllSucceeded("remote follower killed", remoteLoad.drain(), 5_000);
                follower.restart();
                remoteLoad.drain();

                Node leader = awaitLeader(remoteServers);
                leader.kill();
                assertAllSucceeded("remote leader killed", remoteLoad.drain(), 7_000);
                leader.restart();
                remoteLoad.drain();

                Node frozen = awaitLeader(remoteServers);
                frozen.pause();
                assertAllSucceeded("remote leader frozen", remoteLoad.drain(), 10_000);
                frozen.resume();
                remoteLoad.drain();

                cluster.isolate(remoteServers);
                awaitFailedWanMember(localServers.getFirst());
                cluster.heal();
                assertAllSucceeded("brief WAN partition", remoteLoad.drain(), 12_000);
                assertAllSucceeded("local datacenter during the remote faults", localLoad.drain(), 5_000);
            }
            // Measure the idle traffic before the test sends any stale read. A stale read of a remote datacenter
            // creates a cache entry, and the background refresh of that entry would add traffic.
            assertIdleTrafficIsLow(localServers.getFirst(), remoteServers);
            assertReadTakesOneRoundTrip(cluster, client, remoteServers);
            assertPartitionIsReported(cluster, client, localServers.getFirst(), remoteServers);
        }
    }

    private static void assertLookupFailsOverAndBack(Node client) throws Exception {
        String instance = """
                {"Datacenter":"%s","Node":"w","Address":"10.0.0.1","Service":{"Service":"web"}}\
                """;
        String any = "/v1/catalog/service/web?dc=any";
        client.send("PUT", "/v1/catalog/register", instance.formatted("dc2"));
        for (int i = 0; i < 2; i++) {
            assertWithin(
                    "lookup fails over to dc2",
                    5_000,
                    () -> send(client, "GET", any).text().contains("dc2"));
            client.send("PUT", "/v1/catalog/register", instance.formatted("dc1"));
            assertWithin(
                    "lookup fails back to dc1",
                    5_000,
                    () -> send(client, "GET", any).text().contains("dc1"));
            client.send("PUT", "/v1/catalog/deregister", "{\"Node\":\"w\"}");
        }
    }

    private static void awaitFailedWanMember(Node server) {
        assertWithin(
                "WAN member list shows a failed server",
                10_000,
                () -> send(server, "GET", "/v1/agent/members?wan=1").text().contains("\"Status\":4"));
    }

    /** Waits for a condition, prints how long that took, and asserts that it took less than {@code maxMillis}. */
    private static void assertWithin(String description, long maxMillis, Callable<Boolean> condition) {
        long startNanos = System.nanoTime();
        await().ignoreExceptions().until(condition);
        long millis = (System.nanoTime() - startNanos) / 1_000_000;
        System.out.printf("%s: after %d ms%n", description, millis);
        assertThat(millis).as(description).isLessThan(maxMillis);
    }

    private static void assertPartitionIsReported(Cluster cluster, Node client, Node server, List<Node> remoteServers)
            throws Exception {
        String stale = REMOTE_KEY_PATH + "&raw&stale";
        Response known = send(client, "GET", stale);
        assertThat(known.text()).isEqualTo("x");
        String next = REMOTE_KEY_PATH + "&wait=5m&index="
                + known.header("X-Consul-Index").orElseThrow();
        var blocked = new FutureTask<>(() -> send(client, "GET", next).status());
        Thread.startVirtualThread(blocked);

        cluster.isolate(remoteServers);
        assertWithin(
                "first request after the partition fails",
                17_000,
                () -> send(client, "GET", REMOTE_KEY_PATH).status() == 500);
        assertWithin(
                "next request fails fast",
                2_000,
                () -> send(client, "GET", REMOTE_KEY_PATH).text().contains("Remote DC has no server"));
        assertWithin("pending blocking query fails", 12_000, () -> blocked.get() == 500);
        assertWithin("cached response reports no known leader", 5_000, () -> !isCurrent(client, stale));
        Response last = send(client, "GET", stale);
        assertThat(last.text()).isEqualTo("x");
        assertThat(last.header("X-Consul-Lastcontact").orElseThrow()).isNotEqualTo("0");
        assertThat(send(client, "PUT", "/v1/kv/own").text()).isEqualTo("true");
        awaitFailedWanMember(server);

        cluster.heal();
        assertWithin(
                "requests succeed after the partition heals",
                10_000,
                () -> send(client, "GET", REMOTE_KEY_PATH).status() == 200);
        assertWithin("cached response is refreshed", 10_000, () -> isCurrent(client, stale));
    }

    private static boolean isCurrent(Node client, String path) throws Exception {
        return send(client, "GET", path)
                .header("X-Consul-Knownleader")
                .orElseThrow()
                .equals("true");
    }

    /**
     * Verifies that a read of a remote datacenter needs only one WAN round trip. With a round-trip time of 60 ms, the
     * median latency must be below 120 ms.
     */
    private static void assertReadTakesOneRoundTrip(Cluster cluster, Node client, List<Node> remoteServers)
            throws Exception {
        remoteServers.forEach(node -> cluster.delay(node, Duration.ofMillis(30)));
        var millis = new ArrayList<Long>();
        for (int i = 0; i < 31; i++) {
            long startNanos = System.nanoTime();
            assertThat(send(client, "GET", REMOTE_KEY_PATH).status()).isEqualTo(200);
            millis.add((System.nanoTime() - startNanos) / 1_000_000);
        }
        cluster.heal();
        millis.sort(null);
        System.out.printf("read with a round-trip time of 60 ms: median latency %d ms%n", millis.get(15));
        assertThat(millis.get(15)).isLessThan(120);
    }

    /**
     * Asserts that the idle traffic between the two datacenters is below 600 bytes per second. The total is estimated
     * as three times the traffic of {@code server}, because the local datacenter has three servers.
     */
    private static void assertIdleTrafficIsLow(Node server, List<Node> remoteServers) throws Exception {
        String addresses = remoteServers.stream().map(Node::address).collect(Collectors.joining(", "));
        String counterRules = """
                add table ip line
                add chain ip line in { type filter hook input priority 1; }
                add chain ip line out { type filter hook output priority 1; }
                add rule ip line in ip saddr { ADDRESSES } counter
                add rule ip line out ip daddr { ADDRESSES } counter
                """;
        awaitClosedSocketsDrained(server);
        remoteServers.forEach(DatacenterFaultsIT::awaitClosedSocketsDrained);
        nft(server, counterRules.replace("ADDRESSES", addresses));
        Thread.sleep(IDLE_MEASUREMENT_PERIOD);
        long bytes = Pattern.compile("bytes (\\d+)")
                .matcher(nft(server, "list table ip line"))
                .results()
                .mapToLong(match -> Long.parseLong(match.group(1)))
                .sum();
        long rate = 3 * bytes / IDLE_MEASUREMENT_PERIOD.toSeconds();
        System.out.printf("idle WAN traffic between two datacenters of three servers: %d bytes/s%n", rate);
        assertThat(rate).isLessThan(600);
    }

    /** After a partition, closed sockets still retransmit their queued probes. */
    private static void awaitClosedSocketsDrained(Node node) {
        var command = new ArrayList<>(node.commandPrefix());
        command.addAll(List.of("ss", "-Htn", "state", "fin-wait-1", "state", "last-ack"));
        await().untilAsserted(() ->
                assertThat(Launcher.run(command, Map.of(), "").all()).isBlank());
    }

    private static String nft(Node node, String commands) throws IOException {
        var command = new ArrayList<>(node.commandPrefix());
        command.addAll(List.of("nft", "-f", "-"));
        Launcher.Result result = Launcher.run(command, Map.of("PATH", "/usr/sbin:/usr/bin"), commands);
        assertThat(result.exit()).as(result.all()).isZero();
        return result.out();
    }
}
