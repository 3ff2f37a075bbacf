package registry.agent.http.route;

import java.io.InputStream;
import java.net.InetAddress;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.api.json.Json;
import registry.common.limit.ClientKey;
import registry.rpc.ApiResponse;
import registry.rpc.RouteFlag;
import registry.rpc.acl.Authorizer;

/**
 * An HTTP request as route handlers see it, independent of the HTTP server.
 *
 * @param path the percent-decoded path
 * @param rest the part of the path after the route's prefix, such as a name, an ID or a key; may be
 *     empty or contain slashes
 * @param headers returns a header's value by name, or null if it is absent
 * @param client the client's address, or null if it has none, as on a Unix socket
 * @param token the secret of the request's ACL token or of the agent's default token; empty if
 *     there is neither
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

    private ApiRequest with(byte[] body, InputStream upload) {
        return new ApiRequest(
                method, path, rest, query, headers, client, token, aclCache, pretty, body, upload);
    }

    public ApiRequest withBody(byte[] newBody) {
        return with(newBody, upload);
    }

    public ApiRequest withUpload(InputStream in) {
        return with(body, in);
    }

    /**
     * Returns the client's {@link ClientKey} for per-client quotas, or an empty string if it has no
     * address.
     */
    public String clientNetwork() {
        return client == null ? "" : ClientKey.of(client).getHostAddress();
    }

    /**
     * Returns whether the request may wait for a long time before it is served. This applies to
     * blocking queries. It also applies to reads with a filter expression, because the evaluation
     * of the filter may be queued.
     */
    public boolean mayWait() {
        return method.equals("GET")
                && (query.has("index") || query.has("hash") || query.has("filter"));
    }

    /**
     * Returns the token's current permissions, for routes with {@link RequiredPermission#HANDLER}.
     *
     * @throws ApiException FORBIDDEN if the token was deleted or has expired; NO_LEADER if the
     *     servers are unreachable and the down policy is {@code deny}
     */
    public Authorizer authorizer() {
        return aclCache == null ? Authorizer.ALLOW_ALL : aclCache.authorizer(token);
    }

    /**
     * Returns the token secret sent with the request, or an empty string. Does not fall back to the
     * agent's default token.
     */
    public String sentToken() {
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
