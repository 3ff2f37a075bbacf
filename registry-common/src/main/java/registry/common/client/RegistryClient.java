package registry.common.client;

import java.io.BufferedInputStream;
import java.io.BufferedOutputStream;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.net.URI;
import java.net.URISyntaxException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentLinkedDeque;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.common.limit.DecodingMemory;
import registry.common.os.SystemError;
import registry.common.tls.ClientTls;

/**
 * An HTTP/1.1 client for one agent. It returns error responses instead of throwing, and does not follow redirects. This
 * class is thread-safe. Calls block. A call that waits on a TCP connection can be interrupted only if it runs on a
 * virtual thread.
 *
 * <p>The class manages its own connections because the JDK's HTTP clients do not support Unix sockets.
 */
public final class RegistryClient implements AutoCloseable {
    /** How long a connection may be idle and still be reused for a request that can be retried. */
    private static final long IDLE_TIMEOUT_NANOS = Duration.ofSeconds(5).toNanos();

    /**
     * How long a connection may be idle and still be reused for a request that cannot be retried. The limit is short
     * because the agent may close an idle connection.
     */
    private static final long NO_RETRY_IDLE_TIMEOUT_NANOS =
            Duration.ofMillis(100).toNanos();

    private static final int BUFFER_BYTES = 16 << 10;

    private static final Duration TRANSFER_READ_TIMEOUT = Duration.ofMinutes(5);
    private static final Duration NO_TIMEOUT = Duration.ofMillis(Integer.MAX_VALUE);
    private static final long UNLIMITED_NANOS = Long.MAX_VALUE / 2;

    private final AgentAddress agent;
    private final Map<String, String> headers;
    private volatile boolean keepsConnections;
    private final Deque<IdleConnection> idle = new ConcurrentLinkedDeque<>();

    private record IdleConnection(Socket connection, long since) {}

    private record Request(String method, String target, InputStream body, long length) {
        Request(String method, String target, byte[] body) {
            this(method, target, new ByteArrayInputStream(body), body.length);
        }

        private boolean hasContent() {
            return length > 0 || method.equals("PUT") || method.equals("POST");
        }
    }

    /** An HTTP response. Header names are case-insensitive. */
    public record Response(int status, byte[] body, Map<String, List<String>> headers) {
        public Response {
            var byName = new TreeMap<String, List<String>>(String.CASE_INSENSITIVE_ORDER);
            byName.putAll(headers);
            headers = byName;
        }

        public boolean isOk() {
            return status >= 200 && status < 300;
        }

        public String text() {
            return new String(body, StandardCharsets.UTF_8);
        }

        /**
         * Returns the {@code X-Consul-Index} header, if present, as an unsigned number. It is unsigned because the
         * index of {@code /v1/event/list} uses all 64 bits.
         */
        public OptionalLong index() {
            return header("X-Consul-Index").filter(text -> text.matches("[0-9]{1,20}")).stream()
                    .mapToLong(Long::parseUnsignedLong)
                    .findFirst();
        }

        public Optional<String> header(String name) {
            List<String> values = headers.get(name);
            return values == null || values.isEmpty() ? Optional.empty() : Optional.of(values.getFirst());
        }
    }

    /**
     * Creates a client that reuses connections.
     *
     * @param agent {@code http://host:port}, {@code https://host:port} or {@code unix:///path}
     * @param token the ACL token to send as {@code X-Consul-Token}, or null or an empty string for none
     */
    public RegistryClient(URI agent, @Nullable String token) {
        this(agent, token, ClientTls.DEFAULT);
    }

    /** Returns the URI of an agent that listens on a Unix socket. */
    public static URI socket(Path path) {
        try {
            return new URI("unix", "", path.toAbsolutePath().toString(), null, null);
        } catch (URISyntaxException e) {
            throw new IllegalArgumentException(e);
        }
    }

    /** Creates a client that reuses connections and uses the given TLS settings for {@code https}. */
    public RegistryClient(URI agent, @Nullable String token, ClientTls tls) {
        this(agent, token == null || token.isEmpty() ? Map.of() : Map.of("X-Consul-Token", token), tls, true);
    }

    private RegistryClient(URI agent, Map<String, String> headers, ClientTls tls, boolean keepsConnections) {
        this.agent = new AgentAddress(agent, tls);
        this.headers = Map.copyOf(headers);
        this.keepsConnections = keepsConnections;
    }

