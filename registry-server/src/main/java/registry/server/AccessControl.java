package registry.server;

import java.util.HashMap;
import java.util.Map;
import java.util.function.Predicate;
import org.pcollections.HashTreePMap;
import org.pcollections.PSortedMap;
import registry.api.ApiException;
import registry.rpc.Credential;
import registry.rpc.RouteFlag;
import registry.rpc.ServerRequest;
import registry.rpc.acl.Authorizer;
import registry.rpc.acl.CompiledPolicy;
import registry.rpc.acl.Permission;
import registry.rpc.acl.Resource;
import registry.server.catalog.CatalogEndpoint;
import registry.server.catalog.CatalogTable;
import registry.server.catalog.HealthHistoryTable;
import registry.server.catalog.IndexKeys;
import registry.server.catalog.Instance;
import registry.server.kv.KvTable;
import registry.server.preparedquery.QueryTable;
import registry.server.raft.Consensus;
import registry.server.rpc.AclFilter;
import registry.server.rpc.EndpointRegistry;
import registry.server.rpc.ServerRoute;
import registry.server.rpc.TokenResolver;
import registry.server.session.SessionTable;
import registry.server.state.State;
import registry.server.state.Table;
import registry.server.state.TableDef;

/** Finds out who sends a call or a read, and which rows of the state the caller may see. */
final class AccessControl implements AclFilter {
    private final TokenResolver tokens;
    private final EndpointRegistry handlers;
    private final Consensus consensus;

    AccessControl(TokenResolver tokens, EndpointRegistry handlers, Consensus consensus) {
        this.tokens = tokens;
        this.handlers = handlers;
        this.consensus = consensus;
    }

    @Override
    public Authorizer caller(State state, ServerRequest request) {
        if (tokens == TokenResolver.OFF) {
            return Authorizer.ALLOW_ALL;
        }
        Authorizer caller = resolve(state, request.credential());
        handlers.check(state, caller, request);
        String override = ServerRoute.queryOptions(request).tokenOverride(state, request);
        return override.isEmpty() ? caller : resolve(state, new Credential.Token(override));
    }

    /**
     * Returns the permissions that a credential grants.
     *
     * @throws ApiException FORBIDDEN for an unknown token, or NO_LEADER if only the leader can tell
     */
    Authorizer resolve(State state, Credential credential) {
        if (credential instanceof Credential.ServerAuthority) {
            return Authorizer.ALLOW_ALL;
        }
        try {
            return tokens.resolve(state, credential.secret());
        } catch (ApiException e) {
            // A new token may not have arrived here yet. The leader knows it, once it has made the
            // tokens that always exist.
            boolean complete = consensus.isReadyLeader() && state.index(TokenResolver.SCOPE) > 0;
            throw complete ? e : ApiException.noLeader();
        }
    }

    /** Tables that are not named here are empty for a caller without all rights. */
    @Override
    public State visible(State state, Authorizer caller, ServerRequest request, Runnable onRow) {
        if (caller.rules().equals(CompiledPolicy.ALL)) {
            return state;
        }
        if (request.route().has(RouteFlag.UNFILTERED)) {
            // Nothing is hidden, but the keys that a transaction examines are counted.
            var all = new FilteredTables(state, new HashMap<>(state.tables()), onRow);
            all.only(KvTable.PAIRS, row -> true);
            return all.toState(state.indexes());
        }
        var shown = new FilteredTables(state, new HashMap<>(), onRow);
        shown.only(CatalogTable.NODES, row -> sees(caller, row.node(), ""));
        boolean namesOnly =
                request.route() == CatalogEndpoint.SERVICES
                        && !request.has("node-meta")
                        && !request.has("filter");
        shown.only(
                CatalogTable.INSTANCES,
                row -> namesOnly ? seesName(caller, row) : sees(state, caller, row));
        shown.only(CatalogTable.CHECKS, row -> sees(caller, row.node(), row.serviceName()));
        shown.only(HealthHistoryTable.CHANGES, row -> sees(caller, row.node(), row.serviceName()));
        shown.only(KvTable.PAIRS, row -> caller.allows(Permission.read(Resource.KEY, row.key())));
        shown.only(
                KvTable.TOMBSTONES, row -> caller.allows(Permission.read(Resource.KEY, row.key())));
        shown.only(
                SessionTable.SESSIONS,
                row -> caller.allows(Permission.read(Resource.SESSION, row.session().node())));
        // Whoever knows a query may run it. Its endpoint decides who sees it.
        shown.only(QueryTable.QUERIES, row -> true);
        return shown.toState(indexes(state, caller, request));
    }

    /**
     * Nobody learns in this way whether a name exists that he may not see: about what the read
     * names the rights decide alone.
     */
    @Override
    public boolean isFiltered(Authorizer caller, ServerRequest request, boolean hidden) {
        CompiledPolicy rules = caller.rules();
        if (rules.equals(CompiledPolicy.ALL) || rules.isOnlyWarning()) {
            return hidden;
        }
        String name = request.name();
        if (request.route().has(RouteFlag.OF_SERVICE)) {
            return rules.allow(Permission.read(Resource.SERVICE, name))
                    ? hidden
                    : rules.grantSomeBelow(Permission.read(Resource.NODE, ""));
        }
        return ServerRoute.queryOptions(request).reportsFiltered(rules, request, hidden)
                && (!request.route().has(RouteFlag.OF_NODE)
                        || rules.allow(Permission.read(Resource.NODE, name)));
    }

    /** The index of a hidden service would tell that the service exists. */
    private PSortedMap<String, Long> indexes(
            State state, Authorizer caller, ServerRequest request) {
        String name = request.name();
        boolean seen =
                !request.route().has(RouteFlag.OF_SERVICE)
                        || caller.allows(Permission.read(Resource.SERVICE, name))
                        || CatalogTable.instancesOf(state, name).stream()
                                .map(instance -> instance.service().service())
                                .anyMatch(each ->
                                        caller.allows(Permission.read(Resource.SERVICE, each)));
        return seen ? state.indexes() : state.indexes().minus(IndexKeys.service(name));
    }

    private record FilteredTables(State state, Map<TableDef<?>, Table<?>> tables, Runnable onRow) {
        <R> void only(TableDef<R> def, Predicate<R> seen) {
            tables.put(
                    def,
                    state.table(def)
                            .only(row -> {
                                onRow.run();
                                return seen.test(row);
                            }));
        }

        State toState(PSortedMap<String, Long> indexes) {
            return new State(
                    state.base(), state.index(), state.time(), HashTreePMap.from(tables), indexes);
        }
    }

    private static boolean sees(State state, Authorizer caller, Instance instance) {
        var node = state.get(CatalogTable.NODES, instance.node());
        return node != null && sees(caller, node.node(), instance.service().service());
    }

    private static boolean seesName(Authorizer caller, Instance instance) {
        return caller.allows(Permission.read(Resource.SERVICE, instance.service().service()));
    }

    /**
     * @param service on the node; empty for what belongs to the node itself
     */
    private static boolean sees(Authorizer caller, String node, String service) {
        return caller.allows(Permission.read(Resource.NODE, node))
                && (service.isEmpty() || caller.allows(Permission.read(Resource.SERVICE, service)));
    }
}
