package registry.server.rpc;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import registry.api.ApiException;
import registry.rpc.ApiResponse;
import registry.rpc.RequestLimits;
import registry.rpc.RouteFlag;
import registry.rpc.ServerRequest;
import registry.server.acl.policy.Authorizer;
import registry.server.state.State;

/** What a server answers: the functions of its endpoints, by the {@link ServerRoute#name}. */
public final class EndpointRegistry {
    private final Map<String, Handler<?>> all = new HashMap<>();
    private final RequestLimits limits;

    public EndpointRegistry(RequestLimits limits) {
        this.limits = limits;
    }

    private record Handler<E>(ServerRoute<E> route, E endpoint) {
        ApiResponse write(State state, Authorizer caller, ServerRequest request)
                throws InterruptedException {
            ServerRoute.Write<E> write = route.write();
            if (write == null) {
                throw unknown(request);
            }
            return write.answer(endpoint, state, caller, request);
        }

        private ServerRoute.Read<E> reading(ServerRequest request) {
            ServerRoute.Read<E> read = route.read();
            if (read == null) {
                throw unknown(request);
            }
            return read;
        }

        ReadPlan plan(ServerRequest request) {
            return reading(request).plan().apply(endpoint, request);
        }

        void check(State state, Authorizer caller, ServerRequest request) {
            reading(request).check().check(endpoint, state, caller, request);
        }
    }

    public <E> EndpointRegistry add(List<ServerRoute<E>> routes, E endpoint) {
        routes.forEach(route -> all.put(route.name(), new Handler<>(route, endpoint)));
        return this;
    }

    public Set<String> names() {
        return all.keySet();
    }

    /** Returns all routes, sorted by name. */
    public List<ServerRoute<?>> routes() {
        return new TreeMap<>(all).values().stream().<ServerRoute<?>>map(Handler::route).toList();
    }

    private Handler<?> of(ServerRequest request) {
        Handler<?> handler = all.get(request.method());
        if (handler == null) {
            throw unknown(request);
        }
        return handler;
    }

    /** Returns the handler of a request that is within the {@link RequestLimits}. */
    private Handler<?> admit(ServerRequest request) {
        RequestLimits.checkEnvelope(request);
        Handler<?> handler = of(request);
        ServerRoute<?> route = handler.route();
        // An agent generates the bodies of internal routes. The RPC frame size limits them.
        if (route.isPublic() && request.body().length > limits.maxBodyBytes(route.traits())) {
            throw limits.bodyTooLarge(route.traits(), request.body().length);
        }
        return handler;
    }

    private static ApiException unknown(ServerRequest request) {
        return ApiException.badRequest("rpc: can't find method " + request.method());
    }

    /**
     * @param state the caller's rights are checked with
     * @throws ApiException BAD_REQUEST for a method without a handler, FORBIDDEN when the caller
     *     lacks a right, else the handler's
     */
    public ApiResponse write(State state, Authorizer caller, ServerRequest request)
            throws InterruptedException {
        return admit(request).write(state, caller, request);
    }

    public ReadPlan read(ServerRequest request) {
        return admit(request).plan(request);
    }

    /**
     * @throws ApiException FORBIDDEN when the caller lacks a right
     */
    public void check(State state, Authorizer caller, ServerRequest request) {
        of(request).check(state, caller, request);
    }

    public boolean is(RouteFlag trait, ServerRequest request) {
        return of(request).route().traits().contains(trait);
    }
}
