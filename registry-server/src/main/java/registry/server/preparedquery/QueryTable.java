package registry.server.preparedquery;

import java.util.List;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.api.PreparedQuery;
import registry.server.state.Deterministic;
import registry.server.state.Keys;
import registry.server.state.State;
import registry.server.state.StateView;
import registry.server.state.TableDef;
import registry.server.state.Tx;

/** The table of prepared queries, with methods that look up a query by ID, name or template prefix. */
@Deterministic
public final class QueryTable {

    /** The maximum length of a name that can match a template. This limit bounds the size of the rendered query. */
    private static final int MAX_NAME_LENGTH = 255;

    static final TableDef.SecondaryIndex<PreparedQuery> BY_NAME =
            new TableDef.SecondaryIndex<>(query -> query.name().isEmpty() ? null : Keys.fold(query.name()));

    /** The index of templates by their lowercase prefix, which may be empty. */
    static final TableDef.SecondaryIndex<PreparedQuery> BY_PREFIX =
            new TableDef.SecondaryIndex<>(query -> query.isTemplate() ? Keys.fold(query.name()) : null);

    static final TableDef.SecondaryIndex<PreparedQuery> BY_SESSION =
            new TableDef.SecondaryIndex<>(query -> query.session().isEmpty() ? null : query.session());

    public static final TableDef<PreparedQuery> QUERIES = TableDef.of(
                    "prepared-queries", PreparedQuery.class, PreparedQuery::id, List.of(BY_NAME, BY_PREFIX, BY_SESSION))
            .ownedBy(query -> Keys.join(query.name(), query.isTemplate() ? "*" : query.session()))
            .restoredBy(
                    (query, current, offset) -> query.withIndexes(query.createIndex(), offset.index()),
                    "prepared-queries");

    private QueryTable() {}

    static @Nullable PreparedQuery get(StateView state, String id) {
        return state.get(QUERIES, id);
    }

    /**
     * Looks up a query by ID, then by name, and finally by the longest template prefix that matches. A template is
     * rendered before it is returned. Returns null if nothing matches.
     *
     * @throws ApiException if {@code idOrName} is the ID of a template
     */
    public static @Nullable PreparedQuery resolve(State state, String idOrName) {
        String name = Keys.fold(idOrName);
        PreparedQuery byId = get(state, name);
        if (byId != null && byId.isTemplate()) {
            throw ApiException.rejected("prepared query templates can only be resolved up by name, not by ID");
        }
        PreparedQuery found = byId == null ? first(state, BY_NAME, name) : byId;
        if (found == null && name.length() <= MAX_NAME_LENGTH) {
            for (int length = name.length(); length >= 0 && found == null; length--) {
                found = first(state, BY_PREFIX, name.substring(0, length));
            }
        }
        return found != null && found.isTemplate()
                ? QueryTemplate.compile(found).render(idOrName)
                : found;
    }

    private static @Nullable PreparedQuery first(
            State state, TableDef.SecondaryIndex<PreparedQuery> index, String name) {
        return state.table(QUERIES).group(index, name).values().stream()
                .findFirst()
                .orElse(null);
    }

    static PreparedQuery required(StateView state, String id) {
        PreparedQuery query = get(state, id);
        if (query == null) {
            throw ApiException.rejected("Cannot modify non-existent prepared query: '" + id + "'");
        }
        return query;
    }

    public static void deleteForSession(Tx tx, String session) {
        List.copyOf(tx.table(QUERIES).group(BY_SESSION, session).keySet()).forEach(id -> remove(tx, id));
    }

    static void remove(Tx tx, String id) {
        tx.delete(QUERIES, id);
        tx.bumpIndex(QUERIES.name());
    }
}
