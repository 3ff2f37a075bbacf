package registry.haproxy;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.US_ASCII;
import static java.util.function.Predicate.not;
import static java.util.stream.Collectors.joining;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.EOFException;
import java.io.IOException;
import java.net.Socket;
import java.net.SocketException;
import java.net.URLDecoder;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Random;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import registry.haproxy.config.ConfigReader;

/**
 * Sends generated requests through a real HAProxy, and compares the results with a model of the matching rules in
 * {@code docs/guides/haproxy-routing.md}.
 */
@Tag("verify")
final class RoutingModelTest extends ControllerFixture {
    private static final long SEED = Long.getLong("registry.seed", 1);
    private static final String NO_SERVICE = "no service";

    private record Route(String service, String host, String path) {}

    private static final List<Route> ROUTES = List.of(
            new Route("shop", "shop.example.org", ""),
            new Route("admin", "shop.example.org", "/admin"),
            new Route("users", "shop.example.org", "/admin/users"),
            new Route("shop", "shop.example.org", "/admin/api"),
            new Route("files", "shop.example.org", "/a%20b"),
            new Route("files", "shop.example.org", "/%C3%A9,%22"),
            new Route("tenants", "*.example.org", "/users"),
            new Route("internal", "my_app", "/admin"),
            new Route("api", "*", "/api"));

    private static final List<String> HOSTS =
            words("shop.example.org shop.example.org SHOP.Example.org shop.example.org. a-1.example.org"
                    + " a.b.example.org example.org shop.example.organic my_app 10.0.0.1 [fd00::1]");
    private static final List<String> PORTS = List.of("", "", ":8080", ":443");
    private static final List<String> SEGMENTS = words(
            "/admin /admin /users /users /api /api /apis /ADMIN / /. /.. /%2e%2e /api%2Fx /api;x /a,b"
                    + " /admin/users /admin/users /admin/api /%61dmin /%2e %2Fusers /%zz /%00 /a%20b /%C3%A9,%22 /%c3%a9,%22");
    private static final List<UnaryOperator<String>> NORMALIZATIONS = List.of(
            RoutingModelTest::decode,
            RoutingModelTest::mergeSlashes,
            RoutingModelTest::removeDots,
            path -> removeDots(mergeSlashes(decode(path))));
    private static final List<String> QUERIES = List.of("", "", "?", "?next=/admin/");
    private static final List<String> INJECTIONS =
            words("/admin /api / , ,my_app my_app, : :x @ @my_app ? # \\ * . \t \" %2f");

    /**
     * A generated request.
     *
     * @param authority the host and port in the absolute URL or in {@code :authority}, or ""
     * @param hosts the values of the {@code Host} headers
     * @param isValid whether the request must not be rejected
     */
    private record Request(String authority, List<String> hosts, String path, boolean isValid) {
        /** Returns the host that counts, or an empty list if there is none. */
        List<String> namedHost() {
            return Stream.concat(Stream.of(authority).filter(not(String::isEmpty)), hosts.stream())
                    .limit(1)
                    .toList();
        }

        String target() {
            return authority.isEmpty() ? path : "http://" + authority + path;
        }
    }

    private final Random random = new Random(SEED);
    private final Map<String, BackendServer> backends = new HashMap<>();
    private final List<String> violations = new ArrayList<>();

    @AfterEach
    void closeBackends() throws IOException {
        for (BackendServer backend : backends.values()) {
            backend.close();
        }
    }

    @Test
    void requestIsRejectedOrRoutedAsDocumented() throws Exception {
        startRoutes();
        for (int i = 0; i < 1_500; i++) {
            Request request = generate();
            try (Socket first = connect();
                    Socket second = connect()) {
                check("HTTP/1.1", request, sendHttp1(first, request));
                check("HTTP/2", request, sendHttp2(second, request));
            }
        }
        assertThat(backends.values()).allMatch(backend -> backend.requests() > 2);

        List<Socket> idle = new ArrayList<>();
        for (int i = 0; i < 200; i++) {
            idle.add(connect());
            assertThat(request(idle.getLast(), "/api", "")).endsWith("api");
        }
        reload();
        for (Socket client : idle) {
            try (client) {
                Request request = generate();
                check("forwarded", request, sendHttp1(client, request));
            }
        }
        assertThat(violations).as("seed %d", SEED).isEmpty();
        await().until(() -> Files.readString(directory.resolve("haproxy.log")).contains("/forward:entrance "));
    }

