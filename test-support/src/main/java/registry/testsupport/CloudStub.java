package registry.testsupport;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.URLDecoder;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The metadata services and instance lists of EC2 and Compute Engine, on one loopback port. It checks credentials, but
 * not signatures. {@code docs/internals/interop.md} describes how it is compared with real clients.
 */
public final class CloudStub implements AutoCloseable {
    /** The text that all credentials contain. */
    public static final String SECRET = "5ec2e7ed";

    private static final int PAGE_SIZE = 2;
    private static final String ZONES = "/compute/v1/projects/shop/zones";
    private static final String ROLES = "/latest/meta-data/iam/security-credentials/";
    private static final List<String> GCE_FIELDS =
            List.of("items", "nextPageToken", "name", "tags", "labels", "networkInterfaces", "networkIP");

    /** An instance whose role is a network tag, and the value of the tag or label "role". */
    public record Instance(String address, String role, String zone) {}

    public record Response(int status, String body) {}

    public final List<Instance> instances = new CopyOnWriteArrayList<>();

    /** The responses that replace the normal ones, by path. */
    public final Map<String, Response> overrides = new ConcurrentHashMap<>();

    public final List<String> requestedPaths = new CopyOnWriteArrayList<>();

    /** The only valid access key ID, session token and OAuth token. */
    public volatile String credential = SECRET;

    private final HttpServer server;

