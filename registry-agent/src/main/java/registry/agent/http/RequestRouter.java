package registry.agent.http;

import java.io.InputStream;
import java.net.InetAddress;
import java.util.List;
import java.util.function.UnaryOperator;
import org.eclipse.jetty.http.HttpFields;
import org.jspecify.annotations.Nullable;
import registry.agent.config.AgentConfig;
import registry.agent.http.RouteMatch.Refused;
import registry.agent.http.route.AclCache;
import registry.agent.http.route.ApiRequest;
import registry.agent.http.route.QueryString;
import registry.agent.http.route.Route;
import registry.agent.http.route.RouteTable;
import registry.agent.http.route.UrlCodec;
import registry.api.ApiException;
import registry.common.net.PercentEncoding;
import registry.rpc.ApiResponse;
import registry.rpc.RouteFlag;

/**
 * The routing middleware, which matches a request to a route before its body is read. It redirects
 * or rejects invalid paths and methods as Consul 1.9.8 does, and enforces the {@link
 * HttpAccessRules}.
 */
final class RequestRouter {
    private static final ApiResponse BANNER = ApiResponse.text(200, "Consul Agent");
    private static final ApiResponse UNKNOWN = ApiResponse.empty(404);
    private static final ApiResponse NO_PAGE =
            ApiResponse.text(
                    404, "The web UI is disabled; to enable it, set ui_config { enabled = true }");
    private static final ApiResponse UNPRINTABLE = ApiResponse.empty(400);

    /**
     * The response to a KV write with a non-canonical path. It is not redirected, because clients
     * follow a redirect without the body and would store an empty value under another key.
     */
    private static final ApiResponse NOT_CLEAN =
            ApiResponse.text(
                    400,
                    "The key contains an empty, \".\" or \"..\" segment; to write it "
                            + "anyway, send the header X-Registry-Path: exact");

    private static final ApiResponse NOT_A_PATH = ApiResponse.text(400, "Bad path encoding");

    private static final List<String> OTHER_CLUSTERS = List.of("peer", "sg", "sameness-group");

    private final RouteTable routes;
    private final AgentConfig config;
    private final HttpAccessRules guards;
    private final AclCache tokens;

    RequestRouter(RouteTable routes, AgentConfig config, AclCache tokens) {
        this.routes = routes;
        this.config = config;
        this.guards = new HttpAccessRules(config);
        this.tokens = tokens;
    }

    /**
     * The request line, headers and client address of a request.
     *
     * @param path the raw path, or null if the request target is not a path
     * @param query the raw query string, or null if there is none
     */
    private record Head(
            String method,
            @Nullable String path,
            @Nullable String query,
            UnaryOperator<@Nullable String> headers,
            @Nullable InetAddress client) {
        static Head of(org.eclipse.jetty.server.Request request) {
            HttpFields fields = request.getHeaders();
            return new Head(
                    request.getMethod(),
                    request.getHttpURI().getPath(),
                    request.getHttpURI().getQuery(),
                    name -> name == null ? null : fields.get(name),
                    PerClientConnectionLimiter.addressOf(
                            request.getConnectionMetaData().getRemoteSocketAddress()));
        }

        boolean isWrite() {
            return !method.equals("GET") && !method.equals("HEAD") && !method.equals("OPTIONS");
        }
    }

    RouteMatch route(org.eclipse.jetty.server.Request request) {
        Head head = Head.of(request);
        String path = head.path == null ? null : UrlCodec.decodePath(head.path);
        if (path == null || !path.startsWith("/")) {
            return new Refused(NOT_A_PATH);
        }
        boolean isPrintable =
                config.http().disableUnprintableCharFilter() || UrlCodec.isPrintable(path);
        if (!(isPrintable && UrlCodec.isClean(path))
                && !namesRegistration(path)
                && !"exact".equals(head.headers.apply("X-Registry-Path"))) {
            if (isPrintable && head.isWrite() && path.startsWith("/v1/kv/")) {
                return new Refused(NOT_CLEAN);
            }
            return isPrintable ? redirect(head, UrlCodec.clean(path)) : new Refused(UNPRINTABLE);
        }
        String hostFault = guards.hostFault(head.client, head.headers);
        if (hostFault == null) {
            return route(head, path);
        }
        // A DNS rebinding attacker does not know a token, so a valid token exempts the request.
        var rejected = new Refused(ApiResponse.text(403, hostFault));
        String secret = tokens.isOn() ? sentToken(head) : "";
        return secret.isEmpty()
                ? rejected
                : new RouteMatch.Deferred(() -> {
                    try {
                        return tokens.authenticates(secret) ? route(head, path) : rejected;
                    } catch (ApiException e) {
                        return new Refused(ApiResponse.of(e));
                    }
                });
    }

