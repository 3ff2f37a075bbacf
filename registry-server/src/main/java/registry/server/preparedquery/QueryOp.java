package registry.server.preparedquery;

import registry.api.ApiException;
import registry.api.PreparedQuery;
import registry.server.session.SessionTable;
import registry.server.state.Keys;
import registry.server.state.Op;
import registry.server.state.TableDef;
import registry.server.state.Tx;

/** A command that changes a prepared query and returns its ID. */
public sealed interface QueryOp extends Op<String> {
    /**
     * A command that adds a query. It is idempotent: if a query with the same ID already exists, the command changes
     * nothing.
     */
    record Create(PreparedQuery query) implements QueryOp {
        @Override
        public String apply(Tx tx) {
            if (QueryTable.get(tx, query.id()) == null) {
                put(tx, query, tx.index());
            }
            return query.id();
        }
    }

    record Update(PreparedQuery query) implements QueryOp {
        @Override
        public String apply(Tx tx) {
            PreparedQuery before = QueryTable.required(tx, query.id());
            if (!query.withIndexes(before.createIndex(), before.modifyIndex()).equals(before)) {
                put(tx, query, before.createIndex());
            }
            return query.id();
        }
    }

    record Delete(String id) implements QueryOp {
        @Override
        public String apply(Tx tx) {
            QueryTable.required(tx, id);
            QueryTable.remove(tx, id);
            return id;
        }
    }

    private static void put(Tx tx, PreparedQuery query, long createIndex) {
        rejectAlias(tx, query);
        String session = query.session();
        if (!session.isEmpty() && !SessionTable.exists(tx, session)) {
            Keys.requireUuid(session, "invalid session");
            throw ApiException.rejected("invalid session \"" + session + "\"");
        }
        tx.put(QueryTable.QUERIES, query.withIndexes(createIndex, tx.index()));
        tx.bumpIndex(QueryTable.QUERIES.name());
    }

    /**
     * Rejects a query whose name equals the name of another query or the ID of any stored query. Queries are looked up
     * by name or ID, so the lookup would be ambiguous. Also rejects a second template with an empty name, because such
     * a template matches every name.
     */
    private static void rejectAlias(Tx tx, PreparedQuery query) {
        String name = Keys.fold(query.name());
        if (name.isEmpty()) {
            if (query.isTemplate() && isUsedByOtherQuery(tx, QueryTable.BY_PREFIX, name, query.id())) {
                throw ApiException.rejected("a query template with an empty name already exists");
            }
            return;
        }
        if (isUsedByOtherQuery(tx, QueryTable.BY_NAME, name, query.id())) {
            throw ApiException.rejected("name '" + query.name() + "' aliases an existing query name");
        }
        if (QueryTable.get(tx, name) != null) {
            throw ApiException.rejected("name '" + query.name() + "' aliases an existing query ID");
        }
    }

    private static boolean isUsedByOtherQuery(
            Tx tx, TableDef.SecondaryIndex<PreparedQuery> index, String name, String id) {
        return tx.table(QueryTable.QUERIES).group(index, name).keySet().stream()
                .anyMatch(otherId -> !otherId.equals(id));
    }
}