    public CloudStub() throws IOException {
        server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0, "/", this::handle);
        server.start();
    }

    /** Serves the given addresses with the role "server", and prints the stub's own address. */
    public static void main(String[] addresses) throws IOException {
        var stub = new CloudStub();
        for (String address : addresses) {
            stub.instances.add(new Instance(address, "server", "us-east1-b"));
        }
        System.out.println(stub.address());
    }

    public String address() {
        return "127.0.0.1:" + server.getAddress().getPort();
    }

    /** Returns an entry for the EC2 instances with a role, which needs the {@link #environment}. */
    public String awsEntry(String role) {
        return "provider=aws tag_key=role tag_value=%s endpoint=http://%s".formatted(role, address());
    }

    /** Returns the variables that direct an agent to this stub and hide the user's AWS key. */
    public Map<String, String> environment() {
        return Map.of(
                "AWS_ACCESS_KEY_ID",
                "",
                "AWS_EC2_METADATA_DISABLED",
                "",
                "AWS_EC2_METADATA_SERVICE_ENDPOINT",
                "http://" + address(),
                "GCE_METADATA_HOST",
                address(),
                "CLOUDSDK_API_ENDPOINT_OVERRIDES_COMPUTE",
                "http://" + address() + "/compute/v1/");
    }

    private void handle(HttpExchange exchange) throws IOException {
        try (exchange) {
            String path = exchange.getRequestURI().getPath();
            requestedPaths.add(path);
            Response response = overrides.getOrDefault(path, respond(exchange, path));
            exchange.sendResponseHeaders(response.status(), 0);
            exchange.getResponseBody().write(response.body().getBytes(UTF_8));
        }
    }

    private Response respond(HttpExchange exchange, String path) throws IOException {
        if (path.startsWith("/latest/")) {
            return awsMetadata(exchange, path);
        }
        if (path.startsWith("/computeMetadata/")) {
            return gceMetadata(exchange, path);
        }
        return path.equals("/") ? ec2(exchange) : compute(exchange, path);
    }

    private Response awsMetadata(HttpExchange exchange, String path) {
        String ttlHeader = "X-aws-ec2-metadata-token-ttl-seconds";
        String ttl = header(exchange, ttlHeader);
        if (path.equals("/latest/api/token") && exchange.getRequestMethod().equals("PUT") && !ttl.isEmpty()) {
            exchange.getResponseHeaders().add(ttlHeader, ttl);
            return ok("imds" + SECRET);
        }
        if (!header(exchange, "X-aws-ec2-metadata-token").equals("imds" + SECRET)) {
            return new Response(401, "Unauthorized");
        }
        return switch (path) {
            case "/latest/dynamic/instance-identity/document" -> ok("{\"region\": \"eu-west-1\"}");
            case ROLES -> ok("agent");
            case ROLES + "agent" -> ok("""
                            {"Code": "Success", "AccessKeyId": "%1$s", "SecretAccessKey": "%1$s",
                             "Token": "%1$s", "Expiration": "2100-01-01T00:00:00Z"}
                            """.formatted(credential));
            default -> new Response(404, "Not Found");
        };
    }

    private Response ec2(HttpExchange exchange) throws IOException {
        String authorization = header(exchange, "Authorization");
        if (!authorization.matches(".* Credential=" + credential + "/\\d{8}/eu-west-1/ec2/.*")
                || !header(exchange, "X-Amz-Security-Token").equals(credential)) {
            return new Response(401, "<Response><Errors><Error><Code>AuthFailure</Code></Error></Errors></Response>");
        }
        Map<String, String> form =
                parameters(new String(exchange.getRequestBody().readAllBytes(), UTF_8));
        List<Instance> selected = instances.stream()
                .filter(_ -> "tag:role".equals(form.get("Filter.1.Name")))
                .filter(instance -> instance.role().equals(form.get("Filter.1.Value.1")))
                .toList();
        String item = """
                <item><instanceId>i-1</instanceId>
                  <privateIpAddress>%s</privateIpAddress><ipAddress>192.0.2.1</ipAddress>
                  <networkInterfaceSet><item>
                    <networkInterfaceId>eni-1</networkInterfaceId><privateIpAddress>192.0.2.2</privateIpAddress>
                    <ipv6AddressesSet><item><ipv6Address>2001:db8::1</ipv6Address></item></ipv6AddressesSet>
                  </item></networkInterfaceSet>
                </item>
                """;
        var page = new Page<>(selected, form.getOrDefault("NextToken", "0"));
        return ok("""
                <?xml version="1.0" encoding="UTF-8"?>
                <DescribeInstancesResponse xmlns="http://ec2.amazonaws.com/doc/2016-11-15/">
                  <reservationSet><item><reservationId>r-1</reservationId><instancesSet>%s</instancesSet></item></reservationSet>
                  <nextToken>%s</nextToken>
                </DescribeInstancesResponse>
                """.formatted(page.join("", instance -> item.formatted(instance.address())), page.nextToken()));
    }

    private Response gceMetadata(HttpExchange exchange, String path) {
        if (!header(exchange, "Metadata-Flavor").equals("Google")) {
            return new Response(403, "Missing Metadata-Flavor:Google header");
        }
        return switch (path) {
            case "/computeMetadata/v1/project/project-id" -> ok("shop");
            case "/computeMetadata/v1/instance/service-accounts/default/token" ->
                ok("{\"access_token\": \"%s\", \"expires_in\": 3599, \"token_type\": \"Bearer\"}"
                        .formatted(credential));
            default -> new Response(404, "Not Found");
        };
    }

    private Response compute(HttpExchange exchange, String path) {
        if (!header(exchange, "Authorization").equals("Bearer " + credential) || !path.startsWith(ZONES)) {
            return new Response(403, "{\"error\": {\"message\": \"Permission denied\"}}");
        }
        Map<String, String> query =
                parameters(Objects.toString(exchange.getRequestURI().getRawQuery(), ""));
        String token = query.getOrDefault("pageToken", "0");
        String fields = query.getOrDefault("fields", "");
        if (path.equals(ZONES)) {
            String pattern = query.getOrDefault("filter", "name eq .*").substring("name eq ".length());
            List<String> zones = Stream.of("asia-east1-a", "europe-west1-b", "us-east1-b")
                    .filter(zone -> zone.matches(pattern))
                    .toList();
            return new Page<>(zones, token).toJson(fields, zone -> "{\"name\": \"" + zone + "\"}");
        }
        List<Instance> inZone = instances.stream()
                .filter(instance -> path.equals(ZONES + "/" + instance.zone() + "/instances"))
                .toList();
        String item = """
                {"tags": {"items": ["ssh", "%1$s"]}, "labels": {"role": "%1$s"},
                 "networkInterfaces": [{"networkIP": "%2$s"}, {"networkIP": "192.0.2.2"}]}
                """;
        return new Page<>(inZone, token)
                .toJson(fields, instance -> item.formatted(instance.role(), instance.address()));
    }

    /** A page whose token is its offset, with a plus sign that the client must encode. */
    private record Page<T>(List<T> all, String token) {
        String join(String separator, Function<T, String> format) {
            return all.stream()
                    .skip(Integer.parseInt(token))
                    .limit(PAGE_SIZE)
                    .map(format)
                    .collect(Collectors.joining(separator));
        }

        String nextToken() {
            int next = Integer.parseInt(token) + PAGE_SIZE;
            return next < all.size() ? "+" + next : "";
        }

        /** Hides the fields that a request for a partial response does not name. */
        Response toJson(String fields, Function<T, String> format) {
            String json = "{\"items\": [%s], \"nextPageToken\": \"%s\"}".formatted(join(",", format), nextToken());
            List<String> selected = List.of(fields.split("[,/()]"));
            for (String field : GCE_FIELDS) {
                if (!fields.isEmpty() && !selected.contains(field)) {
                    json = json.replace('"' + field + "\":", "\"hidden-" + field + "\":");
                }
            }
            return ok(all.isEmpty() ? "{}" : json);
        }
    }

    private static Response ok(String body) {
        return new Response(200, body);
    }

    private static String header(HttpExchange exchange, String name) {
        return Objects.toString(exchange.getRequestHeaders().getFirst(name), "");
    }

    private static Map<String, String> parameters(String encoded) {
        Map<String, String> parameters = new HashMap<>();
        for (String pair : encoded.split("&", -1)) {
            String[] parts = pair.split("=", 2);
            parameters.put(parts[0], URLDecoder.decode(parts[parts.length - 1], UTF_8));
        }
        return parameters;
    }

    @Override
    public void close() {
        server.stop(0);
    }
}
