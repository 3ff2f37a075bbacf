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
import registry.agent.http.route.RequestContext;
import registry.agent.http.route.RequestTarget;
import registry.agent.http.route.RequiredPermission;
import registry.agent.http.route.RouteHandler;
import registry.agent.http.route.RouteTable;
import registry.agent.rpc.AgentCache;
import registry.api.compat.RequestBodyDecoder;
import registry.common.net.IpAddresses;
import registry.common.task.Clock;
import registry.rpc.ApiResponse;
import registry.rpc.Consistency;
import registry.rpc.Header;
import registry.rpc.IgnoredParams;
import registry.rpc.RouteFlag;
import registry.rpc.RpcRoute;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;

/**
 * The handler that forwards HTTP requests to the servers as RPCs. It implements consistency modes, blocking queries,
 * the agent cache and the {@code X-Consul-*} response headers for the forwarded routes.
 */
final class ForwardingHandler {
    /**
     * The wait time used when an interrupted blocking query is repeated. It is minimal, so that the query returns
     * almost immediately.
     */
    private static final Duration MIN_WAIT_TIME = Duration.ofMillis(1);

    /**
     * The timeout for the single retry of a read whose thread was interrupted. The timeout is short, because an
     * interrupt usually means that the client has disconnected.
     */
    private static final Duration FINAL_READ_TIMEOUT = Duration.ofSeconds(1);

    private static final Header FILTERED = new Header("X-Consul-Results-Filtered-By-ACLs", "true");

    private final ServerClient serverClient;
    private final AgentConfig config;
    private final AgentCache agentCache = new AgentCache(Clock.SYSTEM);

    ForwardingHandler(ServerClient serverClient, AgentConfig config) {
        this.serverClient = serverClient;
        this.config = config;
    }

    /**
     * Adds an HTTP route for each public server endpoint. These routes only forward the request to the servers.
     * Endpoints for which the agent has its own handler are skipped.
     */
    void addPassThroughRoutes(RouteTable.Builder table, List<RpcRoute> routes) {
        for (RpcRoute route : routes) {
            if (!route.isPublic() || route.has(RouteFlag.AGENT_HANDLER)) {
                continue;
            }
            table.with(RequiredPermission.SERVERS, route.flags().toArray(RouteFlag[]::new))
                    .add(
                            route.method(),
                            route.path(),
                            route.kind() == RpcRoute.Kind.QUERY
                                    ? readHandler(route)
                                    : request -> forward(route, request));
        }
    }

