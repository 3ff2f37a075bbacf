package registry.it.cluster;

import static java.nio.charset.StandardCharsets.UTF_8;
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
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import registry.common.client.RegistryClient.Response;
import registry.it.Cluster;
import registry.it.Launcher;
import registry.it.Node;
import registry.it.NodeLogs;

/**
 * Runs two datacenters with three servers each, and verifies the responses that a client agent in
 * dc1 receives while faults are injected into dc2 and the WAN link.
 */
@ExtendWith(NodeLogs.class)
final class DatacenterFaultsIT {
    private static final Duration PATIENCE = Duration.ofSeconds(60);
    private static final Duration PACE = Duration.ofMillis(100);

    /** How long the WAN traffic of idle servers is measured. */
    private static final Duration REST = Duration.ofSeconds(60);

    private static final String FAR = "/v1/kv/a?dc=dc2";

    /** The result of one request. The failure is an empty string if the request succeeded. */
    private record Call(String what, long beganNanos, long millis, String failure) {}

    /**
     * Background load that reads and writes one key, with one thread for each method and a pause of
     * 100 ms between requests.
     */
    private static final class Calls implements AutoCloseable {
        private final ConcurrentLinkedQueue<Call> done = new ConcurrentLinkedQueue<>();
        private final List<Thread> threads = new ArrayList<>();

        Calls(Node from, String path) {
            for (String method : List.of("GET", "PUT")) {
                threads.add(Thread.startVirtualThread(() -> call(from, method, path)));
            }
        }

        private void call(Node from, String method, String path) {
            while (!Thread.currentThread().isInterrupted()) {
                long began = System.nanoTime();
                String failure;
                try {
                    Response answer = send(from, method, path);
                    failure = answer.status() == 200 ? "" : answer.text();
                    Thread.sleep(PACE);
                } catch (IOException e) {
                    failure = e.toString();
                } catch (InterruptedException e) {
                    return;
                }
                long millis = (System.nanoTime() - began) / 1_000_000 - PACE.toMillis();
                done.add(new Call(method, began, millis, failure));
            }
        }

        /**
         * Waits until a read and a write that started after this call have succeeded, then removes
         * and returns all recorded results.
         */
        List<Call> drain() {
            long now = System.nanoTime();
            for (String method : List.of("GET", "PUT")) {
                await().atMost(PATIENCE)
                        .until(() ->
                                done.stream()
                                        .anyMatch(call ->
                                                call.what().equals(method)
                                                        && call.beganNanos() - now > 0
                                                        && call.failure().isEmpty()));
            }
            var all = List.copyOf(done);
            done.clear();
            return all;
        }

        @Override
        public void close() {
            threads.forEach(Thread::interrupt);
        }
    }

    private static Response send(Node from, String method, String path)
            throws IOException, InterruptedException {
        return send(from, method, path, "x");
    }

    private static Response send(Node from, String method, String path, String body)
            throws IOException, InterruptedException {
        return from.client().send(method, path, body.getBytes(UTF_8), PATIENCE);
    }

    private static void assertGood(String fault, List<Call> calls, long mostMillis) {
        long longest = calls.stream().mapToLong(Call::millis).max().orElse(0);
        System.out.printf("%s: %d requests, max latency %d ms%n", fault, calls.size(), longest);
        assertThat(calls).as(fault).allMatch(call -> call.failure().isEmpty());
        assertThat(longest).as(fault).isLessThan(mostMillis);
    }

    private static Node leader(List<Node> site) {
        return await().atMost(PATIENCE)
                .ignoreExceptions()
                .until(
                        () -> {
                            String leader =
                                    site.getFirst()
                                            .client()
                                            .get("/v1/status/leader", PATIENCE)
                                            .text();
                            return site.stream()
                                    .filter(node -> leader.contains('"' + node.address() + ':'))
                                    .findFirst()
                                    .orElse(null);
                        },
                        node -> node != null);
    }

