package registry.haproxy;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.FutureTask;
import javax.net.ServerSocketFactory;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.status.EditVerdict;

/** Tests for service updates, routing, publishing, metrics and TLS. */
@Tag("verify")
final class HaproxyControllerTest extends ControllerFixture {
    @Test
    void appliesRegistrationsAndDeregistrations() throws IOException {
        registry.put("web", "w1", "127.0.0.1", 20001);
        registry.put("web", "w2", "", 20002);
        start(web(""));
        awaitServing(20001, 20002);
        registry.put("web", "w3", "127.0.0.1", 20003);
        awaitServing(20001, 20002, 20003);
        registry.remove("web", "w1");
        awaitServing(20002, 20003);
        await().untilAsserted(() ->
                assertThat(file()).contains(":20002 id", ":20003 id").doesNotContain(":20001"));
    }

    @Test
    void stopLetsRequestFinishWithinDrainTime() throws Exception {
        try (var slow = new BackendServer("slow", ServerSocketFactory.getDefault(), Duration.ofSeconds(8))) {
            registry.put("web", "w1", "127.0.0.1", slow.port());
            start(web("drain: 1s"));
            awaitUp(slow.port());
            slow.release();
            var response = sendSlowRequest();
            await().until(() -> !slow.lastRequest().isEmpty());
            controller.updateConfig(config(web("drain: 10m")));
            await().until(
                            () -> EditVerdict.read(directory.resolve("data")),
                            verdict -> verdict != null && verdict.reading() == 1 && verdict.live());

            controller.close();
            controller = null;

            assertThat(response.get()).startsWith("HTTP/1.1 200").endsWith("slow");
        }
    }

    @Test
    void stopDoesNotWaitForDrainTimeIfThereIsASingleWriter() throws Exception {
        try (var finishing = new BackendServer("finishing");
                var hanging = new BackendServer("hanging")) {
            registry.put("web", "w1", "127.0.0.1", finishing.port());
            start(configWith("timeout: {server: 10m}", web("drain: 10m") + "db: {single_writer: true}"));
            awaitUp(finishing.port());
            var finished = sendSlowRequestTo(finishing);
            registry.put("web", "w2", "127.0.0.1", hanging.port());
            registry.remove("web", "w1");
            awaitUp(hanging.port());
            var aborted = sendSlowRequestTo(hanging);

            HaproxyController stopping = controller;
            controller = null;
            var stop = new FutureTask<Void>(() -> {
                stopping.close();
                return null;
            });
            Thread.startVirtualThread(stop);
            await().until(() -> !RealHaproxy.isListening(frontend));
            finishing.release();

            assertThat(finished.get()).startsWith("HTTP/1.1 200").endsWith("finishing");
            stop.get();
            assertThat(aborted.get()).doesNotContain("hanging");
        }
    }

    @Test
    void rejectsSecondControllerWithSameDataDir() throws Exception {
        start(web(""));
        assertThatThrownBy(() -> new HaproxyController(config(web("")), true, Redirect.DISCARD))
                .hasMessageContaining("another registry-haproxy");
    }

    @Test
    void rejectsSecondControllerForSameFileUntilFirstHasStopped() throws Exception {
        Files.createSymbolicLink(directory.resolve("link"), directory);
        String second =
                text(web("")).replace("data_dir: data", "data_dir: other").replaceFirst("listen: .*", "");
        Path source = directory.resolve("second.yaml");
        ControllerConfig sameFile = ConfigReader.parse(source, second.replace("haproxy.cfg", "link/haproxy.cfg"));
        ControllerConfig otherFile = ConfigReader.parse(source, second.replace("haproxy.cfg", "other.cfg"));

        try (var _ = new HaproxyController(config(web("")), false, Redirect.DISCARD)) {
            assertThatThrownBy(() -> new HaproxyController(sameFile, false, Redirect.DISCARD))
                    .hasMessageContainingAll("another registry-haproxy", "link/haproxy.cfg");
            new HaproxyController(otherFile, false, Redirect.DISCARD).close();
        }
        new HaproxyController(sameFile, false, Redirect.DISCARD).close();
    }

