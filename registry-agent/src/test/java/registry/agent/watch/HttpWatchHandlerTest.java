package registry.agent.watch;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;

import com.sun.net.httpserver.Headers;
import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import com.sun.net.httpserver.HttpsConfigurator;
import com.sun.net.httpserver.HttpsServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.agent.check.SelfSignedTls;
import registry.api.json.Json;
import tools.jackson.databind.node.ObjectNode;
import tools.jackson.databind.node.StringNode;

/** Tests redirects with an HTTP and an HTTPS endpoint, whose ports are written as PLAIN and TLS. */
class HttpWatchHandlerTest {
    private final ObjectNode config = Json.mapper().createObjectNode();
    private final List<String> deliveries = new CopyOnWriteArrayList<>();
    private HttpServer plain;
    private HttpsServer tls;
    private volatile Duration redirectDelay = Duration.ZERO;

    @BeforeEach
    void start(@TempDir Path directory) throws Exception {
        var address = new InetSocketAddress(InetAddress.getLoopbackAddress(), 0);
        plain = HttpServer.create(address, 0, "/", this::accept);
        tls = HttpsServer.create(address, 0, "/", this::accept);
        tls.setHttpsConfigurator(new HttpsConfigurator(SelfSignedTls.context(directory)));
        plain.start();
        tls.start();
        config.put("method", "PUT").put("tls_skip_verify", true).put("timeout", "3m");
        config.withArray("/header/Authorization").add("SECRET");
        config.withArray("/header/Host").add("custom");
    }

    @AfterEach
    void stop() {
        plain.stop(0);
        tls.stop(0);
    }

    @ParameterizedTest
    @CsvSource({
        "http://127.0.0.1:PLAIN, 307, /new, custom",
        "http://127.0.0.1:PLAIN, 308, new, custom",
        "http://localhost:PLAIN, 308, http://LOCALHOST:PLAIN/new, LOCALHOST:PLAIN",
        "http://127.0.0.1:PLAIN, 308, https://127.0.0.1:TLS/new, 127.0.0.1:TLS",
        "https://127.0.0.1:TLS, 307, /new, custom"
    })
    void repeatsRequestAfterRedirectToSameHost(String origin, int status, String location, String host)
            throws Exception {
        redirect("/old", status, location);

        assertThat(deliver(origin + "/old")).isTrue();

        assertThat(deliveries).containsExactly("PUT /new %s SECRET 7 \"SECRET\"".formatted(withPorts(host)));
    }

    @ParameterizedTest
    @CsvSource({
        "301, /new, http://127.0.0.1 responded with HTTP status 301",
        "302, /new, http://127.0.0.1 responded with HTTP status 302",
        "303, /new, http://127.0.0.1 responded with HTTP status 303",
        "307, '', http://127.0.0.1 responded with HTTP status 307",
        "307, http://u:SECRET@localhost:PLAIN/new?SECRET, from http://127.0.0.1 to http://localhost;",
        "308, //localhost:PLAIN/new, to http://localhost;",
        "308, http://127.0.0.1@localhost:PLAIN/new, to http://localhost;",
        "308, https://localhost:TLS/new, to https://localhost;",
        "308, ftp://127.0.0.1/SECRET, to ftp://127.0.0.1;",
        "308, /SECRET%, http://127.0.0.1 redirected to an invalid URL",
        "308, /SECRET, http://127.0.0.1 redirected more than 10 times"
    })
    void failsAfterOtherRedirect(int status, String location, String error) {
        redirect("/SECRET", status, location);

        assertFails("http://u:SECRET@127.0.0.1:PLAIN/SECRET", error);
    }

    @Test
    void rejectsRedirectFromHttpsEvenIfFirstUrlIsHttp() {
        redirect("/first", 308, "https://127.0.0.1:TLS/second");
        redirect("/second", 308, "http://127.0.0.1:PLAIN/SECRET");

        assertFails("http://127.0.0.1:PLAIN/first", "from https://127.0.0.1 to http://127.0.0.1;");
    }

    /** With a timeout for each request, the handler would reach the redirect limit instead. */
    @Test
    void redirectsShareOneTimeout() {
        config.put("timeout", "500ms");
        redirectDelay = Duration.ofMillis(100);
        redirect("/loop", 307, "/loop");

        assertThatIOException()
                .isThrownBy(() -> deliver("http://127.0.0.1:PLAIN/loop"))
                .withMessageMatching("(?i).*timeout.*");
    }

    @Test
    void emptyMethodAndTimeoutSelectDefaults() throws Exception {
        config.put("method", "").put("timeout", "");

        deliver("http://127.0.0.1:PLAIN/");

        assertThat(deliveries).singleElement().asString().startsWith("POST ");
    }

    @Test
    void errorOmitsMalformedHeader() {
        config.withArray("/header/X-Key: SECRET").add("");

        assertFails("http://127.0.0.1:PLAIN/", "not valid HTTP");
    }

    @Test
    void errorOmitsEchoedRequest() throws IOException {
        try (var echo = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            Thread.startVirtualThread(new FutureTask<>(() -> {
                try (Socket socket = echo.accept()) {
                    return socket.getInputStream().transferTo(socket.getOutputStream());
                }
            }));

            assertFails("http://127.0.0.1:%d/SECRET".formatted(echo.getLocalPort()), "not valid HTTP");
        }
    }

    private void assertFails(String url, String error) {
        assertThatIOException()
                .isThrownBy(() -> deliver(url))
                .withMessageNotContaining("SECRET")
                .withMessageContaining(error)
                .withNoCause();
        assertThat(deliveries).isEmpty();
    }

    private boolean deliver(String url) throws IOException, InterruptedException {
        return new HttpWatchHandler(config.put("path", withPorts(url))).handle(7, new StringNode("SECRET"));
    }

    private void redirect(String path, int status, String location) {
        for (HttpServer server : List.of(plain, tls)) {
            server.createContext(path, exchange -> {
                try (exchange) {
                    Thread.sleep(redirectDelay);
                    exchange.getResponseHeaders().add("Location", withPorts(location));
                    exchange.sendResponseHeaders(status, -1);
                } catch (InterruptedException e) {
                    Thread.currentThread().interrupt();
                }
            });
        }
    }

    private void accept(HttpExchange exchange) throws IOException {
        try (exchange) {
            Headers headers = exchange.getRequestHeaders();
            deliveries.add(String.join(
                    " ",
                    exchange.getRequestMethod(),
                    exchange.getRequestURI().toString(),
                    headers.getFirst("Host"),
                    headers.getFirst("Authorization"),
                    headers.getFirst("X-Consul-Index"),
                    new String(exchange.getRequestBody().readAllBytes(), UTF_8)));
            exchange.sendResponseHeaders(204, -1);
        }
    }

    private String withPorts(String text) {
        return text.replace("PLAIN", String.valueOf(plain.getAddress().getPort()))
                .replace("TLS", String.valueOf(tls.getAddress().getPort()));
    }
}
