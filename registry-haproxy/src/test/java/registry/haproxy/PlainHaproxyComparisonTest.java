package registry.haproxy;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.function.Predicate;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.assertj.core.api.SoftAssertions;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import registry.api.json.Json;
import registry.testsupport.RequiresPrograms;

/**
 * Sends the same random requests through a managed HAProxy and through a static configuration with the same rules and
 * servers, before and after a reload and during a graceful stop. The managed proxy must never run a request more often,
 * move a client that the static proxy keeps on one instance, or fail a request that the static proxy serves. The one
 * exception is the retry of a safe request whose connection closed without a response.
 */
@Tag("verify")
@RequiresPrograms("kill")
final class PlainHaproxyComparisonTest extends ControllerFixture {
    private static final long SEED = Long.getLong("registry.seed", 1);
    private static final int INSTANCES = 4;
    private static final int CLIENTS = 24;
    private static final int MAX_ATTEMPTS = 4;
    private static final Duration SERVER_TIMEOUT = Duration.ofSeconds(3);
    private static final List<String> METHODS = List.of("GET", "DELETE", "POST", "PUT", "LOCK");

    private static final String DEFAULTS = """
            defaults
                mode http
                timeout connect 2s
                timeout client 50s
                timeout server %ds
            """.formatted(SERVER_TIMEOUT.toSeconds());

    /** What the instance does with a request. */
    private enum Behavior {
        RESPOND,
        /** Responds after {@link #SERVER_TIMEOUT} has passed. */
        SLOW,
        FAIL,
        /** Closes the connection without a response. */
        DROP
    }

    record Rules(boolean isTemplate, boolean isSticky, List<String> frontend, List<String> backend) {}

    private record Request(String id, String method, Behavior behavior) {}

    /** A response. The status is 0 if there was none. */
    private record Response(int status, String instance, String seenByInstance) {}

    private final List<HttpServer> instances = new ArrayList<>();
    private final Map<String, Integer> runs = new ConcurrentHashMap<>();
    private final SplittableRandom random = new SplittableRandom(SEED);
    private final SoftAssertions softly = new SoftAssertions();
    private final int plainPort = RealHaproxy.freePort();
    private PlainHaproxy plain;

    static Stream<Rules> rules() {
        List<String> tenant = List.of("http-request set-var(txn.tenant) req.hdr(user)");
        List<String> hash = List.of("balance hash var(txn.tenant)", "hash-type consistent");
        List<String> cookie = List.of("cookie SRV insert indirect nocache dynamic", "dynamic-cookie-key k");
        List<String> timeout = List.of(
                "http-request set-timeout server 20s if { path_beg /SLOW }", "http-request add-header X-Rule once");
        List<String> table = List.of("stick-table type string size 1k expire 1h", "stick on req.hdr(user)");
        return Stream.of(
                new Rules(false, false, List.of(), List.of()),
                new Rules(false, true, tenant, hash),
                new Rules(true, true, tenant, hash),
                new Rules(false, true, List.of(), concat(cookie, timeout)),
                new Rules(true, true, List.of("http-request add-header X-Rule front"), concat(table, timeout)));
    }

    private static List<String> concat(List<String> first, List<String> second) {
        return Stream.concat(first.stream(), second.stream()).toList();
    }

    @ParameterizedTest
    @MethodSource("rules")
    void managedProxyIsNeverWorse(Rules rules) throws Exception {
        startInstances();
        startManaged(rules);
        startPlain(rules);
        List<Client> managedClients = clients("managed", frontend);
        List<Client> plainClients = clients("plain", plainPort);

        compare("start", managedClients, plainClients);
        boolean hasTable = String.join("", rules.backend()).contains("stick-table");
        if (hasTable) {
            // HAProxy 2.6 passes on its tables only after its first ten seconds.
            awaitBoth("show info", info -> info.matches("(?s).*Uptime_sec: (1[1-9]|[2-9]\\d|\\d{3,})\n.*"));
        }
        connectAll(managedClients, plainClients);
        reloadBoth();
        if (hasTable) {
            awaitBoth("show table", tables -> tables.contains("used:" + CLIENTS));
        }
        compare("reload", managedClients, plainClients);

        connectAll(managedClients, plainClients);
        long managedMaster = masterPid();
        controller.detach();
        signal("-USR1", managedMaster, plain.pid());
        await().until(() -> !RealHaproxy.isListening(frontend) && !RealHaproxy.isListening(plainPort));
        compare("stop", managedClients, plainClients);

        for (int i = 0; i < CLIENTS && rules.isSticky(); i++) {
            if (plainClients.get(i).servedBy.size() == 1) {
                softly.assertThat(managedClients.get(i).servedBy)
                        .as("instances of client %d", i)
                        .hasSize(1);
            }
        }
        for (Client client :
                Stream.concat(managedClients.stream(), plainClients.stream()).toList()) {
            client.disconnect();
        }
        softly.assertAll();
    }

