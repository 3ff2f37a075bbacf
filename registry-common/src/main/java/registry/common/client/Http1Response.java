package registry.common.client;

import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;

/**
 * An HTTP/1.1 response (RFC 9112) that is read from a connection. The error messages for a
 * malformed status line and for oversized headers follow those of Go's HTTP client.
 */
public final class Http1Response {
    private static final int MAX_HEADER_BYTES = 64 << 10;

    /** The length to which {@link #readBrief} truncates each line. */
    private static final int MAX_BRIEF_LINE_CHARS = 4 << 10;

    private static final Set<String> BRIEF_HEADERS =
            Set.of("content-encoding", "content-length", "location", "transfer-encoding");

    private static final long UNTIL_CLOSED = Long.MAX_VALUE;

    private final InputStream in;
    private final int maxLineChars;
    private final String status;
    private final Map<String, List<String>> headers = new TreeMap<>(String.CASE_INSENSITIVE_ORDER);

    /** The total length of the lines read so far, including their truncated parts. */
    private long lineBytes;

    private Http1Response(InputStream in, boolean isBrief) throws IOException {
        this.in = in;
        maxLineChars = isBrief ? MAX_BRIEF_LINE_CHARS : MAX_HEADER_BYTES;
        String first = readLine(in);
        int space = first.indexOf(' ');
        if (!first.startsWith("HTTP/") || space < 0) {
            throw new IOException("malformed HTTP response \"" + first + "\"");
        }
        status = first.substring(space + 1).strip();
        if (!status.matches("[0-9]{3}.*")) {
            throw new IOException("malformed HTTP status code \"" + status + "\"");
        }
        long start = lineBytes;
        for (String line = readLine(in); !line.isEmpty(); line = readLine(in)) {
            if (lineBytes - start > MAX_HEADER_BYTES) {
                throw new IOException(
                        "server response headers exceeded " + MAX_HEADER_BYTES + " bytes; aborted");
            }
            int colon = line.indexOf(':');
            String name = line.substring(0, Math.max(0, colon)).strip();
            if (colon > 0
                    && (!isBrief
                            || BRIEF_HEADERS.contains(name.toLowerCase(Locale.ROOT))
                                    && !headers.containsKey(name))) {
                headers.computeIfAbsent(name, _ -> new ArrayList<>())
                        .add(line.substring(colon + 1).strip());
            }
        }
    }

    /**
     * Reads the status line and headers of a response. Informational (1xx) responses are skipped.
     */
    public static Http1Response read(InputStream in) throws IOException {
        return read(in, false);
    }

    /**
     * Reads a response like {@link #read} in little memory. Keeps only the headers that describe
     * the body or a redirect, and truncates long lines.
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
     * Returns the body. It ends after {@code Content-Length} bytes, after the last chunk, or else
     * when the connection closes. If the body has a length or is chunked, reading it throws an
     * {@link IOException} when the connection closes early.
     */
    public InputStream body() throws IOException {
        return new Body(isChunked(), length());
    }

    private boolean isChunked() {
        return header("Transfer-Encoding").toLowerCase(Locale.ROOT).endsWith("chunked");
    }

    private long length() throws IOException {
        if (isChunked() || code() == 204 || code() == 304) {
            return 0;
        }
        String length = header("Content-Length");
        return length.isEmpty() ? UNTIL_CLOSED : parseLength(length, 10);
    }

    /** Returns whether the connection can be reused after the body has been read. */
    boolean isKeepAlive() throws IOException {
        return length() != UNTIL_CLOSED && !header("Connection").equalsIgnoreCase("close");
    }

    private static long parseLength(String text, int radix) throws IOException {
        try {
            return Long.parseUnsignedLong(text, radix);
        } catch (NumberFormatException e) {
            throw new IOException("bad length \"" + text + "\" in response", e);
        }
    }

    private String readLine(InputStream in) throws IOException {
        long start = lineBytes;
        var text = new StringBuilder(64);
        for (int b = in.read(); b != '\n'; b = in.read()) {
            if (b < 0) {
                throw new EOFException("unexpected end of file");
            }
            if (text.length() < maxLineChars) {
                text.append((char) b);
            }
            if (++lineBytes - start > MAX_HEADER_BYTES) {
                throw new IOException(
                        "a line of the HTTP response exceeds " + MAX_HEADER_BYTES + " bytes");
            }
        }
        int end = text.length();
        return end > 0 && text.charAt(end - 1) == '\r'
                ? text.substring(0, end - 1)
                : text.toString();
    }

    private final class Body extends InputStream {
        private final boolean chunked;

        /**
         * The number of unread bytes in the body or in the current chunk, or {@code UNTIL_CLOSED}
         * if the body ends when the connection closes.
         */
        private long remaining;

        private boolean started;
        private boolean ended;

        Body(boolean chunked, long length) {
            this.chunked = chunked;
            remaining = length;
        }

        @Override
        public int read() throws IOException {
            byte[] one = new byte[1];
            return read(one, 0, 1) < 0 ? -1 : Byte.toUnsignedInt(one[0]);
        }

        @Override
        public int read(byte[] bytes, int offset, int length) throws IOException {
            if (length == 0) {
                return 0;
            }
            if (remaining == 0 && !nextChunk()) {
                return -1;
            }
            int count = in.read(bytes, offset, (int) Math.min(length, remaining));
            if (remaining == UNTIL_CLOSED) {
                return count;
            }
            if (count < 0) {
                throw new IOException("unexpected EOF");
            }
            remaining -= count;
            return count;
        }

        private boolean nextChunk() throws IOException {
            if (!chunked || ended) {
                return false;
            }
            if (started) {
                readLine(in);
            }
            started = true;
            remaining = parseLength(readLine(in).split(";", 2)[0].strip(), 16);
            ended = remaining == 0;
            while (ended && !readLine(in).isEmpty()) {
                // Skip the trailers.
            }
            return !ended;
        }
    }
}
