package registry.agent.http;

import java.time.Duration;
import java.util.function.Supplier;
import org.eclipse.jetty.server.Handler;
import org.eclipse.jetty.server.Request;
import org.eclipse.jetty.server.Response;
import org.eclipse.jetty.util.Callback;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.agent.http.RouteMatch.Immediate;
import registry.agent.http.RouteMatch.Routed;
import registry.api.duration.GoDuration;
import registry.common.limit.RequestFailureLog;
import registry.rpc.ApiResponse;

/**
 * The entry point of the middleware chain. For each request, this handler either responds directly with an error or a
 * redirect, or starts an {@link Exchange}. It must not block, because it runs on a selector thread that serves many
 * connections.
 */
final class RootHandler extends Handler.Abstract {
    private static final Logger log = LoggerFactory.getLogger(RootHandler.class);

    private final RequestRouter router;
    private final PerClientConnectionLimiter connections;
    private final Exchange.Services services;
    private final RequestFailureLog failures;

    RootHandler(
            RequestRouter router,
            PerClientConnectionLimiter connections,
            Exchange.Services services,
            RequestFailureLog failures) {
        super(InvocationType.NON_BLOCKING);
        this.router = router;
        this.connections = connections;
        this.services = services;
        this.failures = failures;
    }

    /**
     * Writes an access log entry at DEBUG level when the request completes. The entry helps operators find the client
     * that made an unexpected change.
     */
    private static void logAccess(Request request, Routed routed) {
        if (log.isDebugEnabled()) {
            String query = routed.request().query().without("token").encoded();
            // For ACL endpoints, log the route's path instead of the request path, because legacy clients put the token
            // secret in the request path. A cloud auto-join entry may contain a secret too.
            boolean mayHaveSecret = routed.request().path().matches("(?s)/v1/(acl/|agent/join/.*=).*");
            Request.addCompletionListener(
                    request,
                    failure -> log.debug(
                            "request finished: method={} url={}{} from={}:{} latency={}",
                            request.getMethod(),
                            mayHaveSecret
                                    ? routed.route().path()
                                    : routed.request().path(),
                            query,
                            Request.getRemoteAddr(request),
                            Request.getRemotePort(request),
                            GoDuration.format(Duration.ofNanos(System.nanoTime() - request.getBeginNanoTime()))));
        }
    }

    @Override
    public boolean handle(Request request, Response response, Callback callback) {
        var memory = RequestMemory.chargeRequest(connections, request);
        ApiResponse rejection = connections.admit(request);
        if (rejection != null) {
            services.writer().send(request, response, callback, rejection);
            return true;
        }
        var thread = new RequestThread(connections, services.virtualThreads(), failures, request, response, callback);
        thread.runOrFail(() -> dispatch(router.route(request), request, response, callback, memory, thread));
        return true;
    }

    private void dispatch(
            RouteMatch routing,
            Request request,
            Response response,
            Callback callback,
            RequestMemory memory,
            RequestThread thread) {
        switch (routing) {
            case RouteMatch.Deferred(Supplier<RouteMatch> lookup) ->
                thread.execute(() -> dispatch(lookup.get(), request, response, callback, memory, thread));
            case Immediate(ApiResponse result)
            when BodyReader.hasBody(request) ->
                thread.execute(() -> {
                    boolean keepAlive = BodyReader.drain(request);
                    services.writer()
                            .send(request, response, callback, keepAlive ? result : result.with("Connection", "close"));
                });
            case Immediate(ApiResponse result) -> services.writer().send(request, response, callback, result);
            case Routed routed -> {
                thread.setRoute(routed.route());
                logAccess(request, routed);
                new Exchange(services, request, response, callback, routed, memory, thread).start();
            }
        }
    }
}