    @AfterEach
    void stopPlainProxyAndInstances() {
        if (plain != null) {
            plain.close();
        }
        instances.forEach(instance -> instance.stop(0));
    }

    /** Sends one random request from each pair of clients, and compares the outcomes. */
    private void compare(String phase, List<Client> managed, List<Client> reference) throws Exception {
        List<Request> requests = new ArrayList<>();
        List<Callable<Response>> calls = new ArrayList<>();
        for (int i = 0; i < CLIENTS; i++) {
            // A retry may move a client, so only the last four send requests that are dropped.
            Behavior behavior = i >= CLIENTS - 4 ? Behavior.DROP : Behavior.values()[random.nextInt(3)];
            var request = new Request(phase + "-" + i, METHODS.get(random.nextInt(METHODS.size())), behavior);
            requests.add(request);
            for (Client client : List.of(managed.get(i), reference.get(i))) {
                calls.add(() -> client.send(request));
            }
        }
        List<Future<Response>> responses;
        try (var threads = Executors.newVirtualThreadPerTaskExecutor()) {
            responses = threads.invokeAll(calls);
        }
        for (int i = 0; i < CLIENTS; i++) {
            Request request = requests.get(i);
            Response actual = responses.get(2 * i).get();
            Response expected = responses.get(2 * i + 1).get();
            boolean mayRetry =
                    request.behavior() == Behavior.DROP && request.method().equals("GET");
            softly.assertThat(runs.getOrDefault("managed " + request.id(), 0))
                    .as("runs of %s with seed %d", request, SEED)
                    .isLessThanOrEqualTo(mayRetry ? MAX_ATTEMPTS : runs.getOrDefault("plain " + request.id(), 0));
            if (!expected.instance().isEmpty()) {
                softly.assertThat(actual.status() + " " + actual.seenByInstance())
                        .as("response to %s with seed %d", request, SEED)
                        .isEqualTo(expected.status() + " " + expected.seenByInstance());
            }
        }
    }

    /** Leaves every client with an idle keep-alive connection. */
    private void connectAll(List<Client> managed, List<Client> reference) throws IOException {
        for (Client client : Stream.concat(managed.stream(), reference.stream()).toList()) {
            client.disconnect();
            assertThat(client.send(new Request("connect", "GET", Behavior.RESPOND))
                            .status())
                    .isEqualTo(200);
        }
    }

