package registry.it.cluster;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.Test;
import registry.api.json.Json;
import registry.common.client.RegistryClient.Response;
import registry.it.Cluster;
import registry.it.Node;

/**
 * Kills, freezes and partitions the leader while client agents send requests continuously. Verifies
 * that every request succeeds, that each write is applied exactly once, and that blocking queries
 * keep waking up.
 */
final class FailoverIT {
    private static final Duration PATIENCE = Duration.ofSeconds(20);

    private static final Duration PACE = Duration.ofMillis(10);

    /**
     * The minimum duration of a fault, which is longer than it takes to detect an unresponsive
     * leader.
     */
    private static final Duration FAULT = Duration.ofSeconds(4);

    /** A thread that sends requests in a loop and records their errors and maximum latency. */
    private abstract static class Caller implements AutoCloseable {
        final List<String> troubles = new CopyOnWriteArrayList<>();
        final AtomicInteger answered = new AtomicInteger();
        final AtomicLong longest = new AtomicLong();
        private final Thread thread = Thread.ofVirtual().unstarted(this::loop);
        private volatile boolean ended;

        void start() {
            thread.start();
        }

        abstract Response call() throws IOException, InterruptedException;

        private void loop() {
            while (!ended) {
                long began = System.nanoTime();
                try {
                    Response answer = call();
                    if (answer.isOk()) {
                        answered.incrementAndGet();
                    } else {
                        troubles.add(answer.status() + " " + answer.text());
                    }
                } catch (IOException e) {
                    troubles.add(e.toString());
                } catch (InterruptedException e) {
                    return;
                }
                longest.accumulateAndGet(System.nanoTime() - began, Math::max);
                LockSupport.parkNanos(PACE.toNanos());
            }
        }

        Duration takeLongest() {
            return Duration.ofNanos(longest.getAndSet(0));
        }

        @Override
        public void close() throws InterruptedException {
            ended = true;
            thread.join();
        }
    }

