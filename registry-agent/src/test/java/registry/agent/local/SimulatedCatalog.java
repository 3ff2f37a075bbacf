package registry.agent.local;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.random.RandomGenerator;
import registry.api.ApiException;
import registry.api.CatalogDeregistration;
import registry.api.CatalogRegistration;
import registry.api.HealthCheck;
import registry.api.Node;
import registry.api.NodeService;
import registry.api.json.Json;
import registry.common.acl.AccessLevel;
import registry.common.acl.Authorizer;
import registry.common.acl.CompiledPolicy;
import registry.common.acl.Resource;
import registry.common.acl.Rule;
import registry.common.task.VirtualClock;
import registry.rpc.ApiResponse;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.server.catalog.CatalogEndpoint;
import registry.server.catalog.CatalogOp;
import registry.server.catalog.CatalogPermissions;
import registry.server.catalog.CatalogTable;
import registry.server.catalog.IndexKeys;
import registry.server.catalog.Instance;
import registry.server.members.AgentNodeEndpoint;
import registry.server.state.State;
import registry.server.state.Tx;

/**
 * The server's real catalog commands behind a network in virtual time. Requests and responses are delayed
 * independently, so they overtake each other. A token is the name of the one service that it may write; the agent's
 * token may write everything.
 */
final class SimulatedCatalog implements ServerClient, CatalogClient.Runner {
    private static final String NODE = "n1";

    /** The signal that a blocking query has no result yet. */
    private static final class BlockedException extends RuntimeException {
        private static final long serialVersionUID = 1L;
    }

    private final VirtualClock clock;
    private final RandomGenerator random;
    private final List<Runnable> blocked = new ArrayList<>();
    private final List<CompletableFuture<?>> requests = new ArrayList<>();
    private State state = State.empty();

    double failureRate;

    /** The errors of requests that fail without being served. */
    List<ApiException.Kind> failures = List.of(
            ApiException.Kind.NO_LEADER,
            ApiException.Kind.OVERLOADED,
            ApiException.Kind.INTERNAL,
            ApiException.Kind.REFUSED,
            ApiException.Kind.FORBIDDEN,
            ApiException.Kind.TOO_LARGE);

    /** Whether a write can be applied after the agent was told that its outcome is unknown. */
    boolean appliesAbandonedWrites;

    /** Receives each write of the agent just before it is applied, and may reject it. */
    Consumer<CatalogOp> beforeWrite = op -> {};

    Runnable afterWrite = () -> {};

    /** Runs before each query, and thus also between the two queries of a full sync. */
    Runnable beforeQuery = () -> {};

    int writes;

    /** Whether a request has been served without the agent learning its outcome. */
    boolean hasLostResponse;

    /** Runs immediately after a request has been served, with whether its response will be lost. */
    Consumer<Boolean> afterRequest = _ -> {};

    /** Whether the agent's own token has any permission. */
    boolean hasAgentToken = true;

    SimulatedCatalog(VirtualClock clock, RandomGenerator random) {
        this.clock = clock;
        this.random = random;
    }

    @Override
    public <T> CompletableFuture<T> start(Callable<T> call) {
        var result = new CompletableFuture<T>();
        requests.add(result);
        if (random.nextDouble() < failureRate) {
            fail(result, failures.get(random.nextInt(failures.size())));
        } else if (appliesAbandonedWrites && random.nextDouble() < failureRate) {
            fail(result, ApiException.Kind.UNKNOWN);
            later(() -> serve(call, new CompletableFuture<>()));
        } else {
            later(() -> serve(call, result));
        }
        return result;
    }

    private <T> void serve(Callable<T> call, CompletableFuture<T> result) {
        if (result.isCancelled()) {
            return;
        }
        try {
            T response = call.call();
            boolean isLost = random.nextDouble() < failureRate;
            afterRequest.accept(isLost);
            if (isLost) {
                hasLostResponse = true;
                fail(result, ApiException.Kind.UNKNOWN);
            } else {
                later(() -> result.complete(response));
            }
        } catch (BlockedException e) {
            requests.remove(result);
            blocked.add(() -> serve(call, result));
        } catch (ApiException e) {
            afterRequest.accept(false);
            later(() -> result.completeExceptionally(e));
        } catch (Exception e) {
            throw new AssertionError(e);
        }
    }

    private void fail(CompletableFuture<?> result, ApiException.Kind kind) {
        later(() -> result.completeExceptionally(new ApiException(kind, "injected")));
    }

    private void later(Runnable task) {
        clock.after(Duration.ofMillis(random.nextInt(random.nextInt(4) == 0 ? 1_500 : 20)), task);
    }

    @Override
    public ApiResponse call(ServerRequest request) {
        if (!hasAgentToken && request.isWrite() && request.token().isEmpty()) {
            throw new ApiException(ApiException.Kind.FORBIDDEN, "Permission denied");
        }
        if (request.route() == CatalogEndpoint.DEREGISTER) {
            return write(new CatalogOp.Deregister(Json.read(request.body(), CatalogDeregistration.class)));
        }
        if (request.route() == AgentNodeEndpoint.REGISTER) {
            var registration = Json.read(request.body(), CatalogRegistration.class);
            authorize(request.token(), registration);
            return write(new CatalogOp.Register(registration));
        }
        beforeQuery.run();
        boolean readsServices = request.route() != AgentNodeEndpoint.CHECKS;
        long index = 1
                + (readsServices
                        ? Math.max(state.index(IndexKeys.NODES), state.index(IndexKeys.SERVICES))
                        : state.index(IndexKeys.CHECKS));
        if (index <= request.minIndex()) {
            throw new BlockedException();
        }
        Object body = readsServices ? new CatalogClient.NodeView(node(), services()) : checks();
        if (!hasAgentToken) {
            body = readsServices ? new CatalogClient.NodeView(null, null) : List.of();
        }
        return ApiResponse.json(Json.write(body)).withIndex(index);
    }

    private void authorize(String token, CatalogRegistration registration) {
        if (token.isEmpty()) {
            return;
        }
        if (node() == null || !registration.skipNodeUpdate()) {
            throw new ApiException(ApiException.Kind.FORBIDDEN, "the token lacks node:write");
        }
        var rule = new Rule(Resource.SERVICE, false, token, AccessLevel.WRITE);
        var caller = new Authorizer(token, CompiledPolicy.of(List.of(rule), false));
        NodeService service = registration.service();
        if (service != null) {
            CatalogPermissions.putService(state, caller, NODE, service);
        }
        for (HealthCheck check : registration.checks()) {
            CatalogPermissions.putCheck(state, caller, NODE, check, service == null ? null : service.service());
        }
    }

    private ApiResponse write(CatalogOp op) {
        writes++;
        beforeWrite.accept(op);
        apply(op);
        afterWrite.run();
        return ApiResponse.json(Json.write(true));
    }

    /** Applies a command immediately, as for another client. */
    void apply(CatalogOp op) {
        var tx = new Tx(state, state.index() + 1, 0, clock.now(), null, _ -> {});
        op.apply(tx);
        state = tx.after();
        blocked.forEach(this::later);
        blocked.clear();
    }

    /** Returns whether no request is in flight, apart from blocking queries. */
    boolean isIdle() {
        return requests.stream().allMatch(CompletableFuture::isDone);
    }

    Node node() {
        return CatalogTable.node(state, NODE);
    }

    List<NodeService> services() {
        return CatalogTable.instancesOn(state, NODE).stream()
                .map(Instance::service)
                .toList();
    }

    List<HealthCheck> checks() {
        return CatalogTable.checksOn(state, NODE);
    }
}
