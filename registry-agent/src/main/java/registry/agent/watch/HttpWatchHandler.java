package registry.agent.watch;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import registry.agent.check.CheckTls;
import registry.agent.check.HttpCheckClient;
import registry.api.json.GoDuration;
import registry.api.json.Json;
import registry.common.net.GoUrl;
import registry.common.tls.ClientTls;

/** Sends each result as {@code http_handler_config} says, the index in {@code X-Consul-Index}. */
record HttpWatchHandler(JsonNode config) implements WatchHandler {
    @Override
    public boolean handle(long index, JsonNode result) throws IOException, InterruptedException {
        GoUrl url = url();
        var header = new TreeMap<String, List<String>>(String.CASE_INSENSITIVE_ORDER);
        // Some servers, as that of GitHub, refuse requests without one.
        header.put("User-Agent", List.of("registry"));
        header.put("Content-Type", List.of("application/json"));
        header.put("X-Consul-Index", List.of(Long.toUnsignedString(index)));
        for (Map.Entry<String, JsonNode> field : config.path("header").properties()) {
            header.put(
                    field.getKey(), field.getValue().valueStream().map(JsonNode::asText).toList());
        }
        String method = config.path("method").asText("POST");
        String body = new String(Json.write(result), StandardCharsets.UTF_8);
        boolean anyPeer = config.path("tls_skip_verify").asBoolean(false);
        var tls = new CheckTls.Options(anyPeer ? ClientTls.ANY_PEER : ClientTls.DEFAULT, "");
        Duration timeout = GoDuration.parse(config.path("timeout").asText("10s"));
        long end = System.nanoTime() + timeout.toNanos();
        int status = new HttpCheckClient(url, method, header, body, tls, end, 0).run().code();
        if (status < 200 || status > 299) {
            // User, password, path and query may be secrets.
            throw new IOException(
                    "%s://%s answered %d".formatted(url.scheme(), url.host(), status));
        }
        return true;
    }

    private GoUrl url() throws IOException {
        try {
            return GoUrl.parse(config.path("path").asText());
        } catch (IllegalArgumentException e) {
            throw new IOException("http_handler_config.path is no URL: " + e.getMessage(), e);
        }
    }
}
