package registry.agent.check;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static registry.api.CheckStatus.CRITICAL;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.FutureTask;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import registry.agent.local.FakeServers;
import registry.agent.outbound.OutboundTls;
import registry.api.json.Json;
import registry.common.tls.ClientTls;

/** Tests Docker checks against a stub of the Docker exec API. */
class DockerCheckTest {
    private HttpServer engine;
    private int exit;

    @BeforeEach
    void start() throws IOException {
        engine = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        engine.createContext("/containers/up/exec", call -> {
            var execConfig = Json.tree(call.getRequestBody().readAllBytes());
            boolean isValid = call.getRequestHeaders().get("Content-Type").equals(List.of("application/json"))
                    && execConfig.path("Cmd").toString().equals("[\"check\",\"all\"]");
            respond(call, isValid ? 201 : 400, "{\"Id\":\"e1\"}");
        });
        engine.createContext(
                "/containers/stopped/exec", call -> respond(call, 409, "{\"message\":\"is not running\"}"));
        engine.createContext(
                "/exec/e1/start",
                call -> respond(call, 200, "\1\0\0\0\0\0\0\5memor\2\0\0\0\0\0\0\0\1\0\0\0\0\0\0\6y full"));
        engine.createContext("/exec/e1/json", call -> respond(call, 200, "{\"ExitCode\":" + exit + "}"));
        engine.start();
    }

    @AfterEach
    void stop() {
        engine.stop(0);
    }

    private static void respond(HttpExchange call, int status, String body) throws IOException {
        try (call) {
            call.sendResponseHeaders(status, body.length());
            call.getResponseBody().write(body.getBytes(UTF_8));
        }
    }

    private CheckResult run(String container) throws InterruptedException {
        var definition = Checks.check("c", check -> check.putPOJO("Args", List.of("check", "all")));
        var context = new Check.Context(
                definition,
                new OutboundTls.Options(ClientTls.DEFAULT, ""),
                Duration.ofSeconds(20),
                4096,
                new FakeServers());
        var uri = URI.create("http://127.0.0.1:" + engine.getAddress().getPort());
        return new DockerCheck(container, "/bin/bash").run(context, uri);
    }

    @Test
    void exitStatusDeterminesResult() throws Exception {
        assertThat(run("up")).isEqualTo(CheckResult.passing("memory full"));
        exit = 1;
        assertThat(run("up")).isEqualTo(CheckResult.warning("memory full"));
        exit = 126;
        assertThat(run("up")).isEqualTo(CheckResult.critical("memory full"));
    }

    @Test
    void decodesFramesThatArriveByteByByte() throws Exception {
        engine.removeContext("/exec/e1/start");
        engine.createContext("/exec/e1/start", call -> {
            try (call) {
                call.sendResponseHeaders(200, 0);
                for (byte each : "\1\0\0\0\0\0\0\3all\2\0\0\0\0\0\0\3 ok".getBytes(UTF_8)) {
                    call.getResponseBody().write(each);
                    call.getResponseBody().flush();
                }
            }
        });

        assertThat(run("up")).isEqualTo(CheckResult.passing("all ok"));
    }

    @Test
    void timesOutWhenTheResponseNeverCompletes() throws Exception {
        try (var slow = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            Thread.startVirtualThread(new FutureTask<>(() -> {
                try (Socket socket = slow.accept()) {
                    while (!slow.isClosed()) {
                        socket.getOutputStream().write('H');
                        LockSupport.parkNanos(Duration.ofMillis(50).toNanos());
                    }
                    return true;
                }
            }));
            var context = Checks.context(null, Duration.ofMillis(300), 4096);
            var uri = URI.create("http://127.0.0.1:" + slow.getLocalPort());

            assertThat(new DockerCheck("up", "").run(context, uri))
                    .isEqualTo(CheckResult.critical("Timed out (300ms) running check"));
        }
    }

    @Test
    void failureToStartIsCriticalDespiteExitCodeZero() throws Exception {
        engine.removeContext("/exec/e1/start");
        engine.createContext("/exec/e1/start", call -> respond(call, 409, "{\"message\":\"is paused\"}"));

        CheckResult result = run("up");

        assertThat(result.status()).isEqualTo(CRITICAL);
        assertThat(result.output()).contains("409", "is paused");
    }

    @Test
    void emptyDockerHostSelectsTheDefault() {
        assertThat(DockerCheck.engine(Map.of("DOCKER_HOST", ""))).hasToString("unix:///var/run/docker.sock");
        assertThat(DockerCheck.engine(Map.of("DOCKER_HOST", "tcp://a:2375"))).hasToString("http://a:2375");
    }

    @Test
    void stoppedOrMissingContainerIsCritical() throws Exception {
        CheckResult stopped = run("stopped");
        assertThat(stopped.status()).isEqualTo(CRITICAL);
        assertThat(stopped.output()).contains("409", "is not running");
        assertThat(run("gone").status()).isEqualTo(CRITICAL);
    }
}
