package registry.server;

import static org.assertj.core.api.Assertions.assertThat;
import static registry.testsupport.Waits.WAKEUP_TIMEOUT;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.api.ApiException;
import registry.api.KvWrite;
import registry.rpc.ApiResponse;
import registry.rpc.ServerRequest;

class WakeUpTest {
    @AutoClose
    private final TestServer test = new TestServer();

    private void service(String node, String name, int port) {
        test.register("""
                {"Node":"%s","Address":"10.0.0.1","SkipNodeUpdate":true,
                 "Service":{"Service":"%s","Port":%d}}\
                """.formatted(node, name, port));
    }

    private void check(String node, String service, String output) {
        test.register("""
                {"Node":"%s","SkipNodeUpdate":true,
                 "Checks":[{"CheckID":"c","ServiceID":"%s","Status":"passing","Output":"%s"}]}\
                """.formatted(node, service, output));
    }

    @Test
    void checkUpdatesDoNotWakeCatalogServiceQueries() {
        service("n1", "web", 1);
        check("n1", "web", "0");
        var services = test.startBlockingQuery("GET /v1/catalog/services", "", 1);
        var instances = test.startBlockingQuery("GET /v1/catalog/service/", "web", 2);
        var health = test.startBlockingQuery("GET /v1/health/service/", "web", 2);
        for (int i = 1; i <= 100; i++) {
            check("n1", "web", "" + i);
        }
        assertThat(TestServer.get(health).index()).isGreaterThan(2);
        assertThat(services).isNotDone();
        assertThat(instances).isNotDone();
        // The check updates have advanced the index without waking the two catalog queries. A
        // change to the service instance must wake both.
        assertThat(test.index("GET /v1/catalog/service/", "web")).isEqualTo(102);
        service("n1", "web", 2);
        assertThat(TestServer.get(services).index()).isEqualTo(103);
        assertThat(TestServer.get(instances).index()).isEqualTo(103);
    }

    @Test
    void writesToOtherNodesAndPrefixesDoNotWakeQueries() {
        service("n1", "web", 1);
        test.put("a/b", "1");
        var node = test.startBlockingQuery("GET /v1/catalog/node/", "n1", 1);
        var checks = test.startBlockingQuery("GET /v1/health/node/", "n1", 1);
        var tree = test.startBlockingQuery("GET /v1/kv/", "a/", 2, "recurse");
        var key = test.startBlockingQuery("GET /v1/kv/", "a", 2);
        service("n2", "web", 1);
        check("n2", "web", "");
        test.put("b", "1");
        test.put("a", "2");
        assertThat(TestServer.get(key).index()).isEqualTo(6);
        assertThat(tree).isNotDone();
        assertThat(node).isNotDone();
        assertThat(checks).isNotDone();
        test.put("a/c", "1");
        assertThat(TestServer.get(tree).index()).isEqualTo(7);
        check("n1", "web", "");
        assertThat(TestServer.get(checks).index()).isEqualTo(8);
        assertThat(node).isNotDone();
        test.deregister("{\"Node\":\"n1\"}");
        assertThat(TestServer.get(node).index()).isEqualTo(9);
    }

    @ParameterizedTest
    @CsvSource({
        "config/app/,     recurse, config/other/a/b, true",
        "config/app/,     keys,    config/a,         true",
        "config/app,      recurse, config/a,         true",
        "config/a/b/,     recurse, config/a/c,       true",
        "config/a/b/,     recurse, config/c,         false",
        "config/app/,     recurse, config,           false",
        "config/app/,     recurse, other/a,          false",
        "config/app,      raw,     config/a,         false",
        "config/present/, recurse, config/a,         false",
        "config/deleted/, recurse, config/a,         false",
        "config/tree/a/,  recurse, config/tree/b,    false",
        "top/,            recurse, config/a,         false",
        "top,             keys,    config/a,         false"
    })
    void neighborEndsOnlyTheQueryOfMissingPrefix(String name, String param, String neighbor, boolean isEnded) {
        List.of("config/present/a", "config/deleted/a", "config/tree/a").forEach(key -> test.put(key, ""));
        test.kv(KvWrite.Verb.DELETE, "config/deleted/a", "", 0, 0);
        test.kv(KvWrite.Verb.DELETE_TREE, "config/tree/", "", 0, 0);
        var waiting = test.startBlockingQuery("GET /v1/kv/", name, test.index("GET /v1/kv/", name, param), param);

        test.put(neighbor, "1");
        if (!isEnded) {
            assertThat(waiting).isNotDone();
            test.put(name, "1");
        }

        ApiResponse response = TestServer.get(waiting);
        assertThat(response.found()).isEqualTo(!isEnded);
        assertThat(response.index()).isEqualTo(test.consensus.index());
    }

