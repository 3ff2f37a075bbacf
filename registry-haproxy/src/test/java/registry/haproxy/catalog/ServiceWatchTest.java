package registry.haproxy.catalog;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.common.client.RegistryClient;
import registry.common.task.Clock;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.config.ControllerConfig.ServiceConfig;

class ServiceWatchTest {
    private final List<AutoCloseable> opened = new ArrayList<>();
    private final Queue<String> queries = new ConcurrentLinkedQueue<>();
    private final ServiceConfig service =
            ConfigReader.parse(Path.of("/in.yaml"), "services:\n  web: {bind: ':80', tags: [a]}")
                    .services()
                    .getFirst();

    @TempDir private Path directory;
    private DesiredState desired;
    private Thread thread;

    @AfterEach
    void tearDown() throws Exception {
        if (thread != null) {
            thread.interrupt();
            thread.join();
        }
        for (AutoCloseable resource : opened) {
            resource.close();
        }
    }

    /**
     * Starts a fake agent that sends the given responses in order and then stops responding.
     *
     * @param responses each has the form {@code index} or {@code status/index}. The default status
     *     is 200, and the index {@code none} omits the {@code X-Consul-Index} header.
     */
    private URI agent(String... responses) throws IOException {
        var server =
                HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.setExecutor(Executors.newVirtualThreadPerTaskExecutor());
        Queue<String> remaining = new ConcurrentLinkedQueue<>(Arrays.asList(responses));
        server.createContext(
                "/",
                exchange -> {
                    queries.add(exchange.getRequestURI().getRawQuery());
                    String response = remaining.poll();
                    if (response == null) {
                        return;
                    }
                    String[] parts = response.split("/");
                    String index = parts[parts.length - 1];
                    if (!index.equals("none")) {
                        exchange.getResponseHeaders().set("X-Consul-Index", index);
                    }
                    byte[] body =
                            """
                            [{"Node":{"Node":"n"},"Service":{"ID":"%s","Address":"10.0.0.1","Port":80}}]\
                            """
                                    .formatted(response)
                                    .getBytes(StandardCharsets.UTF_8);
                    exchange.sendResponseHeaders(
                            parts.length == 2 ? Integer.parseInt(parts[0]) : 200, body.length);
                    exchange.getResponseBody().write(body);
                    exchange.close();
                });
        server.start();
        opened.add(() -> server.stop(0));
        return URI.create("http://127.0.0.1:" + server.getAddress().getPort());
    }

    private void startWatch(Duration wait, URI... agents) {
        List<RegistryClient> clients = new ArrayList<>();
        for (URI agent : agents) {
            var client = new RegistryClient(agent, null);
            clients.add(client);
            opened.add(client);
        }
        desired = new DesiredState(directory.resolve("last-good.json"), Clock.SYSTEM);
        var watch = new ServiceWatch(clients, service, wait, desired, _ -> {});
        thread = Thread.ofVirtual().start(watch);
    }

    private List<String> indexes() {
        return queries.stream().map(query -> query.replaceAll(".*index=(\\d+)", "$1")).toList();
    }

    private void awaitIndexes(String... indexes) {
        await().untilAsserted(() -> assertThat(indexes()).containsExactly(indexes));
    }

    @Test
    void sendsIndexOfLastResponse() throws IOException {
        startWatch(Duration.ofSeconds(30), agent("5", "7", "7"));
        awaitIndexes("0", "5", "7", "7");
        assertThat(queries.peek()).isEqualTo("tag=a&wait=30s&index=0");
        assertThat(desired.instances(service).orElseThrow())
                .extracting(DesiredServer::name)
                .containsExactly("n/7");
    }

    @Test
    void resetsIndexWhenItGoesBackward() throws IOException {
        startWatch(Duration.ofSeconds(30), agent("50", "3", "3"));
        awaitIndexes("0", "50", "0", "3");
    }

    @Test
    void treatsIndexZeroAsOne() throws IOException {
        startWatch(Duration.ofSeconds(30), agent("0"));
        awaitIndexes("0", "1");
    }

    @Test
    void reportsErrorAndResetsIndex() throws IOException {
        startWatch(Duration.ofSeconds(30), agent("5", "500/none", "6", "500/none"));
        awaitIndexes("0", "5", "0", "6", "0");
        assertThat(desired.view(service).error()).contains("status 500: [");
    }

    @Test
    void doesNotBusyLoopOnResponseWithoutIndex() throws IOException {
        startWatch(Duration.ofSeconds(30), agent("none", "4"));
        awaitIndexes("0", "0", "4");
    }

    /** The tag moves from the known instance to one on a node that the token cannot read. */
    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void filteredResponseRemovesInstanceOnlyIfTokenCanReadIt(boolean canRead) throws IOException {
        String entries =
                """
                [{"Node":{"Node":"n"},"Service":{"ID":"db","Address":"10.0.0.1","Port":80}}]
                """;
        var hasMoved = new AtomicBoolean();
        var server =
                HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.createContext(
                "/",
                exchange -> {
                    String uri = exchange.getRequestURI().toString();
                    String text =
                            uri.contains("tag=a") && hasMoved.getAndSet(true) ? "[]" : entries;
                    byte[] body =
                            (uri.endsWith("/authorize") ? "[{\"Allow\":" + canRead + "}]" : text)
                                    .getBytes(StandardCharsets.UTF_8);
                    exchange.getResponseHeaders().set("X-Consul-Index", "5");
                    exchange.getResponseHeaders().set("X-Consul-Results-Filtered-By-ACLs", "true");
                    exchange.sendResponseHeaders(200, body.length);
                    exchange.getResponseBody().write(body);
                    exchange.close();
                });
        server.start();
        opened.add(() -> server.stop(0));

        startWatch(
                Duration.ofSeconds(30),
                URI.create("http://127.0.0.1:" + server.getAddress().getPort()));

        await().untilAsserted(() ->
                assertThat(desired.view(service).error()).contains("lacks read permission"));
        assertThat(desired.instances(service).orElseThrow()).hasSize(canRead ? 0 : 1);
    }

    @Test
    void failsOverWhenAgentIsDown() throws IOException {
        // A bound socket that does not listen refuses connections, and keeps other tests from
        // taking the port.
        var socket = new Socket();
        opened.add(socket);
        socket.bind(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0));
        URI dead = URI.create("http://127.0.0.1:" + socket.getLocalPort());
        startWatch(Duration.ofSeconds(30), dead, agent("5"));
        awaitIndexes("0", "5");
    }

    /**
     * The watch must switch to the next agent if the current one freezes. A frozen agent keeps its
     * connections open but never responds.
     */
    @Test
    void failsOverWhenQueryTimesOut() throws IOException {
        URI frozen = agent("5");
        startWatch(Duration.ofSeconds(1), frozen, agent("9"));
        // More queries may follow, because the last one also times out.
        await().untilAsserted(() -> assertThat(indexes()).startsWith("0", "5", "0", "9"));
    }
}
