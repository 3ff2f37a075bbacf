package registry.agent.http;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.net.URI;
import java.net.URISyntaxException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.security.cert.X509Certificate;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Map;
import java.util.Objects;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.agent.config.AgentConfig;
import registry.agent.config.TestConfigs;
import registry.common.client.RegistryClient;
import registry.common.tls.ClientTls;
import registry.common.tls.TlsFile;
import registry.common.tls.TlsFiles;
import registry.testsupport.RequiresPrograms;

/** Tests the API over TLS, with {@link RegistryClient} and with raw sockets. */
@Tag("verify")
class HttpsTest {
    private static final String BLOCKING_QUERY = "/v1/catalog/nodes?wait=300s&index=7";
    private static final ClientTls.Options OPTIONS =
            new ClientTls.Options("-ca-file", "-client-cert", "-client-key", "-tls-server-name");

    private @Nullable TestApi api;

    @AfterEach
    void stop() {
        if (api != null) {
            api.close();
        }
    }

    private static Path file(String name) {
        try {
            return Path.of(HttpsTest.class.getResource("tls/" + name).toURI());
        } catch (URISyntaxException e) {
            throw new IllegalStateException(e);
        }
    }

    /**
     * Starts the API with HTTPS.
     *
     * @param server the name of the server certificate, or empty for none
     */
    private void start(String server, String extraSettings) throws IOException {
        String certificateSettings = server.isEmpty()
                ? ""
                : "\"cert_file\": \"%s\", \"key_file\": \"%s\","
                        .formatted(file(server + ".pem"), file(server + ".key"));
        startWith(certificateSettings + "\"ca_file\": \"%s\" %s".formatted(file("ca.pem"), extraSettings));
    }

    private void startWith(String settings) throws IOException {
        api = TestApi.start("{\"ports\": {\"https\": 1}, " + settings + "}");
    }

    /**
     * Returns client TLS settings.
     *
     * @param ca the name of the CA certificate, or empty for the JVM's trust store
     * @param client the name of the client certificate, or empty for none
     */
    private static ClientTls tls(String ca, String client, String serverName) {
        return new ClientTls(
                new TlsFiles(
                        ca.isEmpty() ? null : new TlsFile("-ca-file", file(ca + ".pem")),
                        client.isEmpty() ? null : new TlsFile("-client-cert", file(client + ".pem")),
                        client.isEmpty() ? null : new TlsFile("-client-key", file(client + ".key"))),
                true,
                serverName,
                OPTIONS);
    }

    private RegistryClient client(ClientTls tls) {
        return client("https://127.0.0.1:" + api.http.securePort(), tls);
    }

    private static RegistryClient client(String agent, ClientTls tls) {
        return RegistryClient.shortLived(URI.create(agent), Map.of(), tls);
    }

    private static RegistryClient.Response get(RegistryClient client) throws IOException, InterruptedException {
        return client.get("/v1/status/leader", Duration.ofSeconds(30));
    }

    private Wire wire(ClientTls tls) throws IOException {
        var plain = new Socket(InetAddress.getLoopbackAddress(), api.http.securePort());
        return new Wire(tls.wrap(plain, "localhost"));
    }

    @Test
    void acceptsValidClientCertificate() throws Exception {
        start("server", ", \"verify_incoming_https\": true");
        assertThat(get(client(tls("ca", "client", ""))).status()).isEqualTo(200);
        assertThat(get(client(tls("ca", "client", "localhost"))).status()).isEqualTo(200);
        try (var persistent = new RegistryClient(agent(), null, tls("ca", "client", ""))) {
            for (int n = 0; n < 3; n++) {
                assertThat(get(persistent).status()).isEqualTo(200);
            }
        }
    }

    @ParameterizedTest
    @CsvSource({
        "https, --http1.1, elsewhere.example,       200",
        "https, --http1.1, Elsewhere.Example.:8501, 200",
        "https, --http2,   elsewhere.example:8501,  200",
        "https, --http1.1, a.elsewhere.example,     403",
        "https, --http2,   attacker.example,        403",
        "http,  --http1.1, elsewhere.example,       403"
    })
    @RequiresPrograms("curl")
    void allowsHostThatCertificateCoversOnlyOverHttps(String scheme, String version, String host, String status)
            throws Exception {
        start("elsewhere", "");
        int port = scheme.equals("https") ? api.http.securePort() : api.http.port();
        String command =
                "curl -sk --noproxy * -o /dev/null -w %%{http_code} %s -H Host:%s %s://127.0.0.1:%d/v1/status/leader"
                        .formatted(version, host, scheme, port);

        Process curl = new ProcessBuilder(command.split(" ")).start();

        assertThat(curl.getInputStream()).hasContent(status);
    }

