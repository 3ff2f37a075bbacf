package registry.agent.watch;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_SECONDS;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.agent.config.WatchDefinition;
import registry.api.json.Json;
import registry.common.client.RegistryClient;
import registry.common.task.SleeplessClock;
import registry.common.task.VirtualClock;
import registry.common.tls.ClientTls;
import tools.jackson.databind.node.ObjectNode;

class WatchLoopTest {
    private final LinkedBlockingQueue<String> handled = new LinkedBlockingQueue<>();
    private final List<Duration> delays = Collections.synchronizedList(new ArrayList<>());
    private FakeAgent agent;
    private final Map<String, String> saved = new ConcurrentHashMap<>();
    private Thread thread;

    @BeforeEach
    void start() throws IOException {
        agent = new FakeAgent();
    }

    @AfterEach
    void stop() throws InterruptedException {
        if (thread != null) {
            thread.interrupt();
            assertThat(thread.join(WAIT_TIMEOUT)).isTrue();
        }
        agent.close();
    }

    private static WatchDefinition watch(String json) {
        var parameters = (ObjectNode) Json.tree(json.getBytes(StandardCharsets.UTF_8));
        return new WatchDefinition(parameters.path("type").asString(), parameters);
    }

    private void run(String json) {
        run(json, WatchState.of(watch(json).supportedType(), saved.get("w"), seen -> saved.put("w", seen)));
    }

    private void run(String json, WatchState state) {
        var client = RegistryClient.shortLived(agent.uri(), Map.of(), ClientTls.DEFAULT);
        var loop = new WatchLoop(
                watch(json),
                client,
                (index, result) -> handled.add(index + " " + result),
                state,
                (e, retry) -> {},
                new SleeplessClock(new VirtualClock(), delays::add));
        thread = Thread.ofVirtual().start(() -> {
            try {
                loop.run();
            } catch (IOException e) {
                handled.add("ended: " + e.getMessage());
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
        });
    }

    private String next() throws InterruptedException {
        return handled.poll(WAIT_SECONDS, TimeUnit.SECONDS);
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "{\"type\": \"key\", \"key\": \"a/b c\"} | /v1/kv/a/b%20c",
                "{\"type\": \"keyprefix\", \"prefix\": \"a/\"} | /v1/kv/a/?recurse=",
                "{\"type\": \"key\", \"key\": \"/a/b\"} | /v1/kv/a/b",
                "{\"type\": \"keyprefix\", \"prefix\": \"/\"} | /v1/kv/?recurse=",
                "{\"type\": \"services\", \"stale\": true} | /v1/catalog/services?stale=",
                "{\"type\": \"nodes\", \"datacenter\": \"dc2\"} | /v1/catalog/nodes?dc=dc2",
                "{\"type\": \"service\", \"service\": \"web\"} | /v1/health/service/web",
                "{\"type\": \"service\", \"service\": \"web\", \"tag\": \"a\", \"passingonly\": true} | /v1/health/service/web?passing=1&tag=a",
                "{\"type\": \"service\", \"service\": \"web\", \"tag\": [\"a\", \"b&\"]} | /v1/health/service/web?tag=a&tag=b%26",
                "{\"type\": \"services\", \"filter\": \"x == y\"} | /v1/catalog/services?filter=x+%3D%3D+y",
                "{\"type\": \"checks\"} | /v1/health/state/any",
                "{\"type\": \"checks\", \"service\": \"\", \"state\": \"\"} | /v1/health/state/any",
                "{\"type\": \"checks\", \"service\": \"web\", \"state\": \"\"} | /v1/health/checks/web",
                "{\"type\": \"checks\", \"state\": \"critical\"} | /v1/health/state/critical",
                "{\"type\": \"checks\", \"service\": \"web\"} | /v1/health/checks/web"
            })
    void buildsQueryForEachWatchType(String json, String target) {
        assertThat(watch(json).validate()).isEmpty();
        assertThat(WatchPlan.of(watch(json)).target()).isEqualTo(target);
    }

    @Test
    void rejectsChecksWatchWithServiceAndState() {
        var watch = watch("{\"type\": \"checks\", \"service\": \"web\", \"state\": \"any\"}");

        assertThat(watch.validate()).contains("Cannot specify service and state");
    }

