package registry.agent.check;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;
import static org.awaitility.Awaitility.await;
import static registry.api.CheckStatus.CRITICAL;
import static registry.api.CheckStatus.PASSING;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import com.sun.net.httpserver.HttpsConfigurator;
import com.sun.net.httpserver.HttpsServer;
import java.io.IOException;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collections;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import java.util.stream.Collectors;
import java.util.zip.GZIPOutputStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.agent.outbound.OutboundRequest;
import registry.agent.outbound.OutboundTls;
import registry.agent.outbound.TcpDialer;
import registry.common.net.GoUrl;
import registry.common.net.ProxyEnvironment;
import registry.common.tls.ClientTls;

class HttpCheckTest {
    private static final InetAddress LOOPBACK = InetAddress.getLoopbackAddress();
    private static final OutboundTls.Options VERIFY = new OutboundTls.Options(ClientTls.DEFAULT, "");
    private static final OutboundTls.Options SKIP_VERIFY = new OutboundTls.Options(ClientTls.INSECURE, "");
    private static final Check.Context CONTEXT = Checks.context(VERIFY, Duration.ofSeconds(5), 4096);

    private HttpServer server;
    private String base;

    @BeforeEach
    void start() throws IOException {
        server = HttpServer.create(new InetSocketAddress(LOOPBACK, 0), 0);
        base = "http://127.0.0.1:" + server.getAddress().getPort();
        server.createContext(
                "/status/",
                exchange -> respond(
                        exchange,
                        Integer.parseInt(exchange.getRequestURI().getPath().substring(8)),
                        "hello"));
        server.createContext("/echo", exchange -> {
            String body = new String(exchange.getRequestBody().readAllBytes(), StandardCharsets.UTF_8);
            respond(
                    exchange,
                    200,
                    exchange.getRequestMethod()
                            + " "
                            + exchange.getRequestURI()
                            + " "
                            + exchange.getRequestHeaders().getFirst("Host")
                            + " "
                            + exchange.getRequestHeaders().get("X")
                            + " "
                            + exchange.getRequestHeaders().getFirst("Connection")
                            + " "
                            + exchange.getRequestHeaders().getFirst("User-agent")
                            + " "
                            + body);
        });
        server.createContext("/to/", exchange -> {
            int left = Integer.parseInt(exchange.getRequestURI().getPath().substring(4));
            exchange.getResponseHeaders().add("Location", left == 0 ? "/echo" : "/to/" + (left - 1));
            respond(exchange, exchange.getRequestURI().getQuery() == null ? 302 : 307, "");
        });
        server.createContext("/long", exchange -> respond(exchange, 200, "a".repeat(5000) + "z"));
        server.start();
    }

    @AfterEach
    void stop() {
        server.stop(0);
    }

    private static void respond(HttpExchange exchange, int code, String body) throws IOException {
        byte[] bytes = body.getBytes(StandardCharsets.UTF_8);
        boolean none = code == 204 || bytes.length == 0;
        exchange.sendResponseHeaders(code, none ? -1 : bytes.length);
        if (!none) {
            exchange.getResponseBody().write(bytes);
        }
        exchange.close();
    }

    @ParameterizedTest
    @CsvSource({"200,passing", "204,passing", "301,critical", "404,critical", "429,warning", "500,critical"})
    void statusCodeDeterminesResult(int code, String status) throws Exception {
        assertThat(get(base + "/status/" + code).status()).hasToString(status);
    }

    /** Opens no socket, so that a broken guard cannot make the test reach the host's metadata service. */
    @ParameterizedTest
    @ValueSource(strings = {"169.254.169.254", "::ffff:169.254.169.254", "fd00:ec2::254", "100.100.100.200"})
    void restrictedCheckGetsNoAddressOfCloudMetadata(String host) throws Exception {
        Duration timeout = Duration.ofSeconds(10);

        assertThat(TcpDialer.resolve("tcp", host, timeout)).hasSize(1);
        assertThatIOException()
                .isThrownBy(() -> TcpDialer.runRestricted(() -> TcpDialer.resolve("tcp", host, timeout)))
                .withMessageContaining("is a link-local address");
    }

