package registry.agent.http;

import static org.assertj.core.api.Assertions.assertThat;
import static registry.testsupport.Waits.awaitWakeUp;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.jupiter.params.Parameter;
import org.junit.jupiter.params.ParameterizedClass;
import org.junit.jupiter.params.provider.ValueSource;
import registry.server.catalog.CatalogEndpoint;

/**
 * Tests that a blocking query is canceled when its client disconnects, without affecting other clients or later
 * requests on the same connection.
 */
@Execution(ExecutionMode.CONCURRENT)
@ParameterizedClass(name = "server: {0}")
@ValueSource(booleans = {true, false})
class ClientDisconnectTest {
    @Parameter
    boolean isServer;

    private static final String BLOCKING_QUERY = "/v1/catalog/nodes?wait=300s&index=";

    @AutoClose
    private TestApi api;

    @BeforeEach
    void start() throws IOException {
        api = TestApi.start("{}", isServer);
    }

    private void awaitBlockedQueries(int count) {
        awaitWakeUp().until(() -> api.servers.blocked.size() == count);
    }

    @Test
    void cancelsQueriesOfClosedAndResetConnections() throws IOException {
        try (Wire closing = api.wire();
                Wire resetting = api.wire();
                Wire staying = api.wire()) {
            for (Wire wire : List.of(closing, resetting, staying)) {
                wire.get(BLOCKING_QUERY + "7");
            }
            awaitBlockedQueries(3);
            closing.close();
            resetting.reset();
            awaitBlockedQueries(1);
            api.servers.change();
            assertThat(staying.response().header("X-Consul-Index")).isEqualTo("8");
        }
        awaitWakeUp().until(() -> api.http.blockingQueries.used() == 0);
        assertThat(api.servers.requests)
                .filteredOn(request -> request.route() == CatalogEndpoint.NODES)
                .hasSize(3);
    }

    /**
     * A read with a filter may have to wait in a queue even if it is not a blocking query, so it must also be canceled
     * when the client disconnects.
     */
    @Test
    void cancelsQueuedFilterQueryOnDisconnect() throws IOException {
        api.servers.busy = true;
        try (Wire wire = api.wire()) {
            wire.get("/v1/catalog/nodes?filter=Node==a");
            awaitBlockedQueries(1);
        }
        awaitBlockedQueries(0);
    }

    @Test
    void reusesConnectionForRepeatedBlockingQueries() throws IOException {
        try (Wire wire = api.wire()) {
            for (int index = 7; index < 57; index++) {
                wire.get(BLOCKING_QUERY + index);
                awaitBlockedQueries(1);
                api.servers.change();
                assertThat(wire.response().header("X-Consul-Index")).isEqualTo("" + (index + 1));
            }
            wire.get("/v1/kv/none");
            assertThat(wire.response().status()).isEqualTo(404);
        }
    }

    @Test
    void servesPipelinedRequestsInOrder() throws IOException {
        try (Wire wire = api.wire()) {
            wire.send(requestText("GET", BLOCKING_QUERY + "7")
                    + requestText("GET", BLOCKING_QUERY + "8")
                    + requestText("GET", "/v1/kv/none"));
            awaitBlockedQueries(1);
            api.servers.change();
            assertThat(wire.response().header("X-Consul-Index")).isEqualTo("8");
            awaitBlockedQueries(1);
            api.servers.change();
            assertThat(wire.response().header("X-Consul-Index")).isEqualTo("9");
            assertThat(wire.response().status()).isEqualTo(404);
        }
    }

    @Test
    void buffersPipelinedBytesDuringBlockingQuery() throws IOException {
        try (Wire wire = api.wire()) {
            String body = "x".repeat(100);
            String next = "PUT /v1/kv/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 100\r\n\r\n" + body;
            wire.send(requestText("GET", BLOCKING_QUERY + "7") + next.substring(0, 10));
            awaitBlockedQueries(1);
            // Send one byte at a time, so that DisconnectWatch has to read from the socket many times.
            for (int at = 10; at < 60; at++) {
                wire.send(next.substring(at, at + 1));
            }
            wire.send(next.substring(60));
            api.servers.change();
            assertThat(wire.response().header("X-Consul-Index")).isEqualTo("8");
            assertThat(wire.response().text()).isEqualTo("true");
            assertThat(api.servers.values.get("a")).hasSize(100);
        }
    }

