package registry.server;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;
import org.pcollections.HashTreePMap;
import org.pcollections.PSortedMap;
import registry.api.ApiException;
import registry.common.acl.Authorizer;
import registry.common.acl.CompiledPolicy;
import registry.common.acl.Permission;
import registry.common.acl.Resource;
import registry.rpc.Credential;
import registry.rpc.RouteFlag;
import registry.rpc.ServerRequest;
import registry.server.catalog.CatalogTable;
import registry.server.catalog.IndexKeys;
import registry.server.feature.TableSpec;
import registry.server.fsm.Features;
import registry.server.kv.KvTable;
import registry.server.raft.ReplicatedLog;
import registry.server.rpc.AclFilter;
import registry.server.rpc.EndpointRegistry;
import registry.server.rpc.ServerRoute;
import registry.server.rpc.TokenResolver;
import registry.server.state.State;
import registry.server.state.Table;
import registry.server.state.TableDef;

/**
 * The ACL enforcement of a server. It resolves a request's credential, checks that the caller may run the query, and
 * filters the state to the rows that the caller may read.
 */
final class AccessControl implements AclFilter {
    private final TokenResolver tokens;
    private final EndpointRegistry handlers;
    private final ReplicatedLog consensus;
    private final List<TableSpec<?>> tables = Features.tables();

    AccessControl(TokenResolver tokens, EndpointRegistry handlers, ReplicatedLog consensus) {
        this.tokens = tokens;
        this.handlers = handlers;
        this.consensus = consensus;
    }

    @Override
    @SuppressWarnings("ReferenceEquality")
    public Authorizer caller(State state, ServerRequest request) {
        if (tokens == TokenResolver.OFF) {
            return Authorizer.ALLOW_ALL;
        }
        Authorizer caller = resolve(state, request.credential());
        handlers.check(state, caller, request);
        return ServerRoute.queryOptions(request)
                .tokenOverride(state, request)
                .map(secret -> resolve(state, new Credential.Token(secret)))
                .orElse(caller);
    }

    /**
     * Returns the permissions that a credential grants.
     *
     * @throws ApiException FORBIDDEN for an unknown token, or NO_LEADER if the token may not have been replicated to
     *     this server yet
     */
    Authorizer resolve(State state, Credential credential) {
        if (credential instanceof Credential.ServerAuthority) {
            return Authorizer.ALLOW_ALL;
        }
        try {
            return tokens.resolve(state, credential.secret());
        } catch (ApiException e) {
            // The token may be new and not yet replicated to this server. Report it as unknown only if this server is
            // the leader and has already created the built-in tokens. Otherwise return a retriable error.
            boolean isAuthoritative = consensus.isReadyLeader() && state.index(TokenResolver.SCOPE) > 0;
            throw isAuthoritative ? e : ApiException.noLeader();
        }
    }

    /**
     * Returns the part of the state that the caller may see. All rows are visible if the caller has all permissions or
     * the route has the flag {@link RouteFlag#UNFILTERED}. Otherwise, each table's ACL filter selects the visible rows,
     * and a table that defines no ACL filter appears empty.
     */
    @Override
    public State visible(State state, Authorizer caller, ServerRequest request, Runnable onRow) {
        if (caller.rules().equals(CompiledPolicy.ALL)) {
            return state;
        }
        if (request.route().has(RouteFlag.UNFILTERED)) {
            // This route hides no rows. The filter below accepts every key, and exists only to count the keys that a
            // transaction examines, so that expensive reads can be throttled.
            var all = new FilteredTables(state, new HashMap<>(state.tables()), onRow);
            all.addFiltered(KvTable.PAIRS, row -> true);
            return all.toState(state.indexes());
        }
        var filtered = new FilteredTables(state, new HashMap<>(), onRow);
        for (TableSpec<?> table : tables) {
            filtered.filter(table, caller, request);
        }
        return filtered.toState(indexes(state, caller, request));
    }

    /**
     * Returns whether the response should report that ACLs filtered its results.
     *
     * <p>If the request names a service or node that the caller may not read, the return value depends only on the
     * caller's permissions and ignores {@code hidden}. This prevents the caller from finding out whether that service
     * or node exists.
     */
    @Override
    public boolean isFiltered(Authorizer caller, ServerRequest request, boolean hidden) {
        CompiledPolicy rules = caller.rules();
        if (rules.equals(CompiledPolicy.ALL) || rules.isWarnMode()) {
            return hidden;
        }
        String name = request.name();
        if (request.route().has(RouteFlag.OF_SERVICE)) {
            return rules.allows(Permission.read(Resource.SERVICE, name))
                    ? hidden
                    : rules.grantsAnyWithPrefix(Permission.read(Resource.NODE, ""));
        }
        return ServerRoute.queryOptions(request).reportsFiltered(rules, request, hidden)
                && (!request.route().has(RouteFlag.OF_NODE) || rules.allows(Permission.read(Resource.NODE, name)));
    }

    /**
     * Returns the blocking query indexes that the caller may see. The index of the requested service is omitted if the
     * caller may not read that service, because the index would reveal that the service exists.
     */
    private PSortedMap<String, Long> indexes(State state, Authorizer caller, ServerRequest request) {
        String name = request.name();
        boolean isVisible = !request.route().has(RouteFlag.OF_SERVICE)
                || caller.allows(Permission.read(Resource.SERVICE, name))
                || CatalogTable.instancesOf(state, name).stream()
                        .map(instance -> instance.service().service())
                        .anyMatch(each -> caller.allows(Permission.read(Resource.SERVICE, each)));
        return isVisible ? state.indexes() : state.indexes().minus(IndexKeys.service(name));
    }

    private record FilteredTables(State state, Map<TableDef<?>, Table<?>> tables, Runnable onRow) {
        <R> void filter(TableSpec<R> spec, Authorizer caller, ServerRequest request) {
            TableSpec.RowFilter<R> filter = spec.aclFilter();
            if (filter != null) {
                addFiltered(spec.table(), filter.visibleTo(caller, state, request));
            }
        }

        <R> void addFiltered(TableDef<R> def, Predicate<R> isVisible) {
            tables.put(def, state.table(def).filtered(row -> {
                onRow.run();
                return isVisible.test(row);
            }));
        }

        State toState(PSortedMap<String, Long> indexes) {
            return new State(
                    state.base(),
                    state.index(),
                    state.time(),
                    state.featureLevel(),
                    HashTreePMap.from(tables),
                    indexes);
        }
    }
}
