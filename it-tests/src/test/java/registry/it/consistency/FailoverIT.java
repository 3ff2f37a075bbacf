package registry.it.consistency;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import registry.common.client.RegistryClient.Response;
import registry.it.fixture.Cluster;
import registry.it.fixture.Node;
import tools.jackson.databind.JsonNode;

/**
 * Kills the leader, freezes it, and partitions it from one client agent. Meanwhile, the client agents send requests
 * continuously. Verifies that every request succeeds, that each write is applied exactly once, and that blocking
 * queries keep waking up.
 */
final class FailoverIT {
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(20);

    private static final Duration REQUEST_INTERVAL = Duration.ofMillis(10);

    /** The minimum duration of a fault. It gives the cluster enough time to detect an unresponsive leader. */
    private static final Duration MIN_FAULT_DURATION = Duration.ofSeconds(4);

    @AutoClose
    private final Cluster cluster =
            Cluster.of(3).clients(2).with("encrypt", Cluster.GOSSIP_KEY).start();

    /** A thread that sends requests in a loop and records their errors and maximum latency. */
    private abstract static class Worker implements AutoCloseable {
        final List<String> errors = new CopyOnWriteArrayList<>();
        final AtomicInteger successCount = new AtomicInteger();
        final AtomicLong maxLatencyNanos = new AtomicLong();
        private final Thread thread = Thread.ofVirtual().unstarted(this::loop);
        private volatile boolean stopped;

        void start() {
            thread.start();
        }

        abstract Response call() throws IOException, InterruptedException;

        private void loop() {
            while (!stopped) {
                long startNanos = System.nanoTime();
                try {
                    Response response = call();
                    if (response.isOk()) {
                        successCount.incrementAndGet();
                    } else {
                        errors.add(response.status() + " " + response.text());
                    }
                } catch (IOException e) {
                    errors.add(e.toString());
                } catch (InterruptedException e) {
                    return;
                }
                maxLatencyNanos.accumulateAndGet(System.nanoTime() - startNanos, Math::max);
                LockSupport.parkNanos(REQUEST_INTERVAL.toNanos());
            }
        }

        Duration getAndResetMaxLatency() {
            return Duration.ofNanos(maxLatencyNanos.getAndSet(0));
        }

        @Override
        public void close() throws InterruptedException {
            stopped = true;
            thread.join();
        }
    }

    /**
     * A worker that increments a counter with check-and-set. It is the only writer of its key, so every check-and-set
     * must succeed.
     */
    private static final class Counter extends Worker {
        private final Node node;
        private final String path;
        private long index;
        private long value;

        Counter(Node node, String key) {
            this.node = node;
            this.path = "/v1/kv/failover/" + key;
        }

        @Override
        Response call() throws IOException, InterruptedException {
            byte[] next = Long.toString(value + 1).getBytes(UTF_8);
            Response writeResponse = node.client().put(path + "?cas=" + index, next, REQUEST_TIMEOUT);
            if (!writeResponse.isOk()) {
                return writeResponse;
            }
            if (!writeResponse.text().equals("true")) {
                errors.add("check-and-set on an uncontended key returned " + writeResponse.text());
            }
            value++;
            Response readResponse = node.client().get(path, REQUEST_TIMEOUT);
            if (readResponse.isOk()) {
                index = readResponse.index().orElseThrow();
            }
            return readResponse;
        }
    }

    /** A worker that watches a key with blocking queries and verifies that the index never decreases. */
    private static final class Watcher extends Worker {
        private final Node node;
        private final String path;
        private long index;

        Watcher(Node node, String key) {
            this.node = node;
            this.path = "/v1/kv/failover/" + key + "?wait=15s&index=";
        }

        @Override
        Response call() throws IOException, InterruptedException {
            Response response = node.client().get(path + index, REQUEST_TIMEOUT);
            if (response.isOk()) {
                long newIndex = response.index().orElseThrow();
                if (newIndex < index) {
                    errors.add("index decreased from " + index + " to " + newIndex);
                }
                index = newIndex;
            }
            return response;
        }
    }

    private interface FaultAction {
        void apply(Cluster cluster, Node leader);
    }

    private record Scenario(String name, FaultAction inject, FaultAction remove) {}

    private static final List<Scenario> SCENARIOS = List.of(
            new Scenario("kill -9 of the leader", (cluster, leader) -> leader.kill(), (cluster, leader) -> {
                assertFailoverIsReported(cluster.node("c1"), leader);
                leader.restart();
            }),
            new Scenario("frozen leader", (cluster, leader) -> leader.pause(), (cluster, leader) -> leader.resume()),
            new Scenario(
                    "leader partitioned from one client",
                    (cluster, leader) -> {
                        cluster.cut(leader, cluster.node("c1"));
                        cluster.cut(cluster.node("c1"), leader);
                    },
                    (cluster, leader) -> cluster.heal()));