    @ParameterizedTest
    @ValueSource(strings = {"169.254.169.254", "2852039166"})
    void unrestrictedCheckMaySendAnyHostToProxy(String host) throws Exception {
        var proxies = ProxyEnvironment.of(Map.of("http_proxy", base));
        String url = "http://" + host + "/echo";

        assertThat(send(url, proxies).body()).startsWith("GET " + url);
    }

    /** A proxy can read each of these hosts as a blocked address, although the agent's resolver does not. */
    @ParameterizedTest
    @ValueSource(
            strings = {
                "2852039166",
                "0xA9FEA9FE",
                "169.254.43518",
                "169.254.169.0xfe",
                "169.254.169.254.",
                "168.63.129.020",
                "169.254.169.%32%35%34",
                "a\uFF20169.254.169.254",
                "169.254.169.254\uFF0Fa",
                "[fe80::1%25unknown]"
            })
    void restrictedCheckCannotSendDisguisedAddressToProxy(String host) {
        var proxies = ProxyEnvironment.of(Map.of("http_proxy", base));

        assertThatIOException()
                .isThrownBy(() -> TcpDialer.runRestricted(() -> send("http://" + host + "/echo", proxies)))
                .withMessageContaining("enable_link_local_checks");
    }

    @ParameterizedTest
    @ValueSource(strings = {"192.0.2.10", "[2001:db8::1]", "1.my_app.invalid.", "3f4a5b6c7d8e"})
    void restrictedCheckReachesOtherHostsThroughProxy(String host) throws Exception {
        var proxies = ProxyEnvironment.of(Map.of("http_proxy", base));
        String url = "http://" + host + "/echo";

        assertThat(TcpDialer.runRestricted(() -> send(url, proxies)).body()).startsWith("GET " + url);
    }

    @Test
    void outputContainsStatusAndBody() throws Exception {
        String url = base + "/status/200";

        assertThat(get(url).output()).isEqualTo("HTTP GET " + url + ": 200 OK Output: hello");
    }

    @Test
    void methodHeadersHostAndBodyAreSentAsDefined() throws Exception {
        var check = check(
                base + "/echo?a=b",
                "POST",
                Map.of("X", List.of("y", "z"), "host", List.of("web.example"), "Connection", List.of("keep-alive")),
                "q");

        assertThat(check.run(CONTEXT).output())
                .endsWith("Output: POST /echo?a=b web.example [y, z] close Consul Health Check q");
    }

    @Test
    void followsAtMostTenRedirects() throws Exception {
        assertThat(get(base + "/to/9").status()).isEqualTo(PASSING);

        CheckResult tooMany = get(base + "/to/10");
        assertThat(tooMany.status()).isEqualTo(CRITICAL);
        assertThat(tooMany.output()).endsWith("stopped after 10 redirects");
    }

    @Test
    void customHostHeaderSurvivesOnlyRelativeRedirects() throws Exception {
        redirect("/absolute", base + "/to/0");
        Map<String, List<String>> host = Map.of("Host", List.of("shop.example"));

        assertThat(check(base + "/to/2", "", host, "").run(CONTEXT).output()).contains("GET /echo shop.example");
        assertThat(check(base + "/absolute", "", host, "").run(CONTEXT).output())
                .contains("GET /echo 127.0.0.1:");
    }

    @Test
    void credentialsDoNotReachAnotherHostAfterSeveralRedirects() throws Exception {
        redirect("/away", base.replace("127.0.0.1", "localhost") + "/again");
        redirect("/again", "/credentials");
        server.createContext(
                "/credentials",
                exchange ->
                        respond(exchange, 200, "" + exchange.getRequestHeaders().get("Authorization")));
        Map<String, List<String>> header = Map.of("Authorization", List.of("secret"));

        assertThat(check(base + "/again", "", header, "").run(CONTEXT).output()).endsWith("[secret]");
        assertThat(check(base + "/away", "", header, "").run(CONTEXT).output()).endsWith("null");
    }