    /**
     * Returns the ACL token of a request, or an empty string if it has none or its query is
     * malformed.
     */
    private static String sentToken(Head head) {
        try {
            QueryString query = QueryString.parse(head.query);
            return query == null ? "" : AclCache.sent(query, head.headers);
        } catch (ApiException tooManyParameters) {
            return "";
        }
    }

    private RouteMatch route(Head head, String path) {
        if (head.isWrite() && guards.isCrossSite(head.headers)) {
            return new Refused(ApiResponse.text(403, "Cross-site write requests are not allowed"));
        }
        RouteTable.Resource resource = routes.find(path);
        if (resource == null) {
            if (routes.lacksSlash(path)) {
                return redirect(head, path + "/");
            }
            return new Refused(path.equals("/") ? BANNER : path.equals("/ui/") ? NO_PAGE : UNKNOWN);
        }
        return route(head, path, resource);
    }

    /**
     * Returns whether the path may end with a service or check ID. Such paths are not cleaned or
     * filtered, because an ID can contain any character and must remain possible to deregister.
     */
    private static boolean namesRegistration(String path) {
        return path.startsWith("/v1/agent/service/") || path.startsWith("/v1/agent/check/");
    }

    private RouteMatch route(Head head, String path, RouteTable.Resource resource) {
        String method = head.method;
        QueryString query;
        try {
            query = QueryString.parse(head.query);
        } catch (ApiException e) {
            return new Refused(ApiResponse.of(e));
        }
        if (query == null) {
            return new Refused(ApiResponse.empty(500));
        }
        if (guards.blocks(path)) {
            return new Refused(ApiResponse.text(403, "Endpoint is blocked by agent configuration"));
        }
        if (method.equals("OPTIONS")) {
            return new Refused(ApiResponse.empty(200).with("Allow", resource.allow()));
        }
        Route route = resource.byMethod().get(method);
        if (route == null) {
            return new Refused(
                    ApiResponse.text(405, "method " + method + " not allowed")
                            .with("Allow", resource.allow()));
        }
        if (head.isWrite() && !guards.mayWrite(head.client)) {
            return new Refused(ApiResponse.text(403, "Access is restricted"));
        }
        boolean pretty = config.node().devMode() || query.has("pretty");
        var request =
                new ApiRequest(
                        method,
                        path,
                        resource.restOf(path),
                        query,
                        head.headers,
                        head.client,
                        tokens.secret(query, head.headers),
                        tokens.isOn() ? tokens : null,
                        pretty,
                        ApiRequest.NO_BODY,
                        InputStream.nullInputStream());
        String tenancy = tenancyFault(request, route.is(RouteFlag.NAMESPACED));
        return tenancy == null
                ? new RouteMatch.Routed(route, request)
                : new Refused(ApiResponse.text(400, "Bad request: Invalid " + tenancy));
    }

    /**
     * Returns an error if the request names a non-default namespace or partition or a peer cluster,
     * and otherwise null.
     */
    private static @Nullable String tenancyFault(ApiRequest request, boolean namespaced) {
        QueryString query = request.query();
        String namespace = request.header("X-Consul-Namespace");
        if (namespaced && query.has("ns") && !query.first("ns").equals("default")) {
            return "query parameter: \"ns\" - Namespaces are a Consul Enterprise feature";
        }
        if (namespaced && namespace != null && !namespace.equals("default")) {
            return "header: \"X-Consul-Namespace\" - Namespaces are a Consul Enterprise feature";
        }
        if (!query.first("partition").isEmpty() && !query.first("partition").equals("default")) {
            return "query parameter: \"partition\" - Partitions are a Consul Enterprise feature";
        }
        for (String name : OTHER_CLUSTERS) {
            if (!query.first(name).isEmpty()) {
                return "query parameter: \""
                        + name
                        + "\" - cluster peering and sameness groups are not supported";
            }
        }
        return null;
    }

    private static RouteMatch redirect(Head head, String path) {
        String query = head.query == null || head.query.isEmpty() ? "" : "?" + head.query;
        String location = PercentEncoding.path(path) + query;
        return new Refused(ApiResponse.empty(301).with("Location", location));
    }
}
