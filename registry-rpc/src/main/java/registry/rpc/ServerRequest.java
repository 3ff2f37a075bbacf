package registry.rpc;

import java.io.IOException;
import java.io.OutputStream;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.api.json.Json;
import registry.api.json.Strings;
import registry.common.util.ByteArrays;

/**
 * A request from an agent to the servers.
 *
 * @param route the operation to perform
 * @param name the variable part of the URL path, such as a key or a service name; empty if the route has none
 * @param params the query parameters, by their name in the URL; a flag has the value ""
 * @param minIndex a query blocks until its index exceeds this value; 0 means that it does not block
 * @param maxWait the longest time to block, including jitter; ignored if {@code minIndex} is 0
 * @param streamed whether the caller accepts a large response as a {@link StreamingBody}
 * @param client identifies the HTTP client for per-client limits; empty for the agent itself
 * @param body empty if the request has none; must not be modified
 */
public record ServerRequest(
        RpcRoute route,
        String name,
        Map<String, List<String>> params,
        Consistency consistency,
        long minIndex,
        Duration maxWait,
        Credential credential,
        boolean streamed,
        String client,
        byte[] body)
        implements ApiResponse.JsonFormat {
    /** The parameter that selects the target datacenter. Every route accepts it. */
    public static final String DATACENTER_PARAM = "dc";

    /** The parameter that requests indented JSON. Every route accepts it. */
    public static final String PRETTY_PARAM = "pretty";

    /** Returns a non-blocking request without a body. */
    public static ServerRequest of(
            RpcRoute route, Credential credential, String name, Map<String, List<String>> params) {
        return of(route, credential, r -> {
            r.name = name;
            r.params = params;
        });
    }

    /** Returns a non-blocking request without parameters or a body. */
    public static ServerRequest of(RpcRoute route, Credential credential, String name) {
        return of(route, credential, name, Map.of());
    }

    /** Returns a non-blocking request without a name, parameters or a body. */
    public static ServerRequest of(RpcRoute route, Credential credential) {
        return of(route, credential, "");
    }

    /** Creates a request by applying {@code initializer} to a builder with default values. */
    public static ServerRequest of(RpcRoute route, Credential credential, Consumer<Builder> initializer) {
        var builder = new Builder(route, credential);
        initializer.accept(builder);
        return builder.build();
    }

    /**
     * Returns a non-blocking request for another route. The new request inherits this request's datacenter, consistency
     * mode, credential and HTTP client identity.
     */
    public ServerRequest derive(RpcRoute route, String name, Map<String, List<String>> params) {
        return of(route, credential, r -> {
                    r.name = name;
                    r.params = params;
                    r.consistency = consistency;
                    r.client = client;
                })
                .in(datacenter());
    }

    public ServerRequest withBody(byte[] body) {
        return copy(r -> r.body = body);
    }

    public ServerRequest with(Consistency consistency) {
        return copy(r -> r.consistency = consistency);
    }

    public ServerRequest with(Credential credential) {
        return copy(r -> r.credential = credential);
    }

    public ServerRequest withToken(String secret) {
        return with(new Credential.Token(secret));
    }

    public ServerRequest withClient(String client) {
        return copy(r -> r.client = client);
    }

    /** Returns a copy of this request that accepts a {@link StreamingBody} response if {@code streamed} is true. */
    public ServerRequest streamed(boolean streamed) {
        return copy(r -> r.streamed = streamed);
    }

    /**
     * Returns a copy that is a blocking query. The query waits until the index of its result exceeds {@code minIndex}
     * or {@code maxWait} elapses. It does not block if {@code minIndex} is 0.
     */
    public ServerRequest waiting(long minIndex, Duration maxWait) {
        return copy(r -> {
            r.minIndex = minIndex;
            r.maxWait = maxWait;
        });
    }

    /**
     * Returns the request to send on a retry. For a blocking query, the time that has passed since the first attempt is
     * subtracted from {@link #maxWait}.
     *
     * @param startNanos the {@link System#nanoTime} of the first attempt
     */
    ServerRequest withRemainingWait(long startNanos) {
        if (minIndex == 0) {
            return this;
        }
        Duration remaining = maxWait.minusNanos(System.nanoTime() - startNanos);
        return waiting(minIndex, remaining.isNegative() ? Duration.ZERO : remaining);
    }

    /** Returns a copy for the given datacenter, or for the local one if the name is empty. */
    public ServerRequest in(String datacenter) {
        if (datacenter.equals(datacenter())) {
            return this;
        }
        var changed = new TreeMap<>(params);
        changed.remove(DATACENTER_PARAM);
        if (!datacenter.isEmpty()) {
            changed.put(DATACENTER_PARAM, List.of(datacenter));
        }
        return copy(r -> r.params = changed);
    }

    /** Returns the target datacenter, or "" for the local one. */
    public String datacenter() {
        List<String> values = params.get(DATACENTER_PARAM);
        return values == null || values.isEmpty() ? "" : values.getFirst();
    }

    /** Returns the secret of the caller's ACL token, or "" if there is none. */
    public String token() {
        return credential.secret();
    }

    public boolean isWrite() {
        return route.kind() == RpcRoute.Kind.WRITE;
    }

    /** Returns whether a server other than the leader may respond. */
    public boolean allowsStale() {
        return consistency == Consistency.STALE && route.kind() == RpcRoute.Kind.QUERY;
    }

    /** Returns whether the caller wants indented JSON. */
    public boolean pretty() {
        return params.containsKey(PRETTY_PARAM);
    }

    @Override
    public byte[] json(@Nullable Object value) {
        return pretty() ? Json.writePretty(value) : Json.write(value);
    }

    /** Writes a value as JSON in the requested format, without buffering all of it. */
    public void writeJson(@Nullable Object value, OutputStream out) throws IOException {
        if (pretty()) {
            Json.writePretty(value, out);
        } else {
            Json.write(value, out);
        }
    }

    /**
     * Returns {@link #name()} after verifying that it is not empty.
     *
     * @param description what the name refers to, such as {@code "node name"}; used in the error message
     * @throws ApiException {@code BAD_REQUEST} if the name is empty
     */
    public String name(String description) {
        if (name.isEmpty()) {
            throw ApiException.badRequest("Missing " + description);
        }
        return name;
    }

    /**
     * Returns whether the request has a parameter.
     *
     * @throws IllegalStateException if the route does not declare the parameter
     */
    public boolean has(String param) {
        requireDeclared(param);
        return params.containsKey(param);
    }

    /**
     * Returns all values of a parameter, or an empty list if it is absent.
     *
     * @throws IllegalStateException if the route does not declare the parameter
     */
    public List<String> all(String param) {
        requireDeclared(param);
        return params.getOrDefault(param, List.of());
    }

    /**
     * Returns the first value of a parameter, or "" if it is absent.
     *
     * @throws IllegalStateException if the route does not declare the parameter
     */
    public String first(String param) {
        List<String> values = all(param);
        return values.isEmpty() ? "" : values.getFirst();
    }

    /**
     * Rejects access to an undeclared parameter. Agents forward only declared parameters, so an undeclared one would
     * always appear absent.
     */
    private void requireDeclared(String param) {
        if (!route.accepts(param)) {
            throw new IllegalStateException(
                    "route %s reads the undeclared query parameter \"%s\": add it to the route's declaration"
                            .formatted(route.name(), param));
        }
    }

    /** Returns the estimated heap size of the name, token, parameters and body, in bytes. */
    public long heapBytes() {
        long bytes = Strings.heapBytes(name) + Strings.heapBytes(token()) + body.length;
        bytes += 2L * (client.length() + route.name().length());
        for (Map.Entry<String, List<String>> param : params.entrySet()) {
            for (String value : param.getValue()) {
                bytes += Strings.heapBytes(param.getKey()) + Strings.heapBytes(value);
            }
        }
        return bytes;
    }

    /** Returns a summary without the token and the body, because they may contain secrets. */
    @Override
    public String toString() {
        return route.name() + " " + name + " " + params + " " + consistency + " " + minIndex;
    }

    private ServerRequest copy(Consumer<Builder> changes) {
        var builder = new Builder(this);
        changes.accept(builder);
        return builder.build();
    }

    /** The mutable fields of a request that is being built. */
    public static final class Builder {
        private final RpcRoute route;
        private Credential credential;
        public String name = "";
        public Map<String, List<String>> params = Map.of();
        public Consistency consistency = Consistency.DEFAULT;
        public long minIndex;
        public Duration maxWait = Duration.ZERO;
        public boolean streamed;
        public String client = "";
        public byte[] body = ByteArrays.NONE;

        private Builder(RpcRoute route, Credential credential) {
            this.route = route;
            this.credential = credential;
        }

        private Builder(ServerRequest request) {
            route = request.route;
            name = request.name;
            params = request.params;
            consistency = request.consistency;
            minIndex = request.minIndex;
            maxWait = request.maxWait;
            credential = request.credential;
            streamed = request.streamed;
            client = request.client;
            body = request.body;
        }

        private ServerRequest build() {
            return new ServerRequest(
                    route, name, params, consistency, minIndex, maxWait, credential, streamed, client, body);
        }
    }
}