    private void redirect(String path, String location) {
        server.createContext(path, exchange -> {
            exchange.getResponseHeaders().add("Location", location);
            respond(exchange, 302, "");
        });
    }

    @ParameterizedTest
    @CsvSource({
        "UTF-8,      /echo/naïve,   /echo/na%C3%AFve",
        "UTF-8,      /echo/Å#Å,     /echo/%C3%85",
        "ISO-8859-1, /echo/naïve,   /echo/na%EFve",
        "ISO-8859-1, /echo?q=naïve, /echo?q=na%EFve"
    })
    void preservesTheBytesOfALocation(Charset charset, String location, String target) throws Exception {
        // The server sends each character of a header as one byte.
        redirect("/start", new String(location.getBytes(charset), StandardCharsets.ISO_8859_1));

        assertThat(get(base + "/start").output()).contains("Output: GET " + target + " ");
    }

    @Test
    void followsALongLocationButNeverATruncatedOne() throws Exception {
        String longest = "/echo?" + "a".repeat((16 << 10) - 7) + "z";
        redirect("/fits", longest);
        redirect("/exceeds", longest + "z");
        server.createContext("/created", exchange -> {
            exchange.getResponseHeaders().add("Location", longest.repeat(2));
            respond(exchange, 201, "");
        });

        assertThat(get(base + "/fits").output()).contains("200 OK", "aaaz 127.0.0.1");
        assertThat(get(base + "/exceeds").output()).endsWith("the Location header exceeds 16384 bytes");
        assertThat(get(base + "/created").status()).isEqualTo(PASSING);
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 1})
    void emptyHeaderSelectsTheDefault(int valueCount) throws Exception {
        List<String> names = List.of("Host", "Authorization", "User-Agent", "Accept");
        server.createContext(
                "/headers",
                exchange -> respond(
                        exchange,
                        200,
                        names.stream()
                                .map(exchange.getRequestHeaders()::get)
                                .toList()
                                .toString()));
        String url = base.replace("//", "//u:p@") + "/headers";
        var empty = names.stream().collect(Collectors.toMap(name -> name, _ -> Collections.nCopies(valueCount, "")));

        assertThat(check(url, "", empty, "").run(CONTEXT)).isEqualTo(get(url));
    }

    @Test
    void sendsInternationalHostNameAsPunycode() throws Exception {
        var proxies = ProxyEnvironment.of(Map.of("http_proxy", base));

        assertThat(send("http://bücher.example:81/echo", proxies).body())
                .startsWith("GET http://xn--bcher-kva.example:81/echo xn--bcher-kva.example:81 ");
    }

    @Test
    void decompressesGzipResponses() throws Exception {
        server.createContext("/gzip", exchange -> {
            exchange.getResponseHeaders().add("Content-Encoding", "gzip");
            exchange.sendResponseHeaders(200, 0);
            try (var out = new GZIPOutputStream(exchange.getResponseBody())) {
                out.write("fine".getBytes(StandardCharsets.UTF_8));
            }
        });

        assertThat(get(base + "/gzip").output()).endsWith("200 OK Output: fine");
    }

    /**
     * The {@code conversation} argument is the SOCKS5 handshake as a list of hex strings. The strings form pairs: the
     * bytes that the proxy expects from the client, followed by the proxy's reply.
     */
    @ParameterizedTest
    @CsvSource({
        "'', a.b, 050100 0500 0501000303612e620051 05000001000000000000",
        "'', 10.0.0.1, 050100 0500 050100010a0000010051 0500000301780000",
        "u:%70@, a.b, 05020002 0502 0101750170 0100 0501000303612e620051 05000001000000000000"
    })
    void connectsThroughASocks5Proxy(String userInfo, String host, String conversation) throws Exception {
        try (var proxy = new ServerSocket(0, 1, LOOPBACK)) {
            var served = new FutureTask<>(() -> {
                try (Socket client = proxy.accept();
                        Socket target = new Socket(LOOPBACK, server.getAddress().getPort())) {
                    String[] steps = conversation.split(" ");
                    for (int i = 0; i < steps.length; i += 2) {
                        assertThat(client.getInputStream().readNBytes(steps[i].length() / 2))
                                .isEqualTo(HexFormat.of().parseHex(steps[i]));
                        client.getOutputStream().write(HexFormat.of().parseHex(steps[i + 1]));
                    }
                    Thread.startVirtualThread(() -> copy(target, client));
                    copy(client, target);
                    return true;
                }
            });
            Thread.startVirtualThread(served);
            String url = "socks5://" + userInfo + "127.0.0.1:" + proxy.getLocalPort();

            assertThat(send("http://" + host + ":81/echo", ProxyEnvironment.of(Map.of("HTTP_PROXY", url)))
                            .body())
                    .startsWith("GET /echo " + host + ":81");
            assertThat(served.get()).isTrue();
        }
    }

    @Test
    void redirectIsCriticalWhenRedirectsAreDisabled() throws Exception {
        String url = base + "/to/0";

        assertThat(new HttpCheck(url, "", Map.of(), "", true).run(Checks.context(VERIFY, Duration.ofSeconds(5), 4096)))
                .isEqualTo(CheckResult.critical("HTTP GET " + url + ": 302 Temporary Redirect Output: "));
    }

    /**
     * URLs that Go accepts must work even if they are not strictly valid. For example, Fabio registers a check URL with
     * brackets around an IPv4 address.
     */
    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "http://[127.0.0.1]:PORT/echo | GET /echo [127.0.0.1]:PORT",
                "http://:PORT/echo | GET /echo :PORT",
                "HTTP://localhost:PORT/echo?x={a}|GET /echo?x={a} localhost:PORT",
                "http://127.0.0.1:PORT/echo/{a}^<b> c | GET /echo/%7Ba%7D%5E%3Cb%3E%20c 127.0.0.1:PORT",
            })
    void parsesUrlsLikeGo(String url, String sent) throws Exception {
        String port;
        var request = new java.util.concurrent.CompletableFuture<String>();
        try (var raw = new ServerSocket(0, 10, LOOPBACK)) {
            Thread.ofVirtual().start(() -> {
                try (Socket socket = raw.accept()) {
                    byte[] requestBytes = new byte[4096];
                    int length = socket.getInputStream().read(requestBytes);
                    request.complete(new String(requestBytes, 0, length, StandardCharsets.UTF_8));
                    socket.getOutputStream().write("HTTP/1.1 204 OK\r\n\r\n".getBytes(StandardCharsets.US_ASCII));
                } catch (IOException e) {
                    request.completeExceptionally(e);
                }
            });
            port = String.valueOf(raw.getLocalPort());

            assertThat(get(url.replace("PORT", port)).status()).isEqualTo(PASSING);
        }
        String[] line = sent.replace("PORT", port).split(" ");
        assertThat(request.get().split("\r\n")).startsWith(line[0] + " " + line[1] + " HTTP/1.1", "Host: " + line[2]);
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '`',
            value = {
                "http://127.0.0.1/%zz | parse \"http://127.0.0.1/%zz\": invalid URL escape \"%zz\"",
                "127.0.0.1:80/ | parse \"127.0.0.1:80/\": missing scheme, such as http://",
                "localhost:80/ | Get \"localhost:80/\": unsupported protocol scheme \"localhost\"",
                "http://127.1/ | Get \"http://127.1/\": dial tcp: lookup 127.1: no such host",
                "http:///x | Get \"http:///x\": http: no Host in request URL"
            })
    void reportsInvalidUrlsWithGoMessages(String url, String output) throws Exception {
        assertThat(get(url)).isEqualTo(CheckResult.critical(output));
    }

    @Test
    void postBecomesGetAfter302ButNotAfter307() throws Exception {
        assertThat(check(base + "/to/0", "POST", Map.of(), "q").run(CONTEXT).output())
                .contains("Output: GET /echo")
                .doesNotEndWith("q");
        assertThat(check(base + "/to/0?same", "POST", Map.of(), "q")
                        .run(CONTEXT)
                        .output())
                .contains("Output: POST /echo")
                .endsWith("q");
    }

    @Test
    void redirectToUnsupportedSchemeIsCritical() throws Exception {
        server.createContext("/file", exchange -> {
            exchange.getResponseHeaders().add("Location", "file:///etc/passwd");
            respond(exchange, 302, "");
        });

        assertThat(get(base + "/file"))
                .isEqualTo(CheckResult.critical("Get \"" + base + "/file\": unsupported protocol scheme \"file\""));
    }

    @Test
    void keepsTailOfLongBody() throws Exception {
        var check = new HttpCheck(base + "/long", "", Map.of(), "", false);

        assertThat(check.run(Checks.context(VERIFY, Duration.ofSeconds(5), 10)).output())
                .endsWith("200 OK Output: aaaaaaaaaz");
    }

    @Test
    void refusedConnectionIsCritical() throws Exception {
        int port = freePort();
        String url = "http://127.0.0.1:" + port + "/";

        assertThat(get(url))
                .isEqualTo(CheckResult.critical(
                        "Get \"" + url + "\": dial tcp 127.0.0.1:" + port + ": connect: connection refused"));
    }

    @Test
    void timesOutWhenServerDoesNotRespond() throws Exception {
        try (var silent = new ServerSocket(0, 10, LOOPBACK)) {
            String url = "http://127.0.0.1:" + silent.getLocalPort() + "/";

            CheckResult result = new HttpCheck(url, "", Map.of(), "", false)
                    .run(Checks.context(VERIFY, Duration.ofMillis(300), 4096));

            assertThat(result)
                    .isEqualTo(CheckResult.critical("Get \""
                            + url
                            + "\": context deadline exceeded (Client.Timeout exceeded while awaiting headers)"));
        }
    }

    /**
     * The check must return a result even if the response body never ends, as with a camera stream or an event stream.
     */
    @Test
    void usesStatusWhenBodyNeverEnds() {
        // Retry, because on a slow host the check can time out before the response starts.
        await().untilAsserted(HttpCheckTest::checkEndlessBody);
    }

    private static void checkEndlessBody() throws Exception {
        try (var drip = new ServerSocket(0, 10, LOOPBACK)) {
            Thread.ofVirtual().start(() -> drip(drip));
            long startNanos = System.nanoTime();

            CheckResult result = new HttpCheck("http://127.0.0.1:" + drip.getLocalPort() + "/", "", Map.of(), "", false)
                    .run(Checks.context(VERIFY, Duration.ofMillis(500), 4096));

            assertThat(result.status()).isEqualTo(PASSING);
            assertThat(result.output()).contains("200 OK Output: xx");
            assertThat(Duration.ofNanos(System.nanoTime() - startNanos)).isLessThan(Duration.ofSeconds(3));
        }
    }

    @Test
    void timesOutWhenServerDoesNotRead() throws Exception {
        try (var server = new ServerSocket(0, 10, LOOPBACK)) {
            CheckResult result = new HttpCheck(
                            "http://127.0.0.1:" + server.getLocalPort() + "/",
                            "PUT",
                            Map.of(),
                            "x".repeat(32 << 20),
                            false)
                    .run(Checks.context(VERIFY, Duration.ofMillis(500), 4096));

            assertThat(result.output()).contains("context deadline exceeded");
        }
    }

    private static void drip(ServerSocket server) {
        try (Socket socket = server.accept();
                OutputStream out = socket.getOutputStream()) {
            for (byte b : "HTTP/1.1 200 OK\r\n\r\n".getBytes(StandardCharsets.US_ASCII)) {
                out.write(b);
            }
            while (!socket.isClosed()) {
                out.write('x');
                java.util.concurrent.locks.LockSupport.parkNanos(20_000_000);
            }
        } catch (IOException e) {
            assertThat(e).isNotNull();
        }
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "HTTP/1.1 200 OK\\r\\nTransfer-Encoding: chunked\\r\\n\\r\\n3\\r\\nabc\\r\\n2;x=y\\r\\nde\\r\\n0\\r\\n\\r\\n | 200 OK Output: abcde",
                "HTTP/1.1 100 Continue\\r\\n\\r\\nHTTP/1.1 200 Fine\\r\\nContent-Length: 2\\r\\n\\r\\nok and more | 200 Fine Output: ok",
                "HTTP/1.0 200 OK\\r\\n\\r\\nuntil the end | 200 OK Output: until the end",
                "HTTP/1.1 200 Åpen\\r\\n\\r\\nup | 200 Åpen Output: up",
                "SSH-2.0-OpenSSH | EOF",
                "SMTP hello\\r\\n | malformed HTTP response \"SMTP hello\"",
                "HTTP/1.1 200 OK\\r\\nContent-Length: 9\\r\\n\\r\\nshort | 200 OK Output: short",
                "HTTP/1.1 200 OK\\r\\nTransfer-Encoding: chunked\\r\\n\\r\\nnope\\r\\n | '200 OK Output: '",
            })
    void handlesUnusualAndMalformedResponses(String response, String end) throws Exception {
        try (var raw = new ServerSocket(0, 10, LOOPBACK)) {
            Thread.ofVirtual().start(() -> {
                try (Socket socket = raw.accept()) {
                    assertThat(socket.getInputStream().read(new byte[4096])).isPositive();
                    socket.getOutputStream()
                            .write(response.replace("\\r", "\r")
                                    .replace("\\n", "\n")
                                    .getBytes(UTF_8));
                } catch (IOException e) {
                    throw new java.io.UncheckedIOException(e);
                }
            });

            assertThat(get("http://127.0.0.1:" + raw.getLocalPort() + "/").output())
                    .endsWith(end);
        }
    }

    @Test
    void passesWithManyLongTrailers() throws Exception {
        String trailers = ("Server-Timing: " + "x".repeat(500) + "\r\n").repeat(20);
        handlesUnusualAndMalformedResponses(
                "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\n" + trailers + "\r\n",
                "200 OK Output: ok");
    }

    @Test
    void rejectsLineBreaksInHeadersAndMethod() throws Exception {
        String url = base + "/echo";

        assertThat(check(url, "GET", Map.of("X", List.of("a\r\nX: b")), "").run(CONTEXT))
                .isEqualTo(CheckResult.critical(
                        "Get \"%s\": net/http: invalid header field value for \"X\"".formatted(url)));
        assertThat(check(url, "SET a b\r\nFLUSHALL\r\nGET", Map.of(), "")
                        .run(CONTEXT)
                        .output())
                .endsWith("net/http: invalid method \"SET a b??FLUSHALL??GET\"");
        assertThat(check(url, "GET", Map.of("X", List.of(" a\n")), "")
                        .run(CONTEXT)
                        .output())
                .as("surrounding whitespace, such as a file's final newline, is trimmed")
                .contains("[a]");
    }

    @Test
    void redactsPasswordInOutput() throws Exception {
        String hidden = base.replace("//", "//user:***@") + "/echo";

        assertThat(get(hidden.replace("***", "secret")).output()).startsWith("HTTP GET " + hidden);
        assertThat(get("http://user:secret@127.0.0.1:1/").output())
                .startsWith("Get \"http://user:***@127.0.0.1:1/\": dial tcp");
        for (String url : List.of("http://user:s/ecret@a/", "http://user:secret%@a/")) {
            assertThat(get(url).output()).startsWith("parse \"http://user:***@a/\": ");
        }
    }

    @Test
    void omitsQueryFromOutput() throws Exception {
        assertThat(get(base + "/echo?key=secret").output())
                .startsWith("HTTP GET " + base + "/echo: 200 OK Output: GET /echo?key=secret");
        assertThat(get("http://127.0.0.1:1/a?key=secret").output()).startsWith("Get \"http://127.0.0.1:1/a\": dial");
        assertThat(get("http://127.0.0.1:x/a?key=secret").output())
                .isEqualTo("parse \"http://127.0.0.1:x/a\": invalid host or port");
    }

    @Test
    void unknownCertificateIsCriticalUnlessSkipped(@TempDir Path dir) throws Exception {
        HttpsServer tls = HttpsServer.create(new InetSocketAddress(LOOPBACK, 0), 0);
        tls.setHttpsConfigurator(new HttpsConfigurator(SelfSignedTls.context(dir)));
        tls.createContext("/", exchange -> respond(exchange, 200, "secret"));
        tls.start();
        try {
            String url = "https://127.0.0.1:" + tls.getAddress().getPort() + "/";

            assertThat(get(url).status()).isEqualTo(CRITICAL);
            assertThat(new HttpCheck(url, "", Map.of(), "", false)
                            .run(Checks.context(SKIP_VERIFY, Duration.ofSeconds(5), 4096)))
                    .isEqualTo(CheckResult.passing("HTTP GET " + url + ": 200 OK Output: secret"));
        } finally {
            tls.stop(0);
        }
    }

    private static OutboundRequest.Response send(String url, ProxyEnvironment proxies) throws Exception {
        return new OutboundRequest(
                        GoUrl.parse(url),
                        "GET",
                        Map.of(),
                        "",
                        SKIP_VERIFY,
                        System.nanoTime() + Duration.ofSeconds(20).toNanos(),
                        4096)
                .run(proxies);
    }

    @Test
    void sendsAbsoluteUrlAndCredentialsToProxy() throws Exception {
        server.createContext(
                "/proxied",
                exchange -> respond(
                        exchange,
                        200,
                        exchange.getRequestURI()
                                + " "
                                + exchange.getRequestHeaders().getFirst("Host")
                                + " "
                                + exchange.getRequestHeaders().getFirst("Proxy-Authorization")));
        var proxies = ProxyEnvironment.of(Map.of("http_proxy", base.replace("//", "//u:p@")));
        assertThat(send("http://far.example:81/proxied?a", proxies).body())
                .isEqualTo("http://far.example:81/proxied?a far.example:81 Basic dTpw");
    }

    /** The proxy sees the server's name in the CONNECT request, and only encrypted data after that. */
    @Test
    @Tag("verify")
    void tunnelsHttpsThroughProxy(@TempDir Path dir) throws Exception {
        HttpsServer tls = HttpsServer.create(new InetSocketAddress(LOOPBACK, 0), 0);
        tls.setHttpsConfigurator(new HttpsConfigurator(SelfSignedTls.context(dir)));
        tls.createContext("/", exchange -> respond(exchange, 200, "secret"));
        tls.start();
        try (var proxy = new ServerSocket(0, 1, LOOPBACK)) {
            var connectRequest = new CompletableFuture<String>();
            Thread.startVirtualThread(() -> {
                try (Socket client = proxy.accept();
                        Socket upstream = new Socket(LOOPBACK, tls.getAddress().getPort())) {
                    byte[] requestBytes = new byte[1000];
                    connectRequest.complete(
                            new String(requestBytes, 0, client.getInputStream().read(requestBytes), UTF_8));
                    client.getOutputStream().write("HTTP/1.1 200 OK\r\n\r\n".getBytes(UTF_8));
                    Thread.startVirtualThread(() -> copy(upstream, client));
                    copy(client, upstream);
                } catch (IOException e) {
                    connectRequest.completeExceptionally(e);
                }
            });
            var proxies = ProxyEnvironment.of(Map.of("https_proxy", "127.0.0.1:" + proxy.getLocalPort()));
            assertThat(send("https://far.example/x", proxies).body()).isEqualTo("secret");
            assertThat(connectRequest.get())
                    .isEqualTo("CONNECT far.example:443 HTTP/1.1\r\nHost: far.example:443\r\n\r\n");
        } finally {
            tls.stop(0);
        }
    }

    private static void copy(Socket from, Socket to) {
        try {
            from.getInputStream().transferTo(to.getOutputStream());
        } catch (IOException closed) {
            // One side has closed the connection.
        }
    }

    private static CheckResult get(String url) throws InterruptedException {
        return check(url, "", Map.of(), "").run(CONTEXT);
    }

    private static HttpCheck check(String url, String method, Map<String, List<String>> header, String body) {
        return new HttpCheck(url, method, header, body, false);
    }

    static int freePort() throws IOException {
        try (var socket = new ServerSocket(0, 1, LOOPBACK)) {
            return socket.getLocalPort();
        }
    }
}