    @Test
    void startsIfLockFileCannotBeCreated() throws Exception {
        Files.createDirectory(directory.resolve("haproxy.cfg.lock"));

        new HaproxyController(config(web("")), false, Redirect.DISCARD).close();
    }

    @Test
    void updatesRoutesAndMapFileWithoutReload() throws Exception {
        try (var shop = new BackendServer("shop");
                var blog = new BackendServer("blog")) {
            registry.put("shop", "s", "127.0.0.1", shop.port());
            registry.put("blog", "b", "127.0.0.1", blog.port());
            start(routed("[shop.example.org]", "[/, /cart]", "[\"*.blog.example.org\"]", "[/]"));
            await().until(() -> httpGet("shop.example.org:80", "/x").endsWith("shop"));
            await().until(() -> httpGet("A.Blog.example.org", "/").endsWith("blog"));
            assertThat(httpGet("other.example.org", "/")).startsWith("HTTP/1.1 404");
            await().until(() -> masterPid() > 0);
            long before = loadedVersion();
            controller.updateConfig(
                    config(routed("[shop.example.org]", "[/]", "[shop.example.org, \"*\"]", "[/blog]")));
            await().until(() -> httpGet("shop.example.org", "/blog").endsWith("blog"));
            assertThat(httpGet("shop.example.org", "/blog/x?y=1")).endsWith("blog");
            assertThat(httpGet("shop.example.org", "/blogs")).endsWith("shop");
            // The controller deletes the old route after it has added the new ones.
            await().until(() -> httpGet("a.blog.example.org", "/").startsWith("HTTP/1.1 404"));
            assertThat(httpGet("a.blog.example.org", "/blog")).endsWith("blog");
            controller.updateConfig(config(routed("[\"*\"]", "[/blog]", "[never.example.org]", "[/]")));
            await().until(() -> httpGet("x", "/blog").endsWith("shop"));
            assertThat(loadedVersion()).isEqualTo(before);
            Path routes = directory.resolve("data/routes-entrance.map");
            await().until(() -> Files.readString(routes).equals("*/blog/ shop\nnever.example.org/ blog\n"));
            // The controller must remove an entry that was added manually, so that HAProxy's map
            // matches the map file again.
            RealHaproxy.send(directory.resolve("ha.sock"), "add map " + routes + " evil/ blog");
            await().until(() -> httpGet("evil", "/").startsWith("HTTP/1.1 404"));
            assertThat(status()).contains("\"reloads\": 0");
        }
    }

    private String routed(String shopHosts, String shopPaths, String blogHosts, String blogPaths) {
        return """
        shop:
          route: {frontend: entrance, hosts: %s, paths: %s}
        blog:
          route: {frontend: entrance, hosts: %s, paths: %s}
        """.formatted(shopHosts, shopPaths, blogHosts, blogPaths);
    }

    private String httpGet(String host, String path) throws IOException {
        return httpGet(frontend, host, path);
    }

    @Test
    void exposesStatusAsMetrics() throws Exception {
        registry.put("web", "w1", "127.0.0.1", 20001);
        registry.put("web", "bad", "nowhere", 20001);
        start(web(""));
        awaitServing(20001);
        await().untilAsserted(() -> assertThat(getFromMetricsServer("/metrics"))
                .startsWith("200 # HELP registry_haproxy_in_sync ")
                .contains(
                        "\nregistry_haproxy_in_sync 1\n",
                        "# TYPE registry_haproxy_reloads_total counter\n",
                        "\nregistry_haproxy_service_instances{service=\"web\"} 1\n",
                        "\nregistry_haproxy_service_skipped{service=\"web\"} 1\n",
                        "\nregistry_haproxy_service_query_failed{service=\"web\"} 0\n"));
        assertThat(getFromMetricsServer("/health")).startsWith("404");
        registry.stop();
        await().until(() -> getFromMetricsServer("/metrics").contains("service_query_failed{service=\"web\"} 1"));
        controller.updateConfig(config(web("backend: [\"unheard-of keyword\"]")));
        await().until(() -> status().contains("unknown keyword"));
        // Simulate a DNS rebinding attack from a web page.
        try (var socket = new Socket(InetAddress.getLoopbackAddress(), metricsPort)) {
            String request = "GET /metrics HTTP/1.0\r\nHost: a.example\r\nAccept-Language: en\r\n\r\n";
            socket.getOutputStream().write(request.getBytes(US_ASCII));
            assertThat(new String(socket.getInputStream().readAllBytes(), US_ASCII))
                    .startsWith("HTTP/1.1 403");
        }
    }

