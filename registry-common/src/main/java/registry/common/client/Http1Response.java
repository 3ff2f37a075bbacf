package registry.common.client;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.EOFException;
import java.io.FilterInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.net.ProtocolException;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import org.apache.hc.core5.http.ConnectionClosedException;
import org.apache.hc.core5.http.TruncatedChunkException;
import org.apache.hc.core5.http.config.Http1Config;
import org.apache.hc.core5.http.impl.io.ChunkedInputStream;
import org.apache.hc.core5.http.impl.io.ContentLengthInputStream;
import org.apache.hc.core5.http.impl.io.SessionInputBufferImpl;
import registry.common.net.PercentEncoding;

/**
 * An HTTP/1.1 response (RFC 9112) that is read from a connection. The error messages for a malformed status line and
 * for oversized headers follow those of Go's HTTP client.
 */
public final class Http1Response {
    private static final int MAX_HEADER_BYTES = 64 << 10;

    /** The length to which {@link #readBrief} truncates each line. */
    private static final int MAX_BRIEF_LINE_CHARS = 4 << 10;

    /** Twice the length of the URLs that nginx and Apache accept by default. */
    private static final int MAX_LOCATION_BYTES = 16 << 10;

    private static final String LOCATION_PREFIX = "Location:";

    private static final Set<String> BRIEF_HEADERS =
            Set.of("content-encoding", "content-length", "location", "transfer-encoding");

    private static final Set<Integer> REDIRECT_CODES = Set.of(301, 302, 303, 307, 308);

    private static final Http1Config TRAILER_LIMITS = Http1Config.custom()
            .setMaxHeaderCount(8)
            .setMaxLineLength(MAX_BRIEF_LINE_CHARS)
            .build();

    private static final int BUFFER_BYTES = 512;
    private static final long UNTIL_CLOSED = Long.MAX_VALUE;

    private final InputStream in;
    private final int maxLineChars;
    private final boolean isHttp10;
    private final String status;
    private final Map<String, List<String>> headers = new TreeMap<>(String.CASE_INSENSITIVE_ORDER);

    /** The total length of the lines read so far, including their truncated parts. */
    private long lineBytes;

    private Http1Response(InputStream in, boolean isBrief) throws IOException {
        this.in = in;
        maxLineChars = isBrief ? MAX_BRIEF_LINE_CHARS : MAX_HEADER_BYTES;
        String first = readLine();
        int space = first.indexOf(' ');
        if (!first.startsWith("HTTP/") || space < 0) {
            throw new ProtocolException("malformed HTTP response \"" + first + "\"");
        }
        isHttp10 = first.startsWith("HTTP/1.0");
        status = new String(first.substring(space + 1).strip().getBytes(ISO_8859_1), UTF_8);
        if (!status.matches("(?s)[0-9]{3}.*")) {
            throw new ProtocolException("malformed HTTP status code \"" + status + "\"");
        }
        long start = lineBytes;
        for (String line = readLine(); !line.isEmpty(); line = readLine()) {
            if (lineBytes - start > MAX_HEADER_BYTES) {
                throw new IOException("server response headers exceeded " + MAX_HEADER_BYTES + " bytes; aborted");
            }
            int colon = line.indexOf(':');
            String name = line.substring(0, Math.max(0, colon)).strip();
            if (colon > 0
                    && (!isBrief
                            || (BRIEF_HEADERS.contains(name.toLowerCase(Locale.ROOT)) && !headers.containsKey(name)))) {
                headers.computeIfAbsent(name, _ -> new ArrayList<>())
                        .add(line.substring(colon + 1).strip());
            }
        }
    }

    /** Reads the status line and headers of a response. Informational (1xx) responses are skipped. */
    public static Http1Response read(InputStream in) throws IOException {
        return read(in, false);
    }

    /**
     * Reads a response like {@link #read} in little memory. Keeps only the headers that describe the body or a
     * redirect, and truncates long lines.
     */
    public static Http1Response readBrief(InputStream in) throws IOException {
        return read(in, true);
    }

    private static Http1Response read(InputStream in, boolean isBrief) throws IOException {
        var response = new Http1Response(in, isBrief);
        while (response.code() < 200) {
            response = new Http1Response(in, isBrief);
        }
        return response;
    }