    @Test
    @RequiresPrograms("curl")
    void rejectsHttp2TargetWithFragment() throws Exception {
        start("server", "");
        String command = "curl -sk --noproxy * -o /dev/null -w %{http_code} --http2 -X PUT -d x "
                + "--request-target /v1/kv/a#b " + agent();

        Process curl = new ProcessBuilder(command.split(" ")).start();

        assertThat(curl.getInputStream()).hasContent("400");
        assertThat(api.servers.values).isEmpty();
    }

    private URI agent() {
        return URI.create("https://localhost:" + api.http.securePort());
    }

    /**
     * The client's error message must explain each handshake failure, whether the client receives a TLS alert or only
     * sees the connection close.
     */
    @ParameterizedTest
    @CsvSource(
            delimiter = '~',
            maxCharsPerColumn = 1000,
            value = {
                "server    ~ other-ca ~ client   ~   ~ .*signed by unknown authority: the issuer is not a CA in -ca-file: .*other-ca.pem",
                "server    ~          ~ client   ~   ~ .*signed by unknown authority: specify the agent's CA certificate with -ca-file",
                "elsewhere ~ ca       ~ client   ~   ~ .*certificate is not valid for 127.0.0.1: .* set -tls-server-name",
                "server    ~ ca       ~ client   ~ x ~ .*certificate is not valid for x: .* set -tls-server-name",
                "server    ~ ca       ~ client   ~ x:8501 ~ .*certificate is not valid for x: .* set -tls-server-name",
                "expired   ~ ca       ~ client   ~   ~ .*certificate has expired .*; renew the agent's certificate.*",
                "          ~ ca       ~ client   ~   ~ .*(check that the agent has a certificate|the agent may have rejected).*",
                "server    ~ ca       ~          ~   ~ .*the agent requires a client certificate.*set -client-cert and -client-key.*",
                "server    ~ ca       ~ stranger ~   ~ .*the agent (rejected the connection .*; check that|may have rejected) the certificate in -client-cert: .*stranger.pem.*",
                "server    ~ ca       ~ expired  ~   ~ -client-cert: .*expired.pem: the certificate expired at .*"
            })
    void explainsFailedHandshake(String server, String ca, String client, String serverName, String message)
            throws Exception {
        start(text(server), ", \"verify_incoming_https\": true");
        assertThatThrownBy(() -> get(client(tls(text(ca), text(client), text(serverName)))))
                .isInstanceOf(IOException.class)
                .message()
                .matches("(?s)" + message);
    }

    private static String text(@Nullable String column) {
        return column == null ? "" : column;
    }

    @Test
    void reportsSchemeMismatch() throws Exception {
        start("server", "");
        assertThatThrownBy(() -> get(client("https://localhost:" + api.http.port(), tls("ca", "", ""))))
                .hasMessageContaining("server gave HTTP response to HTTPS client");
        assertThat(get(client("http://localhost:" + api.http.securePort(), tls("ca", "", "")))
                        .text())
                .isEqualTo("Client sent an HTTP request to an HTTPS server.\n");
    }

    @Test
    void negotiatesProtocolWithAlpn() throws Exception {
        start("server", "");
        for (String offered : new String[] {"h2", "http/1.1", "http/1.0", ""}) {
            var plain = new Socket(InetAddress.getLoopbackAddress(), api.http.securePort());
            try (SSLSocket socket = tls("ca", "", "").wrap(plain, "localhost")) {
                SSLParameters parameters = socket.getSSLParameters();
                parameters.setApplicationProtocols(
                        offered.isEmpty() ? new String[0] : new String[] {offered, "http/1.1"});
                socket.setSSLParameters(parameters);
                socket.startHandshake();
                assertThat(socket.getApplicationProtocol())
                        .isEqualTo(offered.equals("http/1.0") ? "http/1.1" : offered);
            }
        }
    }

