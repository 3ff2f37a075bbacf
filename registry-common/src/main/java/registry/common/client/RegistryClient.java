package registry.common.client;

import java.io.BufferedInputStream;
import java.io.BufferedOutputStream;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.net.URI;
import java.net.URISyntaxException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentLinkedDeque;
import org.jspecify.annotations.Nullable;
import registry.common.tls.ClientTls;

/**
 * Sends requests to one agent and returns its answers, whatever their status. It follows no
 * redirects. Safe for any thread. Calls block, and end early only when a virtual thread is
 * interrupted.
 *
 * <p>The connections are its own: at their first use the JDK's clients look for plug-ins in all
 * jars, which takes a command longer than all the rest. Source: RFC 9112
 */
public final class RegistryClient implements AutoCloseable {
    /** How long a connection is kept for the next request. */
    private static final long KEPT_NANOS = Duration.ofSeconds(5).toNanos();

    /**
     * The same for a write, which is not sent again when it meets a connection that the agent has
     * ended meanwhile.
     */
    private static final long KEPT_FOR_WRITES_NANOS = Duration.ofMillis(100).toNanos();

    private static final int CHUNK = 16 << 10;

    private static final Duration PATIENCE = Duration.ofMinutes(5);
    private static final Duration FOREVER = Duration.ofMillis(Integer.MAX_VALUE);

    private final AgentAddress agent;
    private final Map<String, String> headers;
    private volatile boolean keepsConnections;
    private final Deque<Idle> idle = new ConcurrentLinkedDeque<>();

    private record Idle(Socket connection, long since) {}

    private record Request(String method, String target, InputStream body, long length) {
        Request(String method, String target, byte[] body) {
            this(method, target, new ByteArrayInputStream(body), body.length);
        }

        private boolean writes() {
            return length > 0 || method.equals("PUT") || method.equals("POST");
        }
    }

    /** An answer. */
    public record Answer(int status, byte[] body, Map<String, List<String>> headers) {
        public Answer {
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
         * {@code X-Consul-Index}, where the endpoint has one: unsigned, as that of events takes all
         * 64 bits.
         */
        public OptionalLong index() {
            return header("X-Consul-Index").filter(text -> text.matches("[0-9]{1,20}")).stream()
                    .mapToLong(Long::parseUnsignedLong)
                    .findFirst();
        }

        public Optional<String> header(String name) {
            List<String> values = headers.get(name);
            return values == null || values.isEmpty()
                    ? Optional.empty()
                    : Optional.of(values.getFirst());
        }
    }

    /**
     * Keeps connections for the next request.
     *
     * @param agent {@code http://host:port} or {@code https://host:port}, without a path; or a UNIX
     *     socket, {@code unix:///path}
     * @param token sent as {@code X-Consul-Token}; null or empty for none
     */
    public RegistryClient(URI agent, @Nullable String token) {
        this(agent, token, ClientTls.DEFAULT);
    }

    /** The agent that listens on a UNIX socket. */
    public static URI socket(Path path) {
        try {
            return new URI("unix", "", path.toAbsolutePath().toString(), null, null);
        } catch (URISyntaxException e) {
            throw new IllegalArgumentException(e);
        }
    }

    /** The same with TLS of one's own for {@code https}. */
    public RegistryClient(URI agent, @Nullable String token, ClientTls tls) {
        this(
                agent,
                token == null || token.isEmpty() ? Map.of() : Map.of("X-Consul-Token", token),
                tls,
                true);
    }

    private RegistryClient(
            URI agent, Map<String, String> headers, ClientTls tls, boolean keepsConnections) {
        this.agent = new AgentAddress(agent, tls);
        this.headers = Map.copyOf(headers);
        this.keepsConnections = keepsConnections;
    }

    /** A client for few requests: one connection each. */
    public static RegistryClient shortLived(URI agent, Map<String, String> headers, ClientTls tls) {
        return new RegistryClient(agent, headers, tls, false);
    }

    public URI agent() {
        return agent.uri();
    }

    /**
     * @param pathAndQuery begins with {@code /v1/}, encoded already
     * @param timeout for the whole exchange; for a blocking query more than wait × 17/16
     * @throws IOException when the agent can't be reached or the timeout passes
     */
    public Answer send(String method, String pathAndQuery, byte[] body, Duration timeout)
            throws IOException, InterruptedException {
        return send(method, pathAndQuery, body, timeout, null);
    }

    /**
     * The same.
     *
     * @param to takes the body of an answer of status 200; any other body stands in the answer
     */
    public Answer send(
            String method,
            String pathAndQuery,
            byte[] body,
            Duration timeout,
            @Nullable OutputStream to)
            throws IOException, InterruptedException {
        var request = new Request(method, pathAndQuery, body);
        long deadline = System.nanoTime() + timeout.toNanos();
        try {
            Socket kept = lastKept(request.writes() ? KEPT_FOR_WRITES_NANOS : KEPT_NANOS);
            if (kept != null) {
                try {
                    return exchange(kept, request, to, timeout, deadline);
                } catch (SocketTimeoutException e) {
                    throw e;
                } catch (IOException e) {
                    // The agent may have ended the connection, or have carried out what it read.
                    if (request.writes()) {
                        throw e;
                    }
                }
            }
            return exchange(agent.connect(), request, to, timeout, deadline);
        } catch (IOException e) {
            // The interrupt of a virtual thread closes the socket it waits at.
            if (Thread.interrupted()) {
                throw new InterruptedException();
            }
            throw agent.explained(e);
        }
    }

