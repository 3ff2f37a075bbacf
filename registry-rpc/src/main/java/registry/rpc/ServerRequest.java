package registry.rpc;

import java.io.IOException;
import java.io.OutputStream;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.api.json.Json;
import registry.api.json.Strings;
import registry.common.util.ByteArrays;

/**
 * What somebody wants of the servers: a read, and how long it may block until its answer changes,
 * or a write.
 *
 * @param method the {@link ServerRoute#name} of its route: one of the constants here, or method and
 *     path of a route that HTTP clients have, too
 * @param name the node, service, key, prefix or check state; empty for methods without one
 * @param params only those parameters that the method uses, by their name in the URL ({@code tag},
 *     {@code node-meta}, {@code near}, {@code passing}, {@code pretty}, {@code recurse}, {@code
 *     keys}, {@code separator}, {@code raw}); a flag has the value ""
 * @param minIndex block until the index is above this one; 0 answers at once
 * @param maxWait the longest time to block, jitter included; ignored when {@code minIndex} is 0
 * @param token the secret of the caller's token; empty for the anonymous one
 * @param streamed whether a large answer may be a {@link StreamingBody}
 * @param client who asks: how many long reads of one run at a time is limited. Empty for the agent
 *     itself
 * @param body null for a read
 */
public record ServerRequest(
        String method,
        String name,
        Map<String, List<String>> params,
        Consistency consistency,
        long minIndex,
        Duration maxWait,
        String token,
        boolean streamed,
        String client,
        byte @Nullable [] body)
        implements ApiResponse.JsonFormat {
    private static final String DATACENTER = "dc";

    /** What an agent registers of its own node: the checks say since when they have their state. */
    public static final String CATALOG_REGISTER = "Catalog.Register";

    /** The {@link registry.api.HealthSummary}; a {@code service} is reported even if it is well. */
    public static final String HEALTH_SUMMARY = "Health.Summary";

    /** How many rows there are, for the figures of a server. */
    public static final String INTERNAL_COUNTS = "Internal.Counts";

    public static final String QUERY_EXECUTE = "GET /v1/query/*/execute";

    /**
     * The same for a query of another datacenter: the name is its {@link
     * registry.api.PreparedQuery.ServiceQuery} as JSON.
     */
    public static final String QUERY_RUN = "PreparedQuery.Run";

    /**
     * What the token of the request is given, as {@link registry.server.acl.policy.ResolvedToken}.
     */
    public static final String ACL_GRANT = "ACL.Grant";

    /** What a server has refused, as {@link registry.server.acl.policy.AclDenials.Refusal}. */
    public static final String ACL_REFUSALS = "ACL.Refusals";

    /**
     * All tokens, policies and roles, for datacenters that copy them; nothing at the index {@code
     * known}.
     */
    public static final String ACL_SOURCE = "ACL.Source";

    /** The leader's RPC address, for agents of other datacenters. */
    public static final String STATUS_LEADER = "Status.Leader";

    /** Those of the voters. */
    public static final String STATUS_PEERS = "Status.Peers";

    /** A transaction that only reads; the name is the {@link registry.api.Txn} as JSON. */
    public static final String TXN_READ = "Txn.Read";

    /** One that writes; the body is the {@link registry.api.Txn} as JSON. */
    public static final String TXN_APPLY = "Txn.Apply";

    /** A read that is answered at once, with the rights that the current thread uses. */
    public static ServerRequest now(String method, String name, Map<String, List<String>> params) {
        return new ServerRequest(
                method,
                name,
                params,
                Consistency.DEFAULT,
                0,
                Duration.ZERO,
                TokenContext.secret(),
                false,
                "",
                null);
    }

    /** A write with the rights that the current thread uses. */
    public static ServerRequest write(String method, byte[] body) {
        return now(method, "", Map.of()).with(body);
    }

    public ServerRequest with(byte[] raw) {
        return new ServerRequest(
                method, name, params, consistency, minIndex, maxWait, token, streamed, client, raw);
    }

    /** Whether it may change something: then the leader alone answers it, and once. */
    public boolean isWrite() {
        return body != null;
    }

    /** Another read of the same servers: at once, as consistent and with the same rights. */
    public ServerRequest asking(String other, String of, Map<String, List<String>> by) {
        return new ServerRequest(
                        other, of, by, consistency, 0, Duration.ZERO, token, false, client, null)
                .in(datacenter());
    }

    public ServerRequest with(Consistency other) {
        return new ServerRequest(
                method, name, params, other, minIndex, maxWait, token, streamed, client, body);
    }

    /**
     * The same read, which blocks until its index exceeds {@code index}, at most for {@code hold}.
     */
    public ServerRequest waiting(long index, Duration hold) {
        return new ServerRequest(
                method, name, params, consistency, index, hold, token, streamed, client, body);
    }

    /**
     * The same read for the rest of its time; itself if it does not block.
     *
     * @param began by {@link System#nanoTime}
     */
    ServerRequest since(long began) {
        if (minIndex == 0) {
            return this;
        }
        Duration left = maxWait.minusNanos(System.nanoTime() - began);
        return waiting(minIndex, left.isNegative() ? Duration.ZERO : left);
    }

    /** The same with the rights of another token. */
    public ServerRequest withToken(String own) {
        return new ServerRequest(
                method, name, params, consistency, minIndex, maxWait, own, streamed, client, body);
    }

    public ServerRequest askedBy(String other) {
        return new ServerRequest(
                method, name, params, consistency, minIndex, maxWait, token, streamed, other, body);
    }

    /** The same for the servers of another datacenter; for those that are asked if it is empty. */
    public ServerRequest in(String datacenter) {
        if (datacenter.equals(datacenter())) {
            return this;
        }
        var by = new TreeMap<>(params);
        by.remove(DATACENTER);
        if (!datacenter.isEmpty()) {
            by.put(DATACENTER, List.of(datacenter));
        }
        return new ServerRequest(
                method, name, by, consistency, minIndex, maxWait, token, streamed, client, body);
    }

    /** Whose servers shall answer; empty for those that are asked. */
    public String datacenter() {
        return first(DATACENTER);
    }

    /** The same for a reader that takes a large answer as it comes, or needs all of it at once. */
    public ServerRequest streamed(boolean may) {
        return new ServerRequest(
                method, name, params, consistency, minIndex, maxWait, token, may, client, body);
    }

    /** Empty for a read. */
    @Override
    public byte[] body() {
        return body == null ? ByteArrays.NONE : body;
    }

    /** {@code value} as JSON in the form that the request wants. */
    @Override
    public byte[] json(@Nullable Object value) {
        return has("pretty") ? Json.writePretty(value) : Json.write(value);
    }

    /** The same for what may be too large for memory. */
    public void writeJson(@Nullable Object value, OutputStream out) throws IOException {
        if (has("pretty")) {
            Json.writePretty(value, out);
        } else {
            Json.write(value, out);
        }
    }

    /**
     * What stands behind the route's path.
     *
     * @param what such as {@code "node name"}, for the refusal when there is nothing
     */
    public String name(String what) {
        if (name.isEmpty()) {
            throw ApiException.badRequest("Missing " + what);
        }
        return name;
    }

    public boolean has(String param) {
        return params.containsKey(param);
    }

    /** The values of a repeatable parameter; empty when it is absent. */
    public List<String> all(String param) {
        return params.getOrDefault(param, List.of());
    }

    /** The first value of a parameter; empty text when it is absent. */
    public String first(String param) {
        List<String> values = all(param);
        return values.isEmpty() ? "" : values.getFirst();
    }

    /** Returns an upper bound on the heap that the strings of this request occupy, in bytes. */
    public long heapBytes() {
        long bytes = Strings.heapBytes(name) + Strings.heapBytes(token);
        for (Map.Entry<String, List<String>> param : params.entrySet()) {
            for (String value : param.getValue()) {
                bytes += Strings.heapBytes(param.getKey()) + Strings.heapBytes(value);
            }
        }
        return bytes;
    }

    /** Without the secret. */
    @Override
    public String toString() {
        return method + " " + name + " " + params + " " + consistency + " " + minIndex;
    }
}
