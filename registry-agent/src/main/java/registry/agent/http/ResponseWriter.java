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
import registry.rpc.ApiResponse;
import registry.rpc.Header;
import registry.rpc.acl.DefaultPolicy;

/** Turns answers into what goes over the wire. */
final class ResponseWriter {
    /** Longer bodies are sent in chunks, as Go's server does; shorter ones with their length. */
    private static final int MAX_COUNTED = 2048;

    private final Gzip gzip = new Gzip();

    /** The lines of all answers. Source: Consul 1.9.8 */
    private final HttpFields common;

    ResponseWriter(AgentConfig config) {
        HttpFields.Mutable fields = HttpFields.build();
        config.http()
                .responseHeaders()
                .forEach((name, value) -> fields.add(new PreEncodedHttpField(name, value)));
        boolean isDenied = config.acl().server().defaultPolicy() == DefaultPolicy.DENY;
        fields.add(new PreEncodedHttpField("Vary", "Accept-Encoding"));
        fields.add(
                new PreEncodedHttpField(
                        "X-Consul-Default-Acl-Policy", isDenied ? "deny" : "allow"));
        if (config.wan().translateAddrs()) {
            fields.add(new PreEncodedHttpField("X-Consul-Translate-Addresses", "true"));
        }
        common = fields.asImmutable();
    }

    /** An answer that is in memory, compressed if its client takes that. */
    ApiResponse packed(Request request, ApiResponse answer) {
        return answer.body().length >= Gzip.MIN_BYTES && Gzip.isAccepted(request, answer)
                ? answer.withBody(gzip.zip(answer.body())).with("Content-Encoding", "gzip")
                : answer;
    }

    /** Sends an answer; never blocks. */
    void send(Request request, Response response, Callback callback, ApiResponse answer) {
        ApiResponse packed = packed(request, answer);
        head(response, packed);
        byte[] body = packed.body();
        if (body.length > MAX_COUNTED) {
            response.getHeaders().put(HttpHeader.TRANSFER_ENCODING, "chunked");
        } else {
            response.getHeaders().put(HttpHeader.CONTENT_LENGTH, body.length);
        }
        response.write(true, ByteBuffer.wrap(body), callback);
    }

    /** Sends the head of an answer whose body follows. */
    OutputStream stream(Response response, ApiResponse head) {
        head(response, head);
        // Jetty would end it with the connection if the client wants that closed, and then nobody
        // could tell an answer that is cut off.
        response.getHeaders().put(HttpHeader.TRANSFER_ENCODING, "chunked");
        return Content.Sink.asOutputStream(response);
    }

    /** Sets the lines that all answers have. */
    void begin(Response response) {
        response.getHeaders().add(common);
    }

    /** Sets the status and the headers, except those that describe the form of the body. */
    private void head(Response response, ApiResponse answer) {
        response.setStatus(answer.status());
        begin(response);
        HttpFields.Mutable fields = response.getHeaders();
        String type = answer.contentType();
        if (type != null) {
            fields.put(HttpHeader.CONTENT_TYPE, type);
        }
        for (Header line : answer.headers()) {
            fields.add(new HttpField(line.name(), line.value()));
        }
    }
}
