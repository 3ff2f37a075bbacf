package registry.haproxy;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_MILLIS;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.UncheckedIOException;
import java.lang.ProcessBuilder.Redirect;
import java.math.BigInteger;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.cert.X509Certificate;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicReference;
import javax.net.ServerSocketFactory;
import javax.net.ssl.SNIHostName;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.TrustManager;
import javax.net.ssl.X509TrustManager;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.api.HealthSummary;
import registry.haproxy.config.ControllerConfig;
import registry.testsupport.RequiresPrograms;

/** Follows the HAProxy guides that promise more than {@link HaproxyGuideRecipesTest} checks. */
@Tag("verify")
@RequiresPrograms("curl")
final class HaproxyGuidesTest extends ControllerFixture {
    private static final String SITE = "shop.example.org";

    private final List<Process> programs = new ArrayList<>();
    private ControllerConfig followed;

    @AfterEach
    void stopPrograms() {
        programs.forEach(Process::destroyForcibly);
    }

    private ControllerConfig follow(Recipe recipe) throws IOException {
        ControllerConfig config = recipe.install(directory, registry.uri());
        followed = config;
        start(config);
        await().until(() -> controller.report().path("inSync").asBoolean());
        return config;
    }

    private Monitoring assertQuiet() throws IOException {
        var monitoring = new Monitoring(controller, registry);
        monitoring.assertQuietDespiteScanner(followed);
        return monitoring;
    }

    private static int port(List<String> bind) {
        return Integer.parseInt(bind.getFirst().replaceFirst("[^:]*:(\\d+).*", "$1"));
    }

    @Test
    void rateLimitRejectsOnlyTheClientThatExceedsIt() throws Exception {
        try (var shop = new BackendServer("shop")) {
            registry.put("web", "s", "127.0.0.1", shop.port());
            int port = port(follow(Recipe.of("haproxy-recipes.md", "Limit request rates")
                            .getFirst())
                    .frontends()
                    .getFirst()
                    .bind());
            await().pollInSameThread()
                    .pollInterval(Duration.ofMillis(1))
                    .until(() -> httpGet(port, "x", "/").startsWith("HTTP/1.1 429"));
            assertThat(shop.requests()).isGreaterThanOrEqualTo(100);
            try (var other =
                    new Socket(InetAddress.getLoopbackAddress(), port, InetAddress.ofLiteral("127.0.0.2"), 0)) {
                assertThat(request(other, "/", "")).endsWith("shop");
            }
        }
    }

    @Test
    void publishesServiceUnderItsPathWithoutThePrefix() throws Exception {
        try (var users = new BackendServer("users")) {
            registry.put("users", "u", "127.0.0.1", users.port());
            registry.tag("users", "api");
            int port =
                    port(follow(Recipe.of("haproxy-from-traefik.md", "Example").getFirst())
                            .frontends()
                            .getFirst()
                            .bind());
            await().until(() -> httpGet(port, "x", "/api/users/7?a=b").endsWith("users"));
            assertThat(users.lastRequest()).startsWith("GET /7?a=b ");
            assertThat(httpGet(port, "x", "/api/users2")).startsWith("HTTP/1.1 404");
        }
    }

    @Test
    void basicAuthenticationAdmitsOnlyTheCorrectPassword() throws Exception {
        // The output of "openssl passwd -6 -salt salt secret".
        String hash = "$6$salt$egUxKNxDs8kPfh8iPMNcosMhb2eWah6d3R44JDm5Rj/j/XWR5E33QPd0YmHXoDHOIDR6kL5D3JcQcz0O8FHE00";
        Recipe recipe = Recipe.of("haproxy-recipes.md", Recipe.BASIC_AUTH).getFirst();
        writeCertificate();
        try (var admin = new BackendServer("admin")) {
            registry.put("web", "a", "127.0.0.1", admin.port());
            String template = recipe.template().replace("HASH", hash);
            String url = "https://127.0.0.1:" + serve(new Recipe(recipe.title(), recipe.yaml(), template));
            await().until(() -> curl("-u", "alice:secret", url).equals("admin 200"));
            assertThat(admin.lastRequest()).doesNotContainIgnoringCase("authorization");
            assertThat(curl("-u", "alice:wrong", url)).endsWith(" 401");
            assertThat(curl(url)).endsWith(" 401");
            assertQuiet();
        }
    }

    @Test
    void rejectsBodyAboveTheSizeLimit() throws Exception {
        int port = serve(
                Recipe.of("haproxy-recipes.md", "Limit the request body size").getFirst());
        assertThat(curl("-H", "Content-Length: 10485761", "http://127.0.0.1:" + port))
                .endsWith(" 413");
    }

