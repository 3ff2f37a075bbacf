package registry.it.hostile;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.function.IntFunction;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/** The bytes that {@link GeneratedRequestsIT} sends, as strings with one byte per character. */
final class HostileRequests {
    static final String TOKEN = "root";
    static final String LARGE_VALUE = "/v1/kv/large";

    /** A placeholder for the index of the session list. A query with a future index ends early. */
    private static final String INDEX = "99999999";

    private static final String WAIT = "index=" + INDEX + "&wait=10m";
    private static final int STREAMS = 64;

    // Frame types and flags (RFC 9113, section 6).
    private static final int DATA = 0;
    private static final int HEADERS = 1;
    private static final int RST_STREAM = 3;
    private static final int SETTINGS = 4;
    private static final int PING = 6;
    private static final int GOAWAY = 7;
    private static final int WINDOW_UPDATE = 8;
    private static final int UNKNOWN_TYPE = 0xEE;
    private static final int END_STREAM = 1;
    private static final int END_HEADERS = 4;
    private static final int PADDED = 8;

    private HostileRequests() {}

    /** Returns a request whose blocking queries wait for a change after {@code index}. */
    static byte[] encode(Framing framing, Route route, long index) {
        return framing.request(route).replace(INDEX, "%08d".formatted(index)).getBytes(ISO_8859_1);
    }

    enum Route {
        BLOCKING("GET", "/v1/session/list?" + WAIT, "localhost", ""),
        LOCAL_BLOCKING("GET", "/v1/event/list?index=1&wait=10m", "localhost", ""),
        /** A request whose {@code Host} is accepted only after its token has been resolved. */
        DEFERRED("GET", "/v1/session/list?" + WAIT, "other.example", TOKEN),
        FILTERED("GET", "/v1/catalog/nodes?filter=Node%3D%3Dx", "localhost", ""),
        IMMEDIATE("GET", "/v1/status/leader", "localhost", ""),
        DOWNLOAD("GET", LARGE_VALUE, "localhost", TOKEN),
        LOG_STREAM("GET", "/v1/agent/monitor", "localhost", TOKEN),
        WRITE("PUT", "/v1/kv/written", "localhost", TOKEN),
        DENIED("PUT", "/v1/kv/denied", "localhost", "unknown"),
        DENIED_UPLOAD("PUT", "/v1/snapshot", "localhost", ""),
        UNKNOWN("PUT", "/v1/none", "localhost", "");

        private final String method;
        private final String target;
        private final String host;
        private final String token;

        Route(String method, String target, String host, String token) {
            this.method = method;
            this.target = target;
            this.host = host;
            this.token = token;
        }

        String http1(String... headers) {
            return "%s %s HTTP/1.1\r\nHost: %s\r\nX-Consul-Token: %s\r\n%s\r\n"
                    .formatted(method, target, host, token, repeat(headers.length, n -> headers[n] + "\r\n"));
        }

        /** Returns a HEADERS frame with additional fields, given as names and values. */
        String http2(int stream, int flags, String... more) {
            var fields = new ArrayList<>(List.of(":method", method, ":scheme", "https"));
            fields.addAll(List.of(":authority", host, ":path", target, "x-consul-token", token));
            fields.addAll(List.of(more));
            return frame(HEADERS, flags | END_HEADERS, stream, hpack(fields));
        }
    }

    /** The ways to frame an HTTP/1.1 request. */
    enum Http1 implements Framing {
        PLAIN,
        PADDED_HEADER,
        BODY,
        TINY_CHUNKS,
        CHUNK_EXTENSION,
        TRAILERS,
        PIPELINED;

        @Override
        public String request(Route route) {
            String chunked = route.http1("Transfer-Encoding: chunked");
            return switch (this) {
                case PLAIN -> route.http1("Accept-Encoding: gzip");
                case PADDED_HEADER -> route.http1("X: a" + " ".repeat(1_000_000), "Content-Length: 1") + "x";
                case BODY -> route.http1("Content-Length: 400000") + "x".repeat(400_000);
                case TINY_CHUNKS -> chunked + "1\r\nx\r\n".repeat(20_000) + "0\r\n\r\n";
                case CHUNK_EXTENSION -> chunked + "1;" + "a".repeat(500_000) + "\r\nx\r\n0\r\n\r\n";
                case TRAILERS -> chunked + "0\r\n" + "a:b\r\n".repeat(100_000) + "\r\n";
                case PIPELINED -> route.http1().repeat(120);
            };
        }

        @Override
        public String more() {
            return Route.UNKNOWN.http1().repeat(300);
        }
    }

