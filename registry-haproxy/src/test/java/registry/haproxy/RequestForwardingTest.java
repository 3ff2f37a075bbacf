package registry.haproxy;

import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Tests requests that reach an old worker during or after a reload. A request that the old worker
 * forwards must be handled like one that the current worker receives directly, including its stick
 * table persistence.
 */
@Tag("verify")
final class RequestForwardingTest extends ControllerFixture {
    private static final String DEFAULTS =
            """
                mode http
                timeout connect 5s
                timeout client 50s
                timeout server 50s
            """;

    private void startWith(String template) throws IOException {
        Files.writeString(
                directory.resolve("template"),
                template.replace("DEFAULTS", DEFAULTS).replace("PORT", "" + frontend));
        start(configWith("template: template", "web: {}"));
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "cookie SRV insert indirect nocache dynamic",
                "cookie SRV prefix dynamic",
                "stick-table type ip size 1k\n    stick on src"
            })
    void forwardedRequestAndItsResponseAreUnchanged(String persistence) throws Exception {
        try (var one = new BackendServer("one")) {
            registry.put("web", "w1", "127.0.0.1", one.port());
            startWith(
                    """
                    global
                        log stdout format raw local0
                    defaults back
                    DEFAULTS
                        option forwardfor
                        http-request add-header X-Defaults once
                        http-response add-header X-Defaults once
                    backend web from back
                        %s
                        dynamic-cookie-key key
                        http-request add-header X-Backend once
                        http-after-response add-header X-Backend once
                        @servers web
                    defaults
                    DEFAULTS
                        log global
                        option httplog
                        option forwardfor
                    frontend site
                        bind :::PORT v4v6
                        bind 127.0.0.2:PORT
                        option idle-close-on-response
                        default_backend web
                    """
                            .formatted(persistence));
            awaitServing(one.port());
            String cookies = "Cookie: a=" + "x".repeat(12_000) + "; SRV=unknown~7; b=2\r\n";
            String headers = cookies + "X-Forwarded-For: 192.0.2.1\r\n";
            List<Socket> clients = new ArrayList<>();
            List<String> expected = new ArrayList<>();
            for (String address : List.of("127.0.0.1", "127.0.0.2")) {
                clients.add(new Socket(InetAddress.ofLiteral(address), frontend));
                expected.add(request(clients.getLast(), "/before", headers) + one.lastRequest());
            }
            reload();
            for (int i = 0; i < clients.size(); i++) {
                try (Socket client = clients.get(i)) {
                    String actual = request(client, "/after", headers) + one.lastRequest();
                    assertThat(actual).contains("connection: close");
                    assertThat(actual.replace("connection: close\r\n", "").split("\r\n"))
                            .containsExactlyInAnyOrder(
                                    expected.get(i).replace("/before", "/after").split("\r\n"));
                }
            }
            await().atMost(15, SECONDS).until(() -> processes().old().isEmpty());
            assertThat(Files.readAllLines(directory.resolve("haproxy.log")))
                    .filteredOn(line -> line.contains("/after"))
                    .hasSize(clients.size())
                    .allMatch(line -> line.contains("present-worker"));
        }
    }

    /**
     * Clients that send requests during a reload must keep reaching the server recorded in the
     * stick table. The test covers the hardest case: the table has no peers section, and the reload
     * is requested shortly after HAProxy has started.
     */
    @Test
    void stickTableEntriesSurviveAReload() throws Exception {
        try (var one = new BackendServer("one");
                var two = new BackendServer("two");
                var threads = Executors.newVirtualThreadPerTaskExecutor()) {
            registry.put("web", "w1", "127.0.0.1", one.port());
            startWith(
                    """
                    defaults
                    DEFAULTS
                    listen web
                        bind 127.0.0.1:PORT
                        option idle-close-on-response
                        stick-table type string size 1k expire 1h # by user
                        stick on req.hdr(user)
                        @servers web
                    """);
            awaitServing(one.port());
            List<Callable<String>> users = new ArrayList<>();
            for (int number = 0; number < 10; number++) {
                Socket client = connect();
                String header = "User: u" + number + "\r\n";
                assertThat(request(client, "/", header)).endsWith("one");
                users.add(() -> lastResponse(client, header));
            }
            registry.put("web", "w2", "127.0.0.1", two.port());
            awaitSavedState(two.port(), _ -> true);
            controller.updateConfig(configWith("template: template", "web: {slots: 16}"));
            await().atMost(30, SECONDS).until(() -> file().contains("srv16"));
            List<Future<String>> responses = users.stream().map(threads::submit).toList();
            for (Future<String> response : responses) {
                assertThat(response.get(30, SECONDS)).endsWith("one");
            }
            assertThat(two.requests()).isZero();
        }
    }

    /**
     * Sends requests until a response has a {@code Connection: close} header or does not come from
     * the server {@code one}. Closes the connection and returns that response.
     */
    private static String lastResponse(Socket client, String headers) throws IOException {
        try (client) {
            String response;
            do {
                response = request(client, "/", headers);
            } while (!response.contains("connection: close") && response.endsWith("one"));
            return response;
        }
    }
}
