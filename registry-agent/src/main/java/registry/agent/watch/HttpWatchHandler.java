package registry.agent.watch;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import registry.agent.outbound.OutboundRequest;
import registry.agent.outbound.OutboundTls;
import registry.api.duration.GoDuration;
import registry.api.json.Json;
import registry.common.net.GoUrl;
import registry.common.tls.ClientTls;

/**
 * A watch handler that sends each result to the endpoint in {@code http_handler_config}, with the index in the
 * {@code X-Consul-Index} header.
 */
record HttpWatchHandler(JsonNode config) implements WatchHandler {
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
                    field.getValue().valueStream().map(JsonNode::asText).toList());
        }
        String method = config.path("method").asText("POST");
        String body = new String(Json.write(result), StandardCharsets.UTF_8);
        boolean skipVerify = config.path("tls_skip_verify").asBoolean(false);
        var tls = new OutboundTls.Options(skipVerify ? ClientTls.INSECURE : ClientTls.DEFAULT, "");
        Duration timeout = GoDuration.parse(config.path("timeout").asText("10s"));
        long deadlineNanos = System.nanoTime() + timeout.toNanos();
        int status = new OutboundRequest(url, method, header, body, tls, deadlineNanos, 0)
                .run()
                .code();
        if (status < 200 || status > 299) {
            // Report only the scheme and host, because the rest of the URL may contain secrets.
            throw new IOException("%s://%s responded with HTTP status %d".formatted(url.scheme(), url.host(), status));
        }
        return true;
    }

    private GoUrl url() throws IOException {
        try {
            return GoUrl.parse(config.path("path").asText());
        } catch (IllegalArgumentException e) {
            // Omit the cause, which quotes the URL. The path of a webhook is often its secret.
            throw new IOException("http_handler_config.path is not a valid URL");
        }
    }
}
