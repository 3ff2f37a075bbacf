package registry.haproxy.catalog;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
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
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.api.AnyDatacenter;
import registry.common.client.RegistryClient;
import registry.common.task.Clock;
import registry.common.task.VirtualClock;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.config.ControllerConfig.ServiceConfig;

class ServiceWatchTest {
    private final List<AutoCloseable> opened = new ArrayList<>();
    private final Queue<String> queries = new ConcurrentLinkedQueue<>();
    private final Queue<String> requestBodies = new ConcurrentLinkedQueue<>();
    private ServiceConfig service = service("tags: [a]");

    @TempDir
    private Path directory;

    private DesiredState desired;
    private Thread thread;
    private volatile boolean hidesInstances;

    private record Reply(int status, long index, String body) {}

    private static ServiceConfig service(String settings) {
        String text = "services: {web: {bind: ':80', " + settings + "}}";
        return ConfigReader.parse(Path.of("/in.yaml"), text).services().getFirst();
    }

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
     * @param responses each has the form {@code index} or {@code status/index}. The default status is 200, and the
     *     index {@code none} omits the {@code X-Consul-Index} header.
     */
    private URI agent(String... responses) throws IOException {
        var server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.setExecutor(Executors.newVirtualThreadPerTaskExecutor());
        Queue<String> remaining = new ConcurrentLinkedQueue<>(Arrays.asList(responses));
        server.createContext("/", exchange -> {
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
            byte[] body = """
                            [{"Node":{"Node":"n"},"Service":{"ID":"%s","Address":"10.0.0.1","Port":80}}]\
                            """.formatted(response).getBytes(StandardCharsets.UTF_8);
            exchange.sendResponseHeaders(parts.length == 2 ? Integer.parseInt(parts[0]) : 200, body.length);
            exchange.getResponseBody().write(body);
            exchange.close();
        });
        server.start();
        opened.add(() -> server.stop(0));
        return URI.create("http://127.0.0.1:" + server.getAddress().getPort());
    }

    /** Starts a fake agent whose reply depends on the request's path and query. */
    private URI agent(Function<String, Reply> replies) throws IOException {
        var server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.createContext("/", exchange -> {
            requestBodies.add(new String(exchange.getRequestBody().readAllBytes(), UTF_8));
            Reply reply = replies.apply(exchange.getRequestURI().toString());
            byte[] body = reply.body().getBytes(StandardCharsets.UTF_8);
            exchange.getResponseHeaders().set("X-Consul-Index", "" + reply.index());
            if (hidesInstances) {
                exchange.getResponseHeaders().set("X-Consul-Results-Filtered-By-ACLs", "true");
            }
            exchange.sendResponseHeaders(reply.status(), body.length);
            exchange.getResponseBody().write(body);
            exchange.close();
        });
        server.start();
        opened.add(() -> server.stop(0));
        return URI.create("http://127.0.0.1:" + server.getAddress().getPort());
    }

    /** Returns a response with one instance, which has the given critical check, if any. */
    private static String instance(String criticalCheck) {
        return """
        [{"Node":{"Node":"n"},"Service":{"ID":"w","Address":"10.0.0.1","Port":80},
          "Checks":[{"CheckID":"%s","Status":"%s"}]}]
        """.formatted(criticalCheck, criticalCheck.isEmpty() ? "passing" : "critical");
    }

    /** Returns a watch that runs only when the test calls {@link ServiceWatch#queryOnce}. */
    private ServiceWatch newWatch(URI agent) {
        var client = new RegistryClient(agent, null);
        opened.add(client);
        desired = new DesiredState(directory.resolve("last-good.json"), Clock.SYSTEM);
        return new ServiceWatch(List.of(client), service, Duration.ofSeconds(30), desired, _ -> {}, Clock.SYSTEM);
    }

    private void startWatch(Duration wait, URI... agents) {
        List<RegistryClient> clients = new ArrayList<>();
        for (URI agent : agents) {
            var client = new RegistryClient(agent, null);
            clients.add(client);
            opened.add(client);
        }
        desired = new DesiredState(directory.resolve("last-good.json"), Clock.SYSTEM);
        var watch = new ServiceWatch(clients, service, wait, desired, _ -> {}, Clock.SYSTEM);
        thread = Thread.ofVirtual().start(watch);
    }