    /** Returns a client that reuses connections and sends the given headers with each request. */
    public static RegistryClient withHeaders(URI agent, Map<String, String> headers, ClientTls tls) {
        return new RegistryClient(agent, headers, tls, true);
    }

    /** Returns a client that opens a new connection for each request. */
    public static RegistryClient shortLived(URI agent, Map<String, String> headers, ClientTls tls) {
        return new RegistryClient(agent, headers, tls, false);
    }

    public URI agent() {
        return agent.uri();
    }

    /**
     * Sends a request and returns the response. If a reused connection fails with an error other than a timeout, the
     * request is retried once on a new connection. Only GET requests without a body are retried.
     *
     * @param pathAndQuery the percent-encoded target, starting with {@code /v1/}
     * @param timeout how long to wait for the response. For a blocking query, it must exceed the wait time plus the
     *     jitter, which is up to 1/16 of the wait time.
     * @throws IOException if the agent is unreachable, the timeout expires, or the response does not fit in
     *     {@link DecodingMemory}
     */
    public Response send(String method, String pathAndQuery, byte[] body, Duration timeout)
            throws IOException, InterruptedException {
        return send(method, pathAndQuery, body, timeout, null);
    }

    /**
     * Sends a request as {@link #send(String, String, byte[], Duration)} does, and optionally streams the response. A
     * request with a sink is never retried.
     *
     * @param sink receives the body if the status is 200. Any other body is returned in the response.
     */
    public Response send(String method, String pathAndQuery, byte[] body, Duration timeout, @Nullable OutputStream sink)
            throws IOException, InterruptedException {
        var request = new Request(method, pathAndQuery, body);
        long deadline = System.nanoTime() + timeout.toNanos();
        // Retry only GET requests that have no body and no sink. When a connection fails, the agent may already have
        // applied a write, or the sink may already have received part of the response.
        boolean isRetryable = method.equals("GET") && body.length == 0 && sink == null;
        try {
            Socket pooled = takeIdleConnection(isRetryable ? IDLE_TIMEOUT_NANOS : NO_RETRY_IDLE_TIMEOUT_NANOS);
            if (pooled != null) {
                try {
                    return exchange(pooled, request, sink, timeout, deadline);
                } catch (SocketTimeoutException e) {
                    throw e;
                } catch (IOException e) {
                    // The agent may have closed the idle connection, so retry on a new one if that
                    // is safe. An interrupt also closes the connection, but cancels the request.
                    if (!isRetryable || Thread.currentThread().isInterrupted()) {
                        throw e;
                    }
                }
            }
            return exchange(agent.connect(), request, sink, timeout, deadline);
        } catch (IOException e) {
            // Interrupting a virtual thread closes the socket on which it is blocked.
            if (Thread.interrupted()) {
                throw new InterruptedException();
            }
            throw agent.explain(e);
        }
    }

    public Response get(String pathAndQuery, Duration timeout) throws IOException, InterruptedException {
        return send("GET", pathAndQuery, new byte[0], timeout);
    }

    public Response put(String pathAndQuery, byte[] body, Duration timeout) throws IOException, InterruptedException {
        return send("PUT", pathAndQuery, body, timeout);
    }

    /**
     * Streams a large response over a new connection.
     *
     * @param sink receives the body if the status is 200. Any other body is returned in the response.
     */
    public Response download(String pathAndQuery, OutputStream sink) throws IOException {
        return transfer(new Request("GET", pathAndQuery, new byte[0]), sink, TRANSFER_READ_TIMEOUT);
    }

    /** Streams an endless response, such as the agent's log, without a read timeout. */
    public Response follow(String pathAndQuery, OutputStream sink) throws IOException {
        return transfer(new Request("GET", pathAndQuery, new byte[0]), sink, NO_TIMEOUT);
    }

    /** Sends a file as the body of a PUT request over a new connection. */
    public Response upload(String pathAndQuery, Path file) throws IOException {
        try (InputStream in = Files.newInputStream(file)) {
            var request = new Request("PUT", pathAndQuery, in, Files.size(file));
            return transfer(request, null, TRANSFER_READ_TIMEOUT);
        }
    }

    /**
     * Sends a request over a new connection, without a deadline.
     *
     * @param sink receives the body if the status is 200. Any other body is returned in the response.
     * @param readTimeout the longest time to wait for more data
     */
    private Response transfer(Request request, @Nullable OutputStream sink, Duration readTimeout) throws IOException {
        try {
            return exchange(agent.connect(), request, sink, readTimeout, System.nanoTime() + UNLIMITED_NANOS);
        } catch (IOException e) {
            throw agent.explain(e);
        }
    }