    @Test
    void canceledQueryFails() {
        service("n1", "web", 1);
        var blocked = test.startBlockingQuery("GET /v1/health/service/", "web", 1);
        blocked.abort();
        assertThat(blocked).failsWithin(Duration.ofMinutes(1));
    }

    @Test
    void blockingQueryFailsWhenServerCloses() {
        service("n1", "web", 1);
        var blocked = test.startBlockingQuery("GET /v1/health/service/", "web", 1);
        test.close();
        assertThat(blocked.handle((reply, error) -> error)
                        .orTimeout(5, TimeUnit.SECONDS)
                        .join())
                .isInstanceOf(ApiException.class);
    }

    /** A client that repeats a blocking query until it has seen the last write. */
    private final class Watcher implements Callable<ApiResponse> {
        private final ServerRequest request;
        private final long targetIndex;
        private volatile long lastIndex;

        Watcher(ServerRequest request, long targetIndex) {
            this.request = request;
            this.lastIndex = request.minIndex();
            this.targetIndex = targetIndex;
        }

        @Override
        public ApiResponse call() throws InterruptedException {
            ApiResponse reply;
            do {
                reply = test.server.call(request.waiting(lastIndex, request.maxWait()));
                lastIndex = reply.index();
            } while (lastIndex < targetIndex);
            return reply;
        }
    }

    /**
     * Runs many blocking queries while another thread commits writes as fast as it can. A lost wakeup would leave a
     * query blocked for five minutes, which fails the test.
     */
    @Test
    @Tag("verify")
    void losesNoWakeupDuringConcurrentCommits() throws Exception {
        long seed = Long.getLong("registry.seed", 1);
        var random = new SplittableRandom(seed);
        int writes = Integer.getInteger("registry.property.commands", 10_000);
        int watcherCount = 200;
        for (int round = 0; round < 5; round++) {
            long before = test.consensus.index();
            List<Watcher> all = new ArrayList<>();
            List<TestServer.Pending> seen = new ArrayList<>();
            for (int i = 0; i < watcherCount; i++) {
                boolean kv = i % 2 == 0;
                Duration maxWait = Duration.ofMinutes(5);
                ServerRequest request = kv
                        ? TestServer.query("GET /v1/kv/", "k" + i % 4, before + 1, maxWait, "recurse")
                        : TestServer.query("GET /v1/health/service/", "s" + i % 4, before + 1, maxWait);
                // Each watcher runs until it sees one of the eight final writes below. Those
                // writes change each watched key prefix and service once.
                var watcher = new Watcher(request, before + writes / 5 + 1);
                all.add(watcher);
                seen.add(new TestServer.Pending(watcher));
            }
            for (int i = 0; i < writes / 5; i++) {
                int n = random.nextInt(4);
                if (random.nextBoolean()) {
                    test.put("k" + n + "/x", "" + random.nextLong());
                } else {
                    service("n1", "s" + n, random.nextInt(60_000));
                }
            }
            for (int n = 0; n < 4; n++) {
                test.put("k" + n + "/x", "last" + random.nextLong());
                service("n1", "s" + n, 60_000 + round * 8 + n);
            }
            assertThat(CompletableFuture.allOf(seen.toArray(TestServer.Pending[]::new)))
                    .as(
                            "-Dregistry.seed=%d, blocked at %s",
                            seed, all.stream().map(f -> f.lastIndex).distinct().toList())
                    .succeedsWithin(WAKEUP_TIMEOUT);
        }
    }

    /**
     * Starts a blocking query at the same time as the only write that can wake it. No later write follows, so a lost
     * wakeup cannot go unnoticed.
     */
    @Test
    @Tag("verify")
    void losesNoWakeupWhenWriteRacesWithRegistration() throws Exception {
        int rounds = Integer.getInteger("registry.property.commands", 4_000);
        var start = new AtomicInteger();
        Thread writer = Thread.ofPlatform().daemon().start(() -> {
            for (int round = 1; round <= rounds; round++) {
                while (start.get() < round) {
                    Thread.onSpinWait();
                }
                test.put("race", "" + round);
            }
        });
        test.put("race", "0");
        var random = new SplittableRandom(1);
        for (int round = 1; round <= rounds; round++) {
            long index = test.consensus.index();
            start.set(round);
            for (int i = random.nextInt(200); i > 0; i--) {
                Thread.onSpinWait();
            }
            ApiResponse reply = test.server.call(TestServer.query("GET /v1/kv/", "race", index, Duration.ofMinutes(1)));
            assertThat(reply.index()).as("round %d", round).isEqualTo(index + 1);
        }
        writer.join();
    }
}
