package registry.server.members;

import java.util.List;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.api.CatalogDeregistration;
import registry.api.CatalogNodeServices;
import registry.api.CatalogRegistration;
import registry.api.ErrorTexts;
import registry.api.Node;
import registry.api.compat.RequestBodyDecoder;
import registry.common.acl.Authorizer;
import registry.common.acl.Permission;
import registry.common.acl.Resource;
import registry.common.identity.MembershipView;
import registry.common.os.ShellWords;
import registry.rpc.ApiResponse;
import registry.rpc.ServerRequest;
import registry.rpc.WriteContext;
import registry.server.catalog.CatalogFeature;
import registry.server.catalog.CatalogOp;
import registry.server.catalog.CatalogPermissions;
import registry.server.catalog.CatalogTable;
import registry.server.catalog.IndexKeys;
import registry.server.catalog.Instance;
import registry.server.feature.ServerContext;
import registry.server.rpc.ReadPlan;
import registry.server.rpc.ServerRoute;
import registry.server.state.State;

/**
 * The internal routes that read, register and remove the nodes of agents. Unlike gossip, they are authenticated, so
 * they can replace and remove a {@linkplain CatalogMembers#isProtected protected} node.
 */
public record AgentNodeEndpoint(ServerContext server) {
    /**
     * The parameter of {@link #REGISTER} with which {@code node:write} is enough to write the checks of the node's
     * services. That permission may also delete them. An agent uses the parameter only after a service's token was
     * denied, so that the denial is still reported. It has no effect on a request that writes a service or the node.
     */
    public static final String AS_NODE = "as-node";

    /**
     * The route by which an agent registers its own node, services and checks. It can
     * {@linkplain CatalogOp.Register#createsAgentNode add a serfHealth check}. The request's name is the digest of the
     * agent's node token. A check includes the time of its last status change if the agent knows that time.
     */
    public static final ServerRoute<AgentNodeEndpoint> REGISTER = ServerRoute.write(
                    "PUT", "Catalog.Register", AgentNodeEndpoint::register, AS_NODE)
            .timedAs("catalog.register");

    /** The route by which a leaving agent removes its node, if that is protected and has the {@code id}. */
    public static final ServerRoute<AgentNodeEndpoint> LEAVE =
            ServerRoute.write("PUT", "Catalog.Leave", AgentNodeEndpoint::leave, "id");

    /**
     * The route by which an operator removes a node that gossip cannot remove, because it is protected or unknown.
     * Returns whether the node was removed. The parameter {@code failed} means that gossip has marked the member as
     * left. A live agent is then an error.
     */
    public static final ServerRoute<AgentNodeEndpoint> FORCE_LEAVE =
            ServerRoute.write("PUT", "Catalog.ForceLeave", AgentNodeEndpoint::forceLeave, "failed");

    /**
     * The route by which anti-entropy reads its node and the {@linkplain #isVisible visible} services. The node is null
     * unless the caller may write it. An agent without that permission therefore tries to register its node, and
     * reports the denial before a removal is lost.
     */
    public static final ServerRoute<AgentNodeEndpoint> SERVICES =
            ServerRoute.unfilteredQuery("Catalog.AgentServices", ServerRoute.Check.none(), AgentNodeEndpoint::services);

    /** The route by which anti-entropy reads the {@linkplain #isVisible visible} checks of its node. */
    public static final ServerRoute<AgentNodeEndpoint> CHECKS =
            ServerRoute.unfilteredQuery("Catalog.AgentChecks", ServerRoute.Check.none(), AgentNodeEndpoint::checks);

    static final List<ServerRoute<AgentNodeEndpoint>> ROUTES = List.of(REGISTER, LEAVE, FORCE_LEAVE, SERVICES, CHECKS);

    private ReadPlan services(ServerRequest request) {
        String name = request.name("node name");
        return ReadPlan.of(
                List.of(IndexKeys.node(name)),
                state -> Math.max(state.index(IndexKeys.NODES), state.index(IndexKeys.SERVICES)),
                (state, caller) -> {
                    String node = CatalogTable.storedNodeName(state, name);
                    boolean mayWrite = caller.allows(Permission.write(Resource.NODE, node));
                    return new CatalogNodeServices(
                            mayWrite ? CatalogTable.node(state, node) : null,
                            CatalogTable.instancesOn(state, node).stream()
                                    .map(Instance::service)
                                    .filter(service -> isVisible(caller, node, service.service()))
                                    .toList());
                });
    }

    private ReadPlan checks(ServerRequest request) {
        String name = request.name("node name");
        return ReadPlan.of(
                List.of(IndexKeys.nodeChecks(name)),
                state -> state.index(IndexKeys.CHECKS),
                (state, caller) -> CatalogTable.checksOn(state, name).stream()
                        .filter(check -> isVisible(caller, check.node(), check.serviceName()))
                        .toList());
    }

    /**
     * Returns whether anti-entropy sees an entry. Unlike in the HTTP API, {@code node:write} is enough, because an
     * agent must see the entries that it has to remove.
     */
    private static boolean isVisible(Authorizer caller, String node, String service) {
        return caller.allows(Permission.write(Resource.NODE, node)) || CatalogFeature.canRead(caller, node, service);
    }

