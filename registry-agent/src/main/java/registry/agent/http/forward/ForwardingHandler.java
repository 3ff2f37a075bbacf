package registry.agent.http.forward;

import java.net.InetAddress;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;
import registry.agent.config.AgentConfig;
import registry.agent.http.route.ApiRequest;
import registry.agent.http.route.ReadOptions;
import registry.agent.http.route.RequiredPermission;
import registry.agent.http.route.RouteHandler;
import registry.agent.http.route.RouteTable;
import registry.agent.rpc.AgentCache;
import registry.api.compat.RequestBodyDecoder;
import registry.common.net.IpAddresses;
import registry.common.util.ByteArrays;
import registry.rpc.ApiResponse;
import registry.rpc.Consistency;
import registry.rpc.Credential;
import registry.rpc.Header;
import registry.rpc.RouteFlag;
import registry.rpc.RpcRoute;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;

/**
 * The handler that forwards HTTP requests to the servers as RPCs. It implements consistency modes,
 * blocking queries, the agent cache and the {@code X-Consul-*} response headers for the forwarded
 * routes.
 */
final class ForwardingHandler {
    /** The wait time that makes a repeated blocking query return almost immediately. */
    private static final Duration AT_ONCE = Duration.ofMillis(1);

    /** The timeout for the final read on behalf of a client that has probably disconnected. */
    private static final Duration LAST = Duration.ofSeconds(1);

    private static final Header FILTERED = new Header("X-Consul-Results-Filtered-By-ACLs", "true");

    private final ServerClient serverClient;
    private final AgentConfig config;
    private final AgentCache agentCache = new AgentCache();

    ForwardingHandler(ServerClient serverClient, AgentConfig config) {
        this.serverClient = serverClient;
        this.config = config;
    }

    /**
     * Adds a pass-through route for each public server endpoint that has no handler of its own on
     * the agent.
     */
    void pass(RouteTable.Builder table, List<RpcRoute> routes) {
        for (RpcRoute route : routes) {
            if (!route.isPublic() || route.has(RouteFlag.AGENT_HANDLER)) {
                continue;
            }
            table.with(RequiredPermission.SERVERS, route.flags().toArray(RouteFlag[]::new))
                    .add(
                            route.method(),
                            route.path(),
                            route.kind() == RpcRoute.Kind.QUERY
                                    ? reader(route)
                                    : request -> forward(route, request));
        }
    }

    private Map<String, List<String>> paramsOf(RpcRoute route, ApiRequest request) {
        var params = new TreeMap<String, List<String>>();
        for (String name : route.params()) {
            List<String> values =
                    switch (name) {
                        case RpcRoute.AGENT_PARAM -> List.of(config.node().name());
                        case RpcRoute.CLIENT_IP_PARAM -> List.of(address(request));
                        default -> name.startsWith("_") ? List.of() : request.query().all(name);
                    };
            if (!values.isEmpty()) {
                params.put(name, values);
            }
        }
        if (List.of(RpcRoute.AGENT_PARAM).equals(params.get("near"))) {
            params.put("near", List.of(config.node().name()));
        }
        if (request.pretty()) {
            params.put(ServerRequest.PRETTY_PARAM, List.of(""));
        }
        return params;
    }

    /**
     * Returns the first address in {@code X-Forwarded-For}, or else the address of the connection.
     */
    private static String address(ApiRequest request) {
        String forwarded = request.header("X-Forwarded-For");
        if (forwarded != null && !forwarded.isBlank()) {
            return forwarded.split(",", 2)[0].strip();
        }
        InetAddress client = request.client();
        return client == null ? "" : IpAddresses.shortest(client);
    }

    /** Forwards a write or a leader query. */
    ApiResponse forward(RpcRoute route, ApiRequest request) throws InterruptedException {
        var forwarded = ServerRequest.of(route, request.rest(), paramsOf(route, request));
        ServerClient servers =
                route.has(RouteFlag.BODY_DATACENTER)
                        ? in(
                                RequestBodyDecoder.read(
                                        request.body(), ForwardingHandler::datacenterOf))
                        : servers(request);
        return servers.call(forwarded.withBody(request.body()).withClient(request.clientNetwork()));
    }

    private static String datacenterOf(RequestBodyDecoder body) {
        String datacenter = body.text("Datacenter");
        body.ignoreRest();
        return datacenter;
    }

    private RouteHandler reader(RpcRoute route) {
        return new RouteHandler() {
            @Override
            public ApiResponse answer(ApiRequest request) throws InterruptedException {
                return ForwardingHandler.this.answer(read(route, request), request.client());
            }

            /**
             * Serves a non-blocking read directly from the local server's state, if possible. It
             * does not wait to detect a concurrent leader change.
             */
            @Override
            public @Nullable ApiResponse now(ApiRequest request) {
                Read read = read(route, request);
                ApiResponse reply =
                        read.options().minIndex() == 0 && !read.options().maxStale().isPositive()
                                ? serverClient.tryQuery(read.request())
                                : null;
                return reply == null ? null : ForwardingHandler.this.answer(read, reply, true);
            }
        };
    }