    @Test
    void servesErrorPageAndStaticFileWithoutInstances() throws Exception {
        String page = "x".repeat(15_000);
        Files.writeString(directory.resolve("503.html"), page);
        Files.writeString(directory.resolve("robots.txt"), "robots");
        int port = serve(Recipe.of("haproxy-recipes.md", Recipe.ERROR_PAGE).getFirst());
        assertThat(httpGet(port, "x", "/")).startsWith("HTTP/1.1 503").endsWith(page);
        assertThat(httpGet(port, "x", "/robots.txt")).startsWith("HTTP/1.1 200").endsWith("robots");
        try (var instance = new BackendServer("instance")) {
            registry.put(followed.services().getFirst().service(), "i", "127.0.0.1", instance.port());
            assertQuiet();
        }
    }

    @Test
    void showsMaintenancePageToEveryoneButTheTestersWithoutAnAlarm() throws Exception {
        Files.writeString(directory.resolve("maintenance.html"), "back soon");
        Recipe recipe = Recipe.of("haproxy-recipes.md", Recipe.MAINTENANCE_PAGE).getFirst();
        try (var web = new BackendServer("web")) {
            registry.put("web", "w", "127.0.0.1", web.port());
            int port = serve(new Recipe(recipe.title(), recipe.yaml().replace("10.0.8.0/24", "127.0.0.2"), ""));
            await().until(() ->
                    curl("--interface", "127.0.0.2", "http://127.0.0.1:" + port).equals("web 200"));

            assertThat(httpGet(port, "x", "/"))
                    .startsWith("HTTP/1.1 503")
                    .contains("retry-after: 600")
                    .endsWith("back soon");
            assertQuiet();

            String plain = "web: {bind: '127.0.0.1:%d'}".formatted(port);
            controller.updateConfig(followed.with(config(plain).services(), List.of()));
            await().until(() -> httpGet(port, "x", "/").endsWith("web"));
        }
    }

    @Test
    void proxyProtocolCarriesTheClientAddressToTheInstance() throws Exception {
        startInstance("mail", "accept-proxy", "%[src]");
        String url = "http://127.0.0.1:"
                + serve(Recipe.of("haproxy-recipes.md", Recipe.PROXY_PROTOCOL).getFirst());
        await().until(() ->
                curl("--haproxy-protocol", "--interface", "127.0.0.2", url).equals("127.0.0.2 200"));
        assertThat(curl(url)).as("status without a PROXY header").isEqualTo(" 000");
        assertQuiet();
    }

    @Test
    void grpcServiceUsesHttp2OnBothSides() throws Exception {
        writeCertificate();
        startInstance("orders", "proto h2", "%[req.ver]");
        String url = "https://127.0.0.1:"
                + serve(Recipe.of("haproxy-recipes.md", Recipe.GRPC).getFirst());
        await().untilAsserted(
                        () -> assertThat(curl("-i", url)).startsWith("HTTP/2").endsWith("2.0 200"));
        assertQuiet();
    }

    @Test
    void queriesAnAgentThatRequiresAClientCertificate() throws Exception {
        Path pem = writeCertificate();
        Path ca = directory.resolve("ca.pem");
        int https = RealHaproxy.freePort();
        Files.writeString(directory.resolve("agent.cfg"), """
                global
                    maxconn 100
                listen agent
                    timeout connect 1m
                    timeout client 1m
                    timeout server 1m
                    bind 127.0.0.1:%d ssl crt %s ca-file %s verify required
                    server stub 127.0.0.1:%d
                """.formatted(
                        https, pem, ca, registry.uri().getPort()));
        spawn(RealHaproxy.binary() + " -f agent.cfg");
        Recipe recipe = Recipe.of("tls.md", Recipe.AGENT_HTTPS).getFirst();
        String yaml = recipe.yaml()
                .replace("/etc/consul.d/consul-agent-ca.pem", ca.toString())
                .replaceAll("/etc/haproxy/dc1-cli\\S+", pem.toString());
        try (var web = new BackendServer("web")) {
            registry.put("web", "w", "127.0.0.1", web.port());
            ControllerConfig config =
                    new Recipe(recipe.title(), yaml, "").install(directory, URI.create("https://localhost:" + https));
            start(config);
            int port = port(config.services().getFirst().listener().bind());
            await().until(() -> curl("http://127.0.0.1:" + port).equals("web 200"));
        }
    }