    private @Nullable Socket takeIdleConnection(long maxIdleNanos) throws IOException {
        // Close the oldest connection if it has expired. This gradually shrinks the pool after a burst of requests.
        IdleConnection first = idle.peekFirst();
        if (first != null && System.nanoTime() - first.since >= IDLE_TIMEOUT_NANOS && idle.remove(first)) {
            first.connection.close();
        }
        for (IdleConnection last = idle.pollLast(); last != null; last = idle.pollLast()) {
            if (System.nanoTime() - last.since < maxIdleNanos) {
                return last.connection;
            }
            last.connection.close();
        }
        return null;
    }

    private Response exchange(
            Socket connection, Request request, @Nullable OutputStream sink, Duration readTimeout, long deadline)
            throws IOException {
        boolean reusable = false;
        try (var memory = new DecodingMemory()) {
            connection.setSoTimeout(Math.clamp(readTimeout.toMillis(), 1, Integer.MAX_VALUE));
            Http1Response response = sendAndReadHeaders(request, connection);
            agent.tls().markAccepted();
            List<byte[]> body = new ArrayList<>();
            InputStream in = response.body();
            var chunk = new byte[BUFFER_BYTES];
            for (int count = in.read(chunk); count >= 0; count = in.read(chunk)) {
                if (sink != null && response.code() == 200) {
                    sink.write(chunk, 0, count);
                } else {
                    reserve(memory, count);
                    body.add(Arrays.copyOf(chunk, count));
                }
                if (System.nanoTime() - deadline > 0) {
                    throw new SocketTimeoutException("timed out reading the response body");
                }
            }
            reusable = keepsConnections && response.isKeepAlive();
            return new Response(response.code(), concatenate(body), response.headers());
        } finally {
            if (reusable) {
                idle.addLast(new IdleConnection(connection, System.nanoTime()));
            } else {
                connection.close();
            }
        }
    }

    /** An agent that rejects a large request responds and closes the connection without reading the body. */
    private Http1Response sendAndReadHeaders(Request request, Socket connection) throws IOException {
        var in = new BufferedInputStream(connection.getInputStream());
        try {
            write(request, connection.getOutputStream());
        } catch (IOException e) {
            if (SystemError.BROKEN_PIPE.matches(e) || SystemError.CONNECTION_RESET.matches(e)) {
                return readRejection(in).orElseThrow(() -> e);
            }
            throw e;
        }
        return Http1Response.read(in);
    }

    /** Returns empty if no error response has arrived, or if TLS has already discarded it. */
    private static Optional<Http1Response> readRejection(InputStream in) {
        try {
            return Optional.of(Http1Response.read(in)).filter(response -> response.code() >= 400);
        } catch (IOException e) {
            return Optional.empty();
        }
    }

    private static byte[] concatenate(List<byte[]> chunks) {
        var all = ByteBuffer.allocate(
                chunks.stream().mapToInt(chunk -> chunk.length).sum());
        chunks.forEach(all::put);
        return all.array();
    }

    private static void reserve(DecodingMemory memory, int bytes) throws IOException {
        try {
            memory.reserve(bytes);
        } catch (ApiException e) {
            throw new IOException(e.text(), e);
        }
    }

    private void write(Request request, OutputStream output) throws IOException {
        var encoder = new Http1RequestEncoder(request.method, agent.target(request.target));
        encoder.add("Host", agent.authority());
        for (Map.Entry<String, String> header : headers.entrySet()) {
            encoder.add(header.getKey(), header.getValue());
        }
        if (!keepsConnections) {
            encoder.add("Connection", "close");
        }
        if (request.hasContent()) {
            if (!headers.containsKey("Content-Type")) {
                encoder.add("Content-Type", "application/octet-stream");
            }
            encoder.add("Content-Length", Long.toString(request.length));
        }
        var out = new BufferedOutputStream(output, BUFFER_BYTES);
        out.write(encoder.toBytes());
        request.body.transferTo(out);
        out.flush();
    }

    /** Closes the idle connections and stops reusing connections. */
    @Override
    public void close() {
        keepsConnections = false;
        for (IdleConnection last = idle.poll(); last != null; last = idle.poll()) {
            try {
                last.connection.close();
            } catch (IOException e) {
                // Nothing can be done about a failure to close.
            }
        }
    }
}
