package registry.haproxy;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.net.InetAddress;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import javax.net.ssl.SSLSocketFactory;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.runtime.Slot;

/** Tests the forwarding headers, the access log and the redirect of generated frontends. */
@Tag("verify")
final class GeneratedFrontendTest extends ControllerFixture {
    private static final List<String> FORGED = List.of(
            "x-forwarded-for: 192.0.2.1",
            "x-forwarded-proto: https",
            "x-forwarded-host: a",
            "x-forwarded-prefix: /a",
            "x_forwarded_for: 192.0.2.1",
            "x-real-ip: 192.0.2.1",
            "x.real.ip: 192.0.2.1",
            "forwarded: for=192.0.2.1");

    /** A header that only resembles those, and that any client may send. */
    private static final String SIMILAR = "x-forwarding: a";

    private static List<String> forwardingHeaders(BackendServer backend) {
        return backend.lastRequest()
                .lines()
                .filter(line -> line.matches("(x|forwarded).*"))
                .toList();
    }

    /** A request that an old worker forwards must arrive unchanged, and be logged once. */
    @ParameterizedTest
    @ValueSource(
            strings = {
                "",
                "frontend: [option forwardfor]",
                "backend: [option forwardfor]",
                "frontend: [.if 0, http-request deny, .endif]"
            })
    void keepsForwardingHeadersOnlyFromTrustedProxiesAndLogsEachRequest(String userLines) throws Exception {
        try (var one = new BackendServer("one")) {
            registry.put("web", "w1", "127.0.0.1", one.port());
            start(configWith(
                    "trusted_proxies: [127.0.0.8/30]\n  global: [log stdout format raw local0]", web(userLines)));
            awaitSavedState(one.port(), Slot::isUp);
            InetAddress address = InetAddress.getLoopbackAddress();
            String headers = (String.join("\r\n", FORGED) + "\r\n").replace("x-", "X-") + SIMILAR + "\r\n";
            try (Socket client = connect();
                    Socket proxy = new Socket(address, frontend, InetAddress.ofLiteral("127.0.0.9"), 0)) {
                List<String> paths = userLines.isEmpty() ? List.of("/direct", "/forwarded") : List.of("/direct");
                for (String path : paths) {
                    if (path.equals("/forwarded")) {
                        reload();
                    }
                    assertThat(request(client, path, headers)).endsWith("one");
                    assertThat(forwardingHeaders(one))
                            .containsExactlyInAnyOrder(
                                    "x-forwarded-for: 127.0.0.1", "x-forwarded-proto: http", SIMILAR);
                    assertThat(request(proxy, path, headers)).endsWith("one");
                    assertThat(forwardingHeaders(one))
                            .containsAll(FORGED)
                            .contains("x-forwarded-for: 127.0.0.9", SIMILAR)
                            .hasSize(FORGED.size() + 2);
                }
                await().untilAsserted(() -> assertThat(Files.readAllLines(directory.resolve("haproxy.log")))
                        .filteredOn(line -> line.contains("\"GET /"))
                        .hasSize(2 * paths.size())
                        .allMatch(line -> line.contains("/forwarded") == line.contains("web/forward:web:in")));
            }
        }
    }

    /** A request can reach the backup through the service's backend or directly. */
    @ParameterizedTest
    @ValueSource(strings = {"web", "web-dc2"})
    void appliesBackendRulesOnceInBackupDatacenter(String backend) throws Exception {
        try (var far = new BackendServer("far")) {
            registry.put("web@dc2", "w1", "127.0.0.1", far.port());
            start(web("""
                    backup: dc2
                    frontend: [use_backend %s]
                    backend:
                      - http-request deny unless { req.hdr(Secret) -m found }
                      - http-request del-header Secret
                      - http-request set-path /v2%%[path]
                      - http-response add-header First 1
                      - http-after-response add-header Second 2
                    """.formatted(backend)));
            await().until(() -> serving("web-dc2").contains(far.port()));

            assertThat(httpGet(frontend, "x", "/a")).startsWith("HTTP/1.1 403");
            await().untilAsserted(() -> {
                try (Socket client = connect()) {
                    assertThat(request(client, "/a", "Secret: s\r\n"))
                            .endsWith("far")
                            .containsOnlyOnce("first: 1")
                            .containsOnlyOnce("second: 2");
                }
            });
            assertThat(far.lastRequest()).startsWith("GET /v2/a ");
        }
    }

