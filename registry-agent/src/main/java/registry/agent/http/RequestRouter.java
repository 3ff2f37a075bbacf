package registry.agent.http;

import java.io.InputStream;
import java.net.InetAddress;
import java.util.Optional;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import org.eclipse.jetty.http.HttpFields;
import org.jspecify.annotations.Nullable;
import registry.agent.config.AgentConfig;
import registry.agent.http.RouteMatch.Immediate;
import registry.agent.http.route.AclCache;
import registry.agent.http.route.ApiRequest;
import registry.agent.http.route.QueryString;
import registry.agent.http.route.RequestTarget;
import registry.agent.http.route.RequestTokenParser;
import registry.agent.http.route.Route;
import registry.agent.http.route.RouteTable;
import registry.agent.http.route.UrlCodec;
import registry.api.ApiException;
import registry.common.net.PercentEncoding;
import registry.common.tls.CertificateNames;
import registry.common.tls.TlsFiles;
import registry.rpc.ApiResponse;
import registry.rpc.RouteFlag;

/**
 * The routing middleware, which matches a request to a route before its body is read. It redirects or rejects invalid
 * paths and methods as Consul 1.9.8 does, and enforces the {@link HttpAccessRules}.
 */
final class RequestRouter {
    private static final ApiResponse BANNER = ApiResponse.text(200, "Consul Agent");
    private static final ApiResponse NOT_FOUND = ApiResponse.empty(404);
    private static final ApiResponse UI_DISABLED =
            ApiResponse.text(404, "The web UI is disabled; to enable it, set ui_config { enabled = true }");
    private static final ApiResponse UNPRINTABLE = ApiResponse.empty(400);

    /**
     * The response to a KV write with a non-canonical path. Such a write is rejected instead of redirected, because
     * many clients drop the body when they follow a redirect and would store an empty value under a different key.
     */
    private static final ApiResponse NON_CANONICAL_KEY = ApiResponse.text(
            400,
            "The key contains a path segment that is empty, \".\" or \"..\"; to use this "
                    + "key anyway, send the header X-Registry-Path: exact");

    private static final ApiResponse BAD_PATH = ApiResponse.text(400, "Bad path encoding");

    private final RouteTable routes;
    private final AgentConfig config;
    private final HttpAccessRules accessRules;
    private final AclCache tokens;
    private final Supplier<TlsFiles.@Nullable Loaded> httpsFiles;

    RequestRouter(
            RouteTable routes, AgentConfig config, AclCache tokens, Supplier<TlsFiles.@Nullable Loaded> httpsFiles) {
        this.routes = routes;
        this.config = config;
        this.accessRules = new HttpAccessRules(config);
        this.tokens = tokens;
        this.httpsFiles = httpsFiles;
    }

