package registry.agent.autojoin;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.net.ConnectException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandlers;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import javax.net.ssl.SSLContext;
import registry.api.json.Json;
import registry.common.client.JdkHttpClients;
import registry.common.net.ProxyEnvironment;
import registry.common.tls.ClientTls;
import tools.jackson.databind.JsonNode;

/** An HTTP client for one lookup at a metadata service or a cloud API. This class is thread-safe. */
final class CloudClient implements AutoCloseable {
    private static final int MAX_STREAMED_BYTES = 64 << 20;

    /** Enough for a page of 500 Compute Engine instances with all possible tags and labels. */
    private static final int MAX_BUFFERED_BYTES = 8 << 20;

    private final HttpClient client;
    private final List<String> secrets;

    interface BodyParser<T> {
        T parse(InputStream body) throws IOException;
    }

    interface PageReader {
        /** Reads a page, and returns the token of the next one. The first page has no token. */
        Optional<String> read(Optional<String> token) throws IOException, InterruptedException;
    }

    private CloudClient(HttpClient client, List<String> secrets) {
        this.client = client;
        this.secrets = secrets;
    }

    /** Returns a client that uses no proxy, which would reach its own host's metadata service. */
    static CloudClient forMetadata() throws IOException {
        return new CloudClient(JdkHttpClients.direct(ClientTls.DEFAULT.load().context()), List.of());
    }

    /** Returns a client that uses the environment's proxy, and hides the secrets in its errors. */
    static CloudClient forApi(URI api, Map<String, String> environment, List<String> secrets) throws IOException {
        SSLContext tls = ClientTls.DEFAULT.load().context();
        return new CloudClient(JdkHttpClients.forServer(api, tls, ProxyEnvironment.of(environment)), secrets);
    }

    /** Returns an environment variable unless it is empty. */
    static Optional<String> variable(Map<String, String> environment, String name) {
        return Optional.ofNullable(environment.get(name)).filter(value -> !value.isEmpty());
    }

    static void readAllPages(PageReader reader) throws IOException, InterruptedException {
        Set<String> seen = new HashSet<>();
        Optional<String> token = Optional.empty();
        do {
            token = reader.read(token).filter(next -> !next.isEmpty());
            if (token.isPresent() && !seen.add(token.get())) {
                throw new IOException("the provider repeated a page token");
            }
        } while (token.isPresent());
    }

    /** Sends a request and parses the body. Any status other than 200 is a failure. */
    <T> T send(HttpRequest.Builder builder, BodyParser<T> parser) throws IOException, InterruptedException {
        HttpRequest request = builder.build();
        try {
            HttpResponse<InputStream> response =
                    client.send(request, BodyHandlers.limiting(BodyHandlers.ofInputStream(), MAX_STREAMED_BYTES));
            try (InputStream body = response.body()) {
                if (response.statusCode() != 200) {
                    String withoutTags = text(body).replaceAll("<[^<>]*>", " ");
                    throw new IOException("status " + response.statusCode() + ": " + withoutTags);
                }
                return parser.parse(body);
            }
        } catch (IOException e) {
            String reason = Objects.requireNonNullElse(
                    e.getMessage(),
                    e instanceof ConnectException ? "failed to resolve the host or to connect" : e.toString());
            URI uri = request.uri();
            throw new IOException("%s %s%s: %s"
                    .formatted(
                            request.method(),
                            uri.getRawAuthority(),
                            uri.getRawPath(),
                            LookupErrors.redact(reason, secrets)));
        }
    }

    static String text(InputStream body) throws IOException {
        return new String(body.readNBytes(MAX_BUFFERED_BYTES), UTF_8).strip();
    }

    /** Returns a parser for a JSON object that must have the given string fields. */
    static BodyParser<JsonNode> json(String... requiredFields) {
        return body -> {
            JsonNode document;
            try {
                document = Json.tree(body.readNBytes(MAX_BUFFERED_BYTES));
            } catch (UncheckedIOException e) {
                // The parser's message may quote a credential.
                throw new IOException("response is not valid JSON of at most 8 MiB");
            }
            if (!document.isObject()) {
                throw new IOException("response is not a JSON object");
            }
            for (String field : requiredFields) {
                if (document.path(field).asString("").isEmpty()) {
                    throw new IOException("response lacks the field " + field);
                }
            }
            return document;
        };
    }

    @Override
    public void close() {
        client.shutdownNow();
    }
}