    @Test
    void redisConnectionsFollowThePrimary() throws Exception {
        var primary = new AtomicReference<>("a");
        try (var first = startRedis("a", primary);
                var second = startRedis("b", primary)) {
            registry.put("redis", "a", "127.0.0.1", first.getLocalPort());
            registry.put("redis", "b", "127.0.0.1", second.getLocalPort());
            int port = serve(Recipe.of("haproxy-databases.md", Recipe.REDIS).getFirst());
            for (String name : List.of("a", "b")) {
                primary.set(name);
                // With both instances in use, two consecutive connections would reach different ones.
                await().ignoreExceptions()
                        .untilAsserted(() -> assertThat(List.of(redisInfo(port), redisInfo(port)))
                                .containsOnly(name + " role:master"));
            }
        }
    }

    /** Starts a stand-in for Redis, which reports its name and role and disconnects when it receives QUIT. */
    private static ServerSocket startRedis(String name, AtomicReference<String> primary) throws IOException {
        var server = new ServerSocket(0, 0, InetAddress.getLoopbackAddress());
        Thread.ofVirtual().start(() -> {
            while (!server.isClosed()) {
                try (Socket client = server.accept()) {
                    var in = new InputStreamReader(client.getInputStream(), StandardCharsets.US_ASCII);
                    if (new BufferedReader(in).lines().anyMatch("QUIT"::equals)) {
                        String reply = name + (name.equals(primary.get()) ? " role:master" : " role:slave");
                        client.getOutputStream().write(reply.getBytes(StandardCharsets.US_ASCII));
                    }
                } catch (IOException | UncheckedIOException _) {
                    // HAProxy has reset the connection, or the test has closed the server.
                }
            }
        });
        return server;
    }

    private static String redisInfo(int port) throws IOException {
        try (var socket = new Socket(InetAddress.getLoopbackAddress(), port)) {
            socket.setSoTimeout(WAIT_MILLIS);
            socket.getOutputStream().write("INFO replication\r\nQUIT\r\n".getBytes(StandardCharsets.US_ASCII));
            return new String(socket.getInputStream().readAllBytes(), StandardCharsets.US_ASCII);
        }
    }

    /** Follows a recipe and returns the port of its first service. */
    private int serve(Recipe recipe) throws IOException {
        return port(follow(recipe).services().getFirst().listener().bind());
    }

    /** Registers a second HAProxy as an instance, which responds with a log-format expression. */
    private void startInstance(String service, String bindOptions, String response) throws IOException {
        int port = RealHaproxy.freePort();
        Files.writeString(directory.resolve("instance.cfg"), """
                global
                    maxconn 100
                frontend instance
                    mode http
                    timeout client 1m
                    bind 127.0.0.1:%d %s
                    http-request return content-type text/plain lf-string %s
                """.formatted(port, bindOptions, response));
        spawn(RealHaproxy.binary() + " -f instance.cfg");
        registry.put(service, "i", "127.0.0.1", port);
    }

    /** Returns the response body, a space and the status code. Accepts any certificate. */
    private static String curl(String... arguments) throws IOException {
        var builder = new ProcessBuilder("curl", "-skm30", "--noproxy", "*", "-w", " %{http_code}");
        builder.command().addAll(List.of(arguments));
        try (var output = builder.start().getInputStream()) {
            return new String(output.readAllBytes(), StandardCharsets.US_ASCII);
        }
    }

