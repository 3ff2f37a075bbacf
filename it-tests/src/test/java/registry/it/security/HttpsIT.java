package registry.it.security;

import static java.nio.file.StandardCopyOption.REPLACE_EXISTING;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Callable;
import javax.net.ssl.SSLContext;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.common.client.RegistryClient;
import registry.common.tls.TlsFile;
import registry.common.tls.TlsFiles;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Certificates;
import registry.it.fixture.Launcher;
import registry.it.fixture.Ports;
import registry.testsupport.RequiresPrograms;

/** Tests an agent that is reachable only over HTTPS and a Unix socket, configured as in docs/guides/tls.md. */
final class HttpsIT {
    @Test
    void commandsAndWatchesWorkWithoutPlainHttp(@TempDir Path directory) throws Exception {
        Certificates certificates = Certificates.in(directory);
        int port = Ports.free();
        Path socket = directory.resolve("s");
        Path watched = directory.resolve("watched");
        var setup = certificates
                .addTo(AgentProcess.agent())
                .with("enable_agent_tls_for_checks", true)
                .with(
                        "check",
                        Map.of(
                                "id",
                                "own-api",
                                "name",
                                "own-api",
                                "http",
                                "https://127.0.0.1:" + port + "/v1/status/leader",
                                "interval",
                                "1s"))
                .with("addresses", Map.of("http", "unix://" + socket))
                .with(
                        "watches",
                        List.of(Map.of("type", "key", "key", "a", "args", List.of("sh", "-c", "cat >> " + watched))))
                .httpsPort(port);
        try (AgentProcess agent = setup.prepare();
                var local = new RegistryClient(RegistryClient.socket(socket), null)) {
            agent.spawn();
            await().ignoreExceptions()
                    .until(() -> local.get("/v1/status/leader", Duration.ofSeconds(10))
                                    .text()
                                    .length()
                            > 2);
            Map<String, String> secure = new HashMap<>(certificates.variables());
            secure.put("CONSUL_HTTP_ADDR", "https://127.0.0.1:" + port);
            assertThat(registry(secure, "kv", "put", "a", "one").all()).isEqualTo("Success! Data written to: a\n");
            await().until(() ->
                    Files.exists(watched) && Files.readString(watched).contains("\"Value\":\"b25l\""));
            await().until(() -> local.get("/v1/health/state/passing", Duration.ofSeconds(10))
                    .text()
                    .contains("own-api"));
            Map<String, String> unix = Map.of("CONSUL_HTTP_ADDR", "unix://" + socket);
            assertThat(registry(unix, "kv", "get", "a").out()).isEqualTo("one\n");
            secure.remove("CONSUL_CLIENT_CERT");
            secure.remove("CONSUL_CLIENT_KEY");
            secure.put("SSL_CERT_FILE", secure.remove("CONSUL_CACERT"));
            Launcher.Result rejected = registry(secure, "kv", "get", "a");
            assertThat(rejected.exit()).isEqualTo(1);
            assertThat(rejected.err()).contains("client certificate", "-client-cert", "-client-key");
            // A configured CA replaces the system's. This certificate has not signed the agent's.
            secure.put("CONSUL_CACERT", certificates.cli().toString());
            assertThat(registry(secure, "kv", "get", "a").err()).contains("signed by unknown authority");
            var withoutCas = Map.of(
                    "CONSUL_HTTP_ADDR", "https://127.0.0.1:" + port, "SSL_CERT_FILE", "/none", "SSL_CERT_DIR", "/none");
            assertThat(registry(withoutCas, "kv", "get", "a").err())
                    .contains("signed by unknown authority", "-ca-file");

            // Checks follow a changed path, so the old file no longer matters.
            Path moved = Files.copy(certificates.ca(), directory.resolve("moved-ca.pem"));
            agent.reconfigure("ca_file", moved.toString());
            agent.reconfigure(
                    "check",
                    Map.of(
                            "name",
                            "after-reload",
                            "http",
                            "https://127.0.0.1:" + port + "/v1/status/leader",
                            "interval",
                            "1s"));
            Files.writeString(certificates.ca(), Files.readString(certificates.cli()));
            assertThat(registry(unix, "reload").exit()).isZero();
            await().until(() -> local.get("/v1/health/state/passing", Duration.ofSeconds(10))
                    .text()
                    .contains("after-reload"));
        }
    }

    /** A correction of a file's mode does not change its modification time. */
    @Test
    void checksTrustSystemCaOnceItIsReadable(@TempDir Path directory) throws Exception {
        Certificates certificates = Certificates.in(directory);
        Path bundle = Files.copy(certificates.ca(), directory.resolve("bundle.pem"));
        Files.setPosixFilePermissions(bundle, Set.of());
        int port = Ports.free();
        String url = "https://localhost:" + port + "/v1/status/leader";
        AgentProcess.Builder setup = certificates
                .addTo(AgentProcess.agent())
                .environment("SSL_CERT_FILE", bundle.toString())
                .environment("SSL_CERT_DIR", directory + "/none")
                .with("verify_incoming_https", false)
                .with("check", Map.of("name", "c", "interval", "1s", "http", url))
                .httpsPort(port);
        if (System.getProperty("user.name").equals("root")) {
            String capabilities = "-dac_override,-dac_read_search";
            setup.commandPrefix(List.of("setpriv", "--bounding-set=" + capabilities, "--inh-caps=" + capabilities));
        }
        try (AgentProcess agent = setup.start()) {
            Callable<String> output =
                    () -> agent.getJson("/v1/agent/checks").at("/c/Output").asString();
            await().until(output, text -> text.contains("the system has no CA certificates"));

            Files.setPosixFilePermissions(bundle, Set.of(PosixFilePermission.OWNER_READ));
            await().until(output, text -> text.contains("200 OK"));
        }
    }

