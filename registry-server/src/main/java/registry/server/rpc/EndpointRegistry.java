package registry.server.rpc;

import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import registry.api.ApiException;
import registry.common.acl.Authorizer;
import registry.rpc.ApiResponse;
import registry.rpc.IgnoredParams;
import registry.rpc.RequestLimits;
import registry.rpc.RpcRoute;
import registry.rpc.ServerRequest;
import registry.server.state.State;

/**
 * The routes of one server, each bound to the endpoint instance that handles it. All routes are added during startup;
 * after that, the registry is safe to use from any thread.
 */
public final class EndpointRegistry {
    private final Map<RpcRoute, Binding<?>> bindings = new HashMap<>();
    private final RequestLimits limits;

    public EndpointRegistry(RequestLimits limits) {
        this.limits = limits;
    }

    private record Binding<E>(ServerRoute<E> route, E endpoint) {
        ApiResponse handle(State state, Authorizer caller, ServerRequest request) throws InterruptedException {
            return route.handler().handle(endpoint, state, caller, request);
        }

        ReadPlan plan(ServerRequest request) {
            return route.asQuery().planner().apply(endpoint, request);
        }

        void check(State state, Authorizer caller, ServerRequest request) {
            route.asQuery().check().check(endpoint, state, caller, request);
        }
    }

    public <E> EndpointRegistry add(List<ServerRoute<E>> routes, E endpoint) {
        routes.forEach(route -> bindings.put(route, new Binding<>(route, endpoint)));
        return this;
    }

    /** Returns the names of all routes. */
    public Set<String> names() {
        return bindings.keySet().stream().map(RpcRoute::name).collect(Collectors.toSet());
    }

    /** Returns all routes, sorted by name. */
    public List<ServerRoute<?>> routes() {
        return bindings.values().stream()
                .<ServerRoute<?>>map(Binding::route)
                .sorted(Comparator.comparing(RpcRoute::name))
                .toList();
    }

    /**
     * Runs the handler of a write or a leader query.
     *
     * @throws ApiException if the route is unknown, the request is invalid or too large, the caller lacks a permission,
     *     or the handler fails
     */
    public ApiResponse handle(State state, Authorizer caller, ServerRequest request) throws InterruptedException {
        return admit(request).handle(state, caller, request);
    }

    /**
     * Validates a query and returns its plan.
     *
     * @throws ApiException BAD_REQUEST if the route is unknown or the query is invalid
     */
    public ReadPlan plan(ServerRequest request) {
        return admit(request).plan(request);
    }

    /**
     * Runs the ACL check of a query.
     *
     * @throws ApiException FORBIDDEN if the caller lacks a permission
     */
    public void check(State state, Authorizer caller, ServerRequest request) {
        binding(request).check(state, caller, request);
    }

    private Binding<?> binding(ServerRequest request) {
        Binding<?> binding = bindings.get(request.route());
        if (binding == null) {
            throw ApiException.badRequest(
                    "rpc: can't find method " + request.route().name());
        }
        return binding;
    }

    /** Returns the binding for a request after checking the {@link RequestLimits}. */
    private Binding<?> admit(ServerRequest request) {
        RequestLimits.checkEnvelope(request);
        Binding<?> binding = binding(request);
        RpcRoute route = request.route();
        // The body size limit applies only to public routes. Agents generate the bodies of
        // internal routes, and the RPC frame size already limits those bodies.
        if (route.isPublic() && request.body().length > limits.maxBodyBytes(route.flags())) {
            throw limits.bodyTooLarge(route.flags(), request.body().length);
        }
        if (request.isWrite()) {
            rejectUnknownParams(request);
            rejectParamsIgnoredByAgent(request);
        }
        return binding;
    }

    /**
     * Rejects a write with a parameter that this server does not know. An agent of a newer version may send such a
     * parameter. If the parameter were ignored, the server would acknowledge a write that differs from the one
     * requested.
     */
    private static void rejectUnknownParams(ServerRequest request) {
        for (String param : request.params().keySet()) {
            if (!request.route().accepts(param)) {
                throw ApiException.badRequest(
                        "The leader does not support the parameter \"%s\" of %s: upgrade all servers first",
                        param, request.route().name());
            }
        }
    }

    /**
     * Rejects a write if the forwarding agent dropped a parameter that this server supports. An older agent drops the
     * parameters that it does not know, and reports their names to the server.
     */
    private static void rejectParamsIgnoredByAgent(ServerRequest request) {
        for (String param : IgnoredParams.of(request)) {
            if (request.route().params().contains(param)) {
                throw ApiException.badRequest(
                        "The agent that received this request is too old to support the parameter \"%s\" of %s: upgrade that agent first",
                        param, request.route().name());
            }
        }
    }
}
