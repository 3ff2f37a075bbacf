package registry.agent.http;

import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_SECONDS;

import java.io.ByteArrayInputStream;
import java.io.InputStream;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import registry.common.limit.MemoryBudget;
import registry.common.tls.TlsFile;
import registry.common.tls.TlsFiles;
import registry.server.catalog.CatalogEndpoint;

/** Tests the API over HTTP/2 with the JDK client, which multiplexes requests on one connection. */
class Http2Test {
    private static final String BLOCKING_QUERY = "/v1/catalog/nodes?wait=300s&index=7";

    private TestApi api;
    private HttpClient client;

    private void start(String extraSettings) throws Exception {
        api = TestApi.start("""
                        {"ports": {"https": 1}, "cert_file": "%s", "key_file": "%s" %s}
                        """.formatted(file("server.pem"), file("server.key"), extraSettings));
        client = HttpClient.newBuilder()
                .version(HttpClient.Version.HTTP_2)
                .sslContext(new TlsFiles(new TlsFile("ca", file("ca.pem")), null, null)
                        .load(TlsFiles.Trust.CA)
                        .context())
                .build();
        HttpResponse<String> first = client.send(get("/v1/kv/none"), BodyHandlers.ofString());
        assertThat(first.statusCode()).isEqualTo(404);
        assertThat(first.version()).isEqualTo(HttpClient.Version.HTTP_2);
    }

    private static Path file(String name) throws Exception {
        return Path.of(Http2Test.class.getResource("tls/" + name).toURI());
    }

    @AfterEach
    void stop() {
        if (client != null) {
            client.shutdownNow();
        }
        if (api != null) {
            api.close();
        }
    }

    private HttpRequest get(String target) {
        return HttpRequest.newBuilder(uri(target)).build();
    }

    private URI uri(String target) {
        return URI.create("https://localhost:" + api.http.securePort() + target);
    }

    private List<CompletableFuture<HttpResponse<String>>> startBlockingQueries(int count) {
        var queries = new ArrayList<CompletableFuture<HttpResponse<String>>>();
        for (int n = 0; n < count; n++) {
            queries.add(client.sendAsync(get(BLOCKING_QUERY), BodyHandlers.ofString()));
        }
        return queries;
    }

    private void awaitBlockedQueries(int count) {
        await().until(() -> api.servers.blocked.size() == count);
    }

    /**
     * The number of concurrent streams and the rate of cancellations in this test both exceed Jetty's default limits.
     */
    @Test
    void keepsConnectionWhenManyQueriesAreCanceled() throws Exception {
        start("");
        var staying = startBlockingQueries(1).getFirst();
        var leaving = startBlockingQueries(400);
        awaitBlockedQueries(401);
        leaving.forEach(query -> query.cancel(true));
        awaitBlockedQueries(1);
        api.servers.change();
        HttpResponse<String> response = staying.get(WAIT_SECONDS, SECONDS);
        assertThat(response.headers().firstValue("X-Consul-Index")).hasValue("8");
        assertThat(client.send(get("/v1/kv/none"), BodyHandlers.ofString()).statusCode())
                .isEqualTo(404);
        assertReadOnce(401);
    }

    @Test
    void sendsHeadersWithAnyText() throws Exception {
        start(", \"http_config\": {\"response_headers\": {\"X-Site\": \"\\u65e5\\nb\\n\"}}");
        for (String kind : List.of("id", "name")) {
            var response = client.send(get("/v1/agent/health/service/" + kind + "/%E6%97%A5"), BodyHandlers.ofString());

            assertThat(response.statusCode()).isEqualTo(404);
            assertThat(response.headers().firstValue("X-Consul-Reason").orElseThrow())
                    .contains(" %E6%97%A5 ");
            assertThat(response.headers().firstValue("X-Site")).hasValue("%E6%97%A5 b");

            String longName = "%E6%97%A5".repeat(3_000);
            assertThat(client.send(get("/v1/agent/health/service/" + kind + "/" + longName), BodyHandlers.ofString())
                            .statusCode())
                    .isEqualTo(404);
        }
    }

    @Test
    void cancelsQueriesWhenConnectionCloses() throws Exception {
        start("");
        startBlockingQueries(50);
        awaitBlockedQueries(50);
        client.shutdownNow();
        awaitBlockedQueries(0);
        assertReadOnce(50);
    }

    private void assertReadOnce(int queries) {
        await().until(() -> api.http.blockingQueries.used() == 0);
        assertThat(api.servers.requests)
                .filteredOn(request -> request.route() == CatalogEndpoint.NODES)
                .hasSize(queries);
    }

