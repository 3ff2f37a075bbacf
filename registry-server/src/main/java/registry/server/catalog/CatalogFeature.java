package registry.server.catalog;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Predicate;
import registry.api.HealthChange;
import registry.api.HealthCheck;
import registry.api.Node;
import registry.common.acl.Authorizer;
import registry.common.acl.Permission;
import registry.common.acl.Resource;
import registry.rpc.ServerRequest;
import registry.server.feature.CommandType;
import registry.server.feature.EndpointSpec;
import registry.server.feature.Feature;
import registry.server.feature.LeaderTask;
import registry.server.feature.MemoryAccounting;
import registry.server.feature.ServerContext;
import registry.server.feature.TableSpec;
import registry.server.state.ResultType;
import registry.server.state.State;

/** The catalog: nodes, service instances, health checks and the history of their health. */
public final class CatalogFeature implements Feature {

    @Override
    public List<TableSpec<?>> tables() {
        return List.of(
                TableSpec.filtered(
                        CatalogTable.NODES,
                        (caller, node) -> canRead(caller, node.node(), ""),
                        MemoryAccounting.untilFull()),
                new TableSpec<>(CatalogTable.INSTANCES, CatalogFeature::visibleInstances, MemoryAccounting.untilFull()),
                new TableSpec<>(CatalogTable.CHECKS, CatalogFeature::visibleChecks, MemoryAccounting.untilFull()),
                TableSpec.filtered(
                        HealthHistoryTable.CHANGES,
                        // Whether there is a leader is public, as in /v1/status/leader.
                        (caller, change) -> (change.checkId().equals(HealthChange.CLUSTER_LEADER)
                                        && change.node().isEmpty())
                                || canRead(caller, change.node(), change.serviceName()),
                        MemoryAccounting.exempt()));
    }

    @Override
    public List<CommandType<?>> commands() {
        return List.of(
                CommandType.of(1, CatalogOp.Register.class, ResultType.BOOLEAN),
                CommandType.of(2, CatalogOp.Deregister.class, ResultType.BOOLEAN),
                CommandType.of(60, CatalogOp.RecordElection.class, ResultType.BOOLEAN),
                CommandType.of(61, CatalogOp.RecordServiceStates.class, ResultType.BOOLEAN),
                CommandType.of(62, CatalogOp.RecordLeaderlessPeriod.class, ResultType.BOOLEAN));
    }

    @Override
    public List<EndpointSpec<?>> endpoints() {
        return List.of(
                new EndpointSpec<>(
                        CatalogEndpoint.ROUTES,
                        server -> new CatalogEndpoint(server.requestProposer(), validator(server))),
                new EndpointSpec<>(CoordinateEndpoint.ROUTES, _ -> new CoordinateEndpoint()));
    }

    @Override
    public List<LeaderTask> leaderTasks(ServerContext server) {
        var lastTerm = new AtomicLong();
        return List.of(new LeaderTask("elections", term -> {
            // The health summary treats frequent elections as a problem, so the routine ones are not recorded: a single
            // server elects itself at every start, and a leader transfers leadership before it stops.
            if (lastTerm.get() != term
                    && server.consensus().peers().size() > 1
                    && !server.consensus().wasTransferred(term)) {
                server.internalProposer()
                        .propose(new CatalogOp.RecordElection(server.config().nodeName(), term));
            }
            lastTerm.set(term);
            // This task only needs to run once per term. The leader loop runs
            // every task when a term starts, so any long interval will do.
            return Duration.ofHours(1);
        }));
    }

    /** Returns the validator for registrations in this server's datacenter. */
    public static RegistrationValidator validator(ServerContext server) {
        return new RegistrationValidator(
                server.config().datacenter(), server.config().typeOf());
    }

    private static Predicate<Instance> visibleInstances(Authorizer caller, State state, ServerRequest request) {
        // Without the node-meta and filter parameters, the list of service names reveals nothing
        // about nodes. It therefore does not require node:read.
        if (request.route() == CatalogEndpoint.SERVICES
                && !request.has("node-meta")
                && request.first("filter").isEmpty()) {
            return instance -> caller.allows(
                    Permission.read(Resource.SERVICE, instance.service().service()));
        }
        return instance -> {
            Node node = state.get(CatalogTable.NODES, instance.node());
            return node != null
                    && canRead(caller, node.node(), instance.service().service());
        };
    }

    private static Predicate<HealthCheck> visibleChecks(Authorizer caller, State state, ServerRequest request) {
        return check -> {
            if (canRead(caller, check.node(), check.serviceName())) {
                return true;
            }
            // A check keeps the old name if only the capitalization of its service changes. Hiding
            // that check would make a critical instance pass.
            Instance instance = CatalogTable.instance(state, check.node(), check.serviceId());
            return instance != null
                    && canRead(caller, check.node(), instance.service().service());
        };
    }

    /**
     * Returns whether the caller may read both the node and the service. Only the node is checked if {@code service} is
     * empty.
     */
    public static boolean canRead(Authorizer caller, String node, String service) {
        return caller.allows(Permission.read(Resource.NODE, node))
                && (service.isEmpty() || caller.allows(Permission.read(Resource.SERVICE, service)));
    }
}