    private List<String> indexes() {
        return queries.stream()
                .map(query -> query.replaceAll(".*index=(\\d+)", "$1"))
                .toList();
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
    void successfulQueryEndsFailuresOfAnEarlierWatch() throws Exception {
        var clock = new VirtualClock();
        desired = new DesiredState(directory.resolve("last-good.json"), clock);
        URI agent = agent("5");
        desired.recordFailure(service, agent, "denied");
        clock.advance(Duration.ofMinutes(1));
        assertThat(desired.view(service).queryFailingSince()).isNotNull();

        try (var client = new RegistryClient(agent, null);
                var watch = new ServiceWatch(
                        List.of(client), service, Duration.ofSeconds(1), desired, _ -> {}, Clock.SYSTEM)) {
            watch.queryOnce();
        }

        assertThat(desired.view(service).queryFailingSince()).isNull();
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
        String entries = """
                [{"Node":{"Node":"n"},"Service":{"ID":"db","Address":"10.0.0.1","Port":80}}]
                """;
        var hasMoved = new AtomicBoolean();
        var server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.createContext("/", exchange -> {
            String uri = exchange.getRequestURI().toString();
            String text = uri.contains("tag=a") && hasMoved.getAndSet(true) ? "[]" : entries;
            byte[] body = (uri.endsWith("/authorize") ? "[{\"Allow\":" + canRead + "}]" : text)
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

        await().untilAsserted(() -> assertThat(desired.view(service).error()).contains("lacks read permission"));
        assertThat(desired.instances(service).orElseThrow()).hasSize(canRead ? 0 : 1);
    }

    /**
     * The permission is restored between an empty response and the authorization request. That response has the
     * extinction index, which can be lower or higher than the service's.
     */
    @ParameterizedTest
    @ValueSource(longs = {3, 9})
    void ignoresEmptyResponseFromBeforePermissionWasRestored(long hiddenIndex) throws Exception {
        service = service("on_empty: drop");
        var health = new AtomicReference<>(new Reply(200, 5, instance("")));
        var canRead = new AtomicBoolean();
        ServiceWatch watch =
                newWatch(agent(uri -> uri.contains("/authorize") ? decision(canRead.get()) : health.get()));
        watch.queryOnce();
        health.set(new Reply(200, hiddenIndex, "[]"));
        assertThatThrownBy(watch::queryOnce).hasMessageContaining("lacks read permission");

        canRead.set(true);

        assertThatThrownBy(watch::queryOnce).hasMessageContaining("lacks read permission");
        assertThat(desired.view(service).instances()).hasSize(1);
        watch.queryOnce();
        assertThat(desired.view(service).instances()).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void lowerIndexIsDataLossUnlessQueriedDatacenterDeniesAccess(boolean isDenied) throws Exception {
        service = service("datacenter: dc2");
        var health = new AtomicReference<>(new Reply(200, 5, instance("")));
        URI agent = agent(
                uri -> uri.contains("/authorize") ? decision(!(isDenied && uri.endsWith("?dc=dc2"))) : health.get());
        ServiceWatch watch = newWatch(agent);
        watch.queryOnce();

        health.set(new Reply(200, 3, "[]"));

        if (isDenied) {
            assertThatThrownBy(watch::queryOnce).hasMessageContaining("lacks read permission");
            assertThat(desired.view(service).error()).isNull();
        } else {
            watch.queryOnce();
            assertThat(desired.view(service).error()).contains("may have lost data");
        }
        assertThat(desired.view(service).instances()).hasSize(1);
    }

    @ParameterizedTest
    @CsvSource({"n, 1", "aws/i1, 1", "köln, 1", "n, 100"})
    void checksPermissionForExactNodeOfMissingInstance(String part, int repetitions) throws Exception {
        String node = part.repeat(repetitions);
        var health = new AtomicReference<>(new Reply(200, 5, instance("").replace("\"n\"", '"' + node + '"')));
        ServiceWatch watch = newWatch(agent(uri -> uri.contains("/authorize") ? decision(true) : health.get()));
        watch.queryOnce();

        health.set(new Reply(200, 6, "[]"));
        watch.queryOnce();

        assertThat(requestBodies).anyMatch(body -> body.contains('"' + node + '"'));
    }

    @Test
    void resolvesHostNameOfReadableInstanceIfOthersAreHidden() throws IOException {
        service = service("hostnames: true");
        hidesInstances = true;
        URI agent = agent(_ -> new Reply(200, 5, instance("").replace("10.0.0.1", "localhost")));

        startWatch(Duration.ofSeconds(30), agent);

        await().untilAsserted(() -> {
            assertThat(desired.view(service).instances()).isNotEmpty();
            assertThat(desired.view(service).error()).isNull();
        });
    }

    /** The saved addresses are the only ones, because the name no longer resolves. */
    @Test
    void deniedResponseKeepsAddressesOfHostNames() throws Exception {
        service = service("hostnames: true");
        var allowed = new Reply(200, 5, instance("").replace("10.0.0.1", "web.invalid"));
        var health = new AtomicReference<>(allowed);
        var client =
                new RegistryClient(agent(uri -> uri.contains("/authorize") ? decision(false) : health.get()), null);
        opened.add(client);
        desired = new DesiredState(directory.resolve("last-good.json"), Clock.SYSTEM);
        desired.setResolved(
                service, Map.of("web.invalid", HostAddresses.of(List.of(InetAddress.getLoopbackAddress()))));
        try (var watch =
                new ServiceWatch(List.of(client), service, Duration.ofSeconds(30), desired, _ -> {}, Clock.SYSTEM)) {
            watch.queryOnce();
            health.set(new Reply(200, 6, "[]"));
            assertThatThrownBy(watch::queryOnce).hasMessageContaining("lacks read permission");
            health.set(allowed);
            watch.queryOnce();
        }

        assertThat(desired.view(service).instances()).hasSize(1);
        assertThat(desired.view(service).stale()).isFalse();
    }

    private static Reply decision(boolean allow) {
        return new Reply(200, 0, "[{\"Allow\":" + allow + "}]");
    }

    /** The code 0 stands for the local datacenter, and 1 for the one that becomes unreachable. */
    @ParameterizedTest
    @CsvSource({
        "0, keep, _node_maintenance, draining",
        "0, drop, service:w, ''",
        "0, keep, service:w, serving",
        "1, keep, _node_maintenance, serving",
        "1, drop, service:w, serving"
    })
    void followsOnlyLocalInstancesWhileAnotherDatacenterIsUnreachable(
            int code, String onEmpty, String criticalCheck, String expected) throws Exception {
        service = service("datacenter: any, on_empty: " + onEmpty);
        var any = new AtomicReference<>(new Reply(200, AnyDatacenter.index(5, code), instance("")));
        URI agent = agent(uri -> uri.contains("dc=any") ? any.get() : new Reply(200, 6, instance(criticalCheck)));
        ServiceWatch watch = newWatch(agent);
        watch.queryOnce();

        any.set(new Reply(500, 0, "Remote DC has no server currently reachable"));

        assertThatThrownBy(watch::queryOnce).hasMessageContaining("Remote DC");
        assertThat(desired.view(service).instances().stream()
                        .map(server -> server.draining() ? "draining" : "serving")
                        .collect(Collectors.joining()))
                .isEqualTo(expected);
        assertThat(desired.view(service).error()).as("warning about lost data").isNull();
    }

    @Test
    void silentLocalInstancePreventsFailoverUntilItsCheckFails() throws IOException {
        service = service("datacenter: any");
        var local = new AtomicReference<>(new Reply(200, 5, SilentInstanceTest.body("a=passing")));
        Queue<List<String>> served = new ConcurrentLinkedQueue<>();
        startWatch(Duration.ofSeconds(30), agent(uri -> {
            Reply reply = local.get();
            if (!uri.contains("dc=any")) {
                queries.add(uri);
                served.add(servedNames());
                return reply;
            }
            return reply.index() == 5
                    ? new Reply(200, AnyDatacenter.index(5, 0), reply.body())
                    : new Reply(200, AnyDatacenter.index(9, 1), instance(""));
        }));
        await().until(() -> servedNames().equals(List.of("n/a")));

        local.set(new Reply(200, 6, SilentInstanceTest.body("a=silent")));
        await().until(() ->
                queries.stream().filter(uri -> uri.endsWith("index=6")).count() > 1);
        assertThat(served).containsOnly(List.of("n/a"));

        local.set(new Reply(200, 7, SilentInstanceTest.body("a=critical")));
        await().until(() -> servedNames().equals(List.of("n/w")));
    }

    @ParameterizedTest
    @CsvSource({"a=warning, n/w", "a=silent+warning, n/w", "a=silent, n/a"})
    void localInstanceWithWarningDoesNotPreventFailover(String local, String expected) throws Exception {
        service = service("datacenter: any, health: warning");
        var any =
                new AtomicReference<>(new Reply(200, AnyDatacenter.index(5, 0), SilentInstanceTest.body("a=passing")));
        ServiceWatch watch = newWatch(
                agent(uri -> uri.contains("dc=any") ? any.get() : new Reply(200, 6, SilentInstanceTest.body(local))));
        watch.queryOnce();

        any.set(new Reply(200, AnyDatacenter.index(9, 1), instance("")));
        watch.queryOnce();

        assertThat(servedNames()).containsExactly(expected);
    }

    private List<String> servedNames() {
        return desired.view(service).instances().stream()
                .map(DesiredServer::name)
                .toList();
    }

    @Test
    void failsOverWhenAgentIsDown() throws IOException {
        // A bound socket that does not listen refuses connections, and keeps other tests from taking the port.
        var socket = new Socket();
        opened.add(socket);
        socket.bind(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0));
        URI dead = URI.create("http://127.0.0.1:" + socket.getLocalPort());
        startWatch(Duration.ofSeconds(30), dead, agent("5"));
        awaitIndexes("0", "5");
    }

    /**
     * The watch must switch to the next agent if the current one freezes. A frozen agent keeps its connections open but
     * never responds.
     */
    @Test
    void failsOverWhenQueryTimesOut() throws IOException {
        URI frozen = agent("5");
        startWatch(Duration.ofSeconds(1), frozen, agent("9"));
        // More queries may follow, because the last one also times out.
        await().untilAsserted(() -> assertThat(indexes()).startsWith("0", "5", "0", "9"));
    }
}
