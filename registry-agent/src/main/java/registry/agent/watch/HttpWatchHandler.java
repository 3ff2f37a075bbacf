package registry.agent.watch;

import java.io.IOException;
import java.net.ProtocolException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import registry.agent.outbound.OutboundRequest;
import registry.agent.outbound.OutboundRequest.Response;
import registry.agent.outbound.OutboundTls;
import registry.api.duration.GoDuration;
import registry.api.json.Json;
import registry.common.net.GoUrl;
import registry.common.tls.ClientTls;
import tools.jackson.databind.JsonNode;

/**
 * A watch handler that sends each result to the endpoint in {@code http_handler_config}, with the index in the
 * {@code X-Consul-Index} header.
 *
 * <p>The body, headers and path can be secret. The handler therefore follows a redirect only to the same host name and
 * never from HTTPS to HTTP, and its errors name only the scheme and host of a URL.
 */
record HttpWatchHandler(JsonNode config) implements WatchHandler {
    private static final int MAX_REDIRECTS = 10;

    @Override
    public boolean handle(long index, JsonNode result) throws IOException, InterruptedException {
        GoUrl url = url();
        var header = new TreeMap<String, List<String>>(String.CASE_INSENSITIVE_ORDER);
        // Some servers, such as GitHub's, reject requests without a User-Agent.
        header.put("User-Agent", List.of("registry"));
        header.put("Content-Type", List.of("application/json"));
        header.put("X-Consul-Index", List.of(Long.toUnsignedString(index)));
        for (Map.Entry<String, JsonNode> field : config.path("header").properties()) {
            header.put(
                    field.getKey(),
                    field.getValue().valueStream().map(JsonNode::asString).toList());
        }
        String method = setting("method", "POST");
        String body = new String(Json.write(result), StandardCharsets.UTF_8);
        boolean skipVerify = config.path("tls_skip_verify").asBoolean(false);
        var tls = new OutboundTls.Options(skipVerify ? ClientTls.INSECURE : ClientTls.DEFAULT, "");
        Duration timeout = GoDuration.parse(setting("timeout", "10s"));
        long deadlineNanos = System.nanoTime() + timeout.toNanos();
        for (int followed = 0; followed <= MAX_REDIRECTS; followed++) {
            Response response = send(new OutboundRequest(url, method, header, body, tls, deadlineNanos, 0));
            int status = response.code();
            if (status >= 200 && status <= 299) {
                return true;
            }
            // The other redirects lead to a GET without the body, so a lost result would count as delivered.
            if (!response.preservesRequest()) {
                throw new IOException("%s responded with HTTP status %d".formatted(redacted(url), status));
            }
            url = redirectTarget(url, response.location());
            // As in Go, a custom Host header applies until the first redirect to an absolute URL.
            if (!GoUrl.parse(response.location()).scheme().isEmpty()) {
                header.remove("Host");
            }
        }
        throw new IOException("%s redirected more than %d times".formatted(redacted(url), MAX_REDIRECTS));
    }

    /** Returns a setting, or the default if it is missing or empty, as in Consul. */
    private String setting(String name, String defaultValue) {
        String value = config.path(name).asString("");
        return value.isEmpty() ? defaultValue : value;
    }

    private static Response send(OutboundRequest request) throws IOException, InterruptedException {
        try {
            return request.run();
        } catch (ProtocolException e) {
            // Omit the cause, which quotes a malformed header, or a response that may echo the request.
            throw new IOException(
                    "the request to %s or its response is not valid HTTP; check the URL, method and headers"
                            .formatted(redacted(request.url())));
        }
    }

    private static GoUrl redirectTarget(GoUrl from, String location) throws IOException {
        try {
            GoUrl to = from.resolve(location);
            boolean isSafeScheme =
                    to.scheme().equals(from.scheme()) || to.scheme().equals("https");
            if (isSafeScheme && to.host().equalsIgnoreCase(from.host())) {
                return to;
            }
            throw new IOException(
                    "rejected a redirect from %s to %s; if you trust that target, put its URL in http_handler_config.path"
                            .formatted(redacted(from), redacted(to)));
        } catch (IllegalArgumentException e) {
            // Omit the cause, which quotes the URL.
            throw new IOException(redacted(from) + " redirected to an invalid URL");
        }
    }

    private static String redacted(GoUrl url) {
        return url.scheme() + "://" + url.host();
    }

    private GoUrl url() throws IOException {
        try {
            return GoUrl.parse(config.path("path").asString(""));
        } catch (IllegalArgumentException e) {
            // Omit the cause, which quotes the URL.
            throw new IOException("http_handler_config.path is not a valid URL");
        }
    }
}