    private void startRoutes() throws IOException {
        var services = new StringBuilder();
        for (String service : ROUTES.stream().map(Route::service).distinct().toList()) {
            var backend = new BackendServer(service);
            backends.put(service, backend);
            registry.put(service, service, "127.0.0.1", backend.port());
            List<String> routes = ROUTES.stream()
                    .filter(route -> route.service.equals(service))
                    .map(route ->
                            "{frontend: entrance, hosts: ['%s'], paths: ['%s/']}".formatted(route.host, route.path))
                    .toList();
            services.append("%s: {check: {type: none}, route: %s}\n".formatted(service, routes));
        }
        String text =
                text(services.toString()).replace("  config:", "  global: [log stdout format raw local0]\n  config:");
        start(ConfigReader.parse(directory.resolve("in.yaml"), text));
        backends.forEach((name, backend) ->
                await().until(() -> serving(name).contains(backend.port()) && file().contains(":" + backend.port())));
    }

    /** Returns the only service that a request may reach. */
    private static String model(Request request) {
        return model(request, UnaryOperator.identity());
    }

    /** Returns the service that the request selects if the path and the routes' prefixes are normalized. */
    private static String model(Request request, UnaryOperator<String> normalization) {
        if (!request.path.startsWith("/")) {
            return NO_SERVICE;
        }
        String host = hostName(request.namedHost());
        String path = normalization.apply(request.path.split("\\?", 2)[0]);
        int dot = host.indexOf('.');
        List<String> precedence = List.of(host, dot > 0 ? "*" + host.substring(dot) : "*", "*");
        return ROUTES.stream()
                .filter(route -> precedence.contains(route.host))
                .filter(route -> (path + "/").startsWith(normalization.apply(route.path) + "/"))
                .min(Comparator.comparingInt((Route route) -> precedence.indexOf(route.host))
                        .thenComparingInt(route -> -route.path.length()))
                .map(Route::service)
                .orElse(NO_SERVICE);
    }

    private static String decode(String path) {
        return URLDecoder.decode(path.replace("%zz", "%25zz"), ISO_8859_1);
    }

    private static String mergeSlashes(String path) {
        return path.replaceAll("/+", "/");
    }

    private static String removeDots(String path) {
        return path.replaceAll("/\\.(?=/|$)", "");
    }

    private static String hostName(List<String> hosts) {
        return String.join(",", hosts).strip().toLowerCase(Locale.ROOT).replaceFirst("(:\\d*)+$", "");
    }

    private void check(String protocol, Request request, String body) {
        BackendServer backend = backends.get(body);
        if (request.path.matches("/[^?]*(?<=/)(\\.\\.|%2e%2e)(([/?]|%2F).*)?")
                || NORMALIZATIONS.stream()
                        .anyMatch(each -> !model(request, each).equals(model(request)))) {
            if (backend != null) {
                violations.add("%s %s was not rejected".formatted(protocol, request));
            }
            return;
        }
        if (backend == null) {
            if (request.isValid && !(model(request).equals(NO_SERVICE) && body.equals("no route\n"))) {
                violations.add("%s %s was not routed: %s".formatted(protocol, request, body));
            }
            return;
        }
        List<String> lines = backend.lastRequest().lines().toList();
        String target = lines.getFirst().split(" ", -1)[1];
        List<String> hosts = lines.stream()
                .filter(line -> line.startsWith("host: "))
                .map(line -> line.substring(6))
                .toList();
        // HAProxy may normalize the spelling of an unusual host, for example an empty port.
        boolean isUnchanged = request.isValid
                ? List.of(request.path, request.target()).contains(target) && hosts.equals(request.namedHost())
                : target.replaceFirst("^http://[^/]*", "").equals(request.path)
                        && hostName(hosts).equals(hostName(request.namedHost()));
        if (!body.equals(model(request)) || !isUnchanged) {
            violations.add("%s %s reached %s as %s %s".formatted(protocol, request, body, hosts, target));
        }
    }