    /**
     * A newly tagged service must be served within seconds, even if services with malicious names are registered too.
     * Requests to the existing service must not fail meanwhile.
     */
    @Test
    void publishesTaggedServices() throws Exception {
        String rule = """
                publish:
                  - {tag: public, frontend: entrance, host: "{name}.example.org", balance: leastconn}
                """;
        // A user-written section already has the backend name that the service "taken" would get.
        Files.writeString(
                directory.resolve("t"), "defaults\n@defaults\nbackend entrance:public:NAME.example.org:taken\n");
        String text = text(web("")).replace("  socket:", "  template: t\n  socket:") + rule;
        ControllerConfig config = ConfigReader.parse(directory.resolve("input.yaml"), text);
        try (var web = new BackendServer("web");
                var shop = new BackendServer("shop")) {
            registry.put("web", "w", "127.0.0.1", web.port());
            start(config);
            awaitUp(web.port());
            try (var load = new LoadClient(frontend, 100)) {
                for (String name : List.of("taken", "shop", "x y\nlisten evil", "a.b", "%[src]")) {
                    registry.put("shop", "s", "127.0.0.1", shop.port());
                    registry.tag(name, "public");
                }
                registry.tag("hidden", "private");
                await().until(() ->
                        httpGet(sharedFrontend, "shop.example.org", "/").endsWith("shop"));
                await().untilAsserted(() -> assertThat(status())
                        .contains(
                                "taken: haproxy -c: ",
                                "x y\\\\nlisten evil: name is not a valid",
                                "%[src]: name is not a valid"));
                load.close();
                assertThat(load.failures()).isEmpty();
                // After a reload, the old worker's frontends are stopped. The status must not report them as a problem.
                assertThat(status()).doesNotContain(" is not accepting connections: ");
            }
            assertThat(httpGet(sharedFrontend, "hidden.example.org", "/")).startsWith("HTTP/1.1 404");
            await().until(() -> !controller.report().hasNonNull("problem"));
            // A restarted controller publishes the same services even if the registry is down.
            registry.stop();
            controller.close();
            start(ConfigReader.parse(directory.resolve("input.yaml"), text.replace("listen:", "#")));
            await().until(() -> httpGet(sharedFrontend, "shop.example.org", "/").endsWith("shop"));
        }
    }

    /**
     * The client sends plaintext requests to the frontend of {@code web}. HAProxy forwards them over verified TLS to
     * the frontend of {@code inner}, which terminates TLS and forwards them to the instance.
     */
    @Test
    void terminatesAndVerifiesTls() throws Exception {
        TestCertificate.write(directory.resolve("both.pem"), directory.resolve("ca.pem"));
        int inner = RealHaproxy.freePort();
        try (var one = new BackendServer("one")) {
            registry.put("inner", "i", "127.0.0.1", one.port());
            registry.put("web", "w", "127.0.0.1", inner);
            String services = """
                    inner:
                      bind: 127.0.0.1:%d
                      tls: {certificate: both.pem}
                    web:
                      bind: 127.0.0.1:%d
                      server_tls: {ca: ca.pem, name: %s}
                    """;
            start(services.formatted(inner, frontend, "localhost"));
            await().until(() -> httpGet("x", "/").endsWith("one"));
            controller.updateConfig(config(services.formatted(inner, frontend, "other.example.org")));
            await().until(() -> httpGet("x", "/").startsWith("HTTP/1.1 503"));
        }
    }
}