    public Answer get(String pathAndQuery, Duration timeout)
            throws IOException, InterruptedException {
        return send("GET", pathAndQuery, new byte[0], timeout);
    }

    public Answer put(String pathAndQuery, byte[] body, Duration timeout)
            throws IOException, InterruptedException {
        return send("PUT", pathAndQuery, body, timeout);
    }

    /**
     * Gets what is too long for memory, over a connection of its own.
     *
     * @param to takes the body of an answer of status 200; any other body stands in the answer
     */
    public Answer download(String pathAndQuery, OutputStream to) throws IOException {
        return transfer(new Request("GET", pathAndQuery, new byte[0]), to, PATIENCE);
    }

    /** The same for a body that has no end, and may pause for as long as it likes. */
    public Answer follow(String pathAndQuery, OutputStream to) throws IOException {
        return transfer(new Request("GET", pathAndQuery, new byte[0]), to, FOREVER);
    }

    /** Puts a file, over a connection of its own. */
    public Answer upload(String pathAndQuery, Path file) throws IOException {
        try (InputStream in = Files.newInputStream(file)) {
            var request = new Request("PUT", pathAndQuery, in, Files.size(file));
            return transfer(request, null, PATIENCE);
        }
    }

    /**
     * An exchange over a connection of its own.
     *
     * @param to takes the body of an answer of status 200; any other body stands in the answer
     * @param patience the longest pause
     */
    private Answer transfer(Request request, @Nullable OutputStream to, Duration patience)
            throws IOException {
        try {
            return exchange(
                    agent.connect(), request, to, patience, System.nanoTime() + Long.MAX_VALUE / 2);
        } catch (IOException e) {
            throw agent.explained(e);
        }
    }

    private @Nullable Socket lastKept(long nanos) throws IOException {
        // Those left from a burst of requests go one by one.
        Idle first = idle.peekFirst();
        if (first != null && System.nanoTime() - first.since >= KEPT_NANOS && idle.remove(first)) {
            first.connection.close();
        }
        for (Idle last = idle.pollLast(); last != null; last = idle.pollLast()) {
            if (System.nanoTime() - last.since < nanos) {
                return last.connection;
            }
            last.connection.close();
        }
        return null;
    }

    private Answer exchange(
            Socket connection,
            Request request,
            @Nullable OutputStream to,
            Duration patience,
            long deadline)
            throws IOException {
        boolean done = false;
        try {
            connection.setSoTimeout(Math.clamp(patience.toMillis(), 1, Integer.MAX_VALUE));
            write(request, connection.getOutputStream());
            Http1Response response =
                    Http1Response.read(new BufferedInputStream(connection.getInputStream()));
            agent.tls().accepted();
            var body = new ByteArrayOutputStream();
            OutputStream out = to == null || response.code() != 200 ? body : to;
            InputStream in = response.body();
            var chunk = new byte[CHUNK];
            for (int count = in.read(chunk); count >= 0; count = in.read(chunk)) {
                out.write(chunk, 0, count);
                if (System.nanoTime() - deadline > 0) {
                    throw new SocketTimeoutException("the answer does not end");
                }
            }
            done = keepsConnections && response.keepsConnection();
            return new Answer(response.code(), body.toByteArray(), response.fields());
        } finally {
            if (done) {
                idle.addLast(new Idle(connection, System.nanoTime()));
            } else {
                connection.close();
            }
        }
    }

    private void write(Request request, OutputStream output) throws IOException {
        var head = new Http1RequestEncoder(request.method, agent.target(request.target));
        head.add("Host", agent.authority());
        for (Map.Entry<String, String> line : headers.entrySet()) {
            head.add(line.getKey(), line.getValue());
        }
        if (!keepsConnections) {
            head.add("Connection", "close");
        }
        if (request.writes()) {
            if (!headers.containsKey("Content-Type")) {
                head.add("Content-Type", "application/octet-stream");
            }
            head.add("Content-Length", Long.toString(request.length));
        }
        var out = new BufferedOutputStream(output, CHUNK);
        out.write(head.toBytes());
        request.body.transferTo(out);
        out.flush();
    }

    /** Ends the connections that wait for a next request, and keeps none from now on. */
    @Override
    public void close() {
        keepsConnections = false;
        for (Idle last = idle.poll(); last != null; last = idle.poll()) {
            try {
                last.connection.close();
            } catch (IOException e) {
                // A socket that does not close can't be helped.
            }
        }
    }
}