    ApiResponse register(State state, Authorizer caller, ServerRequest request) {
        var registration = RequestBodyDecoder.readInternal(request.body(), CatalogRegistration.class);
        Node predecessor = protectedPredecessor(state, registration, request.name());
        if (predecessor != null) {
            requireMayReplace(state, caller, registration, predecessor);
        }
        if (request.has(AS_NODE) && registration.service() == null && registration.skipNodeUpdate()) {
            String node = registration.node();
            caller.require(Permission.write(Resource.NODE, CatalogTable.storedNodeName(state, node)), node);
        } else if (!caller.isUnrestricted()) {
            CatalogPermissions.register(state, caller, registration);
        }
        requireNameAndIdAvailable(state, registration);
        var command =
                CatalogOp.Register.fromAgent(CatalogFeature.validator(server).complete(registration));
        if (command.createsAgentNode(state)) {
            CatalogPermissions.putNode(state, caller, registration.id(), registration.node());
        }
        // The command itself removes a predecessor only if that has another node ID.
        if (predecessor != null && !CatalogMembers.hasOtherId(predecessor, registration.id())) {
            WriteContext.prepare(() -> server.internalProposer().propose(removal(predecessor)));
        }
        return ApiResponse.json(request, server.requestProposer().propose(command));
    }

    private void requireNameAndIdAvailable(State state, CatalogRegistration registration) {
        if (registration.skipNodeUpdate() && isOwnedByOtherAgent(state, registration)) {
            // The command compares the node IDs only if it updates the node.
            throw new ApiException(
                    ApiException.Kind.NAME_RESERVED,
                    "the node name %s belongs to a live agent with another node ID".formatted(registration.node()));
        }
        Node idHolder = CatalogMembers.idHolder(
                state,
                server.members().all(),
                server.config().nodeName(),
                registration.id(),
                registration.node(),
                registration.address());
        if (idHolder != null) {
            throw new ApiException(ApiException.Kind.NAME_RESERVED, CatalogMembers.idConflictAdvice(idHolder));
        }
    }

    private static boolean isOwnedByOtherAgent(State state, CatalogRegistration registration) {
        Node node = CatalogTable.node(state, registration.node());
        return node != null
                && CatalogMembers.hasOtherId(node, registration.id())
                && CatalogTable.hasSerfHealth(state, node.node())
                && !CatalogTable.hasFailed(state, node.node());
    }

    /** Returns the protected node of the same name if it belongs to another installation, and otherwise null. */
    private @Nullable Node protectedPredecessor(State state, CatalogRegistration registration, String tokenDigest) {
        Node node = protectedNode(state, registration.node());
        return node != null && CatalogMembers.isNewInstallation(state, node, registration.id(), tokenDigest)
                ? node
                : null;
    }

    private static void requireMayReplace(
            State state, Authorizer caller, CatalogRegistration registration, Node predecessor) {
        boolean updatesNode = !registration.skipNodeUpdate();
        boolean mayReplace = updatesNode
                && caller.allows(Permission.write(Resource.NODE, predecessor.node()))
                && CatalogTable.hasFailed(state, predecessor.node());
        if (!mayReplace) {
            throw new ApiException(ApiException.Kind.NAME_RESERVED, readmissionAdvice(registration.node()));
        }
    }

    /** Returns the reason for rejecting a node whose name is reserved. */
    public static String readmissionAdvice(String node) {
        return ErrorTexts.NAME_RESERVED + ". Only if you reinstalled that host, run: registry force-leave "
                + ShellWords.argument(node);
    }

    private ApiResponse leave(State state, Authorizer caller, ServerRequest request) {
        String name = request.name();
        caller.require(Permission.write(Resource.NODE, CatalogTable.storedNodeName(state, name)), name);
        Node node = protectedNode(state, name);
        // A leader that has no successor remains a Raft peer, so it keeps its node.
        if (node == null
                || !node.id().equalsIgnoreCase(request.first("id"))
                || name.equalsIgnoreCase(server.config().nodeName())) {
            return ApiResponse.json(request, false);
        }
        return ApiResponse.json(request, server.requestProposer().propose(removal(node)));
    }

    private ApiResponse forceLeave(State state, Authorizer caller, ServerRequest request) {
        caller.require(Permission.write(Resource.OPERATOR, ""));
        var remover = new FailedNodeRemover(server);
        if (!request.has("failed") && remover.mayRemove(state, request.name())) {
            return ApiResponse.json(request, remover.remove(request.name()));
        }
        Node node = protectedNode(state, request.name());
        if (node != null && isGone(state, node)) {
            return ApiResponse.json(request, server.requestProposer().propose(removal(node)));
        }
        if (node != null && request.has("failed")) {
            throw ApiException.rejected(
                    "failed to remove node %s: the leader still sees it as alive; try again in a few seconds",
                    node.node());
        }
        return ApiResponse.json(request, false);
    }

    private boolean isGone(State state, Node node) {
        return CatalogTable.hasFailed(state, node.node())
                || server.members().all().stream()
                        .filter(member -> member.name().equalsIgnoreCase(node.node()))
                        .anyMatch(member -> member.state() != MembershipView.State.ALIVE
                                || CatalogMembers.isNewInstallation(state, node, member));
    }

    private @Nullable Node protectedNode(State state, String name) {
        return CatalogMembers.isProtected(server.config().acl(), state, name) ? CatalogTable.node(state, name) : null;
    }

    private static CatalogOp.Deregister removal(Node node) {
        return new CatalogOp.Deregister(new CatalogDeregistration("", node.node(), "", ""));
    }
}
