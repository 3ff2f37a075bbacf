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
 * One request as handlers see it.
 *
 * @param path decoded and clean
 * @param rest the part after the route's path: a name, an ID, a key; may be empty and may contain
 *     slashes
 * @param headers the value of a header by its name, null when it is absent
 * @param client address of the peer; null when it has none, as on a UNIX socket
 * @param token the secret of its token, or of the agent's default one; empty for none, and while
 *     access control is off
 * @param known the rights of tokens; null while access control is off
 * @param pretty the JSON of the answer is indented
 * @param body empty when there is none; at most as long as the route allows
 * @param upload the body of a route with {@link RouteFlag#UPLOAD}, as it comes; empty for others
 */
public record ApiRequest(
        String method,
        String path,
        String rest,
        QueryString query,
        UnaryOperator<@Nullable String> headers,
        @Nullable InetAddress client,
        String token,
        @Nullable AclCache known,
        boolean pretty,
        byte[] body,
        InputStream upload)
        implements ApiResponse.JsonFormat {
    public static final byte[] NO_BODY = {};

    private ApiRequest with(byte[] body, InputStream upload) {
        return new ApiRequest(
                method, path, rest, query, headers, client, token, known, pretty, body, upload);
    }

    public ApiRequest withBody(byte[] read) {
        return with(read, upload);
    }

    public ApiRequest withUpload(InputStream in) {
        return with(body, in);
    }

    /** What its client counts by, see {@link ClientKey}; empty when it has no address. */
    public String clientNetwork() {
        return client == null ? "" : ClientKey.of(client).getHostAddress();
    }

    /** True when the answer may come late: after a change, or when a filter has its turn. */
    public boolean mayWait() {
        return method.equals("GET")
                && (query.has("index") || query.has("hash") || query.has("filter"));
    }

    /**
     * What its token allows now, for handlers of routes with {@link RequiredPermission#HANDLER}.
     *
     * @throws ApiException FORBIDDEN when the token exists no more
     */
    public Authorizer rights() {
        return known == null ? Authorizer.ALLOW_ALL : known.of(token);
    }

    /** The secret that the request came with; empty for none. */
    public String sentToken() {
        return AclCache.sent(query, headers);
    }

    /**
     * What stands behind the route's path.
     *
     * @param what such as {@code "node name"}, for the refusal when there is nothing
     */
    public String name(String what) {
        if (rest.isEmpty()) {
            throw ApiException.badRequest("Missing " + what);
        }
        return rest;
    }

    public @Nullable String header(String name) {
        return headers.apply(name);
    }

    /** {@code value} as JSON in the form that the request wants. */
    @Override
    public byte[] json(@Nullable Object value) {
        return pretty ? Json.writePretty(value) : Json.write(value);
    }
}
