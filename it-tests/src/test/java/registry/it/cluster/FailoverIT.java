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
 * The server that a client agent uses dies, freezes or is cut off, again and again, under calls
 * that never pause: each is answered, each write is applied once, no wake-up is lost.
 */
final class FailoverIT {
    private static final Duration PATIENCE = Duration.ofSeconds(20);

    private static final Duration PACE = Duration.ofMillis(10);

    /** Longer than it takes to find a silent leader missing. */
    private static final Duration FAULT = Duration.ofSeconds(4);

    /** Something that calls in a loop, and what became of it. */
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

    /** Adds one to a number that nobody else changes, by compare and set. */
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
                troubles.add("a compare-and-set of our own key said " + set.text());
            }
            value++;
            Response now = node.client().get(path, PATIENCE);
            if (now.isOk()) {
                index = now.index().orElseThrow();
            }
            return now;
        }
    }

    /** Follows a key by held questions. */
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
                    troubles.add("the index went back from " + index + " to " + now);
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
                            "leader cut off from one client",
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
        // Each follows what is counted through the other agent.
        var followers = List.of(new Follower(c1, "c2"), new Follower(c2, "c1"));
        counters.forEach(Caller::start);
        await().until(() -> counters.getFirst().answered.get() > 1);
        followers.forEach(Caller::start);
        // In the order in which they end: what is counted wakes the followers.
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
                    "%s: longest write and read %d ms, longest wait for a wake-up %d ms%n",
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
                "compare-and-set through client agents: %d and %d, none lost, none twice%n",
                counters.get(0).value, counters.get(1).value);
    }

    /** Waits so long, and until each caller has got 20 more answers. */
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

    /** Checks the election in the health history, and that no last contact is made up. */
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
