package registry.it.guides;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.assertj.core.api.Assertions.assertThat;
import static registry.it.guides.GuideSite.eventually;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import registry.it.fixture.Launcher;
import registry.it.fixture.Node;
import registry.it.fixture.Ports;
import registry.it.haproxy.HaproxySocket;

/** A {@code registry-haproxy} with its HAProxy, in front of the {@link WebApplication}s. */
final class WebBalancer implements AutoCloseable {
    private static final long STICKY_REQUEST_INTERVAL_MILLIS = 50;

    final int port = Ports.free();

    private final Process controller;
    private final HaproxySocket haproxy;

    /**
     * Starts the processes with the token of the cluster tutorial.
     *
     * @param settings further keys of the service {@code web}
     * @param otherServices further entries of {@code services}
     */
    WebBalancer(Node server, Node host, Path directory, String settings, String otherServices) throws Exception {
        var token = server.putJson("/v1/acl/token", """
                {"TemplatedPolicies": [{"TemplateName": "builtin/registry-haproxy", "TemplateVariables": {"Name": "%s"}}]}
                """.formatted(host.name()));
        String config =
                """
                agents: [http://%s]
                token: %s
                data_dir: data
                haproxy: {config: haproxy.cfg, socket: admin.sock, master_socket: master.sock}
                services:
                  web: {bind: "127.0.0.1:%d", mode: http, check: {path: /}, %s}
                  %s
                """.formatted(host.agent().http(), token.path("SecretID").asString(), port, settings, otherServices);
        Path file = Files.writeString(Files.createDirectory(directory).resolve("lb.yaml"), config);
        controller = Launcher.startRegistryHaproxy(file, directory.resolve("log"));
        haproxy = new HaproxySocket(directory.resolve("admin.sock"), directory.resolve("master.sock"));
    }

    /** Sends requests until one has arrived at the application, and returns its connection. */
    Socket open(WebApplication application, String path) throws IOException {
        String connection = path.equals(WebApplication.WEB_SOCKET_PATH)
                ? "Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ=="
                : "close";
        String request = "GET %s HTTP/1.1\r\nHost: web\r\n%s: %d\r\nConnection: %s\r\n\r\n"
                .formatted(path, WebApplication.PORT_HEADER, application.port(), connection);
        while (true) {
            var socket = new Socket(InetAddress.getLoopbackAddress(), port);
            socket.setSoTimeout((int) WAIT_TIMEOUT.toMillis());
            socket.getOutputStream().write(request.getBytes(US_ASCII));
            eventually()
                    .until(() -> application.arrivals.availablePermits() > 0
                            || socket.getInputStream().available() > 0);
            if (application.arrivals.tryAcquire()) {
                return socket;
            }
            socket.close();
        }
    }

    /** Blocks until HAProxy closes the connection. */
    static String readToEnd(Socket socket) throws IOException {
        return new String(socket.getInputStream().readAllBytes(), US_ASCII);
    }

    /** A client that keeps sending its latest cookie. */
    final class StickyClient implements AutoCloseable {
        /** The statuses of all responses, with 0 for a failed request. */
        final Set<Integer> statuses = ConcurrentHashMap.newKeySet();

        private final HttpClient http =
                HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
        private final ScheduledExecutorService sender = Executors.newSingleThreadScheduledExecutor();
        private volatile String cookie = "none=";

        /** Returns the port of the instance that has responded. */
        private String send() {
            try {
                var request = HttpRequest.newBuilder(URI.create("http://127.0.0.1:" + port))
                        .header("Cookie", cookie);
                HttpResponse<Void> response = http.send(request.build(), BodyHandlers.discarding());
                statuses.add(response.statusCode());
                response.headers().firstValue("Set-Cookie").ifPresent(value -> cookie = value.replaceAll(";.*", ""));
                return response.headers().firstValue(WebApplication.PORT_HEADER).orElse("");
            } catch (IOException | InterruptedException e) {
                statuses.add(0);
                return "";
            }
        }

        @Override
        public void close() {
            sender.close();
            http.close();
        }
    }

    StickyClient startStickyClient(WebApplication application) {
        var client = new StickyClient();
        String wanted = Integer.toString(application.port());
        eventually().until(() -> {
            client.cookie = "none=";
            return client.send().equals(wanted);
        });
        assertThat(List.of(client.send(), client.send()))
                .as("the instances of a sticky client")
                .containsOnly(wanted);
        var _ = client.sender.scheduleWithFixedDelay(
                client::send, 0, STICKY_REQUEST_INTERVAL_MILLIS, TimeUnit.MILLISECONDS);
        return client;
    }

    void reloadHaproxy() {
        long old = haproxy.workerPid();
        haproxy.reload();
        eventually().until(haproxy::workerPid, pid -> pid > 0 && pid != old);
    }

    void pauseController() throws Exception {
        assertThat(new ProcessBuilder("sh", "-c", "kill -STOP " + controller.pid())
                        .start()
                        .waitFor())
                .isZero();
    }

    /** Kills both processes, so that no final report is written. */
    @Override
    public void close() {
        List<ProcessHandle> children = controller.descendants().toList();
        controller.destroyForcibly().onExit().join();
        children.forEach(ProcessHandle::destroyForcibly);
    }
}