    /**
     * A worker that increments a counter with check-and-set. It is the only writer of its key, so
     * every check-and-set must succeed.
     */
    private static final class Counter extends Caller {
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
            Response set = node.client().put(path + "?cas=" + index, next, PATIENCE);
            if (!set.isOk()) {
                return set;
            }
            if (!set.text().equals("true")) {
                troubles.add("check-and-set on an uncontended key returned " + set.text());
            }
            value++;
            Response now = node.client().get(path, PATIENCE);
            if (now.isOk()) {
                index = now.index().orElseThrow();
            }
            return now;
        }
    }

    /**
     * A worker that watches a key with blocking queries and verifies that the index never
     * decreases.
     */
    private static final class Follower extends Caller {
        private final Node node;
        private final String path;
        private long index;

        Follower(Node node, String key) {
            this.node = node;
            this.path = "/v1/kv/failover/" + key + "?wait=15s&index=";
        }

        @Override
        Response call() throws IOException, InterruptedException {
            Response moved = node.client().get(path + index, PATIENCE);
            if (moved.isOk()) {
                long now = moved.index().orElseThrow();
                if (now < index) {
                    troubles.add("index decreased from " + index + " to " + now);
                }
                index = now;
            }
            return moved;
        }
    }

    private interface Fault {
        void on(Cluster cluster, Node leader);
    }

    private record Scene(String name, Fault begin, Fault end) {}

    private static final List<Scene> SCENES =
            List.of(
                    new Scene(
                            "kill -9 of the leader",
                            (cluster, leader) -> leader.kill(),
                            (cluster, leader) -> {
                                assertFailoverIsReported(cluster.node("c1"), leader);
                                leader.restart();
                            }),
                    new Scene(
                            "frozen leader",
                            (cluster, leader) -> leader.pause(),
                            (cluster, leader) -> leader.resume()),
                    new Scene(
                            "leader partitioned from one client",
                            (cluster, leader) -> {
                                cluster.cut(leader, cluster.node("c1"));
                                cluster.cut(cluster.node("c1"), leader);
                            },
                            (cluster, leader) -> cluster.heal()));

    @Test
    void noCallFailsAndEachWriteIsAppliedOnce() throws Exception {
        Cluster cluster = SharedCluster.whole();
        Assumptions.assumeTrue(cluster.hasNetwork());
        Node c1 = cluster.node("c1");
        Node c2 = cluster.node("c2");
        assertThat(c1.client().put("/v1/kv/failover/c2", new byte[] {'0'}, PATIENCE).isOk())
                .isTrue();
        var counters = List.of(new Counter(c1, "c1"), new Counter(c2, "c2"));
        counters.get(1).index =
                c1.client().get("/v1/kv/failover/c2", PATIENCE).index().orElseThrow();
        // Each watcher observes the counter that is incremented through the other agent.
        var followers = List.of(new Follower(c1, "c2"), new Follower(c2, "c1"));
        counters.forEach(Caller::start);
        await().until(() -> counters.getFirst().answered.get() > 1);
        followers.forEach(Caller::start);
        // Watchers come first so that they are closed first. Only a running counter wakes their
        // blocking queries.
        var callers = new ArrayList<Caller>(followers);
        callers.addAll(counters);
        for (Scene scene : SCENES) {
            awaitProgress(callers, Duration.ZERO);
            Node leader = cluster.awaitLeader();
            callers.forEach(Caller::takeLongest);
            scene.begin().on(cluster, leader);
            awaitProgress(callers, FAULT);
            scene.end().on(cluster, leader);
            Duration write = longest(counters);
            Duration wake = longest(followers);
            System.out.printf(
                    "%s: max write and read latency %d ms, max blocking query latency %d ms%n",
                    scene.name(), write.toMillis(), wake.toMillis());
            for (Caller caller : callers) {
                assertThat(caller.troubles)
                        .as("%s\n%s", scene.name(), cluster.logTails())
                        .isEmpty();
            }
            cluster.awaitMembers(5);
        }
        for (Caller caller : callers) {
            caller.close();
            assertThat(caller.troubles).isEmpty();
        }
        for (Counter counter : counters) {
            assertThat(c2.client().get(counter.path + "?raw&consistent", PATIENCE).text())
                    .isEqualTo(Long.toString(counter.value));
        }
        System.out.printf(
                "check-and-set through client agents: %d and %d increments, none lost "
                        + "or duplicated%n",
                counters.get(0).value, counters.get(1).value);
    }

    /**
     * Waits for at least {@code minDelay}, and until each worker has completed 20 more requests or
     * recorded an error.
     */
    private static void awaitProgress(List<Caller> callers, Duration atLeast) {
        var before = callers.stream().map(caller -> caller.answered.get()).toList();
        await().atMost(Duration.ofSeconds(60))
                .pollDelay(atLeast)
                .pollInterval(Duration.ofMillis(20))
                .until(() -> {
                    for (int i = 0; i < callers.size(); i++) {
                        if (callers.get(i).answered.get() < before.get(i) + 20
                                && callers.get(i).troubles.isEmpty()) {
                            return false;
                        }
                    }
                    return true;
                });
    }

    private static Duration longest(List<? extends Caller> callers) {
        return callers.stream().map(Caller::takeLongest).max(Duration::compareTo).orElseThrow();
    }

    /**
     * Verifies that the health history records the election, and that Autopilot reports an unknown
     * last contact only for the killed leader.
     */
    private static void assertFailoverIsReported(Node client, Node killedLeader) {
        await().atMost(PATIENCE)
                .untilAsserted(() -> {
                    JsonNode autopilot = getJson(client, "/v1/operator/autopilot/state");
                    String leader =
                            autopilot
                                    .path("Servers")
                                    .path(autopilot.path("Leader").asText())
                                    .path("Name")
                                    .asText();
                    assertThat(autopilot.path("Servers"))
                            .filteredOn(
                                    server -> server.path("LastContact").asText().equals("-1ns"))
                            .extracting(server -> server.path("Name").asText())
                            .containsExactly(killedLeader.name());
                    String history = "/v1/health/history?check=_leader_election";
                    assertThat(getJson(client, history + "&elections").findValuesAsText("Node"))
                            .startsWith(leader);
                    assertThat(getJson(client, history)).isEmpty();
                });
    }

    private static JsonNode getJson(Node node, String path)
            throws IOException, InterruptedException {
        Response response = node.client().get(path, PATIENCE);
        assertThat(response.isOk()).as(response.text()).isTrue();
        return Json.tree(response.body());
    }
}
