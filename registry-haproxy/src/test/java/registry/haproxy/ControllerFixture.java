package registry.haproxy;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.haproxy.RealHaproxy.SOCKET_TIMEOUT;
import static registry.testsupport.Waits.WAIT_MILLIS;
import static registry.testsupport.Waits.awaitWakeUp;

import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.net.InetAddress;
import java.net.Socket;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Predicate;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.runtime.MasterCli;
import registry.haproxy.runtime.RuntimeApi;
import registry.haproxy.runtime.Slot;
import registry.haproxy.runtime.UnixRuntimeApi;
import registry.haproxy.runtime.Worker;

/** A base class for tests that run the controller with a real HAProxy and a stub registry. */
@Execution(ExecutionMode.CONCURRENT)
abstract class ControllerFixture {
    @TempDir
    Path directory;

    final int frontend = RealHaproxy.freePort();
    final int sharedFrontend = RealHaproxy.freePort();
    final int metricsPort = RealHaproxy.freePort();
    StubRegistry registry;
    HaproxyController controller;

    @BeforeEach
    void setUp() throws IOException {
        registry = new StubRegistry();
    }

    @AfterEach
    void tearDown() throws IOException {
        if (controller != null) {
            controller.close();
        }
        // Kill any HAProxy that a failed test has left running.
        if (masterPid() > 0) {
            RealHaproxy.kill(masterPid());
        }
        registry.close();
    }

    void start(String service) throws IOException {
        start(config(service));
    }

    void start(ControllerConfig config) throws IOException {
        controller = new HaproxyController(
                config, true, Redirect.appendTo(directory.resolve("haproxy.log").toFile()));
        controller.start();
    }

    ControllerConfig config(String services) {
        return ConfigReader.parse(directory.resolve("input.yaml"), text(services));
    }

    /**
     * Returns a configuration for the given services, with {@code haproxyKey} added as a line in its {@code haproxy}
     * section.
     */
    ControllerConfig configWith(String haproxyKey, String services) {
        String text = text(services).replace("  config:", "  " + haproxyKey + "\n  config:");
        return ConfigReader.parse(directory.resolve("input.yaml"), text);
    }

    String text(String services) {
        return """
        agents: %s
        wait: 2s
        data_dir: data
        listen: 127.0.0.1:%d
        haproxy:
          config: haproxy.cfg
          socket: ha.sock
          master_socket: master.sock
          binary: %s
        frontends:
          entrance:
            bind: 127.0.0.1:%d
        services:
        %s
        """.formatted(
                        registry.uri(),
                        metricsPort,
                        RealHaproxy.binary(),
                        services.contains("route:") ? frontend : sharedFrontend,
                        services.indent(2));
    }

    String web(String extraSettings) {
        return """
        web:
          bind: 127.0.0.1:%d
          check: {path: /health}
        %s
        """.formatted(frontend, extraSettings.indent(2));
    }

    /**
     * Returns the ports of the backend's servers that are in service. If HAProxy cannot be queried, the result contains
     * only -1.
     */
    Set<Integer> serving(String backend) {
        Set<Integer> ports = new TreeSet<>();
        try (RuntimeApi.Session session = new UnixRuntimeApi(directory.resolve("ha.sock"), SOCKET_TIMEOUT).connect()) {
            for (Slot slot : Slot.parse(session.send("show servers state")).getOrDefault(backend, List.of())) {
                if (slot.isInService() && !slot.isReserve()) {
                    ports.add(slot.endpoint().port());
                }
            }
        } catch (IOException e) {
            return Set.of(-1);
        }
        return ports;
    }

    void awaitServing(Integer... ports) {
        awaitWakeUp()
                .pollInterval(Duration.ofMillis(10))
                .untilAsserted(() -> assertThat(serving("web")).containsExactlyInAnyOrder(ports));
    }

    /** Waits until exactly these servers are in service, and all have passed their check. */
    void awaitUp(Integer... ports) {
        awaitServing(ports);
        for (int port : ports) {
            awaitServer(port, Slot::isUp);
        }
    }

    /** Returns the server with the given port in the backend {@code web}. */
    Slot server(int port) throws IOException {
        return find(
                RealHaproxy.send(directory.resolve("ha.sock"), "show servers state")
                        .orElse(""),
                port);
    }

    private static Slot find(String serverStates, int port) throws IOException {
        return Slot.parse(serverStates).getOrDefault("web", List.of()).stream()
                .filter(slot -> slot.endpoint().port() == port)
                .findFirst()
                .orElseThrow();
    }

    void awaitServer(int port, Predicate<Slot> condition) {
        await().ignoreExceptions().until(() -> server(port), condition);
    }