    /**
     * The request line, headers and client address of a request.
     *
     * @param path the raw path, or null if the request target is not a path
     * @param query the raw query string, or null if there is none
     */
    private record RequestInfo(
            String method,
            @Nullable String path,
            @Nullable String query,
            UnaryOperator<@Nullable String> headers,
            @Nullable InetAddress client) {
        static RequestInfo of(org.eclipse.jetty.server.Request request) {
            HttpFields fields = request.getHeaders();
            return new RequestInfo(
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
        RequestInfo info = RequestInfo.of(request);
        String path = info.path == null ? null : UrlCodec.decodePath(info.path);
        if (path == null || !path.startsWith("/")) {
            return new Immediate(BAD_PATH);
        }
        boolean isPrintable = config.http().disableUnprintableCharFilter() || UrlCodec.isPrintable(path);
        if (!(isPrintable && UrlCodec.isClean(path))
                && !endsWithArbitraryName(path)
                && !"exact".equals(info.headers.apply("X-Registry-Path"))) {
            if (isPrintable && info.isWrite() && path.startsWith("/v1/kv/")) {
                return new Immediate(NON_CANONICAL_KEY);
            }
            return isPrintable ? redirect(info, UrlCodec.clean(path)) : new Immediate(UNPRINTABLE);
        }
        String hostError = accessRules.hostError(info.client, info.headers);
        if (hostError == null || isHostCertified(request, info)) {
            return route(info, path);
        }
        // The Host header is not allowed. Accept the request anyway if it has a valid ACL token,
        // because an attacker who uses DNS rebinding does not know any token.
        var rejected = new Immediate(ApiResponse.text(403, hostError));
        Optional<String> secret = tokens.isEnabled() ? sentToken(info) : Optional.empty();
        return secret.isEmpty()
                ? rejected
                : new RouteMatch.Deferred(() -> {
                    try {
                        return tokens.authenticates(secret.get()) ? route(info, path) : rejected;
                    } catch (ApiException e) {
                        return new Immediate(ApiResponse.of(e));
                    }
                });
    }

    /**
     * Returns whether the request arrived over TLS, for a host that the agent's certificate covers.
     * {@code Request.isSecure} would not do, because it reflects the scheme that the client claims.
     */
    private boolean isHostCertified(org.eclipse.jetty.server.Request request, RequestInfo info) {
        TlsFiles.Loaded files = httpsFiles.get();
        return request.getConnectionMetaData().getConnection().getEndPoint().isSecure()
                && files != null
                && files.certificate() != null
                && CertificateNames.covers(
                        files.certificate(), AllowedHosts.normalize(HttpAccessRules.hostOf(info.headers)));
    }

    /** Returns the ACL token of a request, or empty if it has none or its query is malformed. */
    private static Optional<String> sentToken(RequestInfo info) {
        try {
            QueryString query = QueryString.parse(info.query);
            return Optional.ofNullable(query).flatMap(parsed -> RequestTokenParser.parse(parsed, info.headers));
        } catch (ApiException tooManyParameters) {
            return Optional.empty();
        }
    }

    private RouteMatch route(RequestInfo info, String path) {
        if (info.isWrite() && accessRules.isCrossSite(info.headers)) {
            return new Immediate(ApiResponse.text(403, "Cross-site write requests are not allowed"));
        }
        RouteTable.Resource resource = routes.find(path);
        if (resource == null) {
            if (routes.lacksSlash(path)) {
                return redirect(info, path + "/");
            }
            return new Immediate(path.equals("/") ? BANNER : path.equals("/ui/") ? UI_DISABLED : NOT_FOUND);
        }
        return route(info, path, resource);
    }

    /**
     * Returns whether the path is exempt from normalization and from the filter for unprintable characters. The
     * exemption lets clients remove a service, check, member or problem regardless of the characters in its name.
     */
    private static boolean endsWithArbitraryName(String path) {
        return path.startsWith("/v1/agent/service/")
                || path.startsWith("/v1/agent/check/")
                || path.startsWith("/v1/agent/force-leave/")
                || path.startsWith("/v1/health/dismiss/");
    }

    private RouteMatch route(RequestInfo info, String path, RouteTable.Resource resource) {
        String method = info.method;
        QueryString query;
        try {
            query = QueryString.parse(info.query);
        } catch (ApiException e) {
            return new Immediate(ApiResponse.of(e));
        }
        if (query == null) {
            return new Immediate(ApiResponse.empty(500));
        }
        if (accessRules.blocks(path)) {
            return new Immediate(ApiResponse.text(403, "Endpoint is blocked by agent configuration"));
        }
        if (method.equals("OPTIONS")) {
            return new Immediate(ApiResponse.empty(200).with("Allow", resource.allow()));
        }
        Route route = resource.byMethod().get(method);
        if (route == null) {
            return new Immediate(
                    ApiResponse.text(405, "method " + method + " not allowed").with("Allow", resource.allow()));
        }
        // The permission check is a read, which registry-haproxy needs before it removes a service's last instance.
        if (info.isWrite() && !path.equals("/v1/internal/acl/authorize") && !accessRules.mayWrite(info.client)) {
            return new Immediate(ApiResponse.text(403, "Access is restricted"));
        }
        boolean pretty = config.node().devMode() || query.has("pretty");
        var request = new ApiRequest(
                method,
                path,
                resource.restOf(path),
                query,
                info.headers,
                info.client,
                tokens.secret(query, info.headers),
                tokens.isEnabled() ? tokens : null,
                pretty,
                ApiRequest.NO_BODY,
                InputStream.nullInputStream());
        try {
            RequestTarget.requireDefaultTenancy(request, route.is(RouteFlag.NAMESPACED));
        } catch (ApiException e) {
            return new Immediate(ApiResponse.of(e));
        }
        return new RouteMatch.Routed(route, request);
    }

    private static RouteMatch redirect(RequestInfo info, String path) {
        String query = info.query == null || info.query.isEmpty() ? "" : "?" + info.query;
        String location = PercentEncoding.path(path) + query;
        return new Immediate(ApiResponse.empty(301).with("Location", location));
    }
}
