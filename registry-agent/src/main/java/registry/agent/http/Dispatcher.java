package registry.agent.http;

import java.io.IOException;
import java.net.InetAddress;
import java.time.Duration;
import java.util.IdentityHashMap;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.agent.config.AgentConfig;
import registry.agent.http.RouteMatch.Routed;
import registry.agent.http.route.AclCache;
import registry.agent.http.route.ApiRequest;
import registry.agent.http.route.RequestTarget;
import registry.agent.http.route.Route;
import registry.agent.http.route.RouteTable;
import registry.agent.metrics.Metrics;
import registry.agent.metrics.Series;
import registry.api.ApiException;
import registry.common.limit.LogRateLimiter;
import registry.common.limit.RequestFailureLog;
import registry.common.os.DurableFiles;
import registry.rpc.ApiResponse;
import registry.rpc.RouteFlag;

/**
 * The innermost middleware, which calls a route's handler. It checks ACL permissions first, converts exceptions to
 * error responses, and records the request latency.
 */
final class Dispatcher {
    private static final Logger log = LoggerFactory.getLogger(Dispatcher.class);
    private static final String STATUS_HEADER = "X-Registry-Status";
    private final AgentConfig config;
    private final AclCache tokens;
    private final RequestFailureLog failures;
    private final LogRateLimiter unknownTokenLog = new LogRateLimiter(Duration.ofSeconds(5));
    private final AtomicLong unknownTokens = new AtomicLong();

    /** The latency series by route. Routes are compared by identity. */
    private final IdentityHashMap<Route, Series> latencyByRoute = new IdentityHashMap<>();

    Dispatcher(RouteTable routes, AgentConfig config, Metrics metrics, AclCache tokens, RequestFailureLog failures) {
        this.failures = failures;
        this.tokens = tokens;
        this.config = config;
        for (Route route : routes.all()) {
            latencyByRoute.put(route, metrics.requests(route.method(), route.path()));
        }
    }

    /**
     * Returns the response to a {@link RouteFlag#READ} request if it is available in memory, and otherwise null. Does
     * not block.
     */
    @Nullable
    ApiResponse tryDispatch(Routed routed) {
        return invoke(routed, routed.route().handler()::tryHandle);
    }

    /** Calls the route's handler, which may block. Any exception is converted to an error response. */
    ApiResponse dispatch(Routed routed) {
        return dispatch(routed, () -> {});
    }

    /** Like {@link #dispatch(Routed)}, but runs an action between the ACL check and the handler. */
    ApiResponse dispatch(Routed routed, Runnable onAuthorized) {
        return Objects.requireNonNull(invoke(routed, request -> {
            onAuthorized.run();
            return routed.route().handler().handle(request);
        }));
    }

    /**
     * A reference to one of a route handler's two methods: {@code handle}, which may block, or {@code tryHandle}, which
     * must not.
     */
    @FunctionalInterface
    private interface Call {
        @Nullable
        ApiResponse dispatch(ApiRequest request) throws IOException, InterruptedException;
    }

    private @Nullable ApiResponse invoke(Routed routed, Call call) {
        long startNanos = System.nanoTime();
        ApiRequest request = routed.request();
        // Log the route's path. The request's path can be very long and can contain a token.
        Route route = routed.route();
        ApiResponse response;
        try (var _ = route.is(RouteFlag.WAITS) ? request.retainToken() : null) {
            authorize(routed);
            response = call.dispatch(request);
            if (response == null) {
                return null;
            }
        } catch (ApiException e) {
            failures.logIfBug(route.label(), e);
            if (e.isTokenUnknown() && request.sentToken().isPresent()) {
                logUnknownToken(route, request.client());
            }
            response = Exchange.errorResponse(route, e);
        } catch (InterruptedException e) {
            // The thread is interrupted when the client disconnects or the agent shuts down.
            Thread.currentThread().interrupt();
            response = ApiResponse.text(500, "interrupted");
        } catch (IOException e) {
            failures.log(route.label(), e);
            response = ApiResponse.text(500, "Internal error: " + DurableFiles.explain(e));
        } catch (RuntimeException | Error e) {
            // Also catch Error, such as a failure to create a thread. Otherwise the client would never get a response.
            failures.log(route.label(), e);
            response = ApiResponse.text(500, "Internal error, see the agent's log");
        }
        Series latency = latencyByRoute.get(route);
        if (latency != null) {
            latency.measureSince(startNanos);
        }
        return withStatusInHeader(request, response);
    }

    /**
     * Moves status 401 (ACLs are disabled) or 404 to a header if the client requests that. The web UI expects these
     * results, but a browser logs every error status in its console.
     */
    private static ApiResponse withStatusInHeader(ApiRequest request, ApiResponse response) {
        int status = response.status();
        return (status == 401 || status == 404) && "header".equals(request.header(STATUS_HEADER))
                ? response.withStatus(200)
                        .with(STATUS_HEADER, Integer.toString(status))
                        .with("Cache-Control", "no-store")
                : response;
    }

    private void logUnknownToken(Route route, @Nullable InetAddress client) {
        long count = unknownTokens.incrementAndGet();
        if (unknownTokenLog.tryAcquire("")) {
            log.warn(
                    "rejected request with an unknown ACL token: address={} path={} "
                            + "unknown_token_requests_since_start={}",
                    client == null ? "" : client.getHostAddress(),
                    route.path(),
                    count);
        }
    }

    /**
     * Resolves the token and checks permissions before a large body is read. A request that may go to another
     * datacenter can have a token that only that datacenter knows.
     */
    void authorizeEarly(Routed routed) {
        ApiRequest request = routed.request();
        Route route = routed.route();
        boolean mayBeRemote = isForRemoteDatacenter(request) || route.is(RouteFlag.BODY_DATACENTER);
        if (request.aclCache() != null && !route.is(RouteFlag.ANONYMOUS) && !mayBeRemote) {
            tokens.load(request.token());
        }
        authorize(routed);
    }

    /**
     * Enforces the permissions that this agent checks locally. Also rejects a request for a remote datacenter if the
     * route supports only the local one.
     */
    private void authorize(Routed routed) {
        ApiRequest request = routed.request();
        Route route = routed.route();
        boolean isRemote = isForRemoteDatacenter(request);
        if (!(route.is(RouteFlag.FORWARDED) && isRemote)) {
            route.permission().check(request, config.node().name());
        }
        if (route.is(RouteFlag.DATACENTER) && isRemote) {
            throw ApiException.noPathToDatacenter();
        }
    }

    private boolean isForRemoteDatacenter(ApiRequest request) {
        String datacenter = RequestTarget.datacenter(request);
        return !datacenter.isEmpty() && !datacenter.equals(config.node().datacenter());
    }
}
