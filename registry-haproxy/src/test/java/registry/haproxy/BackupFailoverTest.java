package registry.haproxy;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.net.Socket;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests that a backup service behaves like HAProxy's own backup servers. */
@Tag("verify")
final class BackupFailoverTest extends ControllerFixture {
    private static final String MONITOR = "frontend: [monitor-uri /ready, 'monitor fail if { nbsrv(web) eq 0 }']";

    private final List<Socket> clients = new ArrayList<>();

    @AutoClose
    private BackendServer spare;

    @BeforeEach
    void registerSpare() throws IOException {
        spare = new BackendServer("spare");
        registry.put("spare", "s", "127.0.0.1", spare.port());
    }

    @AfterEach
    void closeClients() throws IOException {
        for (Socket client : clients) {
            client.close();
        }
    }

    private String main(String settings) {
        return "web: {bind: '127.0.0.1:%d', %s}\n".formatted(frontend, settings);
    }

    private String get(String path) throws IOException {
        return httpGet(frontend, "x", path);
    }

    private String reportedBackup() {
        return controller.report().at("/services/0/backup").asString("");
    }

    private void awaitResponse(String body) {
        await().untilAsserted(() -> assertThat(get("/")).endsWith(body));
    }

    @ParameterizedTest
    @CsvSource({"http, spare", "tcp, spare", "http, middle"})
    void usesOwnBackupServerOnlyWhileBackupIsEmptyWithoutController(String mode, String backup) throws Exception {
        try (var sorry = new BackendServer("sorry")) {
            String settings = "mode: %s, backup: %s, backend: ['server sorry 127.0.0.1:%d backup']";
            start(main(settings.formatted(mode, backup, sorry.port()))
                    + "middle: {mode: %1$s, backup: spare}\nspare: {mode: %1$s}".formatted(mode));
            awaitResponse("spare");
            await().until(() -> masterPid() > 0);
            controller.detach();

            spare.kill();
            awaitResponse("sorry");

            spare = new BackendServer("spare", spare.port());
            awaitResponse("spare");
        }
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void knowsAtReloadWhetherBackupWithoutInstancesIsUsable(boolean hasOwnServer) throws Exception {
        try (var sorry = new BackendServer("sorry")) {
            String own = hasOwnServer ? "'server own 127.0.0.1:%d'".formatted(spare.port()) : "";
            String expected = hasOwnServer ? "spare" : "sorry";
            start(main("backup: middle, backend: ['server sorry 127.0.0.1:%d backup']".formatted(sorry.port()))
                    + "middle: {backup: last}\nlast: {backend: [%s]}".formatted(own));
            awaitResponse(expected);

            var load = new LoadClient(frontend, 200);
            try (load) {
                for (int i = 0; i < 3; i++) {
                    reload();
                }
            }

            // A reload closes idle connections.
            assertThat(load.failures()).noneMatch(failure -> failure.contains("503"));
            assertThat(hasOwnServer ? sorry.requests() : spare.requests()).isZero();
        }
    }

    @Test
    void prefersBackupToOwnBackupServerInSplitService() throws Exception {
        try (var sorry = new BackendServer("sorry")) {
            String split = "split: [{tags: [green], percent: 0}]";
            start(main("%s, backup: spare, backend: ['server sorry 127.0.0.1:%d backup']"
                            .formatted(split, sorry.port()))
                    + "spare: {}");
            awaitResponse("spare");

            spare.kill();
            awaitResponse("sorry");
        }
    }

    @Test
    void showsErrorPageAndFailsMonitorWhileBackupOnlyDrains() throws Exception {
        String page = "backend: [http-error status 503 content-type text/plain string later]";
        start(main("backup: spare, %s, %s".formatted(page, MONITOR)) + "spare: {drain: 1h}");
        awaitResponse("spare");
        assertThat(get("/ready")).startsWith("HTTP/1.1 200");
        await().until(this::reportedBackup, "spare"::equals);
        var running = sendSlowRequest();
        await().until(() -> spare.lastRequest().startsWith("GET /slow"));

        registry.putWithCheck("spare", "s", spare.port(), "_service_maintenance:s", "critical");

        awaitResponse("later");
        assertThat(get("/ready")).startsWith("HTTP/1.1 503");
        await().until(this::reportedBackup, String::isEmpty);
        spare.release();
        assertThat(running.get()).endsWith("spare");
    }

    /** Without a {@code defaults} section in the template, the generated sections inherit that of another file. */
    @Test
    void followsBackupDespiteInheritedServerOptions() throws Exception {
        Files.writeString(directory.resolve("own.cfg"), """
                global
                    maxconn 100
                defaults
                    mode http
                    timeout connect 1m
                    timeout client 1m
                    timeout server 1m
                    option httpchk GET /health
                    default-server check check-ssl verify none check-send-proxy port 1 inter 1h
                """);
        Files.writeString(directory.resolve("template"), "@frontends\n");
        start(configWith(
                "template: template\n  files: [own.cfg, haproxy.cfg]",
                main("backup: spare, " + MONITOR) + "spare: {check: {type: none}, server_options: no-check}"));
        awaitResponse("spare");

        registry.remove("spare", "s");
        await().until(() -> get("/ready").startsWith("HTTP/1.1 503"));

        registry.put("spare", "s", "127.0.0.1", spare.port());
        awaitResponse("spare");
    }

    @ParameterizedTest
    @CsvSource({"http, spare", "tcp, spare", "http, middle"})
    void servesExactlyMaxConnectionsDuringFailover(String mode, String backup) throws Exception {
        int limit = 20;
        String middle = backup.equals("middle") ? "middle: {backup: spare}\n" : "";
        start(configWith(
                "max_connections: " + limit + "\n  timeout: {client: 1h, server: 1h}",
                main("mode: %s, backup: %s".formatted(mode, backup)) + middle + "spare: {mode: %s}".formatted(mode)));
        awaitResponse("spare");
        int before = spare.requests();

        // The additional clients must fit into the listen backlog, which has the size of the limit.
        sendSlowRequests(limit + limit / 2);

        await().until(() -> spare.requests() == before + limit);
        await().until(() -> status().contains("all %d connections of frontend".formatted(limit)));
        assertThat(spare.requests()).isEqualTo(before + limit);
        assertAllClientsServed();
    }

    @ParameterizedTest
    @ValueSource(strings = {"maxconn 2", "minconn 2 maxconn 2 maxqueue 1"})
    void appliesLimitsOfDefaultServerToEachInstance(String options) throws Exception {
        try (var second = new BackendServer("spare")) {
            registry.put("spare", "t", "127.0.0.1", second.port());
            start(configWith("defaults: [default-server %s]".formatted(options), main("backup: spare") + "spare: {}"));
            await().until(() -> get("/").endsWith("spare") && spare.requests() > 0 && second.requests() > 0);
            int before = spare.requests() + second.requests();

            sendSlowRequests(4);

            await().until(() -> spare.requests() + second.requests() == before + 4);
            second.release();
            assertAllClientsServed();
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "unix-bind prefix DIRECTORY/own-"})
    void losesNoRequestToBackupAtReloads(String global) throws Exception {
        String line = global.replace("DIRECTORY", directory.toString());
        start(configWith("global: [%s]".formatted(line), main("backup: spare") + "spare: {}"));
        awaitResponse("spare");
        await().until(() -> file().contains(":" + spare.port()));

        for (int i = 0; i < 3; i++) {
            try (Socket idle = connect()) {
                assertThat(request(idle, "/", "")).endsWith("spare");
                reload();
                assertThat(request(idle, "/", "")).endsWith("spare");
                assertThat(get("/")).endsWith("spare");
            }
        }
    }

    private void sendSlowRequests(int count) throws IOException {
        for (int i = 0; i < count; i++) {
            clients.add(connect());
            clients.getLast()
                    .getOutputStream()
                    .write("GET /slow HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n".getBytes(US_ASCII));
        }
    }

    private void assertAllClientsServed() throws IOException {
        spare.release();
        for (Socket client : clients) {
            try (client) {
                assertThat(readResponse(client)).endsWith("spare");
            }
        }
    }
}
