package registry.haproxy;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests that {@code server_tls} does not depend on the automatic SNI of HAProxy 3.3 and later. */
@Tag("verify")
final class ServerTlsTest extends ControllerFixture {
    @TempDir
    private static Path certificates;

    @BeforeAll
    static void createCertificate() throws Exception {
        TestCertificate.write(certificates.resolve("both.pem"), certificates.resolve("ca.pem"));
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "server_tls: {ca: CA}, check: {path: /health}",
                "server_tls: {ca: CA, name: localhost}, check: {type: none}, server_options: check,"
                        + " backend: [option httpchk, http-check send meth GET uri /health hdr Host web]"
            })
    void acceptsCertificateThatDoesNotMatchHostHeader(String settings) throws Exception {
        var tls = TestCertificate.context(certificates.resolve("both.pem"));
        try (var one = new BackendServer("one", tls.getServerSocketFactory(), Duration.ZERO)) {
            registry.put("web", "w", "127.0.0.1", one.port());
            String resolved =
                    settings.replace("CA", certificates.resolve("ca.pem").toString());
            start("web: {bind: '127.0.0.1:%d', %s}".formatted(frontend, resolved));

            await().until(() -> one.checks() > 0);
            await().until(() -> httpGet(frontend, "shop.example.org", "/").endsWith("one"));
        }
    }

    /** The backend {@code plain} shows what HAProxy does without the generated lines. */
    @ParameterizedTest
    @CsvSource({"'', ''", "no-sni-auto, ''", "'', no-sni-auto"})
    void doesNotChangeSniOfServersInTemplate(String before, String after) throws Exception {
        int echo = RealHaproxy.freePort();
        String servers = """
                .if version_atleast(3.3)
                  default-server %s
                .endif
                  @servers web
                .if version_atleast(3.3)
                  default-server %s
                .endif
                  use-server own unless { path /instance }
                  server own 127.0.0.1:%d id 9000 weight 0 ssl verify none
                """.formatted(before, after, echo);
        Files.writeString(directory.resolve("template"), """
                defaults
                  mode http
                  @defaults
                frontend echo
                  bind 127.0.0.1:%d ssl crt %s
                  http-request return content-type text/plain lf-string sni=%%[ssl_fc_sni]
                frontend in
                  bind 127.0.0.1:%d
                  use_backend plain if { path /plain }
                  default_backend web
                backend web
                %s
                backend plain
                %s
                """.formatted(
                echo, certificates.resolve("both.pem"), frontend, servers, servers.replace("@servers web", "")));
        registry.put("web", "w", "127.0.0.1", echo);
        start(configWith("template: template", "web: {server_tls: {verify: none}}"));

        assertThat(responseWithSni("/instance")).endsWith("sni=");
        assertThat(responseWithSni("/own")).isEqualTo(responseWithSni("/plain"));
    }

    private String responseWithSni(String path) {
        return await().until(() -> httpGet(frontend, "shop.example.org", path), text -> text.contains("sni="));
    }
}