    private Map<String, List<String>> paramsOf(RpcRoute route, ApiRequest request) {
        var params = new TreeMap<String, List<String>>();
        for (String name : route.params()) {
            List<String> values = switch (name) {
                case RpcRoute.AGENT_PARAM -> List.of(config.node().name());
                case RpcRoute.CLIENT_IP_PARAM -> List.of(clientAddress(request));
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
        if (route.kind() == RpcRoute.Kind.WRITE && !request.query().isEmpty()) {
            String ignored =
                    IgnoredParams.encode(route, request.query().without("token").names());
            if (!ignored.isEmpty()) {
                params.put(IgnoredParams.PARAM, List.of(ignored));
            }
        }
        return params;
    }

    /** Returns the first address in {@code X-Forwarded-For}, or else the address of the connection. */
    private static String clientAddress(ApiRequest request) {
        String forwarded = request.header("X-Forwarded-For");
        if (forwarded != null && !forwarded.isBlank()) {
            return forwarded.split(",", 2)[0].strip();
        }
        InetAddress client = request.client();
        return client == null ? "" : IpAddresses.shortest(client);
    }

    /**
     * Forwards a request that only the leader can serve: either a write, or a read of information that only the leader
     * has.
     */
    ApiResponse forward(RpcRoute route, ApiRequest request) throws InterruptedException {
        var forwarded = ServerRequest.of(route, request.credential(), request.rest(), paramsOf(route, request));
        String inBody = route.has(RouteFlag.BODY_DATACENTER)
                ? RequestBodyDecoder.read(request.body(), ForwardingHandler::datacenterOf)
                : "";
        ServerClient servers = inBody.isEmpty() ? servers(request) : in(inBody);
        return servers.call(forwarded.withBody(request.body()).withClient(request.clientNetwork()));
    }

    private static String datacenterOf(RequestBodyDecoder body) {
        String datacenter = body.text("Datacenter");
        body.ignoreRest();
        return datacenter;
    }

    /**
     * Runs a query with the options of an HTTP request for another route, and returns only the headers of its response.
     */
    List<Header> readHeaders(RpcRoute route, ApiRequest request) throws InterruptedException {
        return serveRead(parseRead(route, request), request.client()).headers();
    }

    private RouteHandler readHandler(RpcRoute route) {
        return new RouteHandler() {
            @Override
            public ApiResponse handle(ApiRequest request) throws InterruptedException {
                return ForwardingHandler.this.serveRead(parseRead(route, request), request.client());
            }

            // Serves a read from the state of the server in this process, without blocking. Returns
            // null if that is not possible, for example on a client agent or for a blocking query.
            @Override
            public @Nullable ApiResponse tryHandle(ApiRequest request) {
                Read read = parseRead(route, request);
                ApiResponse response = read.options().minIndex() == 0
                                && !read.options().maxStale().isPositive()
                        ? serverClient.tryQuery(read.request())
                        : null;
                return response == null
                        ? null
                        : ForwardingHandler.this.toHttpResponse(read, response, /* isCacheHit= */ true);
            }
        };
    }

    private Read parseRead(RpcRoute route, ApiRequest request) {
        boolean discovery = route.has(RouteFlag.DISCOVERY);
        ReadOptions options = ReadOptions.of(request, config.queries(), discovery);
        String datacenter = RequestTarget.datacenter(request);
        var serverRequest = ServerRequest.of(route, request.credential(), r -> {
            r.name = request.rest();
            r.params = paramsOf(route, request);
            r.consistency = options.consistency();
            r.minIndex = options.minIndex();
            r.maxWait = options.maxWait();
            r.streamed = true;
            r.client = request.clientNetwork();
        });
        return new Read(discovery, options, serverRequest.in(isLocalDatacenter(datacenter) ? "" : datacenter));
    }

    /** A parsed read request. */
    private record Read(boolean discovery, ReadOptions options, ServerRequest request) {
        Read onLeader() {
            return new Read(discovery, options.onLeader(), request.with(Consistency.DEFAULT));
        }
    }

    /** Returns the client for the datacenter that the request selects. */
    ServerClient servers(ApiRequest request) {
        return in(RequestTarget.datacenter(request));
    }

    ServerClient in(String datacenter) {
        return isLocalDatacenter(datacenter) ? serverClient : serverClient.in(datacenter);
    }

    private ApiResponse serveRead(Read read, @Nullable InetAddress client) throws InterruptedException {
        Duration maxStale = read.options().maxStale();
        boolean cacheable = usesCache(read);
        ApiResponse cached = cacheable ? agentCache.find(read.request()) : null;
        RequestContext.throwIfAbandoned();
        if (cached != null && !isTooOld(cached, maxStale)) {
            return toHttpResponse(read, cached, /* isCacheHit= */ true);
        }
        // At this point, any cached response is too stale to use. A blocking query that got such a
        // response has already waited in the cache, so it must not wait again on the server.
        ServerRequest request = cached == null ? read.request() : read.request().waiting(0, Duration.ZERO);
        ApiResponse first = queryServers(request);
        ApiResponse response = repeatIfTooOld(serverClient, request, first, maxStale);
        if (cacheable) {
            agentCache.put(client, serverClient, read.request(), response);
        }
        return toHttpResponse(isTooOld(first, maxStale) ? read.onLeader() : read, response, !cacheable);
    }

    /**
     * Adds the query and cache headers to a server's response.
     *
     * @param isCacheHit whether to report a cache hit if the request has {@code ?cached}. On a server, a read from the
     *     local datacenter bypasses the agent cache and counts as a hit.
     */
    private ApiResponse toHttpResponse(Read read, ApiResponse response, boolean isCacheHit) {
        List<Header> headers = queryHeaders(read, response);
        if (read.options().cached()) {
            headers.add(new Header("X-Cache", isCacheHit ? "HIT" : "MISS"));
            if (isCacheHit) {
                // As in Consul, Age is 0 for a cache entry that background refresh keeps current. An entry counts as
                // current only if the server that sent the response knew the leader.
                boolean isRefreshed = usesCache(read) && response.queryMeta().leader();
                long ageSeconds = isRefreshed ? 0 : response.lastContactMillis() / 1_000;
                headers.add(new Header("Age", Long.toString(ageSeconds)));
            }
        }
        return (response.found() ? response : ApiResponse.empty(404)).withAll(headers);
    }

    /**
     * Returns whether the read uses the agent cache. A read from a remote datacenter uses the cache if it requests
     * caching or stale consistency. A read from the local datacenter uses the cache if it requests caching and this
     * agent is a client. Servers already have the local data in memory.
     */
    private boolean usesCache(Read read) {
        boolean isRemote = !read.request().datacenter().isEmpty();
        return read.options().cached()
                ? isRemote || !config.node().server()
                : isRemote && read.options().consistency() == Consistency.STALE;
    }

    private static boolean isTooOld(ApiResponse response, Duration maxStale) {
        return maxStale.isPositive() && response.lastContactMillis() > maxStale.toMillis();
    }

    private ApiResponse queryServers(ServerRequest request) throws InterruptedException {
        ApiResponse response;
        try {
            response = serverClient.call(request);
        } catch (InterruptedException e) {
            RequestContext.throwIfAbandoned();
            if (request.minIndex() == 0 && !request.params().containsKey("filter")) {
                throw e;
            }
            // DisconnectWatch has ended the wait, but the client may still expect a response.
            response = serverClient.call(request.waiting(request.minIndex(), MIN_WAIT_TIME), FINAL_READ_TIMEOUT);
            Thread.currentThread().interrupt();
        }
        return response;
    }

    /** Returns the response, or repeats a stale read on the leader if the response exceeds {@code max_stale}. */
    static ApiResponse repeatIfTooOld(
            ServerClient servers, ServerRequest request, ApiResponse response, Duration maxStale)
            throws InterruptedException {
        return !request.isWrite() && request.consistency() == Consistency.STALE && isTooOld(response, maxStale)
                ? servers.call(request.with(Consistency.DEFAULT).waiting(0, Duration.ZERO))
                : response;
    }

    /** Returns a mutable list of the headers that all read responses have. */
    static List<Header> queryHeaders(ApiResponse response) {
        var headers = new ArrayList<Header>(6);
        headers.add(new Header(ReadOptions.INDEX_HEADER, Long.toString(Math.max(1, response.index()))));
        headers.add(new Header(
                "X-Consul-Knownleader", Boolean.toString(response.queryMeta().leader())));
        headers.add(new Header("X-Consul-Lastcontact", Long.toString(response.lastContactMillis())));
        return headers;
    }

    private static List<Header> queryHeaders(Read read, ApiResponse response) {
        List<Header> headers = queryHeaders(response);
        if (read.discovery()) {
            headers.add(
                    new Header("X-Consul-Effective-Consistency", read.options().effective()));
        }
        if (response.queryMeta().filtered() && !read.request().token().isEmpty()) {
            headers.add(FILTERED);
        }
        return headers;
    }

    boolean isForLocalDatacenter(ApiRequest request) {
        return isLocalDatacenter(RequestTarget.datacenter(request));
    }

    /** Returns whether the name is empty or that of the local datacenter. */
    private boolean isLocalDatacenter(String datacenter) {
        return datacenter.isEmpty() || datacenter.equals(config.node().datacenter());
    }
}
