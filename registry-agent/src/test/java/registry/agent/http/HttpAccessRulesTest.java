package registry.agent.http;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.InetAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests which {@code Host} values are accepted from which kinds of client. */
class HttpAccessRulesTest {
    private static final String BROWSER = "Mozilla/5.0 (X11; Linux x86_64) Chrome/156.0.0.0";
    private static final InetAddress LOOPBACK = InetAddress.getLoopbackAddress();
    private static final InetAddress REMOTE = InetAddress.ofLiteral("10.0.0.9");

    private final HttpAccessRules rules = new HttpAccessRules(TestApi.config("""
                            {"http_config": {"allowed_hosts": ["Registry.Example.org."]}, "alt_domain": "alt"}
                            """));

    private boolean isAccepted(String host, InetAddress client, String userAgent) {
        var headers = Map.of("Host", host, "User-Agent", userAgent);
        return rules.hostError(client, headers::get) == null;
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "localhost",
                "LOCALHOST:8500",
                "localhost.:8500",
                "app.localhost:8500",
                "127.0.0.1:8500",
                "127.1:8500",
                "2130706433",
                "0x7f.1",
                "0X7F000001",
                "[::1]:8500",
                "[::1]",
                "::1",
                "[fe80::1%25eth0]:8500",
                "[127.0.0.1]:8500",
                "n1",
                "n1.node.consul:8500",
                "N1.node.dc1.consul.",
                "consul.service.consul:8500",
                "consul.service.dc1.alt",
                "registry.example.org",
                "REGISTRY.example.org.:443"
            })
    void acceptsAgentNamesFromAllClients(String host) {
        assertThat(isAccepted(host, LOOPBACK, BROWSER)).isTrue();
        assertThat(isAccepted(host, LOOPBACK, "curl/8.5.0")).isTrue();
        assertThat(isAccepted(host, REMOTE, BROWSER)).isTrue();
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "rebound.example:8500",
                "localhost.rebound.example",
                "127.0.0.1.rebound.example:8500",
                "n1.rebound.example",
                "rebound.4u",
                "evil.service.consul:8500",
                "n2.node.consul",
                "consul.service.consul.rebound.example",
                "sub.registry.example.org",
                "registry.example.org.evil"
            })
    void rejectsForeignNamesFromBrowsersAndLoopback(String host) {
        assertThat(isAccepted(host, LOOPBACK, BROWSER)).isFalse();
        assertThat(isAccepted(host, LOOPBACK, "curl/8.5.0")).isFalse();
        assertThat(isAccepted(host, REMOTE, BROWSER)).isFalse();
        assertThat(isAccepted(host, REMOTE, "curl/8.5.0")).isTrue();
        assertThat(isAccepted(host, null, "curl/8.5.0")).isTrue();
    }

    /** Browser detection cannot rely on the User-Agent header alone, because Firefox lets a page override it. */
    @Test
    void detectsBrowsersByMandatoryHeaders() {
        var page = new HashMap<>(Map.of("Host", "rebound.example", "Accept-Language", ""));
        assertThat(rules.hostError(REMOTE, page::get)).isNotNull();
        page.put("Sec-Fetch-Mode", "cors");
        assertThat(rules.hostError(REMOTE, page::get)).as("fetch() in Node.js").isNull();
    }

    /**
     * Sidecars and Docker Desktop forward requests from a loopback address and keep the private host name that the
     * client used.
     */
    @ParameterizedTest
    @ValueSource(
            strings = {
                "consul:8500",
                "3proxy:8500",
                "7f000001",
                "0xg",
                "127-0-0-1",
                "host.docker.internal:8500",
                "consul-server.infra.svc:8500",
                "consul-server.infra.svc.cluster.local:8500"
            })
    void acceptsPrivateNamesFromNonBrowsers(String host) {
        assertThat(isAccepted(host, LOOPBACK, "Consul-Client/1.0")).isTrue();
        assertThat(isAccepted(host, LOOPBACK, BROWSER)).isFalse();
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "Mozilla/5.0 (Windows NT; Windows NT 10.0; en-US) WindowsPowerShell/5.1.20348.2849",
                "Mozilla/5.0 (Windows NT 10.0; Microsoft Windows 10.0.20348; en-US) PowerShell/7.4.6"
            })
    void treatsPowerShellLikeOtherPrograms(String userAgent) {
        assertThat(isAccepted("consul:8500", LOOPBACK, userAgent)).isTrue();
        assertThat(isAccepted("consul.example.com", REMOTE, userAgent)).isTrue();
        assertThat(isAccepted("rebound.example", LOOPBACK, userAgent)).isFalse();
        var spoofingPage = Map.of("Host", "consul", "User-Agent", userAgent, "Accept-Language", "en");
        assertThat(rules.hostError(LOOPBACK, spoofingPage::get)).isNotNull();
    }

    @ParameterizedTest
    @ValueSource(strings = {"consul", "consul:8500", "Consul.:8500"})
    void acceptsNameConsulFromBrowsersExceptOnLoopback(String host) {
        var deno = Map.of("Host", host, "User-Agent", "Deno/2.8.0", "Accept-Language", "*");
        assertThat(rules.hostError(REMOTE, deno::get)).isNull();
        assertThat(isAccepted(host, REMOTE, BROWSER)).isTrue();
        assertThat(isAccepted(host, InetAddress.ofLiteral("fd00::9"), BROWSER)).isTrue();
        assertThat(isAccepted(host, null, BROWSER)).as("Unix socket").isTrue();
        for (String loopback : List.of("127.0.0.1", "127.0.1.1", "::1", "::ffff:127.0.0.1")) {
            assertThat(rules.hostError(InetAddress.ofLiteral(loopback), deno::get))
                    .as(loopback)
                    .contains("allowed_hosts");
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"consul-server", "myconsul", "consul.local", "consul.infra.svc", "a.consul"})
    void rejectsNamesThatResembleConsulFromBrowsers(String host) {
        assertThat(isAccepted(host, REMOTE, BROWSER)).isFalse();
    }

    @ParameterizedTest
    @ValueSource(strings = {"Access-Control-Allow-Origin", "access-control-allow-origin"})
    void trustsConfiguredOriginRegardlessOfHeaderCase(String header) {
        var configured = new HttpAccessRules(TestApi.config("""
                {"http_api_response_headers": {"ACCESS-CONTROL-ALLOW-ORIGIN": "https://old.example"},
                 "http_config": {"response_headers": {"%s": "https://app.example"}}}
                """.formatted(header)));
        assertThat(configured.isCrossSite(Map.of("Origin", "https://app.example")::get))
                .isFalse();
        assertThat(configured.isCrossSite(Map.of("Origin", "https://old.example")::get))
                .isTrue();
    }

    @Test
    void checksOriginOfRequestsForNameConsul() {
        var foreign = Map.of("Host", "consul:8500", "Origin", "http://rebound.example");
        var own = Map.of("Host", "consul:8500", "Origin", "http://consul:8500");
        assertThat(rules.isCrossSite(foreign::get)).isTrue();
        assertThat(rules.isCrossSite(own::get)).isFalse();
    }

    @Test
    void acceptsLocalHostname() throws IOException {
        String name = Files.readString(Path.of("/proc/sys/kernel/hostname")).strip();
        assertThat(isAccepted(name + ":8500", LOOPBACK, BROWSER)).isTrue();
    }

    @Test
    void ignoresForwardedHostHeader() {
        var headers = Map.of("Host", "rebound.example", "X-Forwarded-Host", "localhost");
        assertThat(rules.hostError(LOOPBACK, headers::get))
                .isEqualTo("Host \"rebound.example\" is not allowed; to allow it, add it to http_config.allowed_hosts");
    }

    @Test
    void acceptsHttp10RequestWithoutHost() throws IOException {
        try (var api = TestApi.start();
                Wire wire = api.wire()) {
            wire.send("GET /v1/status/leader HTTP/1.0\r\n\r\n");
            assertThat(wire.response().status()).isEqualTo(200);
            assertThat(api.send("GET", "/v1/none", "Host: rebound.example").status())
                    .isEqualTo(403);
            assertThat(api.send("GET", "/v1/none", "Host: consul", "Accept-Language:")
                            .status())
                    .isEqualTo(403);
        }
    }
}