    @Test
    void namesNormalizedKeyIfAgentRedirects() {
        var plan = WatchPlan.of(watch("{\"type\": \"keyprefix\", \"prefix\": \"a//b\"}"));
        var redirect =
                new RegistryClient.Response(301, new byte[0], Map.of("Location", List.of("/v1/kv/a/b?recurse=")));

        assertThatThrownBy(() -> plan.result(redirect)).hasMessageEndingWith("normalized path is /v1/kv/a/b");
    }

    @Test
    void handlesFirstResultAndEachChange() throws InterruptedException {
        agent.set(3, 200, "{\"web\":[]}");
        run("{\"type\": \"services\"}");
        assertThat(next()).isEqualTo("3 {\"web\":[]}");
        agent.set(4, 200, "{\"web\":[\"a\"]}");
        assertThat(next()).isEqualTo("4 {\"web\":[\"a\"]}");
        assertThat(agent.requests()).startsWith("/v1/catalog/services", "/v1/catalog/services?wait=300s&index=3");
    }

    /** Such a result follows a change of the token's permissions or of the agent's default token. */
    @Test
    void handlesChangedResultWithSameIndex() throws InterruptedException {
        agent.set(3, 200, "{\"web\":[]}");
        run("{\"type\": \"services\"}");
        next();
        await().until(() -> agent.requests().size() == 2);
        agent.set(3, 200, "{\"db\":[]}");
        assertThat(next()).isEqualTo("3 {\"db\":[]}");
    }

    // Without a wait parameter, the agent would block for its default_query_time, which can exceed the request timeout.
    @Test
    void sendsExplicitWaitTimeWithBlockingQuery() {
        run("{\"type\": \"services\"}");
        await().until(() -> agent.requests().size() == 2);
        assertThat(agent.requests().getLast()).contains("wait=300s");
    }

    // The index of the event list is an unsigned 64-bit value. The negative numbers in this test
    // stand for indexes above Long.MAX_VALUE.
    @Test
    void handlesEachNewEventOnceAndSkipsPastEvents() throws InterruptedException {
        agent.set(-3, 200, "[{\"ID\":\"a\"}]");
        String watch = "{\"type\": \"event\", \"name\": \"deploy\"}";
        run(watch);
        await().until(() -> agent.requests().size() == 2);
        agent.set(-2, 200, "[{\"ID\":\"a\"},{\"ID\":\"b\"}]");
        assertThat(next()).isEqualTo("-2 [{\"ID\":\"b\"}]");
        await().until(() -> agent.requests().size() == 3);
        assertThat(agent.requests())
                .containsExactly(
                        "/v1/event/list?name=deploy",
                        "/v1/event/list?name=deploy&wait=300s&index=18446744073709551613",
                        "/v1/event/list?name=deploy&wait=300s&index=18446744073709551614");
        stopWatch();
        // An agent loses its events when it restarts. Other members may then send it some of the same events again.
        agent.set(1, 200, "[]");
        run(watch);
        await().until(() -> agent.requests().size() == 5);
        agent.set(-4, 200, "[{\"ID\":\"b\"},{\"ID\":\"c\"}]");
        assertThat(next()).isEqualTo("-4 [{\"ID\":\"c\"}]");
        assertThat(delays).isEmpty();
    }

    @Test
    void passesEmptyEventListOnlyAfterFirstSuccessfulQuery() throws InterruptedException {
        agent.set(1, 500, "failure");
        run("{\"type\": \"event\"}", new WatchState.EmptyThenNewEvents());
        await().until(() -> !delays.isEmpty());
        assertThat(handled).isEmpty();
        agent.set(2, 200, "[{\"ID\":\"a\"}]");
        assertThat(next()).isEqualTo("2 []");

        agent.set(3, 200, "[]");
        await().until(() -> agent.requests().getLast().endsWith("index=3"));
        agent.set(4, 200, "[{\"ID\":\"a\"},{\"ID\":\"b\"}]");
        assertThat(next()).isEqualTo("4 [{\"ID\":\"b\"}]");
    }

    // A handler that queries the API itself may have seen the state between the two results.
    @ParameterizedTest
    @CsvSource({"nodes", "keyprefix"})
    void handlesChangeThatWasUndone(String type) throws InterruptedException {
        String watch = "{\"type\": \"%s\"}".formatted(type);
        agent.set(3, 200, "[{\"ModifyIndex\":3}]");
        run(watch);
        assertThat(next()).startsWith("3 ");
        agent.set(5, 200, "[{\"ModifyIndex\":5}]");
        assertThat(next()).startsWith("5 ");
    }