    @Tag("soak")
    @Test
    void theOtherDatacenterIsHurt() throws Exception {
        try (Cluster cluster = Cluster.of(6).clients(1).prepare()) {
            assumeTrue(cluster.hasNetwork(), "network namespaces are not available");
            List<Node> servers = cluster.servers();
            List<Node> here = servers.subList(0, 3);
            List<Node> there = servers.subList(3, 6);
            List<String> all = servers.stream().map(Node::address).toList();
            Node client = cluster.node("c1");
            client.agent().reconfigure("retry_join", all.subList(0, 3));
            for (Node server : servers) {
                boolean isFar = there.contains(server);
                server.agent().reconfigure("datacenter", isFar ? "dc2" : "dc1");
                server.agent().reconfigure("bootstrap_expect", 3);
                server.agent()
                        .reconfigure("retry_join", isFar ? all.subList(3, 6) : all.subList(0, 3));
                server.agent().reconfigure("retry_join_wan", all);
            }
            cluster.restart(
                    cluster.nodes().stream().filter(node -> !there.contains(node)).toList());
            cluster.restart(there);
            within("dc2 becomes reachable", 20_000, () -> send(client, "PUT", FAR).status() == 200);
            instancesMove(client);
            try (var calls = new Calls(client, FAR);
                    var own = new Calls(client, "/v1/kv/own")) {
                calls.drain();
                Node follower =
                        there.stream()
                                .filter(node -> node != leader(there))
                                .findFirst()
                                .orElseThrow();
                follower.kill();
                assertGood("remote follower killed", calls.drain(), 5_000);
                follower.restart();
                calls.drain();

                Node leader = leader(there);
                leader.kill();
                assertGood("remote leader killed", calls.drain(), 7_000);
                leader.restart();
                calls.drain();

                Node frozen = leader(there);
                frozen.pause();
                assertGood("remote leader frozen", calls.drain(), 7_000);
                frozen.resume();
                calls.drain();

                cluster.isolate(there);
                awaitLost(here.getFirst());
                cluster.heal();
                assertGood("brief WAN partition", calls.drain(), 12_000);
                assertGood("local datacenter during the remote faults", own.drain(), 5_000);
            }
            // Measure idle traffic first. Stale reads of a remote datacenter are cached and
            // refreshed in the background for a while, which would add traffic.
            nothingIsAsked(here.getFirst(), there);
            theLineIsLong(cluster, client, there);
            theLineIsCut(cluster, client, here.getFirst(), there);
        }
    }

    private static void instancesMove(Node client) throws Exception {
        String instance =
                """
                {"Datacenter":"%s","Node":"w","Address":"10.0.0.1","Service":{"Service":"web"}}\
                """;
        String any = "/v1/catalog/service/web?dc=any";
        send(client, "PUT", "/v1/catalog/register", instance.formatted("dc2"));
        for (int i = 0; i < 2; i++) {
            within(
                    "lookup fails over to dc2",
                    5_000,
                    () -> send(client, "GET", any).text().contains("dc2"));
            send(client, "PUT", "/v1/catalog/register", instance.formatted("dc1"));
            within(
                    "lookup fails back to dc1",
                    5_000,
                    () -> send(client, "GET", any).text().contains("dc1"));
            send(client, "PUT", "/v1/catalog/deregister", "{\"Node\":\"w\"}");
        }
    }

    private static void awaitLost(Node server) {
        within(
                "WAN member list shows a failed server",
                10_000,
                () ->
                        send(server, "GET", "/v1/agent/members?wan=1")
                                .text()
                                .contains("\"Status\":4"));
    }

    /**
     * Waits for a condition, prints how long that took, and asserts that it took less than {@code
     * maxMillis}.
     */
    private static void within(String what, long mostMillis, Callable<Boolean> isSo) {
        long began = System.nanoTime();
        await().atMost(PATIENCE).ignoreExceptions().until(isSo);
        long millis = (System.nanoTime() - began) / 1_000_000;
        System.out.printf("%s: after %d ms%n", what, millis);
        assertThat(millis).as(what).isLessThan(mostMillis);
    }

