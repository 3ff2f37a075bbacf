package registry.agent.http;

import java.io.OutputStream;
import java.nio.ByteBuffer;
import org.eclipse.jetty.http.HttpField;
import org.eclipse.jetty.http.HttpFields;
import org.eclipse.jetty.http.HttpHeader;
import org.eclipse.jetty.http.PreEncodedHttpField;
import org.eclipse.jetty.io.Content;
import org.eclipse.jetty.server.Request;
import org.eclipse.jetty.server.Response;
import org.eclipse.jetty.util.Callback;
import registry.agent.config.AgentConfig;
import registry.common.acl.DefaultPolicy;
import registry.rpc.ApiResponse;
import registry.rpc.Header;

/** The middleware that writes an {@link ApiResponse} to Jetty, with the common headers and optional compression. */
final class ResponseWriter {
    /**
     * The size of the largest in-memory body that is sent with {@code Content-Length}. Larger bodies are chunked, as in
     * Go's server.
     */
    private static final int MAX_UNCHUNKED_BYTES = 2048;

    private static final HttpField JSON_CONTENT_TYPE =
            new PreEncodedHttpField(HttpHeader.CONTENT_TYPE, ApiResponse.JSON);

    private final Gzip gzip = new Gzip();

    /**
     * The headers that are added to every API response, as in Consul 1.9.8. Error responses from Jetty's error handler
     * do not have them.
     */
    private final HttpFields commonHeaders;

    ResponseWriter(AgentConfig config) {
        HttpFields.Mutable fields = HttpFields.build();
        config.http().responseHeaders().forEach((name, value) -> {
            var header = new Header(name, value);
            fields.add(new PreEncodedHttpField(header.name(), header.value()));
        });
        boolean deniesByDefault = config.acl().server().defaultPolicy() == DefaultPolicy.DENY;
        fields.add(new PreEncodedHttpField("Vary", "Accept-Encoding"));
        fields.add(new PreEncodedHttpField("X-Consul-Default-Acl-Policy", deniesByDefault ? "deny" : "allow"));
        if (config.wan().translateAddrs()) {
            fields.add(new PreEncodedHttpField("X-Consul-Translate-Addresses", "true"));
        }
        commonHeaders = fields.asImmutable();
    }

    /**
     * Returns the response with a gzip-compressed body if the client accepts gzip and the body is large enough and not
     * already compressed. Otherwise returns the response unchanged.
     */
    ApiResponse compress(Request request, ApiResponse result) {
        return result.body().length >= Gzip.MIN_BYTES && Gzip.isAccepted(request, result)
                ? result.withBody(gzip.compress(result.body())).with("Content-Encoding", "gzip")
                : result;
    }

    /** Sends an in-memory response without blocking. */
    void send(Request request, Response response, Callback callback, ApiResponse result) {
        ApiResponse compressed = compress(request, result);
        setHeaders(response, compressed);
        byte[] body = compressed.body();
        if (body.length > MAX_UNCHUNKED_BYTES) {
            response.getHeaders().put(HttpHeader.TRANSFER_ENCODING, "chunked");
        } else {
            response.getHeaders().put(HttpHeader.CONTENT_LENGTH, body.length);
        }
        response.write(true, ByteBuffer.wrap(body), callback);
    }

    /** Sets the status and headers of a streamed response and returns the stream for its body. */
    OutputStream stream(Response response, ApiResponse result) {
        setHeaders(response, result);
        // Force chunked encoding. With "Connection: close", Jetty would delimit the body by
        // closing the connection, and the client could not detect truncation.
        response.getHeaders().put(HttpHeader.TRANSFER_ENCODING, "chunked");
        return Content.Sink.asOutputStream(response);
    }

    /** Adds the headers that all API responses share. */
    void addCommonHeaders(Response response) {
        response.getHeaders().add(commonHeaders);
    }

    /** Sets the status and the headers, except {@code Content-Length} and {@code Transfer-Encoding}. */
    private void setHeaders(Response response, ApiResponse result) {
        response.setStatus(result.status());
        addCommonHeaders(response);
        HttpFields.Mutable fields = response.getHeaders();
        String type = result.contentType();
        if (ApiResponse.JSON.equals(type)) {
            fields.put(JSON_CONTENT_TYPE);
        } else if (type != null) {
            fields.put(HttpHeader.CONTENT_TYPE, type);
        }
        for (Header header : result.headers()) {
            fields.add(new HttpField(header.name(), header.value()));
        }
    }
}
