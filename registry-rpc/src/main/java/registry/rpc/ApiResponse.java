package registry.rpc;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import org.apache.commons.io.output.ThresholdingOutputStream;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.common.util.ByteArrays;

/**
 * The response to an API request.
 *
 * @param contentType the media type, or null if the response has no body
 * @param body the body, which may be shared between responses and must not be modified
 * @param headers the headers specific to this response, in addition to the standard ones
 * @param content a streaming body that replaces {@code body} in a large response, or null. Writing it may block, and is
 *     not always {@linkplain StreamingBody repeatable}.
 * @param queryMeta the query metadata reported by the server
 */
public record ApiResponse(
        int status,
        @Nullable String contentType,
        byte[] body,
        List<Header> headers,
        @Nullable StreamingBody content,
        QueryMeta queryMeta) {
    /**
     * The metadata that a server reports with a query result.
     *
     * @param filtered whether ACLs may have hidden part of the result
     * @param index the value of {@code X-Consul-Index}: at least 1 for a query, and 0 for a write
     * @param leader whether the server knows a leader
     * @param lastContactMillis the time since the server was last known to be up to date with the leader; 0 on the
     *     leader
     */
    public record QueryMeta(boolean filtered, long index, boolean leader, long lastContactMillis) {
        static final QueryMeta NONE = new QueryMeta(false, 0, true, 0);
    }

    public static final String JSON = "application/json";
    public static final String TEXT = "text/plain; charset=utf-8";

    private static final Header NOSNIFF = new Header("X-Content-Type-Options", "nosniff");

    /** Returns a 200 response with a body that is already encoded as JSON. */
    public static ApiResponse json(byte[] json) {
        return new ApiResponse(200, JSON, json, List.of(), null, QueryMeta.NONE);
    }

    /**
     * Encodes JSON in the format that the client has requested, either compact or indented. The request classes
     * implement this interface.
     */
    @FunctionalInterface
    public interface JsonFormat {
        byte[] json(@Nullable Object value);
    }

    /**
     * Returns a 200 response with {@code value} as JSON. The JSON is indented if the request has {@code ?pretty} or was
     * received by an agent in development mode.
     */
    public static ApiResponse json(JsonFormat request, @Nullable Object value) {
        return json(request.json(value));
    }

    /** Returns a plain text response. */
    public static ApiResponse text(int status, String message) {
        return new ApiResponse(
                status, TEXT, message.getBytes(StandardCharsets.UTF_8), List.of(NOSNIFF), null, QueryMeta.NONE);
    }

    public static ApiResponse empty(int status) {
        return new ApiResponse(status, null, ByteArrays.NONE, List.of(), null, QueryMeta.NONE);
    }

    public static ApiResponse of(ApiException error) {
        int status = error.kind().httpStatus();
        ApiResponse response = error.text().isEmpty() ? empty(status) : text(status, error.text());
        return error.kind() == ApiException.Kind.OVERLOADED ? response.with("Retry-After", "1") : response;
    }

    /**
     * Returns whether a header such as {@code Accept} lists the given value. A value with {@code q=0} counts as not
     * listed.
     *
     * @param header the header's value, or null if it is absent
     * @param value the media type or encoding, in lowercase
     */
    public static boolean isAccepted(@Nullable String header, String value) {
        if (header == null || !header.toLowerCase(Locale.ROOT).contains(value)) {
            return false;
        }
        for (String element : header.toLowerCase(Locale.ROOT).split(",", -1)) {
            String[] parts = element.split(";", 2);
            if (parts[0].strip().equals(value)) {
                return parts.length < 2 || !parts[1].strip().matches("q=0(\\.0*)?");
            }
        }
        return false;
    }

    public ApiResponse with(String name, String value) {
        return withAll(List.of(new Header(name, value)));
    }

    public ApiResponse withAll(List<Header> extraHeaders) {
        var allHeaders = new ArrayList<Header>(headers);
        allHeaders.addAll(extraHeaders);
        return new ApiResponse(status, contentType, body, allHeaders, content, queryMeta);
    }

    /** Returns a copy with a streaming body. */
    public ApiResponse withContent(StreamingBody other) {
        return new ApiResponse(status, contentType, ByteArrays.NONE, headers, other, queryMeta);
    }

    public ApiResponse withBody(byte[] other) {
        return new ApiResponse(status, contentType, other, headers, null, queryMeta);
    }

    public ApiResponse withStatus(int other) {
        return new ApiResponse(other, contentType, body, headers, content, queryMeta);
    }

    public ApiResponse withContentType(String other) {
        return new ApiResponse(status, other, body, headers, content, queryMeta);
    }

    public ApiResponse with(QueryMeta other) {
        return new ApiResponse(status, contentType, body, headers, content, other);
    }

    public ApiResponse withIndex(long other) {
        return with(new QueryMeta(queryMeta.filtered, other, queryMeta.leader, queryMeta.lastContactMillis));
    }

    /**
     * Returns false if the status is 404, and true for every other status, including errors. For example, a KV read
     * returns 404 if the key does not exist or no key has the requested prefix.
     */
    public boolean found() {
        return status != 404;
    }

    public long index() {
        return queryMeta.index;
    }

    public long lastContactMillis() {
        return queryMeta.lastContactMillis;
    }

    /**
     * Returns a copy whose streaming body has been read into memory. Returns this response if it has no streaming body
     * or the body exceeds {@code maxBytes}. In the latter case, a part of the body may have been written already, so
     * the caller may use only a {@linkplain StreamingBody repeatable} body afterward.
     */
    public ApiResponse buffered(int maxBytes) {
        if (content == null || content.minBytes() > maxBytes) {
            return this;
        }
        var buffer = new ByteArrayOutputStream();
        try {
            content.writeTo(new ThresholdingOutputStream(maxBytes, _ -> throwBodyTooLarge(), _ -> buffer));
        } catch (BodyTooLargeException e) {
            return this;
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        return withBody(buffer.toByteArray());
    }

    private static void throwBodyTooLarge() throws BodyTooLargeException {
        throw new BodyTooLargeException();
    }

    private static final class BodyTooLargeException extends IOException {}

    /** Returns a copy without a streaming body if that body is in memory, or else this response. */
    public ApiResponse inMemory() {
        byte[] bytes = content == null ? null : content.bytes();
        return bytes == null ? this : withBody(bytes);
    }

    /** Writes the body. A streaming body is generated during this call. */
    public void writeTo(OutputStream out) throws IOException {
        if (content == null) {
            out.write(body);
        } else {
            content.writeTo(out);
        }
    }
}