    private void stopWatch() throws InterruptedException {
        thread.interrupt();
        thread.join();
    }

    @Test
    void skipsUnchangedResult() throws InterruptedException {
        agent.set(3, 200, "{\"a\":[]}");
        run("{\"type\": \"services\"}");
        next();
        agent.set(4, 200, "{\"a\":[]}");
        await().until(() -> agent.requests().contains("/v1/catalog/services?wait=300s&index=4"));
        agent.set(5, 200, "{\"b\":[]}");
        assertThat(next()).isEqualTo("5 {\"b\":[]}");
    }

    // After a snapshot restore, the index can go backward. The watch must then reset its index.
    // Otherwise, it would block on an index that is far in the future.
    @Test
    void resetsIndexWhenItGoesBackward() throws InterruptedException {
        agent.set(900, 200, "{\"a\":[]}");
        run("{\"type\": \"services\"}");
        next();
        await().until(() -> agent.requests().size() == 2);
        agent.set(5, 200, "{\"b\":[]}");
        assertThat(next()).isEqualTo("5 {\"b\":[]}");
        await().until(() -> agent.requests().size() >= 4);
        assertThat(agent.requests())
                .startsWith(
                        "/v1/catalog/services",
                        "/v1/catalog/services?wait=300s&index=900",
                        "/v1/catalog/services",
                        "/v1/catalog/services?wait=300s&index=5");
    }

    // The index of a prefix falls when the tombstone of a deleted key expires.
    @Test
    void skipsUnchangedResultWithLowerIndex() throws InterruptedException {
        agent.set(14, 200, "[{\"Key\":\"a/1\",\"ModifyIndex\":11}]");
        run("{\"type\": \"keyprefix\", \"prefix\": \"a/\"}");
        assertThat(next()).startsWith("14 ");
        await().until(() -> agent.requests().size() == 2);

        agent.set(11, 200, "[{\"Key\":\"a/1\",\"ModifyIndex\":11}]");
        await().until(() -> agent.requests().getLast().endsWith("index=11"));
        agent.set(12, 200, "[{\"Key\":\"a/1\",\"ModifyIndex\":12}]");

        assertThat(next()).startsWith("12 ");
    }

    @Test
    void retriesFailedQueryWithBackoff() throws InterruptedException {
        agent.set(3, 500, "No cluster leader");
        run("{\"type\": \"services\"}");
        await().until(() -> delays.size() >= 3);
        assertThat(List.copyOf(delays))
                .startsWith(Duration.ofSeconds(5), Duration.ofSeconds(20), Duration.ofSeconds(45));
        agent.set(4, 200, "{}");
        assertThat(next()).isEqualTo("4 {}");
    }

    @Test
    void capsBackoffAtThreeMinutes() {
        assertThat(WatchLoop.retryDelay(1)).isEqualTo(Duration.ofSeconds(5));
        assertThat(WatchLoop.retryDelay(6)).isEqualTo(Duration.ofMinutes(3));
        assertThat(WatchLoop.retryDelay(100_000)).isEqualTo(Duration.ofMinutes(3));
    }

    @Test
    void keyWatchReturnsSinglePairOrNull() throws InterruptedException {
        agent.set(2, 404, "");
        run("{\"type\": \"key\", \"key\": \"k\"}");
        assertThat(next()).isEqualTo("2 null");
        agent.set(
                3,
                200,
                "[{\"LockIndex\":0,\"Key\":\"k\",\"Flags\":0,\"Value\":\"djE=\",\"CreateIndex\":3,\"ModifyIndex\":3}]");
        assertThat(next())
                .isEqualTo(
                        "3 {\"LockIndex\":0,\"Key\":\"k\",\"Flags\":0,\"Value\":\"djE=\",\"CreateIndex\":3,\"ModifyIndex\":3,\"Session\":\"\"}");
    }

    @Test
    void stopsWhenHandlerThrows() throws Exception {
        var loop = new WatchLoop(
                watch("{\"type\": \"services\"}"),
                false,
                RegistryClient.shortLived(agent.uri(), Map.of(), ClientTls.DEFAULT),
                (index, result) -> {
                    throw new IOException("enough");
                },
                (e, retry) -> {});
        assertThatThrownBy(loop::run).hasMessage("enough");
    }
}