    @Test
    void requestsSucceedAndWritesApplyOnceDuringFailover() throws Exception {
        Assumptions.assumeTrue(cluster.hasNetwork());
        cluster.awaitMembers(5);
        Node c1 = cluster.node("c1");
        Node c2 = cluster.node("c2");
        assertThat(c1.client()
                        .put("/v1/kv/failover/c2", new byte[] {'0'}, REQUEST_TIMEOUT)
                        .isOk())
                .isTrue();
        var counters = List.of(new Counter(c1, "c1"), new Counter(c2, "c2"));
        counters.get(1).index =
                c1.client().get("/v1/kv/failover/c2", REQUEST_TIMEOUT).index().orElseThrow();
        // Each watcher observes the counter that is incremented through the other agent.
        var watchers = List.of(new Watcher(c1, "c2"), new Watcher(c2, "c1"));
        counters.forEach(Worker::start);
        await().until(() -> counters.getFirst().successCount.get() > 1);
        watchers.forEach(Worker::start);
        // Workers are closed in list order, so put the watchers first. A watcher can stop only when its blocking query
        // returns. If the counters had already stopped writing, that query would block until its timeout.
        var workers = new ArrayList<Worker>(watchers);
        workers.addAll(counters);
        for (Scenario scenario : SCENARIOS) {
            awaitProgress(workers, Duration.ZERO);
            Node leader = cluster.awaitLeader();
            workers.forEach(Worker::getAndResetMaxLatency);
            scenario.inject().apply(cluster, leader);
            awaitProgress(workers, MIN_FAULT_DURATION);
            scenario.remove().apply(cluster, leader);
            Duration writeLatency = maxLatency(counters);
            Duration wakeupLatency = maxLatency(watchers);
            System.out.printf(
                    "%s: max write and read latency %d ms, max blocking query latency %d ms%n",
                    scenario.name(), writeLatency.toMillis(), wakeupLatency.toMillis());
            for (Worker worker : workers) {
                assertThat(worker.errors)
                        .as("%s\n%s", scenario.name(), cluster.logTails())
                        .isEmpty();
            }
            cluster.awaitMembers(5);
        }
        for (Worker worker : workers) {
            worker.close();
            assertThat(worker.errors).isEmpty();
        }
        for (Counter counter : counters) {
            assertThat(c2.client()
                            .get(counter.path + "?raw&consistent", REQUEST_TIMEOUT)
                            .text())
                    .isEqualTo(Long.toString(counter.value));
        }
        System.out.printf(
                "check-and-set through client agents: %d and %d increments, none lost or duplicated%n",
                counters.get(0).value, counters.get(1).value);
    }

    /**
     * Waits until each worker has completed 20 more requests or recorded an error. The wait lasts at least
     * {@code minDelay}.
     */
    private static void awaitProgress(List<Worker> workers, Duration minDelay) {
        var before = workers.stream().map(worker -> worker.successCount.get()).toList();
        await().pollDelay(minDelay).pollInterval(Duration.ofMillis(20)).until(() -> {
            for (int i = 0; i < workers.size(); i++) {
                if (workers.get(i).successCount.get() < before.get(i) + 20
                        && workers.get(i).errors.isEmpty()) {
                    return false;
                }
            }
            return true;
        });
    }

    private static Duration maxLatency(List<? extends Worker> workers) {
        return workers.stream()
                .map(Worker::getAndResetMaxLatency)
                .max(Duration::compareTo)
                .orElseThrow();
    }

    /**
     * Verifies that the health history records the election of the new leader. Also verifies that Autopilot reports an
     * unknown {@code LastContact} for the killed leader, and for no other server.
     */
    private static void assertFailoverIsReported(Node client, Node killedLeader) {
        await().untilAsserted(() -> {
            JsonNode autopilot = client.getJson("/v1/operator/autopilot/state");
            String leader = autopilot
                    .path("Servers")
                    .path(autopilot.path("Leader").asString())
                    .path("Name")
                    .asString();
            assertThat(autopilot.path("Servers"))
                    .filteredOn(server -> server.path("LastContact").asString().equals("-1ns"))
                    .extracting(server -> server.path("Name").asString())
                    .containsExactly(killedLeader.name());
            String history = "/v1/health/history?check=_leader_election";
            assertThat(client.getJson(history + "&elections").findValuesAsString("Node"))
                    .filteredOn(node -> !node.isEmpty())
                    .startsWith(leader);
            assertThat(client.getJson(history)).isEmpty();
        });
    }
}