    /**
     * Waits until the server with this port satisfies {@code condition} in the state file that haproxy.cfg refers to.
     */
    void awaitSavedState(int port, Predicate<Slot> condition) {
        await().ignoreExceptions()
                .until(
                        () -> {
                            String name = file().replaceFirst("(?s).*server-state-file (\\S+).*", "$1");
                            return find(Files.readString(Path.of(name)), port);
                        },
                        condition);
    }

    /**
     * Reloads HAProxy through the master socket, without involving the controller, and waits until the new worker has
     * taken over.
     */
    void reload() throws IOException {
        Set<Long> before = processes().workers();
        master().reload();
        await().until(() -> processes().workers().stream().noneMatch(before::contains) && loadedVersion() > 0);
    }

    Socket connect() throws IOException {
        var client = new Socket(InetAddress.getLoopbackAddress(), frontend);
        client.setSoTimeout(WAIT_MILLIS);
        return client;
    }

    /** Sends a request on a keep-alive connection and returns the whole response. */
    static String request(Socket client, String path, String headers) throws IOException {
        String request = "GET " + path + " HTTP/1.1\r\nHost: x\r\n" + headers + "\r\n";
        client.getOutputStream().write(request.getBytes(US_ASCII));
        return readResponse(client);
    }

    static String readResponse(Socket client) throws IOException {
        var responseHeaders = new StringBuilder();
        while (responseHeaders.indexOf("\r\n\r\n") < 0) {
            int next = client.getInputStream().read();
            if (next < 0) {
                return responseHeaders + " (connection closed)";
            }
            responseHeaders.append((char) next);
        }
        String length = responseHeaders.toString().replaceFirst("(?is).*content-length: (\\d+).*", "$1");
        byte[] body = client.getInputStream().readNBytes(Integer.parseInt(length));
        return responseHeaders + new String(body, US_ASCII);
    }

    String status() throws IOException {
        Path file = directory.resolve("data/status.json");
        return Files.exists(file) ? Files.readString(file) : "";
    }

    String file() throws IOException {
        return Files.readString(directory.resolve("haproxy.cfg"));
    }

    long loadedVersion() {
        try (RuntimeApi.Session session = new UnixRuntimeApi(directory.resolve("ha.sock"), SOCKET_TIMEOUT).connect()) {
            return Worker.readVersion(session);
        } catch (IOException e) {
            return -1;
        }
    }

    MasterCli master() {
        return new MasterCli(new UnixRuntimeApi(directory.resolve("master.sock"), SOCKET_TIMEOUT)::sendOnce);
    }

    /** Waits for the master to respond, and returns its process list. */
    MasterCli.Processes processes() {
        return await().ignoreExceptions().until(() -> master().processes(), processes -> processes.pid() > 0);
    }

    /** Deletes the master socket. Waits for the master first, because it recreates the socket while it starts. */
    void deleteMasterSocket() throws IOException {
        processes();
        Files.delete(directory.resolve("master.sock"));
    }

    long masterPid() {
        try {
            return master().processes().pid();
        } catch (IOException e) {
            return 0;
        }
    }

    CompletableFuture<String> sendSlowRequest() {
        return CompletableFuture.supplyAsync(
                () -> {
                    try (var socket = new Socket(InetAddress.getLoopbackAddress(), frontend)) {
                        socket.getOutputStream()
                                .write("GET /slow HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n".getBytes(US_ASCII));
                        return new String(socket.getInputStream().readAllBytes(), US_ASCII);
                    } catch (IOException e) {
                        return e.toString();
                    }
                },
                task -> Thread.ofVirtual().start(task));
    }

    /**
     * Sends a slow request and waits until the backend has received it. Sends the request again if HAProxy rejects it,
     * which happens if a short health check timeout has marked the backend as down for a moment.
     */
    CompletableFuture<String> sendSlowRequestTo(BackendServer backend) {
        var response = new AtomicReference<>(sendSlowRequest());
        await().until(() -> {
            if (backend.requests() == 0 && response.get().isDone()) {
                response.set(sendSlowRequest());
            }
            return backend.requests() == 1;
        });
        return response.get();
    }

    static String httpGet(int port, String host, String path) throws IOException {
        try (var socket = new Socket(InetAddress.getLoopbackAddress(), port)) {
            socket.getOutputStream()
                    .write("GET %s HTTP/1.1\r\nHost: %s\r\nConnection: close\r\n\r\n"
                            .formatted(path, host)
                            .getBytes(US_ASCII));
            return new String(socket.getInputStream().readAllBytes(), US_ASCII).strip();
        } catch (IOException e) {
            return e.toString();
        }
    }

    String getFromMetricsServer(String path) throws Exception {
        try (HttpClient client = HttpClient.newHttpClient()) {
            URI uri = URI.create("http://127.0.0.1:" + metricsPort + path);
            HttpResponse<String> response =
                    client.send(HttpRequest.newBuilder(uri).build(), HttpResponse.BodyHandlers.ofString());
            return response.statusCode() + " " + response.body();
        }
    }
}