    @Test
    void cancelsQueuedReadWhenStreamIsReset() throws Exception {
        start("");
        api.servers.busy = true;
        var read = client.sendAsync(get("/v1/catalog/nodes"), BodyHandlers.ofString());
        awaitBlockedQueries(1);
        read.cancel(true);
        awaitBlockedQueries(0);
    }

    @Test
    void completesStartedWriteWhenStreamIsReset() throws Exception {
        start("");
        var proceed = new CountDownLatch(1);
        api.servers.writeBarrier = proceed;
        HttpRequest put = HttpRequest.newBuilder(uri("/v1/kv/a"))
                .PUT(HttpRequest.BodyPublishers.ofString("x"))
                .build();
        var write = client.sendAsync(put, BodyHandlers.ofString());
        await().until(() -> api.servers.writes.size() == 1);
        // The agent handles resets in order, so the end of this query proves that it saw both.
        var query = startBlockingQueries(1).getFirst();
        awaitBlockedQueries(1);
        write.cancel(true);
        query.cancel(true);
        awaitBlockedQueries(0);
        assertThat(api.http.writes.forWrite(0, false).used()).isPositive();
        proceed.countDown();
        await().until(() -> api.servers.values.containsKey("a"));
        await().until(() -> api.http.writes.forWrite(0, false).used() == 0);
    }

    /** The uploads add up to more than the budget, so each must return its charge. */
    @Test
    @Tag("soak")
    void keepsConnectionAcrossManyUploads() throws Exception {
        start("");
        api.servers.recording = false;
        var staying = startBlockingQueries(1).getFirst();
        awaitBlockedQueries(1);
        HttpRequest.BodyPublisher body = HttpRequest.BodyPublishers.ofByteArray(new byte[200_000]);
        for (long sent = 0; sent < MemoryBudget.CONNECTIONS.bytes(); sent += 200_000) {
            HttpRequest put = HttpRequest.newBuilder(uri("/v1/none")).PUT(body).build();
            assertThat(client.send(put, BodyHandlers.discarding()).statusCode()).isEqualTo(404);
        }
        api.servers.change();
        assertThat(staying.get().headers().firstValue("X-Consul-Index")).hasValue("8");
    }

    @Test
    void acceptsBodyWithoutContentLength() throws Exception {
        start("");
        var body = new byte[100_000];
        HttpRequest put = HttpRequest.newBuilder(uri("/v1/kv/a"))
                .PUT(HttpRequest.BodyPublishers.ofInputStream(() -> new ByteArrayInputStream(body)))
                .build();
        assertThat(client.send(put, BodyHandlers.ofString()).body()).isEqualTo("true");
        assertThat(api.servers.values.get("a")).hasSize(body.length);
    }

    @Test
    void countsStreamsTowardConnectionLimit() throws Exception {
        start(", \"limits\": {\"http_max_conns_per_client\": 10}");
        var queries = startBlockingQueries(10);
        // The request from start() can still count toward the limit after its response has arrived,
        // so resend rejected queries until all ten are blocked.
        await().until(() -> {
            if (queries.removeIf(CompletableFuture::isDone)) {
                queries.addAll(startBlockingQueries(10 - queries.size()));
            }
            return api.servers.blocked.size() == 10;
        });
        queries.addAll(startBlockingQueries(4));
        await().until(() -> queries.stream().filter(CompletableFuture::isDone).count() == 4);
        for (var query : queries) {
            if (query.isDone()) {
                assertThat(query.get().statusCode()).isEqualTo(429);
            }
        }
        queries.forEach(query -> query.cancel(true));
        awaitBlockedQueries(0);
        await().until(() ->
                client.send(get("/v1/kv/none"), BodyHandlers.ofString()).statusCode() == 404);
    }

    @Test
    void servesRequestsWithHighestConnectionLimit() throws Exception {
        start(", \"limits\": {\"http_max_conns_per_client\": 2147483647}");
        assertThat(client.send(get("/v1/kv/none"), BodyHandlers.ofString()).statusCode())
                .isEqualTo(404);
    }

    @Test
    void endsLogStreamWhenClientCloses() throws Exception {
        start("");
        HttpResponse<InputStream> log = client.send(get("/v1/agent/monitor"), BodyHandlers.ofInputStream());
        assertThat(log.statusCode()).isEqualTo(200);
        assertThat(api.http.openStreamCount()).isEqualTo(1);
        log.body().close();
        await().until(() -> api.http.openStreamCount() == 0);
    }

    @Test
    void acceptsSameOriginWrite() throws Exception {
        start("");
        String origin = "https://localhost:" + api.http.securePort();
        HttpRequest write = HttpRequest.newBuilder(uri("/v1/kv/a"))
                .header("Origin", origin)
                .PUT(HttpRequest.BodyPublishers.ofString("x"))
                .build();
        assertThat(client.send(write, BodyHandlers.ofString()).statusCode()).isEqualTo(200);
    }
}