    @Test
    void cancelsBlockingQueriesOnDisconnect() throws Exception {
        start("server", "");
        ClientTls tls = tls("ca", "", "");
        try (Wire staying = wire(tls)) {
            var leaving = new ArrayList<Wire>();
            staying.get(BLOCKING_QUERY);
            for (int n = 0; n < 20; n++) {
                Wire wire = wire(tls);
                leaving.add(wire);
                wire.get(BLOCKING_QUERY);
            }
            await().until(() -> api.servers.blocked.size() == 21);
            for (Wire wire : leaving) {
                wire.close();
            }
            await().until(() -> api.servers.blocked.size() == 1);
            api.servers.change();
            assertThat(staying.response().header("X-Consul-Index")).isEqualTo("8");
            staying.get("/v1/kv/none");
            assertThat(staying.response().status()).isEqualTo(404);
        }
    }

    @Test
    void reloadsValidCertificateAndRejectsInvalidOne(@TempDir Path dir) throws Exception {
        Path certificate = dir.resolve("cert.pem");
        Path key = dir.resolve("key.pem");
        copy("server", certificate, key);
        startWith("\"cert_file\": \"%s\", \"key_file\": \"%s\"".formatted(certificate, key));
        ClientTls tls = tls("ca", "", "");
        try (Wire old = wire(tls)) {
            old.get("/v1/kv/none");
            assertThat(old.response().status()).isEqualTo(404);
            copy("renewed", certificate, key);
            api.http.reloadTls(api.config);
            assertThat(subject(tls)).isEqualTo("CN=renewed");
            for (String bad : new String[] {"expired", "mixed", "none"}) {
                switch (bad) {
                    case "mixed" -> copy("server", certificate, dir.resolve("unused"));
                    case "none" -> Files.delete(key);
                    default -> copy(bad, certificate, key);
                }
                assertThatThrownBy(() -> api.http.reloadTls(api.config)).isInstanceOf(IOException.class);
                assertThat(subject(tls)).as(bad).isEqualTo("CN=renewed");
            }
            old.get("/v1/kv/none");
            assertThat(old.response().status()).isEqualTo(404);
        }
    }

    @Test
    void reloadAppliesVerifyIncoming() throws Exception {
        start("server", "");
        assertThat(get(client(tls("ca", "", ""))).status()).isEqualTo(200);

        AgentConfig.Https strict = TestConfigs.with(api.config.https(), "verifyIncoming", true);
        api.http.reloadTls(TestConfigs.with(api.config, "https", strict));
        assertThatThrownBy(() -> get(client(tls("ca", "", "")))).isInstanceOf(IOException.class);
        assertThat(get(client(tls("ca", "client", ""))).status()).isEqualTo(200);

        api.http.reloadTls(api.config);
        assertThat(get(client(tls("ca", "", ""))).status()).isEqualTo(200);
    }

    private static void copy(String name, Path certificate, Path key) throws IOException {
        Files.copy(file(name + ".pem"), certificate, StandardCopyOption.REPLACE_EXISTING);
        Files.copy(file(name + ".key"), key, StandardCopyOption.REPLACE_EXISTING);
    }

    private String subject(ClientTls tls) throws IOException {
        try (Wire wire = wire(tls)) {
            wire.get("/v1/kv/none");
            assertThat(wire.response().status()).isEqualTo(404);
            var presented =
                    (X509Certificate) ((SSLSocket) wire.socket).getSession().getPeerCertificates()[0];
            return presented.getSubjectX500Principal().getName();
        }
    }

    @Test
    void closesConnectionAfterHandshakeTimeout() throws Exception {
        start("server", ", \"limits\": {\"https_handshake_timeout\": \"2s\"}");
        // Retry the first connection, because even a valid handshake can exceed the 2-second timeout on a busy host.
        try (Wire established = await().ignoreExceptions().until(this::establishConnection, Objects::nonNull);
                var silent = new Wire(api.http.securePort())) {
            assertThat(silent.isClosed()).isTrue();
            established.get("/v1/kv/none");
            assertThat(established.response().status()).isEqualTo(404);
        }
    }

    private Wire establishConnection() throws IOException {
        Wire wire = wire(tls("ca", "", ""));
        wire.get("/v1/kv/none");
        assertThat(wire.response().status()).isEqualTo(404);
        return wire;
    }

    @Test
    void failsToStartWithInvalidKeyFile() {
        String certificate = "\"cert_file\": \"" + file("server.pem") + "\", ";
        assertThatThrownBy(() -> startWith(certificate + "\"key_file\": \"/none\""))
                .hasMessage("key_file: failed to read /none: no such file or directory");
        assertThatThrownBy(() -> startWith(certificate + "\"key_file\": \"" + file("client.key") + "\""))
                .hasMessageMatching(
                        "key_file: .*client.key: the key does not match the certificate in cert_file: .*server.pem");
    }
}