    /** The connection to the backup datacenter's backend has no TLS, so a second evaluation would redirect forever. */
    @ParameterizedTest
    @ValueSource(
            strings = {
                "if !{ ssl_fc }",
                "unless { ssl_fc }",
                "if { query -m str a or b } || !{ ssl_fc } # if plain",
                "if METH_POST or !{ ssl_fc }",
                "if METH_POST OR !{ ssl_fc }"
            })
    void appliesRedirectOnceInBackupDatacenter(String condition) throws Exception {
        Path certificate = directory.resolve("both.pem");
        TestCertificate.write(certificate, directory.resolve("ca.pem"));
        SSLSocketFactory sockets = TestCertificate.context(certificate).getSocketFactory();
        int plain = RealHaproxy.freePort();
        try (var far = new BackendServer("far")) {
            registry.put("web@dc2", "w1", "127.0.0.1", far.port());
            start("""
                    web:
                      bind: ["127.0.0.1:%d ssl crt %s", "127.0.0.1:%d"]
                      backup: dc2
                      frontend: ["use_backend web-dc2 if { path /direct }"]
                      backend: ["redirect scheme https %s"]
                    """.formatted(frontend, certificate, plain, condition));
            await().until(() -> serving("web-dc2").contains(far.port()));

            await().untilAsserted(() -> {
                try (Socket client = sockets.createSocket(connect(), "localhost", frontend, true)) {
                    assertThat(request(client, "/", "")).endsWith("far");
                }
            });
            assertThat(httpGet(plain, "x", "/")).startsWith("HTTP/1.1 302");
            assertThat(httpGet(plain, "x", "/direct")).startsWith("HTTP/1.1 302");
        }
    }

    @Test
    void keepsClientOnOneInstanceInBackupDatacenter() throws Exception {
        try (var one = new BackendServer("one");
                var two = new BackendServer("two")) {
            registry.put("web@dc2", "w1", "127.0.0.1", one.port());
            registry.put("web@dc2", "w2", "127.0.0.1", two.port());
            start(web("backup: dc2\nbackend: [cookie SRV insert indirect dynamic, dynamic-cookie-key k]"));
            await().until(() -> httpGet(frontend, "x", "/").endsWith("two"));
            String first = await().until(() -> httpGet(frontend, "x", "/"), response -> response.endsWith("one"));
            assertThat(first).containsPattern("set-cookie: SRV-backup=\\w");

            String cookie = first.replaceFirst("(?s).*(SRV-backup=\\w+).*", "Cookie: $1\r\n");
            try (Socket client = connect()) {
                for (int i = 0; i < 4; i++) {
                    assertThat(request(client, "/", cookie)).endsWith("one");
                }
            }
        }
    }

    @Test
    void closesIdleClientsAtAReloadWhenTheUserHasAddedLines() throws Exception {
        try (var one = new BackendServer("one")) {
            registry.put("web", "w1", "127.0.0.1", one.port());
            start(web("frontend: [timeout http-keep-alive 1h]"));
            awaitSavedState(one.port(), Slot::isUp);
            try (Socket client = connect()) {
                assertThat(request(client, "/", "")).endsWith("one");
                reload();
                assertThat(client.getInputStream().read()).isNegative();
            }
        }
    }

    @ParameterizedTest
    @CsvSource({"true, https://a.example/x?y=1", "8443, https://a.example:8443/x?y=1"})
    void redirectsToHttpsExceptAcmeChallenges(String setting, String location) throws Exception {
        String text = text(web("")).replace("  entrance:\n", "  entrance:\n    redirect_https: " + setting + "\n");
        start(ConfigReader.parse(directory.resolve("in.yaml"), text));
        await().until(() -> loadedVersion() > 0);
        assertThat(httpGet(sharedFrontend, "a.example:8080", "/x?y=1"))
                .startsWith("HTTP/1.1 308")
                .contains("location: " + location + "\r\n");
        assertThat(httpGet(sharedFrontend, "a.example", "/.well-known/acme-challenge/1"))
                .startsWith("HTTP/1.1 404");
    }

    @ParameterizedTest
    @CsvSource({"path_beg", "url_beg", "path -m beg"})
    void rejectsParentSegmentsIfOwnRuleSelectsBackendByPath(String fetch) throws Exception {
        try (var one = new BackendServer("one")) {
            registry.put("web", "w1", "127.0.0.1", one.port());
            String text = text("web: {route: {frontend: entrance, hosts: [other]}}")
                    .replace(
                            "  entrance:\n",
                            "  entrance:\n    frontend: ['use_backend web if { %s /a/ }']\n".formatted(fetch));
            start(ConfigReader.parse(directory.resolve("input.yaml"), text));
            await().until(() -> httpGet(frontend, "x", "/a/b").endsWith("one"));

            assertThat(httpGet(frontend, "x", "/a/../b")).startsWith("HTTP/1.1 400");
        }
    }

    @ParameterizedTest
    @CsvSource({"'paths: [/, /a]', 400", "'hosts: [x]', 200"})
    void rejectsParentSegmentsOnlyIfFrontendRoutesByPath(String route, int status) throws Exception {
        try (var one = new BackendServer("one")) {
            registry.put("web", "w1", "127.0.0.1", one.port());
            start("web: {route: {frontend: entrance, %s}}".formatted(route));
            await().until(() -> httpGet(frontend, "x", "/a").endsWith("one"));

            String parents = "/../b /.. /..?b /%2e%2E/b /.%2e/b /..%2Fb %2f..%5cb /..;x/b \\..\\b /%252e%252e%252fb";
            for (String path : parents.split(" ")) {
                assertThat(httpGet(frontend, "x", "/a" + path)).as(path).startsWith("HTTP/1.1 " + status);
            }
            for (String path : "/./b /... /..b /b.. /v1..v2 /b%2Fc /.well-known /b?next=/../c".split(" ")) {
                assertThat(httpGet(frontend, "x", "/a" + path)).as(path).endsWith("one");
            }
        }
    }
}