    private Path writeCertificate() throws Exception {
        Path pem = Files.createDirectory(directory.resolve("certs")).resolve("shop.pem");
        TestCertificate.write(pem, directory.resolve("ca.pem"));
        return pem;
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void selectsServiceByServerName(boolean terminates) throws Exception {
        Path pem = writeCertificate();
        ServerSocketFactory tls = TestCertificate.context(pem).getServerSocketFactory();
        try (var git = new BackendServer("git", tls, Duration.ZERO);
                var www =
                        new BackendServer("www", terminates ? ServerSocketFactory.getDefault() : tls, Duration.ZERO)) {
            registry.put("git", "g", "127.0.0.1", git.port());
            registry.put("www", "w", "127.0.0.1", www.port());
            ControllerConfig config =
                    follow(Recipe.of("haproxy-tls.md", Recipe.PASSTHROUGH).get(terminates ? 1 : 0));
            int port = terminates
                    ? port(List.of(
                            config.haproxy().generated().template().text().replaceFirst("(?s).*bind (\\S+).*", "$1")))
                    : port(config.services().getFirst().listener().bind());
            assertThat(get(port, "git.example.org").response()).endsWith("git");
            assertThat(get(port, "www.example.org").response()).endsWith("www");
            assertThat(www.lastRequest().contains("x-forwarded-proto: https")).isEqualTo(terminates);
            assertQuiet();
        }
    }

    @Test
    @RequiresPrograms({"certbot", "pebble"})
    void obtainsAndRenewsCertificateUnderTraffic() throws Exception {
        String guide = "haproxy-tls.md";
        Path certificates = Files.createDirectories(directory.resolve("etc/certs"));
        try (var shop = new BackendServer("shop");
                var threads = Executors.newVirtualThreadPerTaskExecutor()) {
            registry.put("web", "s", "127.0.0.1", shop.port());
            Recipe recipe = Recipe.of(guide, Recipe.LETS_ENCRYPT).getFirst();
            recipe = new Recipe(
                    recipe.title(),
                    recipe.yaml().replace("/etc/haproxy/certs", certificates.toString()),
                    recipe.template());
            ControllerConfig config = follow(recipe);
            String challengePort =
                    config.haproxy().generated().template().text().replaceFirst("(?s).*:(\\d+).*", "$1");
            int http = port(config.frontends().getFirst().bind());
            int https = port(config.frontends().getLast().bind());
            assertThat(httpGet(http, SITE, "/a")).contains("location: https://" + SITE + "/a");

            Path hook = directory.resolve("hook");
            Files.writeString(
                    hook,
                    Recipe.command(guide, "#!/bin/sh")
                            .replace("/etc/haproxy", directory + "/etc")
                            .replace("systemctl reload registry-haproxy", "true"));
            assertThat(hook.toFile().setExecutable(true)).isTrue();
            String options =
                    " -n --agree-tos --register-unsafely-without-email --no-verify-ssl --server %s --config-dir %2$s --work-dir %2$s --logs-dir %2$s"
                            .formatted(startPebble(http), directory.resolve("certbot"));
            run(Recipe.command(guide, "certbot certonly")
                            .strip()
                            .replace("8402", challengePort)
                            .replace("/usr/local/bin/install-certificate", hook.toString())
                    + options);
            controller.updateConfig(config.with(config.services(), List.of()));
            BigInteger first = await().ignoreExceptions()
                    .until(() -> get(https, SITE), reply -> reply.response().endsWith("shop"))
                    .serial();
            assertThat(shop.lastRequest()).contains("x-forwarded-proto: https");

            var stopped = new AtomicBoolean();
            Future<?> traffic = threads.submit(() -> {
                await().forever()
                        .pollInSameThread()
                        .pollInterval(Duration.ofMillis(20))
                        .until(() -> {
                            assertThat(get(https, SITE).response()).endsWith("shop");
                            return stopped.get();
                        });
            });
            try {
                run("certbot renew --force-renewal --no-random-sleep-on-renew" + options);
                controller.updateConfig(config.with(config.services(), List.of()));
                await().until(() -> !get(https, SITE).serial().equals(first));
            } finally {
                stopped.set(true);
            }
            traffic.get();
            Monitoring monitoring = assertQuiet();

            // If renewals keep failing, the certificate is about to expire.
            Path expiring = Files.createDirectory(directory.resolve("expiring")).resolve("old.pem");
            TestCertificate.write(expiring, expiring.resolveSibling("ca.pem"), 1);
            Files.move(expiring, certificates.resolve("old.pem"));
            await().pollInterval(Duration.ofSeconds(2)).until(() -> {
                controller.updateConfig(config.with(config.services(), List.of()));
                return !controller.report().path("expiringCertificates").isEmpty();
            });
            Monitoring.Result result = monitoring.observe();
            assertThat(result.summary().problems())
                    .map(HealthSummary.Problem::kind)
                    .containsExactly(HealthSummary.Kind.HAPROXY_CERTIFICATE);
            assertThat(result.notifications()).singleElement().asString().contains("certificate");
        }
    }

    /** Shows that the scanner of {@link Monitoring} can raise an alarm. */
    @Test
    void certbotAsAServiceWouldBeReported() throws Exception {
        registry.put("certbot", "certbot", "127.0.0.1", RealHaproxy.freePort());
        String yaml = """
                frontends:
                  http: {bind: ":80"}
                services:
                  certbot:
                    route: {frontend: http, paths: [/.well-known/acme-challenge]}
                    check: {type: none}
                    backend: [retries 0]
                """;
        follow(new Recipe("certbot as a service", yaml, ""));
        assertThatThrownBy(this::assertQuiet)
                .isInstanceOf(AssertionError.class)
                .hasMessageContaining("REQUESTS_FAILING");
    }

    @Test
    void patroniReplicasAreNoProblemButMissingPrimaryIsAnOutage() throws Exception {
        try (var primary = new BackendServer("primary");
                var replica = new BackendServer("replica")) {
            replica.failChecks();
            registry.putWith("postgres", "a", primary.port(), "\"Tags\":[\"master\",\"primary\"]");
            registry.putWith("postgres", "b", replica.port(), "\"Tags\":[\"replica\"]");
            String section = "Set up PostgreSQL failover with Patroni";
            serve(Recipe.of("haproxy-databases.md", section).getFirst());
            Monitoring monitoring = assertQuiet();

            // The primary is demoted. HAProxy's check notices that before the tag changes.
            primary.failChecks();
            await().until(() -> controller.report().at("/services/0/up").asInt() == 0);
            Monitoring.Result result = monitoring.observe();
            assertThat(result.summary().state()).isEqualTo(HealthSummary.State.DOWN);
            assertThat(result.notifications()).singleElement().asString().contains("is down");

            registry.putWith("postgres", "a", primary.port(), "\"Tags\":[\"replica\"]");
            result = monitoring.observe();
            assertThat(result.summary().state()).isEqualTo(HealthSummary.State.DOWN);
            assertThat(result.notifications()).isEmpty();
        }
    }

    /** Starts the test CA and a name server that maps every name to this host. Returns its URL. */
    private String startPebble(int httpPort) throws Exception {
        int dns = RealHaproxy.freePort();
        int acme = RealHaproxy.freePort();
        // The test reserves each port with a UDP socket on 127.0.0.1, so use another address.
        String nameServer = "127.0.0.2:" + dns;
        TestCertificate.write(directory.resolve("pebble.pem"), directory.resolve("ca.pem"));
        Files.writeString(directory.resolve("pebble.json"), """
                {"pebble": {"listenAddress": "127.0.0.1:%d", "httpPort": %d, "certificate": "pebble.pem", "privateKey": "pebble.pem"}}
                """.formatted(acme, httpPort));
        int management = RealHaproxy.freePort();
        spawn("pebble-challtestsrv -defaultIPv6= -http01= -https01= -tlsalpn01= -dns01 %s -management 127.0.0.1:%d"
                .formatted(nameServer, management));
        spawn(
                "env PEBBLE_VA_NOSLEEP=1 PEBBLE_WFE_NONCEREJECT=0 PEBBLE_AUTHZREUSE=0 pebble -config pebble.json -dnsserver "
                        + nameServer);
        await().until(() -> RealHaproxy.isListening(acme) && RealHaproxy.isListening(management));
        return "https://127.0.0.1:" + acme + "/dir";
    }

    private Process spawn(String command) throws IOException {
        var builder = new ProcessBuilder(command.split(" "))
                .directory(directory.toFile())
                .redirectErrorStream(true)
                .redirectOutput(
                        Redirect.appendTo(directory.resolve("programs.log").toFile()));
        builder.environment().put("no_proxy", "*");
        programs.add(builder.start());
        return programs.getLast();
    }

    private void run(String command) throws Exception {
        int exitCode = spawn(command).waitFor();
        assertThat(exitCode)
                .as(Files.readString(directory.resolve("programs.log")))
                .isZero();
    }

    private record Reply(String response, BigInteger serial) {}

    /** Sends an HTTPS request on a new connection, and accepts any certificate. */
    private static Reply get(int port, String name) throws Exception {
        SSLContext context = SSLContext.getInstance("TLS");
        context.init(null, new TrustManager[] {new TrustAll()}, null);
        try (var socket = (SSLSocket) context.getSocketFactory().createSocket(InetAddress.getLoopbackAddress(), port)) {
            socket.setSoTimeout(WAIT_MILLIS);
            SSLParameters parameters = socket.getSSLParameters();
            parameters.setServerNames(List.of(new SNIHostName(name)));
            socket.setSSLParameters(parameters);
            socket.getOutputStream()
                    .write(("GET / HTTP/1.1\r\nHost: " + name + "\r\n\r\n").getBytes(StandardCharsets.US_ASCII));
            var certificate = (X509Certificate) socket.getSession().getPeerCertificates()[0];
            return new Reply(readResponse(socket), certificate.getSerialNumber());
        }
    }

    private static final class TrustAll implements X509TrustManager {
        @Override
        public void checkClientTrusted(X509Certificate[] chain, String type) {}

        @Override
        public void checkServerTrusted(X509Certificate[] chain, String type) {}

        @Override
        public X509Certificate[] getAcceptedIssuers() {
            return new X509Certificate[0];
        }
    }
}
