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
 * The answer to a request.
 *
 * @param contentType null for an answer without content
 * @param body never changed after; may be shared by many answers
 * @param headers its own lines, beside those that all answers have
 * @param content what a large answer has instead of {@code body}; null for others. Taken once, on a
 *     thread that may wait
 * @param known what the server that was asked knows beside
 */
public record ApiResponse(
        int status,
        @Nullable String contentType,
        byte[] body,
        List<Header> headers,
        @Nullable StreamingBody content,
        QueryMeta known) {
    /**
     * What a server knows beside an answer.
     *
     * @param filtered whether the caller may not see all that belongs to it
     * @param index value of {@code X-Consul-Index}, at least 1; 0 after a write
     * @param leader whether it knows one
     * @param lastContactMillis age of a stale answer: time since this server's last contact with
     *     the leader; 0 on the leader
     */
    public record QueryMeta(boolean filtered, long index, boolean leader, long lastContactMillis) {
        static final QueryMeta NOTHING = new QueryMeta(false, 0, true, 0);
    }

    public static final String JSON = "application/json";
    public static final String TEXT = "text/plain; charset=utf-8";

    private static final Header NOSNIFF = new Header("X-Content-Type-Options", "nosniff");

    /** JSON that is written already. */
    public static ApiResponse json(byte[] json) {
        return new ApiResponse(200, JSON, json, List.of(), null, QueryMeta.NOTHING);
    }

    /** What knows the form in which a request wants its JSON. */
    @FunctionalInterface
    public interface JsonFormat {
        byte[] json(@Nullable Object value);
    }

    /** {@code value} as JSON, indented if the request has {@code pretty}. */
    public static ApiResponse json(JsonFormat request, @Nullable Object value) {
        return json(request.json(value));
    }

    /** A message for people. */
    public static ApiResponse text(int status, String message) {
        return new ApiResponse(
                status,
                TEXT,
                message.getBytes(StandardCharsets.UTF_8),
                List.of(NOSNIFF),
                null,
                QueryMeta.NOTHING);
    }

    public static ApiResponse empty(int status) {
        return new ApiResponse(status, null, ByteArrays.NONE, List.of(), null, QueryMeta.NOTHING);
    }

    public static ApiResponse of(ApiException error) {
        int status = error.kind().httpStatus();
        ApiResponse answer = error.text().isEmpty() ? empty(status) : text(status, error.text());
        return error.kind() == ApiException.Kind.OVERLOADED
                ? answer.with("Retry-After", "1")
                : answer;
    }

    /** Whether a header such as {@code Accept} names a form, and not with the quality 0. */
    public static boolean isAccepted(@Nullable String header, String form) {
        if (header == null || !header.toLowerCase(Locale.ROOT).contains(form)) {
            return false;
        }
        for (String each : header.toLowerCase(Locale.ROOT).split(",", -1)) {
            String[] parts = each.split(";", 2);
            if (parts[0].strip().equals(form)) {
                return parts.length < 2 || !parts[1].strip().matches("q=0(\\.0*)?");
            }
        }
        return false;
    }

    public ApiResponse with(String name, String value) {
        return withAll(List.of(new Header(name, value)));
    }

    public ApiResponse withAll(List<Header> lines) {
        var more = new ArrayList<Header>(headers);
        more.addAll(lines);
        return new ApiResponse(status, contentType, body, more, content, known);
    }

    /** The same with a body that is made while the client takes it. */
    public ApiResponse withContent(StreamingBody other) {
        return new ApiResponse(status, contentType, ByteArrays.NONE, headers, other, known);
    }

    public ApiResponse withBody(byte[] other) {
        return new ApiResponse(status, contentType, other, headers, null, known);
    }

    public ApiResponse withStatus(int other) {
        return new ApiResponse(other, contentType, body, headers, content, known);
    }

    public ApiResponse withContentType(String other) {
        return new ApiResponse(status, other, body, headers, content, known);
    }

    public ApiResponse with(QueryMeta other) {
        return new ApiResponse(status, contentType, body, headers, content, other);
    }

    public ApiResponse withIndex(long other) {
        return with(new QueryMeta(known.filtered, other, known.leader, known.lastContactMillis));
    }

    /** False for an absent key, or a prefix without keys. */
    public boolean found() {
        return status != 404;
    }

    public long index() {
        return known.index;
    }

    public long lastContactMillis() {
        return known.lastContactMillis;
    }

    /** The same with its body in memory, unless that has more than {@code most} bytes. */
    public ApiResponse whole(int most) {
        if (content == null) {
            return this;
        }
        var whole = new ByteArrayOutputStream();
        try {
            content.writeTo(new ThresholdingOutputStream(most, _ -> refuse(), _ -> whole));
        } catch (BodyTooLargeException e) {
            return this;
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        return withBody(whole.toByteArray());
    }

    private static void refuse() throws BodyTooLargeException {
        throw new BodyTooLargeException();
    }

    private static final class BodyTooLargeException extends IOException {
        private static final long serialVersionUID = 1L;
    }

    /** Writes the body, which may be made meanwhile. */
    public void writeTo(OutputStream out) throws IOException {
        if (content == null) {
            out.write(body);
        } else {
            content.writeTo(out);
        }
    }
}