    private static void theLineIsCut(Cluster cluster, Node client, Node server, List<Node> there)
            throws Exception {
        String stale = FAR + "&raw&stale";
        Response known = send(client, "GET", stale);
        assertThat(known.text()).isEqualTo("x");
        String next = FAR + "&wait=5m&index=" + known.header("X-Consul-Index").orElseThrow();
        var blocked = new FutureTask<>(() -> send(client, "GET", next).status());
        Thread.startVirtualThread(blocked);

        cluster.isolate(there);
        within(
                "first request after the partition fails",
                12_000,
                () -> send(client, "GET", FAR).status() == 500);
        within(
                "next request fails fast",
                2_000,
                () -> send(client, "GET", FAR).text().contains("Remote DC has no server"));
        within("pending blocking query fails", 12_000, () -> blocked.get() == 500);
        within("cached response reports no known leader", 5_000, () -> !isCurrent(client, stale));
        Response last = send(client, "GET", stale);
        assertThat(last.text()).isEqualTo("x");
        assertThat(last.header("X-Consul-Lastcontact").orElseThrow()).isNotEqualTo("0");
        assertThat(send(client, "PUT", "/v1/kv/own").text()).isEqualTo("true");
        awaitLost(server);

        cluster.heal();
        within(
                "requests succeed after the partition heals",
                10_000,
                () -> send(client, "GET", FAR).status() == 200);
        within("cached response is refreshed", 10_000, () -> isCurrent(client, stale));
    }

    private static boolean isCurrent(Node client, String path) throws Exception {
        return send(client, "GET", path)
                .header("X-Consul-Knownleader")
                .orElseThrow()
                .equals("true");
    }

    /** Verifies that a read takes a single round trip over a WAN link with 60 ms of latency. */
    private static void theLineIsLong(Cluster cluster, Node client, List<Node> there)
            throws Exception {
        there.forEach(node -> cluster.delay(node, Duration.ofMillis(30)));
        var millis = new ArrayList<Long>();
        for (int i = 0; i < 31; i++) {
            long began = System.nanoTime();
            assertThat(send(client, "GET", FAR).status()).isEqualTo(200);
            millis.add((System.nanoTime() - began) / 1_000_000);
        }
        cluster.heal();
        millis.sort(null);
        System.out.printf(
                "read with a round-trip time of 60 ms: median latency %d ms%n", millis.get(15));
        assertThat(millis.get(15)).isLessThan(120);
    }

    /**
     * Measures the traffic between one idle server and the remote datacenter, and asserts a limit
     * for three times that rate.
     */
    private static void nothingIsAsked(Node server, List<Node> there) throws Exception {
        String addresses = there.stream().map(Node::address).collect(Collectors.joining(", "));
        String count =
                """
                add table ip line
                add chain ip line in { type filter hook input priority 1; }
                add chain ip line out { type filter hook output priority 1; }
                add rule ip line in ip saddr { ADDRESSES } counter
                add rule ip line out ip daddr { ADDRESSES } counter
                """;
        nft(server, count.replace("ADDRESSES", addresses));
        Thread.sleep(REST);
        long bytes =
                Pattern.compile("bytes (\\d+)")
                        .matcher(nft(server, "list table ip line"))
                        .results()
                        .mapToLong(match -> Long.parseLong(match.group(1)))
                        .sum();
        long rate = 3 * bytes / REST.toSeconds();
        System.out.printf(
                "idle WAN traffic between two datacenters of three servers: %d bytes/s%n", rate);
        assertThat(rate).isLessThan(600);
    }

    private static String nft(Node at, String commands) throws IOException {
        var command = new ArrayList<>(at.commandPrefix());
        command.addAll(List.of("nft", "-f", "-"));
        Launcher.Result result =
                Launcher.run(command, Map.of("PATH", "/usr/sbin:/usr/bin"), commands);
        assertThat(result.exit()).as(result.all()).isZero();
        return result.out();
    }
}