    private Request generate() {
        String host = pick(HOSTS) + pick(PORTS);
        String path = Stream.generate(() -> pick(SEGMENTS))
                        .limit(random.nextInt(1, 4))
                        .collect(joining())
                        .replaceFirst("^%", "/%")
                + pick(QUERIES);
        String forged = random.nextBoolean() ? host + pick(INJECTIONS) : pick(INJECTIONS) + host;
        return switch (random.nextInt(12)) {
            case 0, 1, 2 -> new Request("", List.of(host), path, true);
            case 3, 4 -> new Request(host, List.of(host), path, true);
            case 5 -> new Request("", random.nextBoolean() ? List.of() : List.of(""), path, true);
            case 6, 7 -> new Request("", List.of(forged), path, false);
            // With the unforged Host header, a slash would only start the path of a valid URL.
            case 8 ->
                new Request(forged, List.of(forged.contains("/") ? forged : pick(List.of(host, forged))), path, false);
            case 9 -> new Request("", List.of(host, pick(HOSTS)), path, false);
            case 10 -> new Request(host, random.nextBoolean() ? List.of() : List.of(pick(HOSTS)), path, false);
            default -> new Request("", List.of(host), pick(words("metrics? ? * x: . " + host)) + path, false);
        };
    }

    /** Returns the body of the response. */
    private static String sendHttp1(Socket client, Request request) throws IOException {
        String headers =
                request.hosts.stream().map(host -> "Host: " + host + "\r\n").collect(joining());
        client.getOutputStream()
                .write(("GET " + request.target() + " HTTP/1.1\r\n" + headers + "\r\n").getBytes(US_ASCII));
        return readResponse(client).replaceFirst("(?s).*?\r\n\r\n", "");
    }

    /**
     * Returns the body of the response, or "" after a protocol error. The frames (RFC 9113, section 4.1) are written by
     * hand, because HTTP clients do not send invalid requests.
     */
    private static String sendHttp2(Socket client, Request request) throws IOException {
        var headers = new ByteArrayOutputStream();
        writeHeader(headers, ":method", "GET");
        writeHeader(headers, ":scheme", "http");
        writeHeader(headers, ":path", request.path);
        if (!request.authority.isEmpty()) {
            writeHeader(headers, ":authority", request.authority);
        }
        request.hosts.forEach(host -> writeHeader(headers, "host", host));
        var frames = new ByteArrayOutputStream();
        var out = new DataOutputStream(frames);
        out.writeBytes("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
        out.write(new byte[] {0, 0, 0, 4, 0, 0, 0, 0, 0}); // SETTINGS
        out.writeInt(headers.size() << 8 | 1); // HEADERS
        out.write(new byte[] {5, 0, 0, 0, 1}); // END_STREAM and END_HEADERS, on stream 1
        headers.writeTo(out);
        frames.writeTo(client.getOutputStream());
        var in = new DataInputStream(client.getInputStream());
        try {
            while (true) {
                int lengthAndType = in.readInt();
                in.skipNBytes(5);
                byte[] payload = in.readNBytes(lengthAndType >>> 8);
                int type = lengthAndType & 0xff;
                if (type == 0) { // DATA
                    return new String(payload, US_ASCII);
                } else if (type == 3 || type == 7) { // RST_STREAM or GOAWAY
                    return "";
                }
            }
        } catch (EOFException | SocketException closed) {
            return "";
        }
    }

    /** Writes a literal header field (RFC 7541, section 6.2.2) with strings below 127 bytes. */
    private static void writeHeader(ByteArrayOutputStream out, String name, String value) {
        out.write(0);
        for (String text : List.of(name, value)) {
            out.write(text.length());
            out.writeBytes(text.getBytes(US_ASCII));
        }
    }

    private static List<String> words(String text) {
        return List.of(text.split(" "));
    }

    private String pick(List<String> choices) {
        return choices.get(random.nextInt(choices.size()));
    }
}