    private void startInstances() throws IOException {
        for (int number = 1; number <= INSTANCES; number++) {
            var server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 256);
            server.setExecutor(Executors.newVirtualThreadPerTaskExecutor());
            server.createContext("/", this::handle);
            server.start();
            instances.add(server);
            registry.put("web", "w" + number, "127.0.0.1", server.getAddress().getPort());
        }
    }

    private void handle(HttpExchange exchange) throws IOException {
        try (exchange) {
            runs.merge(exchange.getRequestHeaders().getFirst("Id"), 1, Integer::sum);
            var behavior = Behavior.valueOf(exchange.getRequestURI().getPath().substring(1));
            if (behavior == Behavior.DROP) {
                return;
            }
            if (behavior == Behavior.SLOW) {
                await().pollDelay(SERVER_TIMEOUT.plusSeconds(2)).until(() -> true);
            }
            byte[] body = "%d %s %s"
                    .formatted(
                            exchange.getLocalAddress().getPort(),
                            exchange.getRequestMethod(),
                            exchange.getRequestHeaders().get("X-Rule"))
                    .getBytes(US_ASCII);
            exchange.getResponseHeaders().set("X-Instance", "true");
            exchange.sendResponseHeaders(behavior == Behavior.FAIL ? 500 : 200, body.length);
            exchange.getResponseBody().write(body);
        }
    }

    private static String sections(Rules rules, int port, boolean keepsIdleClients, String servers) {
        return DEFAULTS
                + "frontend site\nbind 127.0.0.1:%d\n%s\n%s\ndefault_backend web\nbackend web\nbalance roundrobin\n%s\n%s\n"
                        .formatted(
                                port,
                                keepsIdleClients ? "option idle-close-on-response" : "",
                                String.join("\n", rules.frontend()),
                                String.join("\n", rules.backend()),
                                servers);
    }

    private void startManaged(Rules rules) throws IOException {
        if (rules.isTemplate()) {
            Files.writeString(directory.resolve("template"), sections(rules, frontend, true, "@servers web"));
            start(configWith("template: template", "web: {}"));
        } else {
            String service = "web: {bind: '127.0.0.1:%d', frontend: %s, backend: %s}"
                    .formatted(frontend, json(rules.frontend()), json(rules.backend()));
            start(configWith("timeout: {server: %ds}".formatted(SERVER_TIMEOUT.toSeconds()), service));
        }
        awaitServing(
                instances.stream().map(server -> server.getAddress().getPort()).toArray(Integer[]::new));
    }

    private static String json(List<String> lines) {
        return new String(Json.write(lines), US_ASCII);
    }

    private void startPlain(Rules rules) throws IOException {
        var servers = new StringBuilder();
        for (HttpServer instance : instances) {
            servers.append("server s%1$d 127.0.0.1:%1$d check\n"
                    .formatted(instance.getAddress().getPort()));
        }
        boolean keepsIdleClients = file().replaceFirst("(?s).*\nfrontend (web:in|site)\n(.*?)default_backend.*", "$2")
                .contains("idle-close-on-response");
        plain = new PlainHaproxy(directory, sections(rules, plainPort, keepsIdleClients, servers.toString()));
    }

    private void awaitBoth(String command, Predicate<String> condition) {
        for (String socket : List.of("master.sock", "plain-master.sock")) {
            await().until(
                            () -> RealHaproxy.send(directory.resolve(socket), "@1 " + command)
                                    .orElse(""),
                            condition);
        }
    }

    private void reloadBoth() throws Exception {
        signal("-USR2", masterPid(), plain.pid());
        for (String socket : List.of("master.sock", "plain-master.sock")) {
            await().until(() -> RealHaproxy.send(directory.resolve(socket), "show proc")
                    .orElse("")
                    .matches("(?s).*master\\s+1 .*# workers\n\\d+.*"));
        }
        awaitBoth("show info", info -> info.contains("Stopping: 0"));
    }

    private static void signal(String signal, long first, long second) throws Exception {
        assertThat(new ProcessBuilder("kill", signal, "" + first, "" + second)
                        .start()
                        .waitFor())
                .isZero();
    }

    private List<Client> clients(String proxy, int port) {
        return IntStream.range(0, CLIENTS)
                .mapToObj(number -> new Client(proxy, port, number))
                .toList();
    }

    /** A keep-alive client that returns its cookie and never repeats a request. */
    private static final class Client {
        private final String proxy;
        private final int port;
        private final int number;
        private final Set<String> servedBy = new HashSet<>();
        private String cookie = "none=1";
        private Socket socket;

        Client(String proxy, int port, int number) {
            this.proxy = proxy;
            this.port = port;
            this.number = number;
        }

        Response send(Request request) throws IOException {
            try {
                if (!isOpen()) {
                    disconnect();
                    socket = new Socket(InetAddress.getLoopbackAddress(), port);
                }
                socket.setSoTimeout(120_000);
                String text =
                        "%s /%s HTTP/1.1\r\nHost: x\r\nId: %s %s\r\nUser: u%d\r\nCookie: %s\r\nContent-Length: 0\r\n\r\n"
                                .formatted(request.method(), request.behavior(), proxy, request.id(), number, cookie);
                socket.getOutputStream().write(text.getBytes(US_ASCII));
                return parse(readResponse(socket));
            } catch (IOException e) {
                disconnect();
                return new Response(0, "", "");
            }
        }

        private Response parse(String response) throws IOException {
            if (response.contains("connection: close")) {
                disconnect();
            }
            if (response.contains("set-cookie: ")) {
                cookie = response.replaceFirst("(?s).*set-cookie: ([^;]*).*", "$1");
            }
            int status = response.startsWith("HTTP/") ? Integer.parseInt(response.substring(9, 12)) : 0;
            if (!response.contains("x-instance")) {
                return new Response(status, "", "");
            }
            String[] body = response.split("\r\n\r\n", 2)[1].split(" ", 2);
            if (number < CLIENTS - 4) {
                servedBy.add(body[0]);
            }
            return new Response(status, body[0], body[1]);
        }

        /** Returns whether the proxy has left the connection open. */
        private boolean isOpen() {
            if (socket == null) {
                return false;
            }
            try {
                socket.setSoTimeout(1);
                return socket.getInputStream().read() >= 0;
            } catch (IOException e) {
                return e instanceof SocketTimeoutException;
            }
        }

        void disconnect() throws IOException {
            if (socket != null) {
                socket.close();
                socket = null;
            }
        }
    }
}