    /** With a full buffer, a disconnect would go unnoticed, so the query must stop waiting. */
    @Test
    void servesPipelinedRequestsThatExceedBuffer() throws IOException {
        try (Wire wire = api.wire()) {
            wire.get(BLOCKING_QUERY + "7");
            awaitBlockedQueries(1);
            var requests = new StringBuilder();
            for (int n = 0; n < 300; n++) {
                requests.append(requestText("GET", "/v1/kv/none"));
            }
            wire.send(requests.toString());
            assertThat(wire.response().header("X-Consul-Index")).isEqualTo("7");
            for (int n = 0; n < 300; n++) {
                assertThat(wire.response().status()).isEqualTo(404);
            }
        }
    }

    @Test
    void servesAndClosesHttp10Connections() throws IOException {
        try (Wire wire = api.wire();
                Wire gone = api.wire()) {
            wire.send("GET " + BLOCKING_QUERY + "7 HTTP/1.0\r\n\r\n");
            gone.send("GET " + BLOCKING_QUERY + "7 HTTP/1.0\r\n\r\n");
            awaitBlockedQueries(2);
            gone.close();
            awaitBlockedQueries(1);
            api.servers.change();
            assertThat(wire.response().header("X-Consul-Index")).isEqualTo("8");
            assertThat(wire.isClosed()).isTrue();
        }
    }

    @Test
    @Tag("verify")
    void cancelsQueriesWhenManyClientsDisconnect() throws IOException {
        var wires = new ArrayList<Wire>();
        for (int n = 0; n < 500; n++) {
            Wire wire = api.wire();
            wires.add(wire);
            wire.get(BLOCKING_QUERY + "7");
        }
        awaitBlockedQueries(500);
        for (Wire wire : wires) {
            wire.close();
        }
        awaitBlockedQueries(0);
    }

    @Test
    void supportsBlockingQueryWithBody() throws IOException {
        try (Wire wire = api.wire()) {
            wire.request("GET", BLOCKING_QUERY + "7", new byte[10]);
            awaitBlockedQueries(1);
            api.servers.change();
            assertThat(wire.response().header("X-Consul-Index")).isEqualTo("8");
            wire.get("/v1/kv/none");
            assertThat(wire.response().status()).isEqualTo(404);
        }
    }

    /** Runs clients that poll and randomly disconnect while the index changes continuously. */
    @Test
    @Tag("verify")
    void keepsResponsesCorrectWhenDisconnectsRaceWithChanges() throws Exception {
        long seed = Long.getLong("registry.seed", 1);
        System.out.println("seed " + seed);
        api.servers.recording = false;
        var failures = new ConcurrentLinkedQueue<String>();
        var responses = new AtomicLong();
        var disconnects = new AtomicLong();
        BooleanSupplier done = () -> responses.get() > 1000 && disconnects.get() > 50;
        try (var clients = Executors.newVirtualThreadPerTaskExecutor()) {
            List<Future<?>> all = new ArrayList<>();
            for (int n = 0; n < 64; n++) {
                var random = new Random(seed + n);
                Callable<Void> client = () -> poll(random, done, failures, responses, disconnects);
                all.add(clients.submit(client));
            }
            while (!all.stream().allMatch(Future::isDone)) {
                api.servers.change();
                Thread.yield();
            }
            for (Future<?> one : all) {
                one.get();
            }
        }
        System.out.println(responses + " responses, " + disconnects + " disconnects");
        assertThat(failures).isEmpty();
        awaitBlockedQueries(0);
    }

    private Void poll(
            Random random,
            BooleanSupplier done,
            ConcurrentLinkedQueue<String> failures,
            AtomicLong responses,
            AtomicLong disconnects)
            throws IOException {
        while (!done.getAsBoolean()) {
            try (Wire wire = api.wire()) {
                long index = api.servers.index.get();
                while (!done.getAsBoolean()) {
                    wire.get(BLOCKING_QUERY + index);
                    if (random.nextInt(10) == 0) {
                        disconnects.incrementAndGet();
                        if (random.nextBoolean()) {
                            wire.reset();
                        }
                        break;
                    }
                    var response = wire.response();
                    long next = Long.parseLong(response.header("X-Consul-Index"));
                    if (response.status() != 200
                            || next <= index
                            || !response.text().equals("[]")) {
                        failures.add(index + " -> " + response.headers());
                    }
                    responses.incrementAndGet();
                    index = next;
                }
            }
        }
        return null;
    }

    private static String requestText(String method, String target) {
        return method + " " + target + " HTTP/1.1\r\nHost: localhost\r\n\r\n";
    }
}