    @Test
    @RequiresPrograms("openssl")
    void reloadsRenewedCertificateOnceItsKeyHasArrived(@TempDir Path directory) throws Exception {
        Certificates certificates = Certificates.in(directory);
        Certificates.create(directory, "cert create -server");
        Path renewed = directory.resolve("dc1-server-consul-1.pem");
        Path renewedKey = directory.resolve("dc1-server-consul-1-key.pem");
        String first = Files.readString(certificates.agent());
        String firstKey = Files.readString(certificates.agentKey());
        int port = Ports.free();
        var setup = certificates.addTo(AgentProcess.agent()).with("auto_reload_config", true);
        try (AgentProcess agent = setup.httpsPort(port).start()) {
            Callable<Boolean> reportsFailure =
                    () -> agent.get("/v1/health/summary").text().contains("reload failed");

            Files.copy(renewed, certificates.agent(), REPLACE_EXISTING);
            await().until(reportsFailure);
            assertThat(handshake(port)).contains(first);
            Files.copy(renewedKey, certificates.agentKey(), REPLACE_EXISTING);
            await().until(() -> !reportsFailure.call());
            assertThat(handshake(port)).contains(Files.readString(renewed));

            // The configuration can name a new file before that file exists.
            Path movedKey = directory.resolve("moved-key.pem");
            Files.writeString(certificates.agent(), first);
            agent.reconfigure("key_file", movedKey.toString());
            await().until(() -> agent.log().contains(movedKey.toString()));
            Files.writeString(movedKey, firstKey);
            await().until(() -> handshake(port).contains(first));
        }
    }

    /** Returns OpenSSL's description of a handshake, which includes the server's certificate. */
    private static String handshake(int port) {
        List<String> command = List.of("openssl", "s_client", "-connect", "127.0.0.1:" + port);
        return Launcher.run(command, Map.of(), "").out();
    }

    /** Go and curl send names with underscores, such as those of containers. */
    @Test
    @RequiresPrograms("openssl")
    void acceptsServerNameWithUnderscore(@TempDir Path directory) throws Exception {
        int port = Ports.free();
        var setup = Certificates.in(directory)
                .addTo(AgentProcess.agent())
                .with("verify_incoming_https", false)
                .httpsPort(port);
        try (AgentProcess _ = setup.start()) {
            var command = List.of("openssl", "s_client", "-connect", "127.0.0.1:" + port, "-servername", "my_agent");
            assertThat(Launcher.run(command, Map.of(), "").out()).contains("BEGIN CERTIFICATE");
        }
    }

    /** The JDK renews its TLS 1.3 keys after 2^37 bytes. This test lowers that limit to 2^18. */
    @Test
    void connectionSurvivesKeyUpdatesOfTheAgent(@TempDir Path directory) throws Exception {
        Path security = Files.writeString(
                directory.resolve("java.security"),
                "jdk.tls.keyLimits=AES/GCM/NoPadding KeyUpdate 2^18, ChaCha20-Poly1305 KeyUpdate 2^18");
        Certificates certificates = Certificates.in(directory);
        int port = Ports.free();
        var setup = certificates
                .addTo(AgentProcess.agent())
                .with("verify_incoming_https", false)
                .httpsPort(port)
                .environment("REGISTRY_JAVA_OPTS", "-Djava.security.properties=" + security);
        var ca = new TlsFile("ca", certificates.ca());
        SSLContext tls = new TlsFiles(ca, null, null).load(TlsFiles.Trust.CA).context();
        var key = HttpRequest.newBuilder(URI.create("https://127.0.0.1:" + port + "/v1/kv/a?raw"));
        String value = "x".repeat(100_000);
        HttpRequest upload = key.copy().PUT(BodyPublishers.ofString(value)).build();
        try (AgentProcess _ = setup.start()) {
            for (HttpClient.Version version : HttpClient.Version.values()) {
                try (var client =
                        HttpClient.newBuilder().version(version).sslContext(tls).build()) {
                    for (int n = 0; n < 8; n++) {
                        assertThat(client.send(upload, BodyHandlers.ofString()).statusCode())
                                .isEqualTo(200);
                        assertThat(client.send(key.build(), BodyHandlers.ofString())
                                        .body())
                                .isEqualTo(value);
                    }
                }
            }
        }
    }

    private static Launcher.Result registry(Map<String, String> variables, String... args) {
        var command = new ArrayList<String>();
        command.add(Launcher.registry().toString());
        command.addAll(List.of(args));
        return Launcher.run(command, variables, "");
    }
}