    /** The ways to frame {@link #STREAMS} HTTP/2 requests on one connection. */
    enum Http2 implements Framing {
        PLAIN,
        PADDING,
        /** Each frame of padding is in its own TLS record, and so in its own input buffer. */
        SPARSE_PADDING,
        TINY_FRAMES,
        TRAILERS,
        REPEATED_TRAILERS,
        OVERLONG_BODY,
        /** Requests that are rejected before routing, with no window for the responses. */
        REJECTED,
        UNKNOWN_SETTINGS,
        /** Window updates that arrive while the agent cannot write. */
        WINDOW_UPDATES,
        PINGS,
        GOING_AWAY;

        @Override
        public String request(Route route) {
            String preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(SETTINGS, 0, 0, "");
            return preface + frames(route);
        }

        private String frames(Route route) {
            String complete = eachStream(id -> route.http2(id, END_STREAM));
            String open = eachStream(id -> route.http2(id, 0));
            String empty = eachStream(id -> route.http2(id, 0, "content-length", "0"));
            return switch (this) {
                case PLAIN -> complete;
                case PADDING -> empty + eachStream(id -> padding(id).repeat(2_000));
                case SPARSE_PADDING -> {
                    String filler = frame(UNKNOWN_TYPE, 0, 0, "x".repeat(16_365));
                    yield empty + eachStream(id -> (padding(id) + filler).repeat(4));
                }
                case TINY_FRAMES ->
                    open + eachStream(id -> frame(DATA, 0, id, "x").repeat(1_000));
                case TRAILERS -> open + eachStream(id -> trailers(id, 900));
                case REPEATED_TRAILERS ->
                    open + eachStream(id -> trailers(id, 1).repeat(1_500));
                case OVERLONG_BODY ->
                    eachStream(id -> route.http2(id, 0, "content-length", "1"))
                            + more()
                            + eachStream(id -> frame(DATA, 0, id, "xx"));
                case REJECTED -> windowSize(0) + eachStream(id -> route.http2(id, END_STREAM, expect()));
                case UNKNOWN_SETTINGS -> complete + repeat(1_000, HostileRequests::unknownSettings);
                case WINDOW_UPDATES ->
                    complete
                            + downloads()
                            + frame(WINDOW_UPDATE, 0, 0, int32(1)).repeat(150_000);
                case PINGS ->
                    complete + downloads() + frame(PING, 0, 0, "12345678").repeat(3_900);
                case GOING_AWAY -> complete + frame(GOAWAY, 0, 0, int32(0) + int32(0));
            };
        }

        @Override
        public String more() {
            return frame(UNKNOWN_TYPE, 0, 0, "x".repeat(16_000)).repeat(4);
        }

        /** Returns the frames that reset all streams. */
        static String resets() {
            return eachStream(id -> frame(RST_STREAM, 0, id, int32(8)));
        }
    }

    sealed interface Framing {
        String request(Route route);

        /** Returns bytes that may follow the request any number of times. */
        String more();
    }

    /** Returns requests for more data than the socket buffers hold. */
    private static String downloads() {
        return windowSize(1 << 30)
                + frame(WINDOW_UPDATE, 0, 0, int32(1 << 30))
                + repeat(6, n -> Route.DOWNLOAD.http2(2 * (STREAMS + n) + 1, END_STREAM));
    }

    private static String[] expect() {
        return repeat(400, _ -> "expect,unsupported,").split(",");
    }

    private static String windowSize(int bytes) {
        return frame(SETTINGS, 0, 0, "\0\4" + int32(bytes));
    }

    private static String unknownSettings(int batch) {
        return frame(SETTINGS, 0, 0, repeat(64, n -> int32(100 + 64 * batch + n).substring(2) + int32(999)));
    }

    private static String padding(int stream) {
        return frame(DATA, PADDED, stream, "\0");
    }

    private static String trailers(int stream, int fields) {
        return frame(
                HEADERS,
                END_STREAM | END_HEADERS,
                stream,
                hpack(List.of("a", "b")).repeat(fields));
    }

    /** Encodes names and values of fewer than 127 bytes as literals (RFC 7541, section 6.2.2). */
    private static String hpack(List<String> fields) {
        return repeat(
                fields.size(),
                n -> (n % 2 == 0 ? "\0" : "") + (char) fields.get(n).length() + fields.get(n));
    }

    private static String frame(int type, int flags, int stream, String payload) {
        return int32(payload.length() << 8 | type) + (char) flags + int32(stream) + payload;
    }

    private static String int32(int value) {
        return new String(ByteBuffer.allocate(4).putInt(value).array(), ISO_8859_1);
    }

    private static String eachStream(IntFunction<String> frames) {
        return repeat(STREAMS, n -> frames.apply(2 * n + 1));
    }

    private static String repeat(int count, IntFunction<String> part) {
        return IntStream.range(0, count).mapToObj(part).collect(Collectors.joining());
    }
}
