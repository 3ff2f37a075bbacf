package registry.agent.http.route;

import java.io.Closeable;
import java.io.InputStream;
import java.net.InetAddress;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.api.json.Json;
import registry.common.acl.Authorizer;
import registry.common.filter.Filter;
import registry.common.limit.ClientKey;
import registry.common.limit.ExpensiveWork;
import registry.rpc.ApiResponse;
import registry.rpc.Credential;
import registry.rpc.RouteFlag;
import registry.rpc.StreamingBody;

/**
 * An HTTP request as route handlers see it, independent of the HTTP server.
 *
 * @param path the percent-decoded path
 * @param rest the part of the path after the route's prefix, such as a name, an ID or a key; may be empty or contain
 *     slashes
 * @param headers returns a header's value by name, or null if it is absent
 * @param client the client's address, or null if it has none, as on a Unix socket
 * @param token the secret of the request's ACL token or of the agent's default token; empty if there is neither
 * @param aclCache the token cache, or null if ACLs are disabled
 * @param pretty whether the JSON response should be indented
 * @param body the request body, within the route's size limit; empty if there is none
 * @param upload the streamed body for a route with {@link RouteFlag#UPLOAD}; empty for other routes
 */
public record ApiRequest(
        String method,
        String path,
        String rest,
        QueryString query,
        UnaryOperator<@Nullable String> headers,
        @Nullable InetAddress client,
        String token,
        @Nullable AclCache aclCache,
        boolean pretty,
        byte[] body,
        InputStream upload)
        implements ApiResponse.JsonFormat {
    public static final byte[] NO_BODY = {};

    private static final int MAX_BUFFERED_RESPONSE_BYTES = 64 << 10;

    private ApiRequest with(byte[] body, InputStream upload) {
        return new ApiRequest(method, path, rest, query, headers, client, token, aclCache, pretty, body, upload);
    }

    public ApiRequest withBody(byte[] newBody) {
        return with(newBody, upload);
    }

    public ApiRequest withUpload(InputStream in) {
        return with(body, in);
    }

    /** Returns the credential for server requests that are sent on behalf of the client. */
    public Credential credential() {
        return new Credential.Token(token);
    }

    /** Returns the client's {@link ClientKey} for per-client quotas, or an empty string if it has no address. */
    public String clientNetwork() {
        return client == null ? "" : ClientKey.of(client).getHostAddress();
    }

    /**
     * Returns whether the request may wait for a long time before it is served. This applies to blocking queries. It
     * also applies to reads with a filter expression, because the evaluation of the filter may be queued.
     */
    public boolean mayWait() {
        return isBlockingQuery() || (method.equals("GET") && query.has("filter"));
    }

    /** Returns whether the request is a read with an index or a hash to wait on. See also {@link Route#blocks}. */
    public boolean isBlockingQuery() {
        return method.equals("GET") && (hasIndex() || hasHash());
    }

    /** Returns whether the request has an {@code index} parameter other than 0. */
    public boolean hasIndex() {
        String index = query.first("index");
        return !index.isEmpty() && !index.equals("0");
    }

    public boolean hasHash() {
        return !query.first("hash").isEmpty();
    }

    /** Returns a copy that is answered with the current data instead of waiting for a change. */
    public ApiRequest withoutBlocking() {
        return new ApiRequest(
                method,
                path,
                rest,
                query.without("index", "hash"),
                headers,
                client,
                token,
                aclCache,
                pretty,
                body,
                upload);
    }

    /**
     * Returns a JSON response that may be large. A large response is streamed, and its value is computed again at that
     * time, so that the response holds no memory while it waits for its turn.
     */
    public ApiResponse respond(Supplier<?> value) {
        StreamingBody content = out -> {
            if (pretty) {
                Json.writePretty(value.get(), out);
            } else {
                Json.write(value.get(), out);
            }
        };
        return ApiResponse.json(NO_BODY).withContent(content).buffered(MAX_BUFFERED_RESPONSE_BYTES);
    }

    /**
     * Returns a response like {@link #respond}, whose value depends on the {@code filter} parameter.
     *
     * @param select computes the value from the compiled filter
     */
    public <T> ApiResponse respondFiltered(Class<T> type, Function<Predicate<T>, Object> select) {
        String filter = query.first("filter");
        Supplier<Object> value = () -> select.apply(Filter.of(filter, type));
        return respond(filter.isEmpty() ? value : () -> ExpensiveWork.run(clientNetwork(), clientNetwork(), value));
    }

    /**
     * Returns the token's current permissions, for routes with {@link RequiredPermission#HANDLER}. Blocks if the token
     * is not cached, which can also happen after a wait because the cache has a size limit.
     *
     * @throws ApiException FORBIDDEN if the token was deleted or has expired; NO_LEADER if the servers are unreachable
     *     and the down policy is {@code deny}
     */
    public Authorizer authorizer() {
        if (aclCache == null) {
            return Authorizer.ALLOW_ALL;
        }
        aclCache.load(token);
        return aclCache.authorizer(token);
    }

    /** See {@link AclCache#retain}. */
    public Closeable retainToken() {
        return aclCache == null ? () -> {} : aclCache.retain(token);
    }

    /** Returns the token secret sent with the request, if any. Does not fall back to the agent's default token. */
    public Optional<String> sentToken() {
        return RequestTokenParser.parse(query, headers);
    }

    /**
     * Returns the part of the path after the route's prefix.
     *
     * @param description the name of that part in the error message, such as {@code "node name"}
     * @throws ApiException BAD_REQUEST if that part is empty
     */
    public String name(String description) {
        if (rest.isEmpty()) {
            throw ApiException.badRequest("Missing " + description);
        }
        return rest;
    }

    public @Nullable String header(String name) {
        return headers.apply(name);
    }

    /** Serializes a value as JSON, indented if {@link #pretty} is set. */
    @Override
    public byte[] json(@Nullable Object value) {
        return pretty ? Json.writePretty(value) : Json.write(value);
    }
}
