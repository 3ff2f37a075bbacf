package registry.agent.local;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.ApiException;
import registry.api.CatalogDeregistration;
import registry.api.CatalogRegistration;
import registry.api.HealthCheck;
import registry.api.Node;
import registry.api.NodeService;
import registry.api.json.Json;
import registry.common.limit.DecodingMemory;
import registry.common.limit.MemoryBudget;
import registry.common.task.Clock;
import registry.rpc.ApiResponse;
import registry.rpc.Credential;
import registry.rpc.RpcRoute;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.server.catalog.CatalogEndpoint;
import registry.server.members.AgentNodeEndpoint;

/**
 * The requests of anti-entropy. No method blocks, and canceling a future aborts its request.
 *
 * @param servers adds the node's token to a request that has none
 * @param node supplies this node
 */
record CatalogClient(ServerClient servers, Supplier<Node> node, Runner runner) {
    private static final Logger log = LoggerFactory.getLogger(CatalogClient.class);

    /** The executor of blocking calls. */
    interface Runner {
        <T> CompletableFuture<T> start(Callable<T> call);

        /** Returns a runner that gives each call its own thread, and interrupts it to cancel. */
        static Runner on(Clock clock) {
            return new Runner() {
                @Override
                public <T> CompletableFuture<T> start(Callable<T> call) {
                    var result = new CompletableFuture<T>();
                    var task = new FutureTask<>(() -> complete(result, call));
                    result.exceptionally(_ -> {
                        task.cancel(result.isCancelled());
                        return null;
                    });
                    clock.start("anti-entropy-rpc", task);
                    return result;
                }
            };
        }

        private static <T> boolean complete(CompletableFuture<T> result, Callable<T> call) {
            try {
                return result.complete(call.call());
            } catch (Throwable e) {
                return result.completeExceptionally(e);
            }
        }
    }

    /**
     * This node's entries in the catalog.
     *
     * @param node null if the node is not in the catalog, or the agent may not write it
     * @param nodeId empty if the node has no ID, or the agent may not even read it
     */
    record Entries(
            @Nullable Node node,
            String nodeId,
            List<NodeService> services,
            List<HealthCheck> checks,
            long servicesIndex,
            long checksIndex) {}

    /** The response of {@link AgentNodeEndpoint#SERVICES}. */
    record NodeView(@Nullable Node node, @Nullable List<NodeService> services) {}

    CompletableFuture<Entries> read() {
        return runner.start(() -> {
            ApiResponse services = fetch(query(AgentNodeEndpoint.SERVICES));
            ApiResponse checks = fetch(query(AgentNodeEndpoint.CHECKS));
            var view = DecodingMemory.read(services.body(), NodeView.class);
            List<NodeService> instances = Objects.requireNonNullElse(view.services(), List.of());
            var results = List.of(DecodingMemory.read(checks.body(), HealthCheck[].class));
            String nodeId = "";
            if (view.node() != null) {
                nodeId = view.node().id();
            } else if (!instances.isEmpty() || !results.isEmpty()) {
                nodeId = readNodeId();
            }
            return new Entries(view.node(), nodeId, instances, results, services.index(), checks.index());
        });
    }

    /**
     * Reads the node's ID with {@code node:read}. An agent without {@code node:write} also needs the ID, because
     * {@code service:write} is enough to remove the services of another agent.
     */
    private String readNodeId() throws InterruptedException {
        var withoutServices = Map.of("filter", List.of("ID == \"\""));
        var query = ServerRequest.of(
                CatalogEndpoint.NODE_SERVICES, Credential.NONE, node.get().node(), withoutServices);
        return Json.tree(servers.call(query).body()).path("Node").path("ID").asString("");
    }

    /** Starts blocking queries that end when the entries differ from those that were read. */
    List<CompletableFuture<ApiResponse>> watch(Entries read, Duration maxWait) {
        ServerRequest services = query(AgentNodeEndpoint.SERVICES).waiting(read.servicesIndex(), maxWait);
        ServerRequest checks = query(AgentNodeEndpoint.CHECKS).waiting(read.checksIndex(), maxWait);
        return List.of(runner.start(() -> fetch(services)), runner.start(() -> fetch(checks)));
    }

    /** Runs a query, and streams its response only if the server cannot send it in one frame. */
    private ApiResponse fetch(ServerRequest query) throws InterruptedException {
        try {
            return servers.call(query);
        } catch (ApiException e) {
            if (e.kind() != ApiException.Kind.TOO_LARGE && e.kind() != ApiException.Kind.OVERLOADED) {
                throw e;
            }
            int maxBytes = Math.clamp(MemoryBudget.LOCAL_STATE.bytes() / 4, 0, 1 << 30);
            ApiResponse whole = servers.call(query.streamed(true)).buffered(maxBytes);
            if (whole.content() != null) {
                throw e;
            }
            return whole;
        }
    }

    private ServerRequest query(RpcRoute route) {
        return ServerRequest.of(route, Credential.NONE, node.get().node());
    }

    CompletableFuture<ApiResponse> send(CatalogWrite write) {
        return runner.start(() -> switch (write) {
            case CatalogWrite.Register register -> register(register);
            case CatalogWrite.Report report -> report(report);
            case CatalogWrite.Deregister deregister -> deregister(deregister);
        });
    }

    private ApiResponse register(CatalogWrite.Register write) {
        List<HealthCheck> checks = withoutTags(write.checks());
        var registration = CatalogRegistration.on(write.node(), write.service(), checks, !write.updatesNode());
        return servers.write(AgentNodeEndpoint.REGISTER, new Credential.Token(write.token()), registration);
    }

    private ApiResponse report(CatalogWrite.Report write) throws InterruptedException {
        var registration = CatalogRegistration.on(write.node(), null, withoutTags(write.checks()), true);
        var asNode = Map.of(AgentNodeEndpoint.AS_NODE, List.of(""));
        return servers.call(ServerRequest.of(AgentNodeEndpoint.REGISTER, Credential.NONE, "", asNode)
                .withBody(Json.write(registration)));
    }

    /** Removes the service's tags from checks, because the servers copy them from the service. */
    private static List<HealthCheck> withoutTags(List<HealthCheck> checks) {
        return checks.stream()
                .map(check -> check.with(c -> c.serviceTags = List.of()))
                .toList();
    }

    private ApiResponse deregister(CatalogWrite.Deregister write) {
        Node self = node.get();
        ApiResponse response = servers.write(
                CatalogEndpoint.DEREGISTER,
                Credential.NONE,
                new CatalogDeregistration(self.datacenter(), self.node(), write.serviceId(), write.checkId()));
        log.info("deregistered from catalog: service=\"{}\" check=\"{}\"", write.serviceId(), write.checkId());
        return response;
    }
}