    private Read read(RpcRoute route, ApiRequest request) {
        boolean discovery = route.has(RouteFlag.DISCOVERY);
        ReadOptions options = ReadOptions.of(request, config.queries(), discovery);
        String datacenter = request.query().first("dc");
        var wanted =
                new ServerRequest(
                        route,
                        request.rest(),
                        paramsOf(route, request),
                        options.consistency(),
                        options.minIndex(),
                        options.maxWait(),
                        new Credential.Token(request.token()),
                        true,
                        request.clientNetwork(),
                        ByteArrays.NONE);
        return new Read(discovery, options, wanted.in(isOurs(datacenter) ? "" : datacenter));
    }

    /** A parsed read request. */
    private record Read(boolean discovery, ReadOptions options, ServerRequest request) {}

    /** Returns the client for the datacenter in the request's {@code dc} parameter. */
    ServerClient servers(ApiRequest request) {
        return in(request.query().first("dc"));
    }

    ServerClient in(String datacenter) {
        return isOurs(datacenter) ? serverClient : serverClient.in(datacenter);
    }

    private ApiResponse answer(Read read, @Nullable InetAddress client)
            throws InterruptedException {
        Duration maxStale = read.options().maxStale();
        boolean mayBeKept = mayBeKept(read);
        ApiResponse known = mayBeKept ? agentCache.find(read.request()) : null;
        if (known != null && !isTooOld(known, maxStale)) {
            return answer(read, known, true);
        }
        // A blocking query has already spent its wait time on the cached entry.
        ServerRequest request =
                known == null ? read.request() : read.request().waiting(0, Duration.ZERO);
        ApiResponse reply = read(request, maxStale);
        if (mayBeKept) {
            agentCache.put(client, serverClient, read.request(), reply);
        }
        return answer(read, reply, !mayBeKept);
    }

    /**
     * Adds the query and cache headers to a server's response.
     *
     * @param isCacheHit whether the response came from the agent cache or from the local server's
     *     state
     */
    private ApiResponse answer(Read read, ApiResponse reply, boolean isKept) {
        List<Header> lines = linesOf(read, reply);
        if (read.options().cached()) {
            lines.add(new Header("X-Cache", isKept ? "HIT" : "MISS"));
            if (isKept) {
                // As in Consul, Age is 0 while the entry is being refreshed in the background.
                boolean isRefreshed = mayBeKept(read) && reply.known().leader();
                long ageSeconds = isRefreshed ? 0 : reply.lastContactMillis() / 1_000;
                lines.add(new Header("Age", Long.toString(ageSeconds)));
            }
        }
        return (reply.found() ? reply : ApiResponse.empty(404)).withAll(lines);
    }

    /**
     * Returns whether the read uses the agent cache. A server does not cache its own datacenter's
     * data, which it already has in memory.
     */
    private boolean mayBeKept(Read read) {
        boolean isFar = !read.request().datacenter().isEmpty();
        return read.options().cached()
                ? isFar || !config.node().server()
                : isFar && read.options().consistency() == Consistency.STALE;
    }

    private static boolean isTooOld(ApiResponse reply, Duration maxStale) {
        return maxStale.isPositive() && reply.lastContactMillis() > maxStale.toMillis();
    }

    private ApiResponse read(ServerRequest request, Duration maxStale) throws InterruptedException {
        ApiResponse reply;
        try {
            reply = serverClient.call(request);
        } catch (InterruptedException e) {
            // The client may have only half-closed its connection, so fetch the current state and
            // respond anyway.
            reply = serverClient.call(request.waiting(request.minIndex(), AT_ONCE), LAST);
            Thread.currentThread().interrupt();
        }
        return request.consistency() == Consistency.STALE && isTooOld(reply, maxStale)
                ? serverClient.call(request.with(Consistency.DEFAULT).waiting(0, Duration.ZERO))
                : reply;
    }

    /** Returns a mutable list of the headers that all read responses have. */
    static List<Header> linesOf(ApiResponse reply) {
        var lines = new ArrayList<Header>(6);
        lines.add(new Header("X-Consul-Index", Long.toString(Math.max(1, reply.index()))));
        lines.add(new Header("X-Consul-Knownleader", Boolean.toString(reply.known().leader())));
        lines.add(new Header("X-Consul-Lastcontact", Long.toString(reply.lastContactMillis())));
        return lines;
    }

    private static List<Header> linesOf(Read read, ApiResponse reply) {
        List<Header> lines = linesOf(reply);
        if (read.discovery()) {
            lines.add(new Header("X-Consul-Effective-Consistency", read.options().effective()));
        }
        if (reply.known().filtered() && !read.request().token().isEmpty()) {
            lines.add(FILTERED);
        }
        return lines;
    }

    /** Returns whether the name is empty or that of the local datacenter. */
    private boolean isOurs(String datacenter) {
        return datacenter.isEmpty() || datacenter.equals(config.node().datacenter());
    }
}