    public int code() {
        return Integer.parseInt(status, 0, 3, 10);
    }

    /** Returns the status code and reason phrase as they were sent, such as {@code 200 OK}. */
    public String status() {
        return status;
    }

    /** Returns the headers in a map with case-insensitive keys. */
    public Map<String, List<String>> headers() {
        return headers;
    }

    /** Returns the first value of a header, or an empty string if the header is missing. */
    public String header(String name) {
        return headers.getOrDefault(name, List.of("")).getFirst();
    }

    /**
     * Returns the target of a redirect, or an empty string if the response is not one. A target that is not valid UTF-8
     * is percent-encoded, which preserves its bytes.
     *
     * @throws IOException if the target is too long
     */
    public String redirectTarget() throws IOException {
        if (!REDIRECT_CODES.contains(code())) {
            return "";
        }
        byte[] bytes = header("Location").getBytes(ISO_8859_1);
        if (bytes.length > MAX_LOCATION_BYTES) {
            throw new IOException("the Location header exceeds " + MAX_LOCATION_BYTES + " bytes");
        }
        String text = new String(bytes, UTF_8);
        return text.contains("\ufffd") ? PercentEncoding.nonAscii(bytes) : text;
    }

    /**
     * Returns the body. It ends after {@code Content-Length} bytes, after the last chunk, or else when the connection
     * closes. If the body has a length or is chunked, reading it throws an {@link IOException} when the connection
     * closes early. Closing it has no effect.
     */
    public InputStream body() throws IOException {
        var buffer = new SessionInputBufferImpl(BUFFER_BYTES, MAX_BRIEF_LINE_CHARS);
        InputStream body = in;
        if (isChunked()) {
            body = new ChunkedInputStream(buffer, in, TRAILER_LIMITS);
        } else if (length() != UNTIL_CLOSED) {
            body = new ContentLengthInputStream(buffer, in, length());
        }
        return new FilterInputStream(body) {
            @Override
            public int read(byte[] bytes, int offset, int length) throws IOException {
                try {
                    return super.read(bytes, offset, length);
                } catch (ConnectionClosedException | TruncatedChunkException e) {
                    throw new IOException("unexpected EOF", e);
                }
            }

            @Override
            public void close() {
                // HttpCore would read the rest of the body, which may be endless.
            }
        };
    }

    private boolean isChunked() {
        return header("Transfer-Encoding").toLowerCase(Locale.ROOT).endsWith("chunked");
    }

    /** Returns the length of a body that is not chunked. */
    private long length() throws IOException {
        if (code() == 204 || code() == 304) {
            return 0;
        }
        String length = header("Content-Length");
        if (!length.matches("0*+[0-9]{0,18}")) {
            throw new IOException("bad length \"" + length + "\" in response");
        }
        return length.isEmpty() ? UNTIL_CLOSED : Long.parseLong(length);
    }

    /** Returns whether the connection can be reused after the body has been read. */
    boolean isKeepAlive() throws IOException {
        return !isHttp10
                && (isChunked() || length() != UNTIL_CLOSED)
                && !header("Connection").equalsIgnoreCase("close");
    }

    /** Reads a line, with one character for each byte. */
    private String readLine() throws IOException {
        long start = lineBytes;
        int maxChars = maxLineChars;
        var text = new StringBuilder(64);
        for (int b = in.read(); b != '\n'; b = in.read()) {
            if (b < 0) {
                throw new EOFException("unexpected end of file");
            }
            if (text.length() < maxChars) {
                text.append((char) b);
            }
            if (text.length() == LOCATION_PREFIX.length() && LOCATION_PREFIX.equalsIgnoreCase(text.toString())) {
                // Keep more than the limit, so that a truncated value is rejected.
                maxChars += MAX_LOCATION_BYTES;
            }
            if (++lineBytes - start > MAX_HEADER_BYTES) {
                throw new IOException("a line of the HTTP response exceeds " + MAX_HEADER_BYTES + " bytes");
            }
        }
        int end = text.length();
        return end > 0 && text.charAt(end - 1) == '\r' ? text.substring(0, end - 1) : text.toString();
    }
}
